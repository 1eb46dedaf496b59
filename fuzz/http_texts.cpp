// What clients of the object store write into headers and queries: nothing of it breaks an invariant, and
// what is understood and written again is understood as the same.
//
// Input: a byte that chooses what the rest is.
#include <cstdlib>

#include "core/services/http/conditions.hpp"
#include "core/services/s3/operations.hpp"
#include "core/services/s3/signature.hpp"
#include "core/services/swift/access.hpp"

using namespace sd;

namespace {

void require(bool condition) {
  if (!condition) std::abort();
}

void read_request(std::string_view text) {
  const auto line = text.find('\n');
  const http::Headers headers = http::headers_of_text(line == std::string_view::npos ? "" : text.substr(line + 1));
  const std::string_view target = text.substr(0, line);
  const auto mark = target.find('?');
  const s3::SignedRequest request{"GET", target.substr(0, mark),
                                  mark == std::string_view::npos ? "" : target.substr(mark + 1), headers};
  if (const auto claim = s3::parse_claim(request, 1369353600000))
    (void)s3::verify(*claim, request, "secret", 1369353600000);
  const http::Query query = http::Query::parse(request.query);
  http::Headers all = headers;
  if (!s3::add_query_headers(query, all)) (void)s3::find_route(s3::Target::object, "PUT", query, all);
  for (const auto& [name, value] : query.parts) {
    std::string head;
    http::append_header_line(head, name, value);
    require(head.empty() || head.find_first_of("\r\n") == head.size() - 2);
  }
}

void read_conditions(std::string_view text) {
  if (const auto ranges = http::parse_ranges(text, 1000))
    for (const auto& range : *ranges) require(range.begin < range.end && range.end <= 1000);
  for (const auto name : {"if-match", "if-modified-since"})
    (void)http::check_conditions({{name, std::string(text)}}, {"etag", 0});
  if (const auto date = http::parse_iso_date(text)) require(http::parse_iso_date(http::iso_date(*date)) == *date);
}

void read_swift(std::string_view text) {
  if (const auto list = swift::clean_list(text, true)) {
    require(swift::clean_list(*list, true) == *list);
    (void)swift::names_referrer(*list, "http://a.example/");
    (void)swift::names_user(*list, "a", "a:b");
  }
  (void)swift::user_of_token("secret", text, 0);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const std::string_view text(reinterpret_cast<const char*>(data) + 1, size - 1);
  switch (data[0] % 3) {
    case 0: read_request(text); break;
    case 1: read_conditions(text); break;
    default: read_swift(text);
  }
  return 0;
}
