#include "proptests/services/settings.hpp"

#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>

#include "apps/sim_runs/words.hpp"
#include "proptests/services/faults.hpp"

namespace sd::servicesim {

namespace {

constexpr unsigned most_nodes = 4, most_bursts = 64;

bool parse_count(std::string_view text, unsigned most, unsigned& count) {
  const auto [end, error] = std::from_chars(text.begin(), text.end(), count);
  return error == std::errc() && end == text.end() && count >= 1 && count <= most;
}

bool take_word(const std::string& key, const std::string& value, Settings& settings) {
  if (key == "nodes") return parse_count(value, most_nodes, settings.nodes.emplace());
  if (key == "bursts") return parse_count(value, most_bursts, settings.bursts);
  if (key != "faults" || value.empty()) return false;
  settings.faults = value == "none" ? runs::Words{} : runs::split(value, ',');
  return std::ranges::all_of(*settings.faults,
                             [](const std::string& name) { return std::ranges::count(Faults::words(), name) > 0; });
}

}  // namespace

std::expected<Settings, std::string> parse_settings(const runs::Words& words) {
  Settings settings;
  for (const std::string& word : words) {
    const std::string key = word.substr(0, word.find('=')), value = runs::value_of({word}, key);
    if (!take_word(key, value, settings))
      return std::unexpected(
          fmt::format("not understood: {}; there are nodes=1..{}, bursts=1..{}, and faults=none or {}", word,
                      most_nodes, most_bursts, fmt::join(Faults::words(), ",")));
    if (runs::value_of(words, key) != value) return std::unexpected("contradictory words: two values for " + key);
  }
  return settings;
}

runs::Words to_words(const Settings& settings) {
  runs::Words words{fmt::format("bursts={}", settings.bursts)};
  if (settings.nodes) words.push_back(fmt::format("nodes={}", *settings.nodes));
  if (settings.faults)
    words.push_back(settings.faults->empty() ? "faults=none"
                                             : fmt::format("faults={}", fmt::join(*settings.faults, ",")));
  return words;
}

}  // namespace sd::servicesim
