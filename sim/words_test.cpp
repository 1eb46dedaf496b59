#include "sim/words.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>
#include <sstream>

#include "sim/features.hpp"

namespace sd::sim {
namespace words_test {

std::vector<std::string> split(const std::string& text) {
  std::istringstream in(text);
  return {std::istream_iterator<std::string>(in), {}};
}

std::string word_for(const Feature& row, bool on) {
  return std::string(row.name) + "=" + std::to_string(row.off_value + (on ? (row.name == "min_copies" ? 2 : 1) : 0));
}

// No two rows exclude each other, and a saved file would restore the configuration.
void expect_sound(const Config& config, std::uint64_t seed, const std::string& words) {
  std::vector<const Feature*> on;
  for (const Feature& row : features())
    if (row.in(config)) on.push_back(&row);
  for (const Feature* a : on)
    for (const Feature* b : on)
      if (relation(*a, *b) == Relation::excluded && !(config.break_plan && a->fault() != 0 && b->fault() != 0))
        ADD_FAILURE() << words << ", seed " << seed << ": " << a->name << " and " << b->name;
  const std::string text = full_text(config);
  EXPECT_EQ(full_text(config_of(seed + 1000, split(text)).value()), text) << words << ", seed " << seed;
}

TEST(Words, SwitchEveryRowOnAndOffInEverySeed) {
  std::uint64_t seed = 0;
  for (const Feature& row : features()) {
    if (row.name.empty()) continue;
    for (unsigned i = 0; i < 30; ++i) {
      const bool on = i % 3 != 0;
      const std::string word = word_for(row, on);
      const auto config = config_of(++seed, {word});
      ASSERT_TRUE(config) << word << ", seed " << seed << ": " << config.error();
      EXPECT_EQ(row.in(*config), on) << word << ", seed " << seed;
      expect_sound(*config, seed, word);
      if (!on || row.name == "break_plan") continue;
      EXPECT_TRUE(!row.needs || row.needs(*config) || config->break_plan) << word << ", seed " << seed;
      EXPECT_TRUE(!row.suits || row.suits(*config)) << word << ", seed " << seed;
    }
  }
}

TEST(Words, SwitchEveryPairOnInEitherOrderUnlessItIsRefused) {
  std::uint64_t seed = 0;
  unsigned refused_though_not_excluded = 0;
  for (const Feature& a : features())
    for (const Feature& b : features().first(static_cast<std::size_t>(&a - features().data()))) {
      if (a.name.empty() || b.name.empty()) continue;
      const std::string first = word_for(a, true), second = word_for(b, true), both = first + " " + second;
      const auto config = config_of(++seed, {first, second});
      if (!config) {
        EXPECT_NE(contradiction({first, second}), "") << both << ", seed " << seed << ": " << config.error();
        refused_though_not_excluded += relation(a, b) != Relation::excluded;
        continue;
      }
      EXPECT_TRUE(a.in(*config) && b.in(*config)) << both << ", seed " << seed;
      if (seed % 8 != 0) continue;
      EXPECT_EQ(full_text(config_of(seed, {second, first}).value()), full_text(*config)) << both << ", seed " << seed;
      expect_sound(*config, seed, both);
    }
  EXPECT_LT(refused_though_not_excluded, 30u);  // through the rows that they imply
}

TEST(Words, OfOneSeedsConfigurationHoldInAnotherOneAtATime) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    std::uint64_t other = 1000 * seed;
    for (const std::string& word : split(full_text(*config_of(seed, {})))) {
      const auto config = config_of(++other, {word});
      ASSERT_TRUE(config) << word << ", seed " << other << ": " << config.error();
      EXPECT_EQ(std::ranges::count(split(full_text(*config)), word), 1) << word << ", seed " << other;
    }
  }
}

TEST(Words, FixTheShapeInAnyOrder) {
  std::vector<std::string> words = split("copies=3 data_strips=2 faults=kill,wipe gateways=1 nodes=6 snapshots=1");
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    for (unsigned i = 0; i < 7; ++i) std::ranges::next_permutation(words);
    const Config c = config_of(seed, words).value();
    EXPECT_EQ(std::tuple(c.nodes, c.gateways, c.copies, c.data_strips, c.snapshots), std::tuple(6u, 1u, 3u, 2u, true));
    EXPECT_EQ(faults_text(c.faults), "kill,wipe");
    EXPECT_GE(c.zones, 4u);
  }
}

TEST(Words, ThatListFaultsKeepTheDrawnStoresShardsAndCodes) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    const Config drawn = *config_of(seed, {}), forced = config_of(seed, {"faults=kill,partition"}).value();
    EXPECT_EQ(std::tuple(forced.extents, forced.shards, forced.data_strips, forced.loops, forced.disks, forced.keys),
              std::tuple(drawn.extents, drawn.shards, drawn.data_strips, drawn.loops, drawn.disks, drawn.keys))
        << "seed " << seed;
    EXPECT_EQ(faults_text(forced.faults), "kill,partition");
    EXPECT_FALSE(forced.break_plan);
    EXPECT_EQ(forced.drift_ppm, 0u);
  }
}

TEST(Words, ThatConflictWithNothingChangeNothingElse) {
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    Config drawn = *config_of(seed, {});
    drawn.workload.ops = 7;
    EXPECT_EQ(full_text(config_of(seed, {"ops=7"}).value()), full_text(drawn)) << "seed " << seed;
  }
}

TEST(Words, TakeAwayDrawnFaultsThatTheClusterCannotSurvive) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    const Config config = config_of(seed, {"copies=1"}).value();
    EXPECT_EQ(config.faults & (bit(FaultClass::power) | bit(FaultClass::wipe) | bit(FaultClass::rot)), 0u) << seed;
    EXPECT_EQ(config.data_strips, 1u) << seed;
  }
}

TEST(Words, SkipASeedThatCannotHaveThem) {
  unsigned skipped = 0;
  for (std::uint64_t seed = 1; seed <= 40; ++seed) {
    const auto config = config_of(seed, {"regions=16"});
    skipped += !config;
    EXPECT_TRUE(config ? config->workload.regions.size() == 16 : config.error() == "it cannot have regions=16");
  }
  EXPECT_GT(skipped, 0u);
  EXPECT_LT(skipped, 40u);
}

TEST(Words, ContradictionsAreNamed) {
  const std::pair<const char*, const char*> cases[] = {
      {"snapshots=1 snapshots=0", "snapshots=1 contradicts snapshots=0"},
      {"faults=rot,partition", "exclude each other"},
      {"faults=wipe upgrade=1", "wipe and upgrade exclude each other"},
      {"upgrade=2 break_plan=1", "break_plan and upgrade exclude each other"},
      {"nodes=2 copies=3", "copies=3 contradicts"},
      {"copies=3 nodes=2", "nodes=2 contradicts"},
      {"nodes=3 data_strips=4", "data_strips=4 contradicts"},
      {"disks=1 disk_loss=1", "disk_loss=1 contradicts"},
      {"chains=1 snapshots=0", "snapshots=0 contradicts"},
      {"faults=none disks=2 disk_loss=1", "disk_loss=1 contradicts"},
      {"faults=kill kill=0", "kill=0 contradicts"},
      {"chaos=5 chaos_ms=7", "chaos_ms=7 contradicts"},
      {"ops=4294967297", "no cluster allows"},
  };
  for (const auto& [words, why] : cases)
    EXPECT_TRUE(contradiction(split(words)).contains(why)) << words << ": " << contradiction(split(words));
}

TEST(Words, ThatCanHoldTogetherAreAccepted) {
  for (const char* words :
       {"", "snapshots=1 operates=1 upgrade=1 datagrams=1", "break_plan=1 snapshots=1", "faults=evil",
        "break_plan=1 disks=2 disk_loss=1", "snapshots=1 disks=3 loops=3 disk_loss=1", "faults=none nodes=3",
        "faults=lone_owner snapshots=1", "nodes=11 gateways=0 zones=11 copies=4 data_strips=8", "keys=1 keys=1",
        "faults=kill,wipe,rot break_plan=1", "copies=3 zones=2", "upgrade=0 break_plan=1", "snapshots=1 faults=kill"})
    EXPECT_EQ(contradiction(split(words)), "") << words;
}

TEST(Words, OfAPrintedConfigurationAreAccepted) {
  for (std::uint64_t seed = 1; seed <= 40; ++seed)
    EXPECT_EQ(contradiction(split(override_text(*config_of(seed, {})))), "") << "seed " << seed;
}

// Release 0.3.0 named only the features that were on, after a `faults=` that switched all of them off.
TEST(Words, OfAnOldFileLeaveNoDrawnFeatureOn) {
  const auto words = split(
      "nodes=3 gateways=0 copies=3 zones=3 faults=kill,slow_net check_every=4 vdi_sectors=98304 "
      "regions=0+128,32768+256 starts=330662637,460109546,326683776");
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    const Config config = config_of(seed, words).value();
    for (const Feature& row : features())
      if (row.name != "kill" && row.name != "slow_net" && row.name != "disks") {
        EXPECT_FALSE(row.in(config)) << row.name << ", seed " << seed;
      }
    EXPECT_EQ(config.forced_faults, 0u);
  }
}

TEST(Words, AfterAFullConfigurationAreForcedOnIt) {
  Config config = config_of(1, {"snapshots=0"}).value();
  const auto words = split(full_text(config) + " snapshots=1");
  config.snapshots = true;
  EXPECT_EQ(full_text(config_of(2, words).value()), full_text(config));
}

}  // namespace words_test
}  // namespace sd::sim
