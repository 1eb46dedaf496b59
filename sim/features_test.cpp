#include "sim/features.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <sstream>

#include "sim/words.hpp"

namespace sd::sim {
namespace features_test {

std::vector<std::string> split(const std::string& text) {
  std::istringstream in(text);
  return {std::istream_iterator<std::string>(in), {}};
}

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
    const Config config = config_of(seed, {});
    std::vector<const Feature*> on;
    for (const Feature& row : features())
      if (row.in(config)) on.push_back(&row);
    for (const Feature* a : on) {
      ++seeds[a->name];
      for (const Feature* b : on)
        ASSERT_EQ(relation(*a, *b), Relation::none) << "seed " << seed << ": " << a->name << " and " << b->name;
    }
  }
  for (const Feature& row : features()) EXPECT_EQ(seeds[row.name] > 0, !row.name.empty() && row.odds) << row.name;
}

TEST(Words, ContradictionsAreNamed) {
  const std::pair<const char*, const char*> cases[] = {
      {"snapshots=1 snapshots=0", "snapshots=1 contradicts snapshots=0"},
      {"faults=rot,partition", "exclude each other"},
      {"faults=wipe upgrade=1", "wipe and upgrade exclude each other"},
      {"upgrade=2 break_plan=1", "upgrade and break_plan exclude each other"},
      {"snapshots=1 faults=kill", "put it first"},
      {"nodes=2 copies=3", "copies=3 contradicts"},
      {"copies=3 nodes=2", "nodes=2 contradicts"},
      {"nodes=3 data_strips=4", "data_strips=4 contradicts"},
      {"disks=1 disk_loss=1", "disk_loss=1 contradicts"},
      {"faults=none disks=2 disk_loss=1", "disk_loss=1 contradicts"},
      {"copies=9", "no seed draws"},
  };
  for (const auto& [words, why] : cases) EXPECT_NE(contradiction(split(words)).find(why), std::string::npos) << words;
}

TEST(Words, ThatCanHoldTogetherAreAccepted) {
  for (const char* words :
       {"", "snapshots=1 operates=1 upgrade=1 datagrams=1", "break_plan=1 snapshots=1", "faults=evil",
        "break_plan=1 disks=2 disk_loss=1", "snapshots=1 disks=3 loops=3 disk_loss=1", "faults=none nodes=3",
        "faults=lone_owner snapshots=1", "nodes=11 gateways=0 zones=11 copies=4 data_strips=8", "keys=1 keys=1",
        "faults=kill,wipe,rot break_plan=1", "copies=3 zones=2", "upgrade=0 break_plan=1"})
    EXPECT_EQ(contradiction(split(words)), "") << words;
}

TEST(Words, OfAPrintedConfigurationAreAccepted) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed)
    EXPECT_EQ(contradiction(split(override_text(config_of(seed, {})))), "") << "seed " << seed;
}

TEST(Words, SwitchSnapshotsOnInABrokenPlan) {
  const Config config = config_of(1, {"break_plan=1", "snapshots=1"});
  EXPECT_TRUE(config.break_plan && config.snapshots);
}

// Regression files depend on this.
TEST(Words, OfTheFullTextRestoreAConfigurationThatWordsHaveChanged) {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    const std::string text = full_text(config_of(seed, {"break_plan=1", "operates=1"}));
    EXPECT_EQ(full_text(config_of(seed + 1000, split(text))), text);
  }
}

}  // namespace features_test
}  // namespace sd::sim
