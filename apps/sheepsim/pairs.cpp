#include "pairs.hpp"

#include <fmt/format.h>

#include <array>

#include "sim/features.hpp"
#include "sim/words.hpp"

namespace sd::sim {

namespace {

// For each two rows of the table, the seeds that have both.
using PairCounts = std::vector<std::vector<std::uint64_t>>;

PairCounts count_pairs(std::uint64_t first, std::uint64_t last, const std::vector<std::string>& words) {
  const auto rows = features();
  PairCounts counts(rows.size(), std::vector<std::uint64_t>(rows.size()));
  std::vector<std::size_t> on;
  for (std::uint64_t seed = first; seed - first <= last - first; ++seed) {
    const auto config = config_of(seed, words);
    if (!config) continue;
    on.clear();
    for (std::size_t i = 0; i < rows.size(); ++i)
      if (rows[i].in(*config)) on.push_back(i);
    for (const std::size_t a : on)
      for (const std::size_t b : on) ++counts[a][b];
  }
  return counts;
}

}  // namespace

int report_pairs(std::uint64_t first, std::uint64_t last, const std::vector<std::string>& words) {
  static constexpr std::array<std::string_view, 3> reasons = {"by chance or shape", "avoided", "excluded"};
  const auto rows = features();
  const PairCounts counts = count_pairs(first, last, words);
  std::size_t pairs = 0;
  std::array<std::size_t, reasons.size()> never{};
  for (std::size_t a = 0; a < rows.size(); ++a) {
    if (rows[a].name.empty()) continue;
    fmt::print("{}: {} seeds\n", rows[a].name, counts[a][a]);
    if (counts[a][a] == 0) continue;
    std::array<std::string, reasons.size()> names;
    for (std::size_t b = 0; b < rows.size(); ++b) {
      if (counts[b][b] == 0) continue;
      pairs += b < a;
      if (counts[a][b] != 0) continue;
      const auto reason = static_cast<std::size_t>(relation(rows[a], rows[b]));
      never[reason] += b < a;
      names[reason] += fmt::format(" {}", rows[b].name);
    }
    for (std::size_t reason = reasons.size(); reason-- > 0;)
      if (!names[reason].empty()) fmt::print("  never with ({}):{}\n", reasons[reason], names[reason]);
  }
  fmt::print(
      "{} of {} pairs are never drawn together in seeds {}..{}: {} excluded, {} avoided, {} by chance or shape\n",
      never[0] + never[1] + never[2], pairs, first, last, never[2], never[1], never[0]);
  return 0;
}

}  // namespace sd::sim
