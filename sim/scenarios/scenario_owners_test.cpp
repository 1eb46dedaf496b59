// VDIs move between running nodes: to their clients, away from a pile, and where an operator pins them.
#include <gtest/gtest.h>

#include <algorithm>

#include "core/node/node_invariants.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_owners_test {

using Answer = Scenario::Answer;

constexpr Time delay = seconds(1);

struct Cluster {
  explicit Cluster(Shape shape_, Time follow_delay = delay) : shape(shape_), s(with_delay(shape_, follow_delay)) {}
  static Shape with_delay(Shape given, Time follow_delay) {
    given.follow_delay = follow_delay;
    return given;
  }

  const cluster::Vdi& vdi(const std::string& name = "vol0") { return *s.state(s.leader()).find(name); }
  Guest& guest(std::uint32_t node, std::uint32_t number = 0) { return *s.world().guests[number * shape.nodes + node]; }
  void detach(std::uint32_t node, std::uint32_t number = 0) { guest(node, number).switch_off(); }
  void attach(std::uint32_t node) {
    if (!guest(node).started()) guest(node).start_at(node);
    guest(node).run_as("vm");
  }
  std::string pin(std::uint32_t node) { return s.order(client::VdiSet{"vol0", {.pin = s.status(node).id}}); }
  bool serves(std::uint32_t node) {
    return NodeInvariants::serves(*s.machine(node).node(), s.state(node).find("vol0")->vid);
  }
  std::uint32_t follower(std::uint32_t nth) { return (s.leader() + 1 + nth) % shape.nodes; }
  // Entries of the VDI table, by owner.
  std::vector<unsigned> loads() {
    std::vector<unsigned> counts(shape.nodes);
    for (std::uint32_t node = 0; node < shape.nodes; ++node)
      for (const auto& [vid, each] : s.state(s.leader()).vdis)
        counts[node] += s.machine(node).running() && each.owner == s.status(node).id;
    return counts;
  }
  // Lets time pass, and counts the changes of owner.
  unsigned moves_during(Time length) {
    const std::uint32_t observer = s.leader();
    const auto owners = [&] {
      std::vector<std::uint64_t> since;
      for (const auto& [vid, each] : s.state(observer).vdis) since.push_back(each.owner_since);
      return since;
    };
    unsigned moves = 0;
    for (const Time end = s.now() + length; s.now() < end && s.trouble().empty();) {
      const auto before = owners();
      s.run(milliseconds(20));
      const auto after = owners();
      for (std::size_t i = 0; i < before.size(); ++i) moves += before[i] != after.at(i);
    }
    return moves;
  }

  const Shape shape;
  Scenario s;
};

TEST(Owners, AVdiFollowsItsOnlyClientWithAShortPauseAndWithoutRecovery) {
  for (const Shape& shape :
       {Shape{}, Shape{.nodes = 4, .copies = 2, .data_strips = 2}, Shape{.nodes = 4, .copies = 3, .gateways = 1}}) {
    Cluster c(shape);
    const std::uint32_t target = shape.nodes - 1;
    ASSERT_TRUE(c.s.write_all(0, 4));
    c.s.run(2 * delay);
    c.guest(0).pin(target);
    const Epoch epoch = c.s.state(0).epoch();
    const Time began = c.s.now();
    Time worst = 0;
    for (std::uint32_t i = 0; c.s.owner() != target && c.s.now() < began + 2 * delay; ++i) {
      const Time asked = c.s.now();
      ASSERT_EQ(c.s.write(target, i % 4 * Scenario::object, 8), Answer::ok) << c.s.trouble();
      worst = std::max(worst, c.s.now() - asked);
      ASSERT_EQ(c.s.state(0).epoch(), epoch);
      ASSERT_FALSE(c.s.status(target).recovery.sweeping);
      c.s.run(milliseconds(10));
    }
    EXPECT_EQ(c.s.owner(), target);
    EXPECT_GE(c.s.now(), began + delay) << "the last user still counts";
    EXPECT_LT(worst, milliseconds(100));
    EXPECT_EQ(c.s.settle(), "");
  }
}

TEST(Owners, AnUnusedVdiMovesToItsFirstClientAtOnce) {
  Cluster c({}, seconds(10));
  ASSERT_TRUE(c.s.write_all(0, 4));
  c.detach(0);
  c.s.run(seconds(10));
  ASSERT_EQ(c.s.owner(), 0u);
  ASSERT_EQ(c.s.write(1, 0, 8), Answer::ok);
  c.s.run(milliseconds(50));
  EXPECT_EQ(c.s.owner(), 1u);
  EXPECT_TRUE(c.s.read_all(1));
}

// Short visits, a reboot of the guest and a live migration. Only the migration may move the VDI.
unsigned moves_with_visitors() {
  Cluster c({});
  c.attach(0);
  EXPECT_EQ(c.s.write(0, 0, 8), Answer::ok);
  unsigned moves = c.moves_during(2 * delay);
  c.attach(1);
  moves += c.moves_during(3 * delay);
  c.detach(0);
  moves += c.moves_during(delay / 2);
  c.attach(0);
  c.detach(1);
  moves += c.moves_during(2 * delay);
  for (std::uint32_t visit = 0; visit < 4; ++visit) {
    c.attach(1 + visit % 2);
    moves += c.moves_during(delay / 2);
    c.detach(1 + visit % 2);
    moves += c.moves_during(delay / 2);
  }
  c.attach(2);
  moves += c.moves_during(3 * delay);
  c.detach(0);
  moves += c.moves_during(5 * delay);
  EXPECT_EQ(c.s.owner(), 2u);
  EXPECT_EQ(c.s.trouble(), "");
  return moves;
}

TEST(Owners, OnlyALastingClientMovesAVdi) { EXPECT_EQ(moves_with_visitors(), 1u); }

TEST(Owners, AQemuWithoutItsGuestDoesNotAttractTheVdi) {
  Cluster c({});
  ASSERT_EQ(c.s.read(0, 0, 8), Answer::ok);
  c.detach(0);
  VhostVm vm(c.s.world(), {.name = "qemu", .vdi = "vol0", .holder = "vm", .host = 1, .wake = [](Time) {}});
  std::vector<nbd::Completion> done;
  const auto owner_after_a_while = [&] {
    for (const Time end = c.s.now() + 4 * delay; c.s.now() < end; c.s.run(milliseconds(20))) vm.stay(done);
    return c.s.owner();
  };
  EXPECT_EQ(owner_after_a_while(), 0u);
  vm.submit(OpClass::read, 0, 8, {});
  EXPECT_EQ(owner_after_a_while(), 1u);
  EXPECT_EQ(done.size(), 1u);
}

TEST(Owners, AfterARollingRestartEveryVdiIsBackAtItsIdleClient) {
  Cluster c({.nodes = 5, .vdis = 10, .objects = 1});
  ASSERT_EQ(c.s.order(client::GraceTime{600'000}), "");
  for (std::uint32_t vdi = 0; vdi < 10; ++vdi) ASSERT_EQ(c.s.write(vdi % 5, 0, 8, vdi), Answer::ok);
  for (std::uint32_t node = 0; node < 5; ++node) {
    c.s.stop({node});
    c.s.run(milliseconds(500));
    c.s.start({node});
    ASSERT_TRUE(c.s.until([&] { return c.s.redundant(); })) << c.s.troubles();
  }
  c.s.run(3 * delay);
  for (std::uint32_t vdi = 0; vdi < 10; ++vdi) EXPECT_EQ(c.s.owner(vdi), vdi % 5) << vdi;
  EXPECT_EQ(c.moves_during(4 * delay), 0u);
  EXPECT_EQ(c.s.trouble(), "");
}

// Node `first` serves all VDIs, and none has a client.
void pile_up(Cluster& c, std::uint32_t first) {
  for (std::uint32_t vdi = 0; vdi < c.shape.vdis; ++vdi) EXPECT_EQ(c.s.write(first, 0, 8, vdi), Answer::ok);
  for (std::uint32_t vdi = 0; vdi < c.shape.vdis; ++vdi) c.detach(first, vdi);
  EXPECT_EQ(c.loads()[first], c.shape.vdis);
}

// The most VDIs at one node.
unsigned adopted_by_one_node(Level level) {
  Cluster c({.nodes = 6, .gateways = 1, .vdis = 24, .objects = 1, .release = level}, seconds(10));
  const std::uint32_t first = c.s.leader() == 0 ? 1 : 0;
  pile_up(c, first);
  c.s.kill({first});
  c.s.run(seconds(2));
  const std::vector<unsigned> loads = c.loads();
  EXPECT_EQ(loads[0] + loads[1] + loads[2] + loads[3] + loads[4], 24u) << "at the nodes that store data";
  return std::ranges::max(loads);
}

TEST(Owners, TheVdisOfANodeThatIsDownAreSpread) {
  for (const Level level : {Level{4}, newest_level}) EXPECT_LE(adopted_by_one_node(level), 12u);
}

TEST(Owners, APileOfUnusedVdisIsSpreadOverTheNodesThatStoreData) {
  Cluster c({.nodes = 6, .copies = 2, .gateways = 2, .witnesses = 1, .vdis = 12, .objects = 1});
  ASSERT_EQ(c.s.order(client::NodeDrain{c.s.status(3).id, true}), "");
  pile_up(c, 0);
  EXPECT_EQ(c.moves_during(delay), 0u);
  EXPECT_EQ(c.moves_during(5 * delay), 7u);
  std::vector<unsigned> loads = c.loads();
  std::sort(loads.begin() + 1, loads.begin() + 3);
  EXPECT_EQ(loads, (std::vector<unsigned>{5, 3, 4, 0, 0, 0}));
  EXPECT_EQ(c.moves_during(5 * delay), 0u);
  EXPECT_EQ(c.s.trouble(), "");
}

TEST(Owners, SnapshotsFollowTheVdiThatReadsFromThem) {
  Cluster c({});
  for (const char* tag : {"a", "b", "c", "d", "e"}) {
    ASSERT_TRUE(c.s.write_all(0, 2));
    ASSERT_EQ(c.s.order(client::VdiSnapshot{"vol0", tag}), "");
  }
  c.detach(0);
  ASSERT_TRUE(c.s.read_all(1));
  c.s.run(6 * delay);
  EXPECT_EQ(c.loads(), (std::vector<unsigned>{0, 6, 0}));
  EXPECT_EQ(c.moves_during(4 * delay), 0u) << "they are in use, and so no pile";
  EXPECT_TRUE(c.s.read_all(1));
  EXPECT_EQ(c.s.trouble(), "");
}

TEST(Owners, APinOutlastsClientsSnapshotsAndRestarts) {
  Cluster c({});
  ASSERT_TRUE(c.s.attach_exclusively(0));
  ASSERT_EQ(c.s.write(0, 0, 8), Answer::ok);
  ASSERT_EQ(c.pin(1), "");
  EXPECT_TRUE(c.s.until([&] { return c.s.owner() == 1; }, delay / 2));
  EXPECT_EQ(c.s.write(0, 0, 8), Answer::ok) << "the client keeps its lock";
  ASSERT_EQ(c.s.order(client::VdiSnapshot{"vol0", "a"}), "");
  EXPECT_EQ(c.moves_during(4 * delay), 0u);
  c.s.stop({1});
  EXPECT_EQ(c.s.write(0, 0, 8), Answer::ok);
  c.s.start({1});
  EXPECT_TRUE(c.s.until([&] { return c.s.owner() == 1; }, 5 * delay));
  ASSERT_EQ(c.s.order(client::VdiSet{"vol0", {.pin = 0}}), "");
  EXPECT_TRUE(c.s.until([&] { return c.s.owner() == 0; }, 3 * delay));
  EXPECT_TRUE(c.s.read_all(0));
  EXPECT_EQ(c.s.trouble(), "");
}

// The log applies the handover, and the old owner does not hear of that while its lease lasts.
std::string old_owner_is_not_told() {
  Cluster c({});
  const std::uint32_t leader = c.s.leader(), old_owner = c.follower(0);
  EXPECT_EQ(c.s.write(old_owner, 0, 8), Answer::ok);
  EXPECT_EQ(c.pin(leader), "");
  EXPECT_TRUE(c.s.until([&] { return c.s.state(leader).find("vol0")->owner == c.s.status(leader).id; }) ||
              !c.s.trouble().empty());
  c.s.one_way({leader}, {old_owner});
  const auto read = c.s.ask(OpClass::read, old_owner, 0, 8);
  c.s.run(milliseconds(200));
  if (!c.s.trouble().empty()) return c.s.trouble();
  EXPECT_EQ(c.s.state(old_owner).find("vol0")->owner, c.s.status(old_owner).id);
  EXPECT_EQ(c.s.answer(read), Answer::pending);
  c.s.heal_network();
  EXPECT_EQ(c.s.wait(read), Answer::ok);
  return c.s.settle();
}

TEST(Owners, AnOwnerThatHasProposedAHandoverServesNothing) { EXPECT_EQ(old_owner_is_not_told(), ""); }

// A proposal reaches the leader after an epoch change has let its owner serve again.
std::string proposal_comes_late() {
  Cluster c({});
  const std::uint32_t leader = c.s.leader(), owner = c.follower(0), other = c.follower(1);
  EXPECT_EQ(c.s.write(owner, 0, 8), Answer::ok);
  const cluster::HandOver late{c.vdi().vid, c.vdi().known_as, c.s.state(owner).generation(c.vdi().vid),
                               c.s.status(leader).id};
  c.s.stop({other});
  EXPECT_EQ(c.s.write(owner, 0, 8), Answer::ok);
  EXPECT_TRUE(c.s.machine(owner).order(late));
  c.s.run(delay);
  return c.s.trouble().empty() && c.s.owner() != owner ? "the VDI has moved" : c.s.trouble();
}

TEST(Owners, AProposalOfAnEarlierGenerationIsVoid) { EXPECT_EQ(proposal_comes_late(), ""); }

// One write waits for a replica that the owner cannot reach. Other objects must stay usable.
std::string replica_hangs() {
  Cluster c({.nodes = 4, .copies = 2, .objects = 16});
  const std::uint32_t leader = c.s.leader(), owner = c.follower(0), unreachable = c.follower(1);
  EXPECT_TRUE(c.s.write_all(owner, 16));
  EXPECT_EQ(c.s.flush(owner), Answer::ok);
  std::uint32_t stuck = 0, usable = 0;
  while (!c.s.holds(unreachable, stuck)) ++stuck;
  while (c.s.holds(unreachable, usable)) ++usable;
  c.s.partition({owner}, {unreachable});
  const auto write = c.s.ask(OpClass::write, owner, stuck * Scenario::object, 8);
  EXPECT_EQ(c.pin(leader), "");
  c.s.run(delay / 2);
  const auto held = c.s.ask(OpClass::write, owner, usable * Scenario::object, 8);
  EXPECT_EQ(c.s.wait(held, milliseconds(100)), Answer::pending) << "the handover drains";
  const Answer answer = c.s.wait(held, seconds(1));
  if (!c.s.trouble().empty()) return c.s.trouble();
  if (answer != Answer::ok) return "the guest waits for a handover that cannot finish";
  EXPECT_EQ(c.s.owner(), owner);
  c.s.heal_network();
  EXPECT_EQ(c.s.wait(write), Answer::ok);
  EXPECT_TRUE(c.s.until([&] { return c.s.owner() == leader; }));
  return c.s.settle();
}

TEST(Owners, AHandoverThatCannotDrainIsAbortedAndRetried) { EXPECT_EQ(replica_hangs(), ""); }

// The request names an entry that has become a snapshot, and the snapshot stays at the old owner.
std::string request_is_lost_before_a_snapshot() {
  Cluster c({.nodes = 4, .gateways = 1}, seconds(10));
  const std::uint32_t leader = c.s.leader(), owner = c.follower(0), gateway = 3;
  EXPECT_EQ(c.s.write(owner, 0, 8), Answer::ok);
  c.s.partition({gateway}, {owner});
  const auto write = c.s.ask(OpClass::write, gateway, 0, 8);
  c.s.run(milliseconds(200));
  EXPECT_EQ(c.s.order(client::VdiSnapshot{"vol0", "s"}, leader), "");
  c.s.run(seconds(12));  // as a former user, the old owner then keeps the snapshot for 13 s
  EXPECT_EQ(c.s.order(client::VdiSet{"vol0", {.pin = c.s.status(leader).id}}, leader), "");
  return c.s.wait(write, seconds(5)) == Answer::ok ? c.s.settle() : "the write hangs";
}

TEST(Owners, ARequestFromBeforeASnapshotFollowsItsVdi) { EXPECT_EQ(request_is_lost_before_a_snapshot(), ""); }

TEST(Owners, EitherNodeMayLosePowerAtAnyPointOfAHandover) {
  Cluster c({.nodes = 4, .copies = 2, .data_strips = 2, .gateways = 1});
  constexpr std::uint32_t gateway = 3;
  ASSERT_EQ(c.s.order(client::GraceTime{600'000}), "");
  ASSERT_EQ(c.pin(0), "");
  ASSERT_TRUE(c.s.until([&] { return c.s.owner() == 0; }));
  for (std::uint32_t round = 0; round < 10; ++round) {
    const std::uint32_t owner = c.s.owner(), target = (owner + 1) % 3, victim = round % 2 == 0 ? owner : target;
    ASSERT_LT(owner, 3u);
    ASSERT_TRUE(c.s.write_all(gateway, 4));
    ASSERT_EQ(c.pin(target), "");
    ASSERT_TRUE(c.s.until([&] { return !c.serves(owner); }));
    const auto write = c.s.ask(OpClass::write, gateway, 0, 8);
    const std::uint64_t until_step = c.s.steps() + std::uint64_t{round / 2} * 15;
    c.s.until([&] { return c.s.steps() >= until_step; });
    c.s.cut_power({victim});
    c.s.run(milliseconds(300));
    c.s.start({victim});
    ASSERT_EQ(c.s.wait(write), Answer::ok) << round << c.s.trouble();
    ASSERT_TRUE(c.s.until([&] { return c.s.redundant() && c.s.owner() == target; })) << round << c.s.troubles();
    ASSERT_TRUE(c.s.read_all(gateway));
  }
  EXPECT_EQ(c.s.settle(), "");
}

#ifdef SD_SIM_BUGS
TEST(Owners, PlantedBugsAreCaught) {
  const auto says = [](const std::string& said, const char* words) { return said.contains(words); };
  EXPECT_PRED2(says, with_bug(SimBug::serve_after_release, old_owner_is_not_told), "two nodes serve");
  EXPECT_PRED2(says, with_bug(SimBug::hand_over_late, proposal_comes_late), "two nodes serve");
  EXPECT_PRED2(says, with_bug(SimBug::hand_over_undrained, replica_hangs), "two nodes serve");
  EXPECT_PRED2(says, with_bug(SimBug::drain_for_ever, replica_hangs), "the guest waits");
  EXPECT_EQ(with_bug(SimBug::retry_at_snapshots_owner, request_is_lost_before_a_snapshot), "the write hangs");
  EXPECT_EQ(with_bug(SimBug::adopt_at_leader, [] { return std::to_string(adopted_by_one_node(4)); }), "24");
  EXPECT_NE(with_bug(SimBug::follow_at_once, [] { return std::to_string(moves_with_visitors()); }), "1");
}
#endif

}  // namespace scenario_owners_test
}  // namespace sd::sim
