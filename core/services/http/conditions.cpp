#include "core/services/http/conditions.hpp"

#include <algorithm>
#include <string>

#include "core/services/http/text.hpp"

namespace sd::http {

std::optional<std::vector<ByteRange>> parse_ranges(std::string_view header, std::uint64_t size) {
  std::string text(header);
  std::erase_if(text, [](char c) { return c == ' ' || c == '\t'; });
  std::string_view rest = text;
  if (!equal_ignoring_case(rest.substr(0, 6), "bytes=")) return std::nullopt;
  rest.remove_prefix(6);
  std::vector<ByteRange> ranges;
  const auto parts = split(rest, ',');
  if (parts.size() > max_ranges) return std::nullopt;
  for (const std::string_view part : parts) {
    const auto dash = part.find('-');
    if (dash == std::string_view::npos) return std::nullopt;
    const auto first = parse_number(part.substr(0, dash)), last = parse_number(part.substr(dash + 1));
    if ((dash > 0 && !first) || (dash + 1 < part.size() && !last) || (!first && !last)) return std::nullopt;
    if (first && last && *first > *last) return std::nullopt;
    const ByteRange range = first ? ByteRange{*first, last ? std::min(*last, size - 1) + 1 : size}
                                  : ByteRange{size - std::min(*last, size), size};
    if (range.begin < size && range.begin < range.end) ranges.push_back(range);
  }
  return ranges;
}

bool names_etag(std::string_view list, std::string_view etag) {
  for (std::string_view one : split(list, ',')) {
    one = trim(one);
    if (one == "*") return true;
    if (one.starts_with("W/")) one.remove_prefix(2);
    if (one.size() >= 2 && one.front() == '"' && one.back() == '"') one = one.substr(1, one.size() - 2);
    if (one == etag) return true;
  }
  return false;
}

Verdict check_conditions(const Headers& headers, const Validators& current, std::string_view prefix) {
  const auto header = [&](std::string_view name) { return headers.find(std::string(prefix) + std::string(name)); };
  const auto date = [&](std::string_view name) {
    const auto text = header(name);
    return text ? parse_http_date(*text) : std::nullopt;
  };
  const Moment modified = current.modified / 1000 * 1000;  // dates have seconds
  if (const auto match = header("if-match")) {
    if (!names_etag(*match, current.etag)) return Verdict::failed;
  } else if (const auto since = date("if-unmodified-since"); since && modified > *since) {
    return Verdict::failed;
  }
  if (const auto match = header("if-none-match")) {
    if (names_etag(*match, current.etag)) return Verdict::not_modified;
  } else if (const auto since = date("if-modified-since"); since && modified <= *since) {
    return Verdict::not_modified;
  }
  return Verdict::go_on;
}

}  // namespace sd::http
