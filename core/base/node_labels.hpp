// A node's name, class and location, and their syntax.
#pragma once
#include <cstddef>
#include <expected>
#include <string>
#include <string_view>

namespace sd {

inline constexpr std::size_t max_label = 64;  // a class, a pool's name, or a key or value of a location
inline constexpr std::size_t max_node_name = 96, max_location = 512;

// Words that pools use, and that labels therefore cannot.
inline constexpr std::string_view any_class = "any", zone_domain = "zone", node_domain = "node";

// Each may be empty.
struct NodeLabels {
  std::string name = {}, node_class = {};
  std::string location = {};  // as parse_location returns it
  friend bool operator==(const NodeLabels&, const NodeLabels&) = default;
  static void fields(auto& l, auto& f) {
    f.text(l.name, max_node_name);
    f.text(l.node_class, max_label);
    f.text(l.location, max_location);
  }
};

// What a node was started with.
struct LabelOptions {
  NodeLabels given = {};       // an empty label keeps its recorded value
  std::string host_name = {};  // from name_from_host; for a node that has no name yet
  friend bool operator==(const LabelOptions&, const LabelOptions&) = default;
  static void fields(auto& o, auto& f) {
    f(o.given);
    f.text(o.host_name, max_label);
  }
};

// These return the canonical form, or what is wrong. Classes and locations become lower case, so that R1 and r1 are
// one rack.
using ParsedLabel = std::expected<std::string, std::string>;
ParsedLabel parse_node_name(std::string_view text);
ParsedLabel parse_class(std::string_view text);
ParsedLabel parse_location(std::string_view text);  // KEY=VALUE pairs, separated by commas or spaces

// Empty if `text` is a valid word. `what` is the subject of the message, such as "a pool name".
std::string word_problem(std::string_view what, std::string_view text, std::size_t max = max_label);
std::string lower_case_label(std::string_view text);
bool is_canonical(const LabelOptions& options);
// A valid node name, whatever the host is called.
std::string name_from_host(std::string_view host);

// Removes the first pair from a canonical location.
struct LocationPair {
  std::string_view key, value;
};
LocationPair take_location_pair(std::string_view& location);
std::string_view location_value(std::string_view location, std::string_view key);  // empty if it has none

}  // namespace sd
