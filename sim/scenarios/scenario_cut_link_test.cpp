// One cut link between two nodes blocks no guest.
#include <gtest/gtest.h>

#include <algorithm>

#include "core/admin/service.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_cut_link_test {

using Answer = Scenario::Answer;
enum class Cut : std::uint8_t { one_way, both_ways, rejected };
constexpr std::uint32_t objects = 8;
constexpr Shape two_copies{.nodes = 3, .copies = 2, .detours = true};

bool reports_cut(const Scenario& s, std::uint32_t node) {
  return std::ranges::any_of(client::check_cluster(s.state(node), s.status(node)).findings,
                             [](const auto& finding) { return finding.code == "LINK_CUT"; });
}

// `a` owns the VDI. Guests on all nodes use it.
std::string work_across(const Shape& shape, std::uint32_t a, std::uint32_t b, Cut how) {
  Scenario s(shape);
  EXPECT_TRUE(s.write_all(a, objects));
  if (how == Cut::one_way) s.one_way({a}, {b});
  if (how == Cut::both_ways) s.partition({a}, {b});
  if (how == Cut::rejected) s.reject({a}, {b});
  s.run(8 * shape.lease);  // a node that is cut off from the leader joins again, which ends its connections
  for (std::uint32_t node = 0; node < shape.nodes - shape.witnesses; ++node) {
    const Time began = s.now();
    if (!s.write_all(node, objects) || s.flush(node) != Answer::ok || s.now() - began > 12 * shape.lease)
      return "a guest is blocked" + s.trouble() + " for " + std::to_string((s.now() - began) / milliseconds(1)) +
             " ms" + s.troubles();
  }
  s.run(shape.lease);
  if (!reports_cut(s, a) && !reports_cut(s, b)) return "the cut is not reported";
  s.heal_network();
  if (!s.until([&] { return !reports_cut(s, a) && !reports_cut(s, b); }, seconds(10))) return "the detour stays";
  return s.settle();
}

TEST(CutLink, BetweenAnyTwoNodesBlocksNoGuest) {
  for (const Cut how : {Cut::one_way, Cut::both_ways, Cut::rejected})
    for (std::uint32_t a = 0; a < 3; ++a)
      for (const std::uint32_t b : {(a + 1) % 3, (a + 2) % 3})
        EXPECT_EQ(work_across(two_copies, a, b, how), "") << a << " " << b << " " << static_cast<int>(how);
}

TEST(CutLink, BlocksNoGuestWithErasureCodingGatewaysOrKeys) {
  for (const Shape& shape : {Shape{.nodes = 3, .copies = 2, .data_strips = 2, .keys = true, .detours = true},
                             Shape{.nodes = 4, .copies = 3, .gateways = 1, .detours = true}})
    for (const std::uint32_t a : {0u, 1u}) EXPECT_EQ(work_across(shape, a, shape.nodes - 1, Cut::both_ways), "");
}

TEST(CutLink, BetweenTheOnlyTwoStorageNodesGoesThroughTheWitness) {
  EXPECT_EQ(
      work_across({.nodes = 3, .copies = 2, .gateways = 1, .witnesses = 1, .detours = true}, 0, 1, Cut::both_ways), "");
}

TEST(CutLink, SurvivesTheLossOfItsRelay) {
  for (const std::uint32_t lost : {0u, 3u, 4u}) {
    Scenario s({.nodes = 5, .copies = 2, .detours = true});
    ASSERT_TRUE(s.write_all(1, objects));
    s.partition({1}, {2});
    ASSERT_TRUE(s.write_all(2, objects));
    s.kill({lost});
    s.run(seconds(10));
    EXPECT_TRUE(s.write_all(2, objects)) << lost;
    EXPECT_EQ(s.settle(), "");
  }
}

TEST(CutLink, IsNotReportedForANodeThatRestarts) {
  Scenario s(two_copies);
  const std::uint32_t leader = s.leader(), other = (leader + 1) % 3;
  s.cut_power({other});
  s.run(seconds(10));
  s.start({other});
  EXPECT_FALSE(s.until([&] { return !s.status(leader).cut_links.empty() || s.leader() != leader; }, seconds(10)));
}

#ifdef SD_SIM_BUGS
TEST(CutLink, PlantedBugIsCaught) {
  EXPECT_TRUE(with_bug(SimBug::no_detours, [] {
                return work_across(two_copies, 1, 2, Cut::both_ways);
              }).contains("a guest is blocked"));
}
#endif

}  // namespace scenario_cut_link_test
}  // namespace sd::sim
