#include "runtime/bucket/http_transport.hpp"

#include <curl/curl.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <exception>
#include <mutex>
#include <new>
#include <thread>
#include <utility>
#include <vector>

#include "core/services/http/text.hpp"

namespace sd::backup {

namespace {

constexpr std::size_t max_reply_header_bytes = 64u << 10;
constexpr long min_bytes_per_second = 1024;

struct CurlDeleter {
  void operator()(CURL* handle) const { curl_easy_cleanup(handle); }
  void operator()(curl_slist* list) const { curl_slist_free_all(list); }
};
using CurlHandle = std::unique_ptr<CURL, CurlDeleter>;
using CurlList = std::unique_ptr<curl_slist, CurlDeleter>;

// The state of libcurl's callbacks during one exchange.
struct CurlExchange {
  const HttpTransport& clock;
  const CancelCheck& cancel;
  std::size_t max_body_bytes = 0, header_bytes = 0;
  HttpReply reply{};
  bool sent = false, cut_off = false;
  std::exception_ptr thrown{};

  // Exceptions must not pass through libcurl. False aborts the transfer.
  static bool guarded(void* state, const std::function<bool(CurlExchange&)>& work) {
    auto& self = *static_cast<CurlExchange*>(state);
    try {
      return work(self);
    } catch (...) {
      self.thrown = std::current_exception();
      return false;
    }
  }
  bool add_header(std::string_view line) {
    header_bytes += line.size();
    line = line.substr(0, line.find_first_of("\r\n"));
    if (line.starts_with("HTTP/"))  // an interim reply may have come before
      reply = {.received_ms = clock.monotonic_ms()};
    else if (const std::size_t colon = line.find(':'); colon != line.npos)
      reply.headers.add(line.substr(0, colon), http::trim(line.substr(colon + 1)));
    return header_bytes <= max_reply_header_bytes;
  }
  bool add_body(std::string_view bytes) {
    const std::size_t allowed = max_body_bytes - reply.body.size();
    reply.body += bytes.substr(0, allowed);
    cut_off = bytes.size() > allowed;
    return !cut_off;
  }

  static std::size_t on_header(char* data, std::size_t, std::size_t size, void* state) {
    return guarded(state, [&](CurlExchange& self) { return self.add_header({data, size}); }) ? size : 0;
  }
  static std::size_t on_body(char* data, std::size_t, std::size_t size, void* state) {
    return guarded(state, [&](CurlExchange& self) { return self.add_body({data, size}); }) ? size : 0;
  }
  static int on_progress(void* state, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
    const auto check = [](CurlExchange& self) {
      self.cancel();
      return true;
    };
    return guarded(state, check) ? 0 : 1;
  }
  // libcurl silently repeats a request if a reused connection closes. The caller must know about each attempt.
  static int on_connected(void* state, char*, char*, int, int) {
    return std::exchange(static_cast<CurlExchange*>(state)->sent, true) ? CURL_PREREQFUNC_ABORT : CURL_PREREQFUNC_OK;
  }

  void attach(CURL* curl) {
    curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    curl_easy_setopt(curl, CURLOPT_PREREQFUNCTION, on_connected);
    for (const CURLoption option : {CURLOPT_HEADERDATA, CURLOPT_WRITEDATA, CURLOPT_XFERINFODATA, CURLOPT_PREREQDATA})
      curl_easy_setopt(curl, option, this);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
  }
};

// The result must outlive the transfer.
CurlList set_curl_request(CURL* curl, const HttpRequest& request) {
  CurlList list(curl_slist_append(nullptr, "Expect:"));
  for (const auto& [name, value] : request.headers)
    if (!list || !curl_slist_append(list.get(), fmt::format("{}: {}", name, value).c_str())) throw std::bad_alloc();
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, list.get());
  const std::string url = request.origin + request.path + (request.query.empty() ? "" : "?") + request.query;
  curl_easy_setopt(curl, CURLOPT_URL, url.c_str());
  curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request.method.c_str());
  if (request.method == "PUT") {
    // Unlike CURLOPT_UPLOAD, this sends a small body together with the headers, so it cannot arrive after they expire.
    curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request.body.empty() ? "" : &request.body.front());
  }
  return list;
}

HttpFailure curl_failure(CURLcode code, std::string detail, bool sent) {
  if (detail.empty()) detail = curl_easy_strerror(code);
  switch (code) {
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CACERT_BADFILE:
      return {detail + "; name a private CA with ca_bundle in the credentials file", sent, false};
    case CURLE_SSL_CONNECT_ERROR: return {detail + "; use s3+http if the endpoint has no TLS", sent};
    case CURLE_UNSUPPORTED_PROTOCOL:
    case CURLE_WEIRD_SERVER_REPLY: return {"the reply is not HTTP; check the port and the scheme", sent, false};
    case CURLE_ABORTED_BY_CALLBACK: return {"the connection was closed without a reply", sent};
#if CURL_AT_LEAST_VERSION(8, 6, 0)
    case CURLE_TOO_LARGE:
#endif
    case CURLE_WRITE_ERROR: return {"the headers of the reply are too long", sent, false};
    case CURLE_OPERATION_TIMEDOUT: return {"timed out: " + detail, sent};
    default: return {detail, sent};
  }
}

class CurlTransport final : public HttpTransport {
 public:
  CurlTransport(std::int64_t timeout_s, std::string ca_file, bool exits_soon)
      : timeout_s_(timeout_s), ca_file_(std::move(ca_file)), exits_soon_(exits_soon) {}

  std::expected<HttpReply, HttpFailure> exchange(const HttpRequest& request, const CancelCheck& cancel) override {
    CurlExchange state{*this, cancel, request.max_reply_bytes};
    std::array<char, CURL_ERROR_SIZE> detail{};
    CurlHandle handle = take_handle();
    configure(handle.get());
    state.attach(handle.get());
    curl_easy_setopt(handle.get(), CURLOPT_ERRORBUFFER, detail.data());
    const CurlList headers = set_curl_request(handle.get(), request);
    const CURLcode code = curl_easy_perform(handle.get());
    long status = 0;
    curl_easy_getinfo(handle.get(), CURLINFO_RESPONSE_CODE, &status);
    state.reply.status = static_cast<int>(status);
    keep_handle(std::move(handle));
    if (state.thrown) std::rethrow_exception(state.thrown);
    if (code != CURLE_OK && !state.cut_off) return std::unexpected(curl_failure(code, detail.data(), state.sent));
    return std::move(state.reply);
  }
  std::int64_t monotonic_ms() const override {
    return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
  }
  void sleep_ms(std::int64_t duration_ms) override {
    std::this_thread::sleep_for(std::chrono::milliseconds(duration_ms));
  }

 private:
  CurlHandle take_handle() {
    static const CURLcode initialized = curl_global_init(CURL_GLOBAL_ALL);
    const std::lock_guard guard(mutex_);
    if (idle_.empty()) idle_.emplace_back(initialized == CURLE_OK ? curl_easy_init() : nullptr);
    CurlHandle handle = std::move(idle_.back());
    idle_.pop_back();
    if (!handle) throw std::bad_alloc();
    return handle;
  }
  void keep_handle(CurlHandle handle) {
    curl_easy_reset(handle.get());
    curl_easy_setopt(handle.get(), CURLOPT_NOSIGNAL, 1L);  // for the cleanup
    const std::lock_guard guard(mutex_);
    idle_.push_back(std::move(handle));
  }
  void configure(CURL* curl) const {
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
#if LIBCURL_VERSION_NUM >= 0x075700
    curl_easy_setopt(curl, CURLOPT_QUICK_EXIT, exits_soon_ ? 1L : 0L);
#endif
    curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
    curl_easy_setopt(curl, CURLOPT_PATH_AS_IS, 1L);
    curl_easy_setopt(curl, CURLOPT_USERAGENT, "sheepdog");
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, timeout_s_);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, timeout_s_);
    curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, min_bytes_per_second);
    if (ca_file_.empty()) return;
    curl_easy_setopt(curl, CURLOPT_CAINFO, ca_file_.c_str());
    curl_easy_setopt(curl, CURLOPT_CAPATH, nullptr);
  }

  const long timeout_s_;
  const std::string ca_file_;
  [[maybe_unused]] const bool exits_soon_;
  std::mutex mutex_;
  std::vector<CurlHandle> idle_;  // with their open connections; at most one for each concurrent caller
};

}  // namespace

std::shared_ptr<HttpTransport> curl_transport(std::int64_t timeout_s, const std::string& ca_file, bool exits_soon) {
  return std::make_shared<CurlTransport>(timeout_s, ca_file, exits_soon);
}

}  // namespace sd::backup
