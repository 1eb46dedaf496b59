#include "sim/words.hpp"

#include <algorithm>
#include <ranges>

#include "sim/forcing.hpp"

namespace sd::sim {

namespace word_check {

constexpr std::uint64_t sample_seeds = 50;

std::string key_of(const std::string& word) { return word.substr(0, word.find('=')); }

// Whether the configuration, whose full text is `text`, has the value of the word.
bool holds(const std::string& word, const Config& config, const std::string& text) {
  const std::string key = key_of(word);
  if (key == "faults" || key == "forced" || key == "aims") return true;  // lists, in any order; see Request::on
  const auto number = Request({&word, 1}).number(key);
  if (key == "regions" && number) return config.workload.regions.size() == *number;
  if ((" " + text).contains(" " + key + "="))
    return (" " + text + " ").contains(" " + (number ? key + "=" + std::to_string(*number) : word) + " ");
  Config again = config;
  return find_feature(key) || (apply_override(again, word) && full_text(again) == text);
}

// Restoring a full text corrects some configurations that cannot run.
bool can_be_restored(Config config, const std::string& text) {
  for (const auto word : std::views::split(text, ' '))
    if (!apply_override(config, std::string_view(word.begin(), word.end()))) return false;
  return full_text(config) == text;
}

std::string excluded_pair(const Request& request) {
  for (const Feature* a : request.on)
    for (const Feature* b : request.on)
      if (request.exclude_each_other(*a, *b))
        return std::string(a->name) + " and " + std::string(b->name) + " exclude each other";
  return "";
}

// What the configuration lacks; empty if nothing.
std::string shortfall(std::span<const std::string> words, const Request& request, const Config& config) {
  if (std::string why = excluded_pair(request); !why.empty()) return why;
  const std::string text = full_text(config);
  for (const std::string& word : words)
    if (!holds(word, config, text)) return "it cannot have " + word;
  for (const Feature& row : features())
    if (row.in(config) ? request.off.contains(&row) : request.on.contains(&row))
      return "it cannot have " + std::string(row.name) + (row.in(config) ? " off" : " on");
  if (config.gateways + config.strips() > config.nodes) return "it has too few storage nodes";
  return can_be_restored(config, text) ? "" : "its cluster does not allow these words";
}

bool can_hold(std::span<const std::string> words) {
  const std::vector<std::string> list(words.begin(), words.end());
  for (std::uint64_t seed = 1; seed <= sample_seeds; ++seed)
    if (config_of(seed, list)) return true;
  return false;
}

std::string repeated_key(std::span<const std::string> words) {
  for (auto a = words.begin(); a != words.end(); ++a)
    for (auto b = a + 1; b != words.end(); ++b)
      if (key_of(*a) == key_of(*b) && *a != *b) return *a + " contradicts " + *b;
  return "";
}

std::string impossible_word(std::span<const std::string> words) {
  if (can_hold(words)) return "";
  std::size_t count = 1;
  while (can_hold(words.first(count))) ++count;
  const std::string& last = words[count - 1];
  std::string text;
  for (std::size_t i = 0; i + 1 < count; ++i) text += " " + words[i];
  return text.empty() ? "no cluster allows " + last : last + " contradicts the words before it:" + text;
}

// A drawn plan of faults replaces the seed's other faults. If the words displace the plan, a second draw brings those
// back. `faults=` replaces them all anyway.
Config without_displaced_rows(const Config& drawn, const Request& request, std::uint64_t seed) {
  const auto is_displaced = [&](const Feature& row) { return request.displaces(row); };
  const auto is_lost = [&](const Feature& row) { return row.in(drawn) && is_displaced(row); };
  if (request.has("faults") || std::ranges::none_of(features(), is_lost)) return drawn;
  Decisions again(seed);
  return draw_config(again, is_displaced);
}

}  // namespace word_check

bool is_understood(const std::string& word) {
  Config small, large;
  large.nodes = max_nodes;
  large.gateways = max_nodes - 1;
  return apply_override(large, word) || apply_override(small, word);
}

std::span<const std::string> forced_words(const std::vector<std::string>& words) {
  const auto last = std::ranges::find(words, "starts", word_check::key_of);
  if (last == words.end()) return words;
  for (const char* key : {"nodes", "faults", "check_every", "vdi_sectors", "regions"})
    if (std::ranges::find(words.begin(), last, key, word_check::key_of) == last) return words;
  return {last + 1, words.end()};
}

std::expected<Config, std::string> configure(Decisions& decisions, const std::vector<std::string>& words) {
  Config config = draw_config(decisions);
  const std::span<const std::string> forced = forced_words(words);
  for (const std::string& word : std::span(words).first(words.size() - forced.size()))
    if (!apply_override(config, word)) return std::unexpected("it cannot have " + word);
  if (forced.empty()) return config;
  if (const auto bad = std::ranges::find_if_not(forced, is_understood); bad != forced.end())
    return std::unexpected("not understood: " + *bad);
  const Request request(forced);
  if (forced.size() == words.size()) config = word_check::without_displaced_rows(config, request, decisions.seed());
  config = force(config, request, decisions.seed());
  if (std::string why = word_check::shortfall(forced, request, config); !why.empty()) return std::unexpected(why);
  return config;
}

std::expected<Config, std::string> config_of(std::uint64_t seed, const std::vector<std::string>& words) {
  Decisions decisions(seed);
  return configure(decisions, words);
}

std::string contradiction(const std::vector<std::string>& words) {
  const std::span<const std::string> forced = forced_words(words);
  if (std::string why = word_check::repeated_key(forced); !why.empty()) return why;
  if (std::string why = word_check::excluded_pair(Request(forced)); !why.empty()) return why;
  return word_check::impossible_word(forced);
}

}  // namespace sd::sim
