#include "core/services/http/relay.hpp"

#include "core/services/http/text.hpp"

namespace sd::http {

std::string RelayLine::text() const {
  const char* end = via == Via::https ? " https\r\n" : via == Via::admin ? " admin\r\n" : "\r\n";
  return std::string(mark) + secret + " " + peer + end;
}

std::optional<RelayLine> RelayLine::parse(std::string_view line) {
  const auto words = split(line, ' ');
  if (!line.starts_with(mark) || words.size() < 3 || words.size() > 4 || words[1].empty()) return std::nullopt;
  RelayLine parsed{std::string(words[1]), std::string(words[2])};
  if (words.size() == 3) return parsed;
  if (words[3] != "https" && words[3] != "admin") return std::nullopt;
  parsed.via = words[3] == "https" ? Via::https : Via::admin;
  return parsed;
}

}  // namespace sd::http
