// The switches of a simulator's plan. A seed turns each on with its own probability, and the words NAME=1 and NAME=0
// override the seed.
#pragma once
#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

namespace sd::sim {

using Words = std::vector<std::string>;

template <class Plan>
struct Switch {
  std::string_view name;
  bool Plan::* field;
  std::uint32_t percent;

  [[nodiscard]] std::string word(bool on) const { return std::string(name) + (on ? "=1" : "=0"); }
  [[nodiscard]] bool is_set_by(const std::string& text) const { return text == word(false) || text == word(true); }
};

template <class Plan>
struct Switches {
  std::span<const Switch<Plan>> all;

  // What is wrong with the words; empty if nothing.
  [[nodiscard]] std::string check(const Words& words) const {
    for (const std::string& word : words)
      if (std::ranges::none_of(all, [&](const auto& each) { return each.is_set_by(word); }))
        return "not understood: " + word;
    return {};
  }

  // `below(n)` draws. The words do not change how often.
  [[nodiscard]] Plan draw(const auto& below, const Words& words) const {
    Plan plan;
    for (const auto& each : all) {
      plan.*each.field = below(100) < each.percent;
      for (const std::string& word : words)
        if (each.is_set_by(word)) plan.*each.field = word.back() == '1';
    }
    return plan;
  }

  [[nodiscard]] std::vector<std::pair<std::string, bool>> values(const Plan& plan) const {
    std::vector<std::pair<std::string, bool>> found;
    found.reserve(all.size());
    for (const auto& each : all) found.emplace_back(each.name, plan.*each.field);
    return found;
  }

  // Each word has a space before it.
  [[nodiscard]] std::string text(const Plan& plan) const {
    std::string words;
    for (const auto& each : all) words += " " + each.word(plan.*each.field);
    return words;
  }
};

}  // namespace sd::sim
