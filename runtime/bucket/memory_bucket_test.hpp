// The S3 bucket "b" in memory, with its own clock. It checks signatures and their expiry.
#pragma once
#include <atomic>
#include <map>
#include <mutex>

#include "core/services/s3/signature.hpp"
#include "core/services/s3/xml.hpp"
#include "runtime/backup/error.hpp"
#include "runtime/bucket/archive_bucket.hpp"

namespace sd::backup {

// "CODE: message" of the CommandError; empty if there is none.
inline std::string failure_of(const std::function<void()>& work) try {
  work();
  return {};
} catch (const CommandError& error) {
  return std::to_string(error.code) + ": " + error.what();
}

class MemoryBucket final : public HttpTransport, public std::enable_shared_from_this<MemoryBucket> {
 public:
  using Result = std::expected<HttpReply, HttpFailure>;
  enum class Conditions : std::uint8_t { honoured, ignored, refused };

  // The timeout is so long that no lock is renewed during a test.
  BucketAccess access(const std::string& url = "s3+http://s3.invalid/b/p?timeout=600") {
    return {parse_s3_url(url), {"key", "secret", "to/ken"}, [] {}, [](const std::string&) {}, shared_from_this()};
  }
  Result exchange(const HttpRequest& request, const CancelCheck&) override {
    const std::lock_guard guard(mutex_);
    ++requests;
    return network ? network(request) : serve(request);
  }
  std::int64_t monotonic_ms() const override { return now_; }
  void sleep_ms(std::int64_t duration_ms) override { now_ += duration_ms; }

  HttpReply reply(int status, const std::string& body = {}) const {
    return {status, {{"date", http::http_date(now_)}, {"etag", "x"}}, body, now_};
  }
  HttpReply error(int status, const std::string& code, const std::string& more = {}) const {
    return reply(status, "<Error><Code>" + code + "</Code>" + more + "</Error>");
  }
  static Result lost() { return std::unexpected(HttpFailure{"lost"}); }

  HttpReply serve(const HttpRequest& request) {
    const s3::SignedRequest view{request.method, request.path, request.query, request.headers};
    const auto claim = s3::parse_claim(view, now_);
    if (!claim) return error(403, std::string(claim.error().code));
    if (const auto refusal = s3::verify(*claim, view, "secret", now_)) return error(403, std::string(refusal->code));
    if (!claim->scope.contains(region))
      return error(400, "AuthorizationHeaderMalformed", "<Region>" + region + "</Region>");
    if (request.query.contains("list-type=2")) return list(http::Query::parse(request.query));
    const std::string key = http::percent_decode(request.path.substr(request.origin.contains("//b.") ? 1 : 3));
    if (request.method == "GET") return objects.contains(key) ? reply(200, objects[key]) : error(404, "NoSuchKey");
    if (request.method == "DELETE") {
      objects.erase(key);
      return reply(204);
    }
    if (request.headers.has("if-none-match")) {
      if (conditions == Conditions::refused) return error(501, "NotImplemented");
      if (conditions == Conditions::honoured && objects.contains(key)) return error(412, "PreconditionFailed");
    }
    objects[key] = request.body;
    return reply(200);
  }

  std::map<std::string, std::string> objects;
  std::function<Result(const HttpRequest&)> network;  // takes the place of `serve`
  Conditions conditions = Conditions::honoured;
  std::string region = "us-east-1";
  std::size_t page_size = 2;
  int requests = 0;

 private:
  HttpReply list(const http::Query& query) const {
    const std::string prefix(query.get("prefix"));
    auto at = objects.lower_bound(std::string(query.find("continuation-token").value_or(prefix)));
    const auto more = [&] { return at != objects.end() && at->first.starts_with(prefix); };
    s3::XmlWriter xml("ListBucketResult");
    for (std::size_t i = 0; i < page_size && more(); ++i, ++at)
      xml.open("Contents").text("Key", http::percent_encode(at->first)).number("Size", at->second.size()).close();
    if (more()) xml.text("NextContinuationToken", at->first);
    return reply(200, xml.text("EncodingType", "url").boolean("IsTruncated", more()).finish());
  }

  std::recursive_mutex mutex_;
  std::atomic<http::Moment> now_ = 1'000'000'000'000;  // far from the client's clock
};

}  // namespace sd::backup
