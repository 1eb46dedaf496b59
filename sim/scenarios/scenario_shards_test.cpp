// Nodes with several shards, one of which lags. At a node's first start, its first VDI and its drive are in shard 1.
#include <gtest/gtest.h>

#include "core/node/node_invariants.hpp"
#include "sim/guests/disk_user.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_shards_test {

using Answer = Scenario::Answer;

std::vector<std::size_t> vdis_by_shard(const NodeMachine& machine) {
  std::vector<std::size_t> counts;
  for (const NodeMachine::Serving& each : machine.serving_shards())
    counts.push_back(std::ranges::count_if(
        each.state.vdis, [&](const auto& entry) { return NodeInvariants::serves(each.shard, entry.first); }));
  return counts;
}

TEST(Shards, TakeVdisInTurnAndKeepTheirSnapshots) {
  Scenario s({.vdis = 8, .shards = 4});
  for (std::uint32_t vdi = 0; vdi < 8; ++vdi) ASSERT_EQ(s.write(0, 0, 8, vdi), Answer::ok) << s.trouble();
  ASSERT_EQ(s.order(client::VdiSnapshot{"vol0", "a"}), "");
  s.run(milliseconds(300));
  EXPECT_EQ(vdis_by_shard(s.machine(0)), (std::vector<std::size_t>{2, 3, 2, 2}));
  EXPECT_EQ(s.status(0).writes, 8u);
  EXPECT_EQ(s.status(0).nbd_connections, 8u);
  EXPECT_EQ(s.settle(), "");
}

TEST(Shards, ServeNoVdisBelowTheirLevel) {
  Scenario s({.vdis = 3, .shards = 3, .release = 4});
  for (std::uint32_t vdi = 0; vdi < 3; ++vdi) ASSERT_EQ(s.write(0, 0, 8, vdi), Answer::ok) << s.trouble();
  EXPECT_EQ(vdis_by_shard(s.machine(0)), (std::vector<std::size_t>{3, 0, 0}));
}

TEST(Shards, ReadAndOverwriteWithoutShardZeroOfAnyNode) {
  for (const std::uint32_t strips : {1u, 2u}) {
    Scenario s({.copies = 4 - strips, .data_strips = strips, .lease = seconds(5), .shards = 3});
    ASSERT_EQ(s.write(0, 0, 64), Answer::ok);
    s.run(seconds(1));
    for (std::uint32_t node = 0; node < 3; ++node) s.machine(node).hold_messages(1, 0, s.now() + seconds(2));
    for (const OpClass kind : {OpClass::write, OpClass::read})
      EXPECT_EQ(s.wait(s.ask(kind, 0, 0, 8), milliseconds(500)), Answer::ok) << strips;
    EXPECT_EQ(s.settle(), "");
  }
}

// Another node takes the VDI, and the old owner's shard hears nothing of that.
std::string lose_vdi_unawares(bool by_stop) {
  Scenario s({.lease = seconds(5), .shards = 3});
  EXPECT_EQ(s.write(0, 0, 8), Answer::ok);
  s.machine(0).hold_messages(0, 1, s.now() + seconds(30));
  by_stop ? s.machine(0).stop() : s.partition({0}, {1, 2});
  s.until([&] { return !s.state(1).is_up(s.state(1).find("vol0")->owner); });
  s.write(1, 0, 8);
  if (s.wait(s.ask(OpClass::read, 0, 0, 8), seconds(1)) == Answer::ok) return "the old owner replied";
  return s.trouble();
}

TEST(Shards, StopAtTheEndOfTheirLease) { EXPECT_EQ(lose_vdi_unawares(false), ""); }
TEST(Shards, StopBeforeTheirNodeLeaves) { EXPECT_EQ(lose_vdi_unawares(true), ""); }

// A write to vol1 follows the reply to one to vol0. The shard of vol1 has not seen the cut.
std::string cut_across_shards() {
  Scenario s({.nodes = 1, .copies = 1, .vdis = 2, .lease = seconds(5), .shards = 3});
  const auto wait = [&](const DiskUser& user) {
    EXPECT_TRUE(s.until([&] { return user.idle(); }) && user.status() == Status::ok);
  };
  const auto write = [&](DiskUser& user, std::byte value) {
    wait(user);
    user.write(0, std::vector(limits::block_size, value));
    wait(user);
  };
  const auto first_byte = [&](const std::string& name) {
    DiskUser reader(s, 0, name);
    std::vector<std::byte> block(limits::block_size);
    wait(reader);
    reader.read(0, block);
    wait(reader);
    return block.front();
  };
  DiskUser first(s, 0, "vol0");
  write(first, std::byte{1});
  DiskUser second(s, 0, "vol1");
  write(second, std::byte{1});
  s.machine(0).hold_messages(0, 2, s.now() + seconds(2));
  cluster::SnapshotGroup cut;
  cut.vdis = {s.state(0).find("vol0")->disk(), s.state(0).find("vol1")->disk()};
  cut.tag = "cut";
  EXPECT_TRUE(s.machine(0).order(cut));
  s.run(milliseconds(300));
  write(first, std::byte{2});
  write(second, std::byte{2});
  const std::byte earlier = first_byte("vol0@cut");
  return earlier < first_byte("vol1@cut") ? "the cut has the later write alone" : s.trouble();
}

TEST(Shards, CutAGroupTogether) { EXPECT_EQ(cut_across_shards(), ""); }

TEST(Shards, MayChangeInNumberAtARestart) {
  Scenario s({.disks = 3, .extent_bytes = 64u << 20, .vdis = 3, .shards = 4});
  for (const ShardIndex count : {1, 3, 2}) {
    for (std::uint32_t vdi = 0; vdi < 3; ++vdi) ASSERT_TRUE(s.write_all(vdi, 4, vdi) && s.write_all(0, 4, vdi));
    s.kill({0});
    s.machine(0).set_shards(count);
    s.start({0});
    ASSERT_TRUE(s.until([&] { return s.redundant(); }));
  }
  EXPECT_EQ(s.settle(), "");
}

#ifdef SD_SIM_BUGS
TEST(PlantedBugs, OfShardsAreCaught) {
  EXPECT_NE(with_bug(SimBug::shard_outlives_lease, [] { return lose_vdi_unawares(false); }), "");
  EXPECT_EQ(with_bug(SimBug::barrier_skips_shards, cut_across_shards), "the cut has the later write alone");
}
#endif

}  // namespace scenario_shards_test
}  // namespace sd::sim
