// Headers of a message or of a stored object: few, in their order, with names in lowercase.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace sd::http {

class Headers {
 public:
  using Header = std::pair<std::string, std::string>;  // name, value

  Headers() = default;
  Headers(std::initializer_list<Header> list) : list_(list) {}

  // `name` in lowercase, here and below. The value of the first; empty if there is none.
  std::string_view get(std::string_view name) const { return find(name).value_or(std::string_view()); }
  std::optional<std::string_view> find(std::string_view name) const;
  bool has(std::string_view name) const { return find(name).has_value(); }

  void add(std::string_view name, std::string_view value);  // the name in any case
  void set(std::string_view name, std::string_view value);  // in place of those there are
  void remove(std::string_view name);

  auto begin() const { return list_.begin(); }
  auto end() const { return list_.end(); }
  std::size_t size() const { return list_.size(); }
  bool empty() const { return list_.empty(); }
  friend bool operator==(const Headers&, const Headers&) = default;

 private:
  std::vector<Header> list_;
};

// RFC 9110, 5.1 and 5.5: a name is a token, and a value has no control character other than tab.
bool is_header_name(std::string_view name);
bool is_header_value(std::string_view value);
// Appends "name: value" and CR LF, with spaces for control characters. A header with an invalid name is left out.
void append_header_line(std::string& head, std::string_view name, std::string_view value);

// "name: value" lines, as they are stored. Values hold no line breaks: the parser of HTTP lets none through.
std::string to_text(const Headers& headers);
Headers headers_of_text(std::string_view text);

}  // namespace sd::http
