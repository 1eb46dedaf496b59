#include "runtime/bucket/s3_client.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <random>

#include "core/services/http/digest.hpp"
#include "core/services/http/text.hpp"
#include "core/services/s3/xml.hpp"
#include "runtime/backup/error.hpp"

namespace sd::backup {

namespace {

constexpr std::size_t max_error_bytes = 64u << 10;

bool is_one_of(std::string_view code, std::initializer_list<std::string_view> codes) {
  return std::ranges::find(codes, code) != codes.end();
}

// A proxy's page may have status 200 too.
bool confirms_upload(const HttpReply& reply, const std::string& code) {
  return reply.status / 100 == 2 && code.empty() && reply.headers.has("etag") && !reply.body.contains('<');
}

std::string_view advice_for(std::string_view code) {
  if (code == "NoSuchBucket") return "; create the bucket first";
  if (code == "AccessDenied") return "; the key needs permission to list, get, put and delete objects";
  if (is_one_of(code, {"InvalidAccessKeyId", "SignatureDoesNotMatch", "ExpiredToken", "InvalidToken"}))
    return "; check the credentials";
  return "";
}

}  // namespace

S3Client::S3Client(S3Url url, S3Credentials keys, std::shared_ptr<HttpTransport> transport, CancelCheck cancel,
                   std::function<S3Credentials()> reread_keys)
    : url_(std::move(url)),
      reread_keys_(std::move(reread_keys)),
      transport_(std::move(transport)),
      cancel_(std::move(cancel)),
      clock_offset_ms_(std::time(nullptr) * 1000 - transport_->monotonic_ms()),
      keys_(std::move(keys)),
      region_(url_.region.empty() ? keys_.region : url_.region) {}

S3Client::S3Client(const S3Client& other, CancelCheck cancel)
    : url_(other.url_),
      reread_keys_(other.reread_keys_),
      transport_(other.transport_),
      cancel_(std::move(cancel)),
      clock_offset_ms_(other.clock_offset_ms_.load()),
      reached_(other.reached_.load()),
      keys_(other.keys()),
      region_(other.region()) {}

std::string S3Client::region() const {
  const std::lock_guard guard(mutex_);
  return region_.empty() ? "us-east-1" : region_;
}

S3Credentials S3Client::keys() const {
  const std::lock_guard guard(mutex_);
  return keys_;
}

bool S3Client::has_newer_keys(const S3Credentials& used) try {
  const std::lock_guard guard(mutex_);
  if (keys_ == used && reread_keys_) keys_ = reread_keys_();
  return keys_ != used;
} catch (const CommandError&) {
  return false;  // the expired token is the better message
}

// AWS often names the endpoint with the bucket in front.
std::string S3Client::url_at(std::string_view endpoint) const {
  S3Url url = url_;
  url.host = endpoint.substr(endpoint.starts_with(url.bucket + ".s3") ? url.bucket.size() + 1 : 0);
  return url.text();
}

// --- Attempts

void S3Client::back_off(std::int64_t max_ms) const {
  constexpr std::int64_t slice_ms = 100;
  std::random_device random;
  for (auto left_ms = std::uniform_int_distribution(max_ms / 2, max_ms)(random); left_ms > 0; left_ms -= slice_ms) {
    cancel_();
    transport_->sleep_ms(std::min(left_ms, slice_ms));
  }
}

S3Client::Failure S3Client::diagnose(const HttpReply& reply, const S3ErrorDocument& error,
                                     const std::string& signed_region) {
  const int status = reply.status;
  std::string text = fmt::format("HTTP {}", status);
  if (!error.code.empty()) text += " " + error.code;
  if (!error.message.empty()) text += " (" + error.message + ")";

  const std::string_view named = reply.headers.find("x-amz-bucket-region").value_or(error.region);
  const bool other_region = is_region_name(named) && named != signed_region;
  if (other_region) text += fmt::format("; the bucket is in region {}", named);
  if (status / 100 == 3)
    return {fmt::format("{}; redirects are not followed, so put the bucket's endpoint in the URL{}{}", text,
                        error.endpoint.empty() ? "" : ": ", error.endpoint.empty() ? "" : url_at(error.endpoint)),
            false, exit_code::failed};
  if (other_region && url_.region.empty()) {
    const std::lock_guard guard(mutex_);
    region_ = named;
    return {text, true, exit_code::failed};
  }
  if (status == 507 || error.code.contains("QuotaExceeded"))
    return {text + "; the bucket is full", false, exit_code::full};
  if (error.code.empty() && status < 500 && status != 429)
    text += reached_ ? " with an invalid or incomplete reply" : " is not an S3 reply; check the endpoint";
  text += advice_for(error.code);
  const bool transient =
      status / 100 == 2 || status == 408 || status == 429 || (status >= 500 && status != 501) ||
      is_one_of(error.code, {"RequestTimeout", "SlowDown", "OperationAborted", "ConditionalRequestConflict",
                             "BadDigest", "IncompleteBody", "XAmzContentSHA256Mismatch"});
  return {text, transient, transient ? exit_code::system : exit_code::failed};
}

std::expected<HttpReply, S3Client::Failure> S3Client::attempt(const Operation& what) {
  cancel_();
  HttpRequest request = what.request;
  const http::Moment signed_at = server_time();
  const std::string signed_region = region();
  const auto deadline = what.fence ? std::optional(what.fence->deadline(signed_at)) : std::nullopt;
  const S3Credentials signed_by = keys();
  sign_s3_request(request, signed_by, signed_region, signed_at, deadline);

  if (what.fence) ++what.fence->unanswered;
  auto reply = transport_->exchange(request, cancel_);
  if (!reply) {
    if (what.fence && !reply.error().sent) --what.fence->unanswered;
    return std::unexpected(Failure{reply.error().message, reply.error().transient, exit_code::system});
  }
  const bool cached = http::parse_number(reply->headers.get("age")).value_or(0) > 0;
  if (const http::Moment date = http::parse_http_date(reply->headers.get("date")).value_or(0); date > 0 && !cached)
    clock_offset_ms_ = date - reply->received_ms;
  const S3ErrorDocument error = parse_s3_error(reply->body);
  const bool accepted = what.accepts(*reply, error.code);
  if (accepted || !error.code.empty() || reply->status == 503 || reply->status == 429) reached_ = true;
  // After other errors, a server behind the one that replied may still be working on the request.
  if (what.fence && (accepted || reply->status / 100 == 4 || error.code == "SlowDown")) --what.fence->unanswered;
  if (accepted) return std::move(*reply);

  Failure failure = diagnose(*reply, error, signed_region);
  constexpr http::Moment harmless_skew_ms = 60'000;
  if (std::abs(server_time() - signed_at) > harmless_skew_ms || (deadline && server_time() >= *deadline))
    failure.transient = true;
  if (is_one_of(error.code, {"ExpiredToken", "TokenRefreshRequired"}) && has_newer_keys(signed_by))
    failure.transient = true;
  return std::unexpected(std::move(failure));
}

HttpReply S3Client::perform(const Operation& what) {
  constexpr int max_attempts = 10, max_first_attempts = 4;  // a wrong endpoint should fail soon
  const std::int64_t timeout_ms = url_.timeout_s * 1000;
  std::int64_t give_up_ms = 0;
  for (int attempts = 1;; ++attempts) {
    auto reply = attempt(what);
    if (reply) return std::move(*reply);
    if (attempts == 1) give_up_ms = transport_->monotonic_ms() + 2 * timeout_ms;
    const Failure& failure = reply.error();
    if (!failure.transient || attempts >= (reached_ ? max_attempts : max_first_attempts) ||
        transport_->monotonic_ms() >= give_up_ms)
      throw CommandError(failure.code, fmt::format("S3 request failed{}: {}: {}",
                                                   attempts > 1 ? fmt::format(" {} times", attempts) : "", what.subject,
                                                   failure.message));
    back_off(std::min(std::int64_t{50} << attempts, timeout_ms / 4));
  }
}

// --- Operations

S3Client::Operation S3Client::operation(const char* method, const std::string& key) const {
  const std::string host = url_.virtual_host ? url_.bucket + "." + url_.host : url_.host;
  return {.request = {.method = method,
                      .origin = (url_.tls ? "https://" : "http://") + host,
                      .path = bucket_path() + "/" + http::percent_encode(url_.prefix + key, true),
                      .headers = {{"host", host}},
                      .max_reply_bytes = max_error_bytes},
          .subject = fmt::format("{} {}{}", method, url_.text(), http::percent_encode(key, true))};
}

std::optional<std::string> S3Client::get(const std::string& key, std::size_t max_bytes) {
  Operation what = operation("GET", key);
  const bool ranged = max_bytes < max_error_bytes;
  if (ranged) what.request.headers.add("range", fmt::format("bytes=0-{}", max_bytes - 1));
  what.request.max_reply_bytes = std::max(max_bytes, max_error_bytes);
  bool may_be_missing = true;
  what.accepts = [&](const HttpReply& reply, const std::string& code) {
    if (reply.status == 403) return may_be_missing && code == "AccessDenied";
    if (reply.status == 404) return code == "NoSuchKey";
    if (reply.status == 416) return ranged;  // the object is empty
    return code.empty() && !reply.body.starts_with('<') && (reply.status == 200 || (ranged && reply.status == 206));
  };
  HttpReply reply = perform(what);
  // A server may hide that a key is missing from a user who can list only a prefix.
  if (reply.status == 403) {
    if (std::ranges::count(list_page(key, {}).objects, "", &S3Object::key) == 0) return std::nullopt;
    may_be_missing = false;
    reply = perform(what);
  }
  if (reply.status == 404) return std::nullopt;
  reply.body.resize(reply.status == 416 ? 0 : std::min(reply.body.size(), max_bytes));
  return std::move(reply.body);
}

S3Client::Operation S3Client::upload(const std::string& key, std::string_view body, S3Fence* fence) const {
  Operation what = operation("PUT", key);
  what.request.body = body;
  what.request.headers.add("content-type", "application/octet-stream");
  // Buckets with object lock require it, and a presigned request has no other checksum.
  what.request.headers.add("content-md5", http::to_base64(http::digest(http::Algorithm::md5, body)));
  what.accepts = confirms_upload;
  what.fence = fence;
  return what;
}

void S3Client::put(const std::string& key, std::string_view body, S3Fence* fence) { perform(upload(key, body, fence)); }

S3Client::Created S3Client::create(const std::string& key, std::string_view body) {
  Operation what = upload(key, body, nullptr);
  what.request.headers.add("if-none-match", "*");
  what.accepts = [](const HttpReply& reply, const std::string& code) {
    return confirms_upload(reply, code) || reply.status == 412 || reply.status == 501 ||
           (reply.status == 400 && is_one_of(code, {"NotImplemented", "InvalidArgument", "InvalidRequest"}));
  };
  const int status = perform(what).status;
  if (status == 412) return Created::exists;
  return status / 100 == 2 ? Created::yes : Created::unsupported;
}

void S3Client::remove(const std::string& key, S3Fence* fence) {
  Operation what = operation("DELETE", key);
  what.accepts = [](const HttpReply& reply, const std::string& code) {
    return reply.status == 204 || (reply.status == 200 && reply.body.empty()) || code == "NoSuchKey";
  };
  what.fence = fence;
  perform(what);
}

S3ListPage S3Client::list_page(const std::string& folder, const std::string& token) {
  Operation what = operation("GET", folder);
  what.request.path = url_.virtual_host ? "/" : bucket_path();
  if (!token.empty()) what.request.query = "continuation-token=" + http::percent_encode(token) + "&";
  what.request.query += "encoding-type=url&list-type=2&prefix=" + http::percent_encode(url_.prefix + folder);
  what.request.max_reply_bytes = s3::max_xml;
  S3ListPage page;
  what.accepts = [&](const HttpReply& reply, const std::string&) {
    auto parsed = parse_s3_list(reply.body, url_.prefix + folder);
    if (reply.status != 200 || !parsed) return false;
    page = std::move(*parsed);
    return true;
  };
  perform(what);
  return page;
}

void S3Client::list(const std::string& folder, std::size_t max_objects,
                    const std::function<void(const S3Object&)>& visit) {
  constexpr std::size_t max_idle_pages = 1000;  // a versioned bucket returns empty pages while it skips deleted keys
  const auto require = [&](bool condition, std::string_view problem) {
    if (!condition)
      throw CommandError(exit_code::failed,
                         fmt::format("cannot get a complete listing of {}{}: {}", url_.text(), folder, problem));
  };
  std::string token, last_key;
  std::vector<std::string> idle_tokens;  // sent since the last new key
  std::size_t objects = 0;
  do {
    idle_tokens.push_back(token);
    S3ListPage page = list_page(folder, token);
    std::ranges::sort(page.objects, {}, &S3Object::key);
    for (const S3Object& object : page.objects) {
      require(object.key >= last_key, "the endpoint repeats pages or returns them out of order");
      if (object.key == last_key) continue;
      require(++objects <= max_objects, "it has too many objects");
      last_key = object.key;
      idle_tokens.clear();
      if (!object.key.ends_with('/')) visit(object);
    }
    token = page.next_token;
    require(token.empty() || std::ranges::count(idle_tokens, token) == 0, "the endpoint repeats a continuation token");
    require(idle_tokens.size() < max_idle_pages, "the endpoint returns only empty pages");
  } while (!token.empty());
}

}  // namespace sd::backup
