// Nodes come back at other addresses, so many at once that the cluster log cannot learn of it first.
#include <gtest/gtest.h>

#include "core/base/sim_bug_list.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_renumber_test {

enum class End { stop, shutdown, power };
struct Move {
  std::uint32_t nodes = 3;
  Scenario::Nodes moved = {0, 1, 2};
  End end = End::stop;
  bool swap = false;       // each takes the next one's address
  bool one_seed = false;   // only the first node's new address is known
  bool seed_votes = true;  // false: that of a node without a vote instead
};

std::string renumber(const Move& move, std::uint64_t seed) {
  Scenario s({.nodes = move.nodes, .copies = 3, .seed = seed});
  if (!s.write_all(0, 4) || s.flush(0) != Scenario::Answer::ok) return "not written";
  std::uint32_t known = 0;
  if (!move.seed_votes) s.run(seconds(5));
  while (!move.seed_votes && known + 1 < move.nodes && s.status(known).voter) ++known;
  if (move.end == End::stop) s.stop(move.moved);
  if (move.end == End::power) s.cut_power(move.moved);
  if (move.end == End::shutdown) {
    s.order(client::ShutdownCluster{});
    s.run(seconds(5));
    s.kill(move.moved);
  }
  const auto address = [&](std::uint32_t node) {
    if (std::ranges::find(move.moved, node) == move.moved.end()) return NodeMachine::address_of(node);
    return NodeMachine::address_of(move.swap ? (node + 1) % move.nodes : node + 30);
  };
  for (const std::uint32_t node : move.moved) {
    std::vector<Endpoint> seeds;
    for (std::uint32_t other = 0; other < move.nodes; ++other)
      if (other != node && (other == known || !move.one_seed)) seeds.push_back(address(other));
    s.machine(node).renumber(address(node), seeds);
  }
  s.start(move.moved);
  if (!s.until([&] { return s.serving() == move.nodes && s.redundant(); }, seconds(25)))
    return "the cluster does not come back: " + s.trouble() + s.troubles();
  return s.settle();
}

TEST(Renumbered, AllNodes) {
  for (const End end : {End::stop, End::shutdown, End::power})
    for (std::uint64_t seed = 1; seed <= 2; ++seed) EXPECT_EQ(renumber({.end = end}, seed), "") << seed;
}

TEST(Renumbered, AMajorityWhileTheRestRuns) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) EXPECT_EQ(renumber({.moved = {1, 2}, .end = End::power}, seed), "");
}

TEST(Renumbered, WithOneSeed) {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    EXPECT_EQ(renumber({.end = End::power, .one_seed = true}, seed), "");
    EXPECT_EQ(renumber({.nodes = 5, .moved = {0, 1, 2, 3, 4}, .end = End::power, .one_seed = true}, seed), "");
  }
}

TEST(Renumbered, WithOneSeedThatDoesNotVote) {
  expect_only_with_bug(SimBug::seed_must_vote, [] {
    return renumber({.nodes = 6, .moved = {0, 1, 2, 3, 4, 5}, .end = End::power, .one_seed = true, .seed_votes = false},
                    1);
  });
}

TEST(Renumbered, ToEachOthersAddresses) {
  for (const End end : {End::stop, End::power}) EXPECT_EQ(renumber({.end = end, .swap = true}, 1), "");
}

#ifdef SD_SIM_BUGS
TEST(PlantedBugs, OldAddressesOutweighTheHandshake) {
  planted_bug = SimBug::keep_old_address;
  EXPECT_NE(renumber({.end = End::power}, 1), "");
  planted_bug = SimBug::count;
}
#endif

}  // namespace scenario_renumber_test
}  // namespace sd::sim
