// Sends signed HTTP requests to the Gateway of any node, and carries those that it relays.
#pragma once
#include "core/services/http/headers.hpp"
#include "proptests/services/workload.hpp"

namespace sd::http {
class Gateway;
}

namespace sd::servicesim {

inline constexpr const char *s3_user = "tester", *s3_access_key = "MAINKEY", *s3_secret = "simulated-secret";

struct HttpCall {
  std::string method, path, query{};
  http::Headers headers{};
  std::string body{};
  std::string access_key = s3_access_key;  // empty: unsigned
  Process* node = nullptr;                 // null: any
  Time pause = 0;                          // the longest wait before each piece of either body
  bool hangs_up = false;                   // before the last byte of its body
};

struct HttpReply {
  std::string request;  // as the trace names it
  int status = 0;       // 0: none
  http::Headers headers;
  std::string body;
  bool complete = false;
  Interval when;

  bool ok() const { return complete && status / 100 == 2; }
  bool over_quota() const { return status == 413 || (status == 403 && body.contains("QuotaExceeded")); }
  bool unknown() const { return !complete || status >= 500; }  // the request may or may not have taken effect
};

class S3Client {
 public:
  explicit S3Client(World& world) : world_(world) {}
  static services::ServiceKind service();
  // Returns when no node works on the request any more.
  HttpReply send(Fiber& fiber, HttpCall call);

 private:
  class Connection;
  World& world_;
  std::map<const Process*, std::shared_ptr<http::Gateway>> gateways_;
  std::uint64_t requests_ = 0;
};

// The text of each element of that name.
std::vector<std::string> xml_all(std::string_view document, std::string_view name);
std::string xml_first(std::string_view document, std::string_view name);  // empty if there is none

}  // namespace sd::servicesim
