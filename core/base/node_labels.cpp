#include "core/base/node_labels.hpp"

#include <algorithm>

namespace sd {

namespace label_syntax {

bool is_alphanumeric(char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }
bool is_allowed(char c) { return is_alphanumeric(c) || c == '-' || c == '_' || c == '.'; }

void skip(std::string_view& text, std::string_view characters) {
  text.remove_prefix(std::min(text.find_first_not_of(characters), text.size()));
}

std::string_view take_until(std::string_view& text, std::string_view characters) {
  const std::string_view word = text.substr(0, text.find_first_of(characters));
  text.remove_prefix(word.size());
  return word;
}

}  // namespace label_syntax

std::string word_problem(std::string_view what, std::string_view text, std::size_t max) {
  if (!text.empty() && text.size() <= max && label_syntax::is_alphanumeric(text.front()) &&
      std::ranges::all_of(text, label_syntax::is_allowed))
    return {};
  return std::string(what) + " has 1 to " + std::to_string(max) +
         " ASCII letters, digits, '-', '_' or '.', and starts with a letter or digit";
}

std::string lower_case_label(std::string_view text) {
  std::string lower(text);
  for (char& c : lower)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  return lower;
}

ParsedLabel parse_node_name(std::string_view text) {
  if (std::string problem = word_problem("a node name", text, max_node_name); !problem.empty())
    return std::unexpected(std::move(problem));
  if (text.find_first_not_of("0123456789.") == std::string_view::npos)
    return std::unexpected("a node name must not look like a number or an address; use a name such as node1");
  return std::string(text);
}

ParsedLabel parse_class(std::string_view text) {
  if (const std::string problem = word_problem("a class", text); !problem.empty())
    return std::unexpected(problem + ", such as ssd");
  std::string word = lower_case_label(text);
  if (word == any_class) return std::unexpected("'any' stands for all classes; use another word, such as ssd or hdd");
  return word;
}

ParsedLabel parse_location(std::string_view text) {
  using namespace label_syntax;
  constexpr const char* form = "a location is a list of KEY=VALUE, such as rack=r1,host=h3";
  std::string location;
  for (skip(text, ", \t"); !text.empty(); skip(text, ", \t")) {
    const std::string key = lower_case_label(take_until(text, "=, \t"));
    skip(text, " \t");
    if (!text.starts_with('=')) return std::unexpected(form);
    text.remove_prefix(1);
    skip(text, " \t");
    const std::string value = lower_case_label(take_until(text, ", \t"));
    for (const std::string& word : {key, value})
      if (const std::string problem = word_problem("; each key and value", word); !problem.empty())
        return std::unexpected(form + problem);
    if (key == zone_domain || key == node_domain)
      return std::unexpected("'" + key + "' is a built-in failure domain; use another key, such as site, rack or host");
    if (!location_value(location, key).empty()) return std::unexpected("the location has key '" + key + "' twice");
    location.append(location.empty() ? "" : ",").append(key).append("=").append(value);
    if (location.size() > max_location)
      return std::unexpected("a location has at most " + std::to_string(max_location) + " characters");
  }
  if (location.empty()) return std::unexpected(form);
  return location;
}

bool is_canonical(const LabelOptions& options) {
  const auto holds = [](const std::string& label, auto parse) { return parse(label).value_or("") == label; };
  return holds(options.given.name, parse_node_name) && holds(options.host_name, parse_node_name) &&
         holds(options.given.node_class, parse_class) && holds(options.given.location, parse_location);
}

std::string name_from_host(std::string_view host) {
  std::string name(host.substr(0, max_label));
  for (char& c : name)
    if (!label_syntax::is_allowed(c)) c = '-';
  return parse_node_name(name) ? name : ("node" + name).substr(0, max_label);
}

LocationPair take_location_pair(std::string_view& location) {
  LocationPair pair;
  pair.key = label_syntax::take_until(location, "=");
  label_syntax::skip(location, "=");
  pair.value = label_syntax::take_until(location, ",");
  label_syntax::skip(location, ",");
  return pair;
}

std::string_view location_value(std::string_view location, std::string_view key) {
  while (!location.empty())
    if (const LocationPair pair = take_location_pair(location); pair.key == key) return pair.value;
  return {};
}

}  // namespace sd
