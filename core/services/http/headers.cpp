#include "core/services/http/headers.hpp"

#include <algorithm>

#include "core/services/http/text.hpp"

namespace sd::http {

std::optional<std::string_view> Headers::find(std::string_view name) const {
  for (const Header& header : list_)
    if (header.first == name) return header.second;
  return std::nullopt;
}

void Headers::add(std::string_view name, std::string_view value) { list_.emplace_back(to_lower(name), value); }

void Headers::set(std::string_view name, std::string_view value) {
  for (Header& header : list_)
    if (header.first == name) {
      header.second = value;
      return;
    }
  list_.emplace_back(name, value);
}

void Headers::remove(std::string_view name) {
  std::erase_if(list_, [&](const Header& header) { return header.first == name; });
}

static bool breaks_header(char c) { return (static_cast<unsigned char>(c) < 0x20 && c != '\t') || c == 0x7f; }

bool is_header_name(std::string_view name) {
  return !name.empty() && std::ranges::none_of(name, [](char c) {
    return breaks_header(c) || std::string_view(" \t\"(),/:;<=>?@[\\]{}").contains(c);
  });
}

bool is_header_value(std::string_view value) { return std::ranges::none_of(value, breaks_header); }

void append_header_line(std::string& head, std::string_view name, std::string_view value) {
  if (!is_header_name(name)) return;
  head += name;
  head += ": ";
  std::ranges::replace_copy_if(value, std::back_inserter(head), breaks_header, ' ');
  head += "\r\n";
}

std::string to_text(const Headers& headers) {
  std::string text;
  for (const auto& [name, value] : headers) {
    text += name;
    text += ": ";
    std::ranges::transform(value, std::back_inserter(text), [](char c) { return c == '\n' || c == '\r' ? ' ' : c; });
    text += '\n';
  }
  return text;
}

Headers headers_of_text(std::string_view text) {
  Headers headers;
  for (std::string_view line : split(text, '\n'))
    if (const auto colon = line.find(": "); colon != std::string_view::npos)
      headers.add(line.substr(0, colon), line.substr(colon + 2));
  return headers;
}

}  // namespace sd::http
