// Runs and their configurations. Whether seeds pass is for sheepsim to find out.
#include "sim/world.hpp"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <utility>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/base/source_directory_test.hpp"

namespace sd::sim {
namespace world_test {

TEST(World, OtherSeedsAreOtherRuns) { EXPECT_NE(run_seed(1, {"ops=20"}).hash, run_seed(2, {"ops=20"}).hash); }

TEST(World, ALogOfDecisionsIsTheSameRun) {
  Decisions recorded(7);
  recorded.record();
  const Report first = run_decisions(recorded, {});
  auto replayed = Decisions::parse(recorded.text());
  ASSERT_TRUE(replayed);
  const Report second = run_decisions(*replayed, {});
  EXPECT_EQ(first.hash, second.hash);
  EXPECT_EQ(first.hash, run_seed(7, {}).hash);
  EXPECT_FALSE(replayed->diverged());
  auto other = Decisions::parse(recorded.text());
  run_decisions(*other, {"ops=3"});
  EXPECT_TRUE(other->diverged());
  EXPECT_NE(other->divergence().find("choice "), std::string::npos);
}

TEST(World, ADifferenceOfTwoRunsIsNamed) {
  const std::vector<TraceStep> run = {{1, 10, 0, "tick", 1}, {2, 20, 1, "received", 0, 0, 1}};
  auto other = run;
  EXPECT_EQ(TraceHash::first_difference(run, other), -1);
  other[1].hash = 3;
  EXPECT_NE(TraceHash::difference(run, other).find("step 1"), std::string::npos);
  EXPECT_NE(TraceHash::difference(run, other).find("node1 at 20 ns, received"), std::string::npos);
  EXPECT_NE(TraceHash::difference(run, other).find("the same, but other bytes"), std::string::npos);
  other[1].output = 2;
  EXPECT_NE(TraceHash::difference(run, other).find("2 streams with output"), std::string::npos);
  other.resize(1);
  EXPECT_NE(TraceHash::difference(run, other).find("the run is over"), std::string::npos);
}

// So that a path on that list is not one that nothing takes.
TEST(World, EachProbeLeftToScenariosIsAssertedByOne) {
  std::string scenarios;
  for (const auto& entry : std::filesystem::directory_iterator(source_directory() + "/sim/scenarios")) {
    const std::string name = entry.path().filename().string();
    if (!name.starts_with("scenario_") || !name.ends_with("_test.cpp")) continue;
    std::ifstream in(entry.path());
    scenarios.append(std::istreambuf_iterator<char>(in), {});
  }
  for (const Probe probe : probes_of_scenarios) {
    const std::string_view name = probes[static_cast<std::size_t>(probe)].name;
    EXPECT_NE(scenarios.find("came_by(Probe::" + std::string(name) + ")"), std::string::npos) << name;
  }
}

TEST(Config, OverridesSayWhatTheyMean) {
  Config config;
  EXPECT_TRUE(apply_override(config, "faults=kill,rot"));
  EXPECT_EQ(config.faults, bit(FaultClass::kill) | bit(FaultClass::rot));
  EXPECT_TRUE(apply_override(config, "faults=none"));
  EXPECT_EQ(config.faults, 0u);
  EXPECT_TRUE(apply_override(config, "nodes=1"));
  EXPECT_EQ(config.copies, 1u);
  EXPECT_FALSE(apply_override(config, "nodes=0"));
  EXPECT_FALSE(apply_override(config, "faults=plague"));
  EXPECT_FALSE(apply_override(config, "what"));
}

TEST(Config, ItsFullTextMakesItFromAnyOther) {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    Decisions a(seed);
    Config config = draw_config(a);
    Decisions b(seed + 1000);
    Config again = draw_config(b);
    std::string text = full_text(config) + " ";
    for (std::size_t at = 0; at < text.size();) {
      const std::size_t end = text.find(' ', at);
      EXPECT_TRUE(apply_override(again, text.substr(at, end - at))) << text.substr(at, end - at);
      at = end + 1;
    }
    EXPECT_EQ(to_text(config), to_text(again));
    EXPECT_EQ(full_text(config), full_text(again));
  }
}

}  // namespace world_test
}  // namespace sd::sim
