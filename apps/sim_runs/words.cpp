#include "apps/sim_runs/words.hpp"

#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <ranges>

namespace sd::runs {

std::string value_of(const Words& words, const std::string& key) {
  for (const std::string& word : words)
    if (word.starts_with(key + "=")) return word.substr(key.size() + 1);
  return "";
}

Words with(Words words, const std::string& key, const std::string& value) {
  const auto at = std::ranges::find_if(words, [&](const std::string& word) { return word.starts_with(key + "="); });
  (at == words.end() ? words.emplace_back() : *at) = key + "=" + value;
  return words;
}

Words merged(Words words, const Words& changes) {
  std::erase_if(words,
                [&](const std::string& word) { return !value_of(changes, word.substr(0, word.find('='))).empty(); });
  words.insert(words.end(), changes.begin(), changes.end());
  return words;
}

void add_shorter_lists(const Words& words, const std::string& key, std::vector<Words>& variants) {
  const Words names = split(value_of(words, key), ',');
  for (const std::string& name : names) {
    if (name == "none") continue;
    Words rest = names;
    std::erase(rest, name);
    variants.push_back(with(words, key, rest.empty() ? "none" : fmt::format("{}", fmt::join(rest, ","))));
  }
}

void add_smaller_number(const Words& words, const std::string& key, std::uint64_t least, std::vector<Words>& variants) {
  const std::string text = value_of(words, key);
  std::uint64_t value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value);
  if (value > least)
    variants.push_back(with(words, key, std::to_string(std::max(least, value > 4 ? value / 2 : value - 1))));
}

Words split(std::string_view text, char separator) {
  Words parts;
  for (const auto part : std::views::split(text, separator)) parts.emplace_back(part.begin(), part.end());
  return parts;
}

}  // namespace sd::runs
