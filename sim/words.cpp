#include "sim/words.hpp"

#include <algorithm>
#include <ranges>

#include "sim/features.hpp"

namespace sd::sim {

namespace word_check {

// Enough seeds to include every shape of cluster.
constexpr std::uint64_t sample_seeds = 500;

std::string key_of(const std::string& word) { return word.substr(0, word.find('=')); }

// The word for this key in the full text of a configuration; empty if the key has its default.
std::string word_in(const Config& config, const std::string& key) {
  const std::string text = " " + full_text(config) + " ";
  const std::size_t at = text.find(" " + key + "=");
  return at == std::string::npos ? "" : text.substr(at + 1, text.find(' ', at + 1) - at - 1);
}

// The features that a word switches on.
std::vector<const Feature*> named_by(const std::string& word) {
  Config config;
  config.nodes = config.zones = 30;
  config.gateways = 20;
  config.disks = 2;
  config.faults = bit(FaultClass::kill);
  apply_override(config, word);
  const std::string key = key_of(word);
  std::vector<const Feature*> named;
  for (const Feature& feature : features()) {
    const bool is_fault = std::ranges::find(fault_names, feature.name) != std::end(fault_names);
    if ((feature.name == key || (key == "faults" && is_fault)) && feature.in(config)) named.push_back(&feature);
  }
  return named;
}

bool holds(const std::string& word, const Config& config) {
  if (!std::ranges::all_of(named_by(word), [&](const Feature* feature) { return feature->in(config); })) return false;
  const std::string key = key_of(word);
  if (key == "faults") return true;  // disk_loss=1 may have added to them
  if (key == "data_strips" && config.strips() > config.nodes - config.gateways) return false;
  Config again = config;
  return apply_override(again, word) && word_in(again, key) == word_in(config, key);
}

// Whether some seed has a configuration in which all words hold.
bool can_hold(std::span<const std::string> words) {
  for (std::uint64_t seed = 1; seed <= sample_seeds; ++seed) {
    Decisions decisions(seed);
    Config config = draw_config(decisions);
    if (std::ranges::all_of(words, [&](const std::string& word) { return apply_override(config, word); }) &&
        std::ranges::all_of(words, [&](const std::string& word) { return holds(word, config); }))
      return true;
  }
  return false;
}

std::string repeated_key(const std::vector<std::string>& words) {
  for (auto a = words.begin(); a != words.end(); ++a)
    for (auto b = a + 1; b != words.end(); ++b)
      if (key_of(*a) == key_of(*b) && *a != *b) return *a + " contradicts " + *b;
  return "";
}

std::string excluded_pair(const std::vector<std::string>& words) {
  std::vector<const Feature*> named;
  for (const std::string& word : words) std::ranges::copy(named_by(word), std::back_inserter(named));
  // Faults exclude each other because together they lose data, which is the purpose of a broken plan.
  const bool may_lose_data = std::ranges::find(named, "break_plan", &Feature::name) != named.end();
  const auto is_fault = [](const Feature* feature) { return !feature->flag && !feature->is_on; };
  for (const Feature* a : named)
    for (const Feature* b : named)
      if (relation(*a, *b) == Relation::excluded && !(may_lose_data && is_fault(a) && is_fault(b)))
        return std::string(a->name) + " and " + std::string(b->name) + " exclude each other";
  return "";
}

std::string word_without_effect(const std::vector<std::string>& words) {
  if (can_hold(words)) return "";
  std::size_t count = 1;
  while (can_hold(std::span(words).first(count))) ++count;
  const std::string& last = words[count - 1];
  std::string text;
  for (std::size_t i = 0; i + 1 < count; ++i) text += " " + words[i];
  if (text.empty()) return "no seed draws a cluster that allows " + last;
  return last + " contradicts the words before it:" + text +
         (key_of(last) == "faults" ? " (faults= switches features off, so put it first)" : "");
}

}  // namespace word_check

std::string contradiction(const std::vector<std::string>& overrides) {
  for (const auto check : {word_check::repeated_key, word_check::excluded_pair, word_check::word_without_effect})
    if (std::string why = check(overrides); !why.empty()) return why;
  return "";
}

}  // namespace sd::sim
