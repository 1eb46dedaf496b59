// Seeds have the documented shapes, faults follow the events that they aim at, and branches share their beginning.
#include <gtest/gtest.h>

#include <algorithm>

#include "sim/branching.hpp"
#include "sim/world.hpp"

namespace sd::sim {
namespace profiles_test {

TEST(Profiles, DrawEachShape) {
  int recommended = 0, outlast_grace = 0, whole_objects = 0, zeros = 0, wide_codes = 0, aimed = 0;
  const NodeOptions defaults;
  for (std::uint64_t seed = 1; seed <= 1000; ++seed) {
    Decisions decisions(seed);
    const Config c = draw_config(decisions);
    const bool has_defaults = c.lease == defaults.lease && c.grace_ms == cluster::State{}.grace_ms;
    recommended += has_defaults && c.copies == 3 && c.min_copies == 2 && c.extent_percent == 100;
    outlast_grace += has_defaults && c.chaos > milliseconds(c.grace_ms);
    whole_objects += c.workload.max_sectors == limits::object_size / limits::sector_size;
    zeros += full_text(c).contains(" zeros=1");
    wide_codes += c.data_strips == 4 && c.copies == 3;
    aimed += c.aims != 0;
  }
  EXPECT_NEAR(recommended, 100, 30);
  EXPECT_GT(outlast_grace, 0);
  EXPECT_GT(whole_objects, 0);
  EXPECT_GT(wide_codes, 0);
  EXPECT_GT(zeros, 200);
  EXPECT_GT(aimed, 600);
}

struct Trace : TraceSink {
  void line(Time at, std::string_view, std::string_view what) override { lines.emplace_back(at, what); }
  std::vector<std::pair<Time, std::string>> lines;
};

Trace trace_of(std::uint64_t seed, const std::vector<std::string>& words) {
  Trace trace;
  EXPECT_EQ(run_seed(seed, words, &trace).what, "") << "seed " << seed;
  return trace;
}

bool strikes_at(const Trace& trace, const std::string& moment) {
  Time aimed_at = never;
  return std::ranges::any_of(trace.lines, [&](const auto& line) {
    if (line.second == "aims at: " + moment) aimed_at = line.first;
    return line.first == aimed_at && line.second.starts_with("stop of node");
  });
}

TEST(Aims, MakeAFaultStrikeAtTheTimeOfEachKindOfEvent) {
  for (const std::string_view name : moment_names) {
    const std::string moment(name);
    const std::vector<std::string> words{"aims=" + moment, "faults=stop", "nodes=5",       "copies=3",
                                         "shards=2",       "snapshots=1", "moves=1",       "mix=write,flush",
                                         "ops=40",         "gap_ms=400",  "length_ms=100", "chaos_ms=5000"};
    std::uint64_t seed = 1;
    while (seed <= 20 && !strikes_at(trace_of(seed, words), moment)) ++seed;
    EXPECT_LE(seed, 20U) << moment;
  }
}

TEST(Branches, ChangeARunOnlyAfterTheirStep) {
  const auto steps_with = [](const Branches& branches) {
    const Branching branching(branches, {});
    return run_seed(1, {"ops=20"}, nullptr, true).hashes;
  };
  const auto branch = steps_with({{500, 7}});
  EXPECT_GE(TraceHash::first_difference(steps_with({}), branch), 100);
  EXPECT_GE(TraceHash::first_difference(steps_with({{500, 8}}), branch), 100);
  EXPECT_EQ(TraceHash::first_difference(steps_with({{500, 7}}), branch), -1);
}

}  // namespace profiles_test
}  // namespace sd::sim
