// Texts as HTTP and the protocols above it write them: hex, base64, percent-encoding, queries, XML.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace sd::http {

std::string to_lower(std::string_view text);  // ASCII letters only
std::string_view trim(std::string_view text);
bool equal_ignoring_case(std::string_view a, std::string_view b);
std::vector<std::string_view> split(std::string_view text, char separator);  // "" is one empty part

// Decimal digits and nothing else; nothing if it does not fit.
std::optional<std::uint64_t> parse_number(std::string_view text);

std::string to_hex(std::string_view bytes);   // lowercase
std::string from_hex(std::string_view text);  // up to what is none
std::string to_base64(std::string_view bytes);
std::optional<std::string> from_base64(std::string_view text);

// Everything but letters, digits and `-_.~` becomes %XX (RFC 3986); a slash stays if `keep_slash`.
std::string percent_encode(std::string_view text, bool keep_slash = false);
// What is no %XX stays as it is. With `plus_is_space` as in forms.
std::string percent_decode(std::string_view text, bool plus_is_space = false);

// The parts of a query, decoded, in their order. A name without '=' has an empty value.
struct Query {
  std::vector<std::pair<std::string, std::string>> parts;

  static Query parse(std::string_view text);
  bool has(std::string_view name) const;
  std::string_view get(std::string_view name) const;  // the first; empty if there is none
  std::optional<std::string_view> find(std::string_view name) const;
};

// For content and attributes. Control characters become character references, as in S3: a strict XML 1.0 parser
// refuses most of them, but no client mistakes the text for another one.
std::string xml_escape(std::string_view text);
bool is_utf8(std::string_view text);

}  // namespace sd::http
