#include "sim/features.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "sim/words.hpp"

namespace sd::sim {
namespace features_test {

TEST(Features, EveryFaultHasARowAndEveryRowCanBeObserved) {
  for (const std::string_view name : fault_names) EXPECT_NE(find_feature(name), nullptr) << name;
  for (const Feature& row : features()) {
    if (row.name.empty()) continue;
    EXPECT_EQ(find_feature(row.name), &row) << row.name << " is there twice";
    const bool is_fault = std::ranges::find(fault_names, row.name) != std::end(fault_names);
    EXPECT_EQ(is_fault + (row.flag != nullptr) + (row.is_on != nullptr), 1) << row.name;
  }
}

TEST(Features, SeedsDrawEveryRowAndNoPairThatTheTableKeepsApart) {
  std::map<std::string_view, unsigned> seeds;
  for (std::uint64_t seed = 1; seed <= 3000; ++seed) {
    const Config config = *config_of(seed, {});
    std::vector<const Feature*> on;
    for (const Feature& row : features())
      if (row.in(config)) on.push_back(&row);
    for (const Feature* a : on) {
      ++seeds[a->name];
      for (const Feature* b : on)
        ASSERT_EQ(relation(*a, *b), Relation::none) << "seed " << seed << ": " << a->name << " and " << b->name;
    }
  }
  for (const Feature& row : features()) EXPECT_EQ(seeds[row.name] > 0, !row.name.empty()) << row.name;
}

}  // namespace features_test
}  // namespace sd::sim
