// Pools are independent of each other when nodes fail, are slow or fill up, and VDIs move between them.
#include <gtest/gtest.h>

#include "core/health/cluster_check.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_pools_test {

using Answer = Scenario::Answer;
constexpr std::uint32_t objects = 12;

// vol0 is in pool `fast` on nodes 0 to 3, and vol1 in `bulk` on the other nodes. Node 0 owns both.
struct TwoPools : Scenario {
  explicit TwoPools(std::uint32_t copies = 2, std::uint32_t data_strips = 1)
      : Scenario({.nodes = 7,
                  .copies = copies,
                  .data_strips = data_strips,
                  .vdis = 2,
                  .objects = objects,
                  .labels = "ssd/r0 ssd/r1 ssd/r2 ssd/r3 hdd/r0 hdd/r1 hdd/r2"}) {
    EXPECT_EQ(order(client::PoolSet{"fast", true, "ssd", "rack"}), "");
    EXPECT_EQ(order(client::PoolSet{"bulk", true, "hdd", "rack"}), "");
    EXPECT_EQ(order(client::VdiAlterCopy{"vol0", 0, 0, "fast"}), "");
    EXPECT_EQ(order(client::VdiAlterCopy{"vol1", 0, 0, "bulk"}), "");
    run(seconds(2));
    work();
  }

  void work() {
    for (const std::uint32_t vdi : {0u, 1u})
      EXPECT_TRUE(write_all(0, objects, vdi) && flush(0, vdi) == Answer::ok) << trouble();
  }
  std::string pool_of(const std::string& vdi) const { return state(0).pools.at(state(0).find(vdi)->pool).name; }
  bool await_pool(const std::string& pool) {
    return until([&] { return pool_of("vol0") == pool; }, seconds(120));
  }
  std::uint64_t fetched_by_ssds() const {
    return status(0).recovery.pulled_objects + status(1).recovery.pulled_objects + status(2).recovery.pulled_objects;
  }
  // One after the other, so that votes can move. With a grace time, no data does.
  void cut_power_of_hdds() {
    EXPECT_EQ(order(client::GraceTime{15'000}), "");
    for (const std::uint32_t node : hdds) {
      cut_power({node});
      run(seconds(4));
    }
    EXPECT_TRUE(until([&] { return state(0).epochs.back().members.size() == 4; })) << troubles();
  }

  const Nodes hdds{4, 5, 6};
};

void expect_an_outage_stays_in_its_pool(std::uint32_t data_strips) {
  TwoPools s(2, data_strips);
  s.cut_power_of_hdds();
  EXPECT_NE(s.wait(s.ask(OpClass::read, 0, 0, 8, 1), seconds(35)), Answer::ok);
  EXPECT_NE(s.wait(s.ask(OpClass::write, 1, 8, 8, 1), seconds(2)), Answer::ok);
  EXPECT_TRUE(s.write_all(1, objects));

  std::uint64_t to_fetch = s.fetched_by_ssds();
  for (std::uint32_t index = 0; index < objects; ++index) to_fetch += s.holds(3, index);
  ASSERT_GT(to_fetch, s.fetched_by_ssds());
  s.cut_power({3});
  EXPECT_TRUE(s.until([&] { return s.fetched_by_ssds() >= to_fetch; })) << "the other pool does not recover";
  s.run(seconds(5));
  s.cut_power({2});
  EXPECT_TRUE(s.read_all(0)) << "the recovered pool does not survive another loss" << s.troubles();
  s.start({2, 3, 4, 5, 6});
  EXPECT_TRUE(s.until([&] { return s.redundant(); }));
  EXPECT_EQ(s.settle(), "");
}

TEST(Pools, AnOutageStaysInItsPoolWithCopies) { expect_an_outage_stays_in_its_pool(1); }
TEST(Pools, AnOutageStaysInItsPoolWithStrips) { expect_an_outage_stays_in_its_pool(2); }

// Nodes 0 to 2 join first, so they have votes before there are pools.
TEST(Pools, ShareTheVotesOrTheCheckSaysThatTheyCannot) {
  for (const std::uint32_t witnesses : {0u, 1u}) {
    Scenario s({.nodes = 7 + witnesses,
                .copies = 2,
                .gateways = witnesses,
                .witnesses = witnesses,
                .labels = "ssd/r0 ssd/r1 ssd/r2 hdd/r0 hdd/r1 hdd/r2 hdd/r3 -"});
    ASSERT_EQ(s.order(client::PoolSet{"default", false, "hdd"}), "");
    ASSERT_EQ(s.order(client::PoolSet{"fast", true, "ssd"}), "");
    ASSERT_TRUE(s.write_all(3, 4));
    s.run(seconds(20));
    std::string said;
    for (const client::Finding& finding : client::check_cluster(s.state(3), s.status(3)).findings)
      if (finding.code == "POOL_HOLDS_VOTES") said += finding.text;
    if (witnesses == 0)
      EXPECT_TRUE(said.contains("pool default hold 3 of 5 votes")) << said;
    else
      EXPECT_EQ(said, "");
    s.cut_power({0, 1, 2});
    s.run(seconds(10));
    EXPECT_TRUE(s.write_all(3, 4)) << s.troubles();
  }
}

TEST(Pools, AnotherClassForAPoolThatIsDownWaitsForItsData) {
  TwoPools s;
  s.cut_power_of_hdds();
  ASSERT_EQ(s.order(client::PoolSet{"bulk", false, "ssd"}, 0), "");
  EXPECT_NE(s.wait(s.ask(OpClass::read, 0, 0, 8, 1), seconds(35)), Answer::ok);
  s.start(s.hdds);
  EXPECT_TRUE(s.until([&] { return s.redundant(); }));
  EXPECT_EQ(s.settle(), "");
}

std::string change_to_other_nodes() {
  TwoPools s;
  EXPECT_EQ(s.order(client::PoolSet{"fast", false, "hdd"}), "");
  return s.settle();
}

TEST(Pools, DataFollowsItsPoolToAnotherClass) {
  EXPECT_EQ(change_to_other_nodes(), "");
#ifdef SD_SIM_BUGS
  EXPECT_NE(with_bug(SimBug::pool_forgets_old_layout, change_to_other_nodes), "");
#endif
}

TEST(Pools, ANodeIsSlowOnlyComparedWithItsClass) {
  for (const char* node_class : {"hdd", "any"}) {
    TwoPools s(3);
    EXPECT_EQ(s.order(client::GraceTime{600'000}), "");
    EXPECT_EQ(s.order(client::PoolSet{"bulk", false, node_class}), "");
    const auto first_sidelined = [&](Time limit) {
      for (const Time end = s.now() + limit; s.now() < end && s.trouble().empty(); s.run(milliseconds(100))) {
        for (const auto& [id, member] : s.state(0).members)
          if (member.sidelined) return member.labels.name;
        s.work();
      }
      return std::string();
    };
    for (const std::uint32_t node : s.hdds) s.disk(node).config.slow_factor = 100;
    EXPECT_EQ(first_sidelined(seconds(15)), "") << node_class;
    s.disk(2).config.slow_factor = 100;
    EXPECT_EQ(first_sidelined(seconds(15)), "node2") << node_class;
    EXPECT_EQ(s.settle(), "");
  }
}

TEST(Pools, AMoveIntoAPoolThatFillsUpWaitsForSpace) {
  TwoPools s;
  for (std::uint32_t index = 0; index < objects; ++index)
    ASSERT_EQ(s.write(0, index * Scenario::object, 512), Answer::ok);
  for (const std::uint32_t node : s.hdds) {
    s.disk(node).config.capacity = s.disk(node).used() + s.machine(node).options().reserve_bytes + (1u << 20);
    s.machine(node).tell_space();
  }
  ASSERT_EQ(s.order(client::VdiAlterCopy{"vol0", 0, 0, "bulk"}), "");
  s.run(seconds(10));
  EXPECT_EQ(s.pool_of("vol0"), "fast");
  EXPECT_TRUE(s.read_all(1));
  s.work();  // overwrites in both pools
  for (const std::uint32_t node : s.hdds) s.empty_disk(node);
  EXPECT_TRUE(s.await_pool("bulk"));
  EXPECT_EQ(s.settle(), "");
}

TEST(Pools, ARollbackAfterAMoveReadsTheSnapshotFromTheOldPool) {
  TwoPools s;
  ASSERT_EQ(s.snapshot_disk(0, "s", 1), "");
  ASSERT_EQ(s.order(client::VdiAlterCopy{"vol0", 0, Redundancy{2, 1}.policy(), "bulk"}), "");
  ASSERT_TRUE(s.write_all(0, objects) && s.await_pool("bulk"));
  ASSERT_EQ(s.roll_back(0, "s", 1), "");
  EXPECT_TRUE(s.write_all(1, objects / 2) && s.read_all(1));
  EXPECT_EQ(s.pool_of("vol0"), "bulk");
  EXPECT_TRUE(s.order(client::PoolDelete{"fast"}).contains("vol0@s"));

  s.use_disk(1, "spare");
  ASSERT_EQ(s.create_disk("spare"), "");
  ASSERT_EQ(s.delete_disk("vol0@s"), "");
  EXPECT_TRUE(s.order(client::PoolDelete{"fast"}).contains("dog vdi flatten"));
  ASSERT_EQ(s.order(client::VdiFlatten{"vol0", objects}), "");
  EXPECT_EQ(s.order(client::PoolDelete{"fast"}), "");
  EXPECT_EQ(s.settle(), "");
}

// One replica of the index is down, and the two others lose an unflushed entry with their power. The owner survives.
// It must write the entry again, although the cluster had enough other nodes all the time.
TEST(Pools, AnOwnerNoticesThatTheRemainingReplicasLostPower) {
  constexpr std::uint32_t owner = 4;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    const bool in_pool = seed % 2 == 0;
    Scenario s({.nodes = 5, .gateways = 1, .labels = in_pool ? "ssd/r0 ssd/r1 ssd/r2 hdd/r0" : "", .seed = seed});
    ASSERT_EQ(s.order(client::GraceTime{600'000}), "");
    if (in_pool) {
      ASSERT_EQ(s.order(client::PoolSet{"fast", true, "ssd", "rack"}), "");
      ASSERT_EQ(s.order(client::VdiAlterCopy{"vol0", 0, 0, "fast"}), "");
    }
    s.run(seconds(1));
    Scenario::Nodes replicas;
    for (std::uint32_t node = 0; node < owner; ++node)
      if (s.holds_index(node)) replicas.push_back(node);
    s.stop({replicas.back()});
    replicas.pop_back();
    s.run(seconds(2));
    ASSERT_EQ(s.write(owner, 0, 8), Answer::ok);
    s.cut_power(replicas);
    s.world().models[0]->members_lost_power();
    s.start(replicas);
    EXPECT_EQ(s.write(owner, 0, 8), Answer::ok);
    EXPECT_EQ(s.flush(owner), Answer::ok);
    s.cut_power({owner});
    EXPECT_EQ(s.settle_without({owner}), "") << "seed " << seed;
  }
}

}  // namespace scenario_pools_test
}  // namespace sd::sim
