// The four S3 operations that an archive needs, with bounded retries. Keys are relative to the prefix of the URL.
//
// Requests go only to the host of the URL. They are signed with the server's time, which each reply carries, so the
// local clock may be wrong. Thread-safe. Failures are thrown as CommandError, never with the code `missing`.
#pragma once
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/bucket/s3_messages.hpp"
#include "runtime/bucket/s3_url.hpp"

namespace sd::backup {

// Limits how late a request can take effect.
struct S3Fence {
  // Called before each attempt with the server's time. Returns when the attempt expires, at least a second later, or
  // throws.
  std::function<http::Moment(http::Moment now)> deadline{};
  std::atomic<unsigned> unanswered = 0;  // attempts that may still take effect
};

class S3Client {
 public:
  S3Client(S3Url url, S3Credentials keys, std::shared_ptr<HttpTransport> transport, CancelCheck cancel,
           std::function<S3Credentials()> reread_keys = {});
  // A client of the same bucket that is cancelled separately.
  S3Client(const S3Client& other, CancelCheck cancel);

  // The first `max_bytes` of the object. Nothing if it does not exist. A body that begins with '<' counts as an
  // error page.
  std::optional<std::string> get(const std::string& key, std::size_t max_bytes);
  void put(const std::string& key, std::string_view body, S3Fence* fence = nullptr);
  // With If-None-Match, which some servers ignore. After a lost reply, `exists` may refer to this call's own object.
  enum class Created : std::uint8_t { yes, exists, unsupported };
  Created create(const std::string& key, std::string_view body);
  void remove(const std::string& key, S3Fence* fence = nullptr);
  // Visits each object once, with its key relative to `folder`; folder markers are skipped. The listing is complete
  // only if the call returns.
  void list(const std::string& folder, std::size_t max_objects, const std::function<void(const S3Object&)>& visit);

  const S3Url& url() const { return url_; }
  // Up to a second and a round trip behind the server's clock. Before the first reply it is the local time.
  http::Moment server_time() const { return transport_->monotonic_ms() + clock_offset_ms_; }
  // Waits between half of `max_ms` and all of it, unless cancelled.
  void back_off(std::int64_t max_ms) const;

 private:
  struct Operation {
    HttpRequest request{};  // not signed
    std::string subject{};  // for messages
    // Whether the reply is a result of this operation. `code` is that of its error document.
    std::function<bool(const HttpReply&, const std::string& code)> accepts{};
    S3Fence* fence = nullptr;
  };
  struct Failure {
    std::string message;
    bool transient = false;
    int code = 0;  // exit code
  };

  Operation operation(const char* method, const std::string& key) const;
  Operation upload(const std::string& key, std::string_view body, S3Fence* fence) const;
  S3ListPage list_page(const std::string& folder, const std::string& token);
  HttpReply perform(const Operation& what);
  std::expected<HttpReply, Failure> attempt(const Operation& what);
  Failure diagnose(const HttpReply& reply, const S3ErrorDocument& error, const std::string& signed_region);
  std::string bucket_path() const { return url_.virtual_host ? "" : "/" + url_.bucket; }
  std::string region() const;
  S3Credentials keys() const;
  bool has_newer_keys(const S3Credentials& used);
  std::string url_at(std::string_view endpoint) const;

  const S3Url url_;
  const std::function<S3Credentials()> reread_keys_;
  const std::shared_ptr<HttpTransport> transport_;
  const CancelCheck cancel_;
  std::atomic<std::int64_t> clock_offset_ms_;
  std::atomic<bool> reached_ = false;  // the endpoint has replied as S3 does
  mutable std::mutex mutex_;           // of the next two
  S3Credentials keys_;
  std::string region_;
};

}  // namespace sd::backup
