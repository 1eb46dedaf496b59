// Nodes that can be heard but cannot keep a lease. The others must remove them, and keep them out.
#include <gtest/gtest.h>

#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_unusable_node_test {

using Answer = Scenario::Answer;

// With two copies no node is sidelined, so only its removal helps. `impair` gets a node that owns the VDI.
std::string service_without(const std::function<void(Scenario&, std::uint32_t)>& impair) {
  Scenario s({.nodes = 3, .copies = 2});
  const std::uint32_t guest = s.leader(), owner = (guest + 1) % 3;
  EXPECT_TRUE(s.write_all(owner, 4));
  impair(s, owner);
  s.run(seconds(10));
  const Epoch epoch = s.state(guest).epoch();
  if (s.wait(s.ask(OpClass::write, guest, 0, 8), seconds(1)) != Answer::ok) return "no service";
  s.run(seconds(10));
  if (s.state(guest).epoch() != epoch) return "the node comes and goes";
  return s.settle();
}

void receive_nothing(Scenario& s, std::uint32_t node) { s.one_way({(node + 1) % 3, (node + 2) % 3}, {node}); }

// Its requests arrive at once, and the grants a lease later.
void receive_late(Scenario& s, std::uint32_t node) {
  s.world().network.config.path.latency_min = s.world().network.config.path.latency_max;
  const Time usual = s.world().network.config.path.latency_max;
  // Step by step, so that the node never misses the leader's heartbeats for long.
  for (Time delay = milliseconds(100); delay <= s.lease_end(); delay += milliseconds(100)) {
    for (const std::uint32_t other : {(node + 1) % 3, (node + 2) % 3})
      s.world().network.set_slow(other, node, static_cast<std::uint32_t>(delay / usual));
    s.run(milliseconds(300));
  }
}

TEST(UnusableNode, ThatReceivesNothingStaysOut) { EXPECT_EQ(service_without(receive_nothing), ""); }
TEST(UnusableNode, WhoseLeasesArriveExpiredLosesItsVdis) { EXPECT_EQ(service_without(receive_late), ""); }

// Its round trips lie between the shortest and the longest election timeout.
std::string slow_down_the_leader() {
  Scenario s({.nodes = 3, .copies = 2});
  const std::uint32_t slow = s.leader();
  const NodeId slow_id = s.status(slow).id;
  auto& path = s.world().network.config.path;
  path.latency_min = path.latency_max;
  const Time one_way = s.machine(slow).options().election_timeout_min * 9 / 16;
  s.slow_links(slow, static_cast<std::uint32_t>(one_way / path.latency_max));
  const auto is_healthy_but_down = [&](const auto& each) { return each.first != slow_id && !each.second.up; };
  if (s.until([&] { return std::ranges::any_of(s.state(slow).members, is_healthy_but_down); }, seconds(20)))
    return "a healthy node is removed";
  return s.leader() == slow ? "it still leads" : s.settle();
}
TEST(UnusableNode, ThatLeadsButCannotGrantLeasesStepsDown) { EXPECT_EQ(slow_down_the_leader(), ""); }

#ifdef SD_SIM_BUGS
TEST(UnusableNode, PlantedBugsAreCaught) {
  EXPECT_EQ(with_bug(SimBug::keep_slow_leader, slow_down_the_leader), "a healthy node is removed");
  EXPECT_NE(with_bug(SimBug::admit_deaf_node, [] { return service_without(receive_nothing); }), "");
  EXPECT_EQ(with_bug(SimBug::ask_for_useless_leases, [] { return service_without(receive_late); }), "no service");
}
#endif

}  // namespace scenario_unusable_node_test
}  // namespace sd::sim
