#include "core/services/http/relay.hpp"

#include "core/services/http/text.hpp"

namespace sd::http {

std::string RelayLine::text() const {
  const char* end = via == Via::https ? " https" : via == Via::admin ? " admin" : "";
  return std::string(mark) + secret + " " + peer + end + (anonymous ? " anonymous\r\n" : "\r\n");
}

std::optional<RelayLine> RelayLine::parse(std::string_view line) {
  auto words = split(line, ' ');
  const bool anonymous = words.size() > 3 && words.back() == "anonymous";
  if (anonymous) words.pop_back();
  if (!line.starts_with(mark) || words.size() < 3 || words.size() > 4 || words[1].empty()) return std::nullopt;
  RelayLine parsed{std::string(words[1]), std::string(words[2]), Via::http, anonymous};
  if (words.size() == 3) return parsed;
  if (words[3] != "https" && words[3] != "admin") return std::nullopt;
  parsed.via = words[3] == "https" ? Via::https : Via::admin;
  return parsed;
}

std::string admin_request(const std::string& host, const std::string& secret, const std::string& header,
                          const std::string& body) {
  return "POST " + std::string(admin_path) + " HTTP/1.1\r\nHost: " + host + "\r\nAuthorization: Bearer " + secret +
         "\r\nContent-Length: " + std::to_string(body.size()) + "\r\n" + header + "\r\n\r\n" + body;
}

}  // namespace sd::http
