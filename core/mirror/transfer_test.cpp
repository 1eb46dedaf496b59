// What a transfer sends, and how it recovers.
#include "core/base/sim_bug_list.hpp"
#include "core/mirror/world_test.hpp"

namespace sd::mirror {
namespace transfer_test {

using namespace client;
using namespace world_test;
using ::testing::HasSubstr;
using Fate = World::Fate;

bool sends_only_scattered_changes() {
  World w(4 * object);
  for (std::uint64_t i = 0; i < 4; ++i) w.write(w.a, "x", i * object, 8 * block);
  w.pair();
  for (std::uint64_t i = 0; i < 4; ++i) w.write(w.a, "x", i * object + block);
  w.wire_bytes = 0;
  w.sync(w.a);
  EXPECT_TRUE(w.in_sync());
  EXPECT_EQ(World::status(w.a).sent_bytes, World::status(w.b).sent_bytes);
  EXPECT_GT(World::status(w.a).sent_bytes, w.wire_bytes * 9 / 10);
  return World::status(w.a).changed_bytes == 4 * block && w.wire_bytes <= 4 * block * 12 / 10;
}

bool survives_power_loss_before(std::uint32_t request) {
  World w;
  w.write(w.a, "x", 0);
  bool lost = false;
  w.network = [&](std::uint32_t number) {
    if (number == request && !std::exchange(lost, true)) w.b.lose_power();
    return Fate::served;
  };
  w.run();
  return lost && w.in_sync();
}

TEST(MirrorTransfer, SendsLittleMoreThanTheChangedBlocks) { EXPECT_TRUE(sends_only_scattered_changes()); }

TEST(MirrorTransfer, SurvivesAPowerLossOfTheTarget) {
  for (const std::uint32_t request : {MirrorFlush::number, MirrorDigestBlocks::number, MirrorAdvance::number})
    EXPECT_TRUE(survives_power_loss_before(request)) << request;
}

#ifdef SD_SIM_BUGS
TEST(MirrorTransfer, PlantedBugsAreCaught) {
  planted_bug = SimBug::mirror_sends_everything;
  EXPECT_FALSE(sends_only_scattered_changes());
  planted_bug = SimBug::mirror_skips_digest;
  EXPECT_FALSE(survives_power_loss_before(MirrorFlush::number));
  planted_bug = SimBug::mirror_unflushed_progress;
  EXPECT_FALSE(survives_power_loss_before(MirrorAdvance::number));
  planted_bug = SimBug::count;
}
#endif

TEST(MirrorTransfer, ReadsOnlyChangedBlocksAndSendsZerosAsRanges) {
  constexpr std::uint64_t last = (max_mapped_objects + 1) * object;
  World w(last + 512);
  w.write(w.a, "x", 0, 100 * block);
  w.write(w.a, "y", last, 512);
  w.pair();
  EXPECT_EQ(w.a.read_bytes, 100 * block + 512);
  w.wire_bytes = w.a.read_bytes = 0;
  EXPECT_EQ(w.a.ask(VdiDiscard{"x", block, 98 * block}), "");
  w.sync(w.a);
  EXPECT_TRUE(w.in_sync());
  EXPECT_EQ(w.a.read_bytes, 2 * (98 * block));
  EXPECT_LT(w.wire_bytes, 1100u);
}

TEST(MirrorTransfer, TakesNoMoreRequestsForALargerThinVdi) {
  const auto requests = [](std::uint64_t terabytes) {
    World w(terabytes << 40);
    w.write(w.a, "x", 0);
    w.pair();
    w.write(w.a, "x", 0);
    w.requests = 0;
    w.sync(w.a);
    EXPECT_TRUE(w.in_sync());
    return w.requests;
  };
  EXPECT_LE(requests(100), requests(1) * 12 / 10);
}

TEST(MirrorTransfer, ReadsTwiceTheScatteredChanges) {
  World w(8 * object);
  for (std::uint64_t i = 0; i < 8; ++i) w.write(w.a, "x", i * object, 32 * block);
  w.pair();
  for (std::uint64_t i = 0; i < 16; ++i) w.write(w.a, "x", i / 2 * object + (3 + i % 2 * 20) * block);
  w.a.read_bytes = w.b.read_bytes = 0;
  w.sync(w.a);
  EXPECT_TRUE(w.in_sync());
  EXPECT_EQ(w.a.read_bytes, 2 * (16 * block));
  EXPECT_EQ(w.b.read_bytes, 16 * block);
}

TEST(MirrorTransfer, WorksBetweenLevelsInBothDirections) {
  World w(2 * object, protection_level, newest_level);
  w.write(w.a, "x", object, 8 * block);
  w.pair();
  w.write(w.a, "x", object + block);
  EXPECT_EQ(w.a.ask(MirrorDemote{"m"}), "");
  w.run();
  EXPECT_EQ(w.b.ask(MirrorPromote{"m"}), "");
  w.write(w.b, "y", block);
  w.sync(w.b);
  EXPECT_TRUE(w.in_sync());
  EXPECT_EQ(World::status(w.a).changed_bytes, block);
}

TEST(MirrorTransfer, IsThrottledAndResumesWithAnotherAgent) {
  World w(64 * block);
  for (const char* name : {"x", "y"}) w.write(w.a, name, 0, 64 * block);
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .rate = 16 * block}), "");
  w.run(6);
  EXPECT_LT(w.wire_bytes, 100 * block);
  EXPECT_EQ(World::status(w.a).done_objects, 1u);
  EXPECT_FALSE(w.b.log.find("x"));
  w.restart_agents();
  w.wire_bytes = 0;
  w.run();
  EXPECT_TRUE(w.in_sync());
  EXPECT_LT(w.wire_bytes, 66 * block);
  EXPECT_EQ(World::status(w.a).changed_bytes, 128 * block);
}

TEST(MirrorTransfer, StaysIncrementalIfASupersededOneCommitsLate) {
  World w;
  w.write(w.a, "x", 0, 16 * block);
  w.pair();
  w.write(w.a, "x", 0);
  w.network = [](std::uint32_t number) { return number == MirrorAdvance::number ? Fate::delayed : Fate::served; };
  w.sync(w.a);
  const cluster::MirrorTransfer old = w.b.log.mirrors.by_name.at("m").transfer;
  ASSERT_NE(old.ticket, 0u);
  w.write(w.a, "x", block);
  w.restart_agents();
  w.network = [&](std::uint32_t number) {
    if (number == MirrorBegin::number) w.b.apply(cluster::AdvanceTransfer{{"m"}, old.ticket, {old.manifest.objects()}});
    return Fate::served;
  };
  EXPECT_EQ(w.a.ask(MirrorSync{"m", true}), "");
  w.run();
  EXPECT_TRUE(w.in_sync());
  EXPECT_EQ(World::status(w.b).transfers, 3u);
  EXPECT_EQ(World::status(w.b).changed_bytes, block);
}

TEST(MirrorTransfer, ReplacesAnObjectWhoseBaseDiffersOnAnOlderTarget) {
  World w(16 * block, newest_level, protection_level);
  w.write(w.a, "x", 0);
  w.pair();
  w.b.written[w.b.log.find("x")->parent][0][9] = '!';
  w.write(w.a, "x", block);
  w.sync(w.a);
  EXPECT_TRUE(w.in_sync());
}

TEST(MirrorTransfer, LeavesAFullTargetWholeAndBacksOff) {
  World w;
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .every_s = 10}), "");
  w.pair();
  const auto before = World::images(w.b);
  w.b.full = true;
  w.write(w.a, "x", 0);
  w.run(100);
  EXPECT_LT(w.wire_bytes, 20 * block);
  EXPECT_EQ(World::images(w.b), before);
  EXPECT_EQ(w.a.log.snapshots().size(), 4u);
  for (const Site* site : {&w.a, &w.b}) {
    EXPECT_THAT(World::status(*site).error, HasSubstr("is full"));
    EXPECT_EQ(World::findings(*site), "MIRROR_LAG");
  }
  w.b.full = false;
  w.run();
  EXPECT_TRUE(w.in_sync());
  EXPECT_EQ(World::findings(w.a) + World::findings(w.b), "");
}

TEST(MirrorTransfer, RetriesCountTowardsTheRateLimit) {
  World w;
  w.write(w.a, "x", 0);
  w.b.full = true;
  w.restart_agents({.max_backoff = milliseconds(250)});
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .rate = block}), "");
  w.run(10);
  EXPECT_LT(w.wire_bytes, 13 * block);
}

TEST(MirrorTransfer, SkipsASilentAddress) {
  World w;
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .addresses = {"silent", "b"}}), "");
  w.run();
  EXPECT_TRUE(w.in_sync());
}

TEST(MirrorTransfer, ThatIsLongDoesNotStarveOthers) {
  World w;
  for (const char* name : {"c", "d", "e", "f"}) {
    EXPECT_EQ(w.a.ask(VdiCreate{name, 3 * object}), "");
    for (std::uint64_t i = 0; i < 3; ++i) w.write(w.a, name, i * object, 5 * block);
    EXPECT_EQ(w.a.ask(MirrorSet{name, true, {name}, {}, "dr", {"b"}, 3600, 0, block}), "");
  }
  w.run(8);
  EXPECT_TRUE(w.in_sync());
  EXPECT_EQ(World::status(w.a, "c").transfers, 0u);
}

TEST(MirrorTransfer, IdleContactsWriteNothingToTheLogs) {
  World w;
  w.run();
  const std::uint64_t before = w.a.log.applied + w.b.log.applied;
  w.run(20);
  EXPECT_EQ(w.a.log.applied + w.b.log.applied - before, 2 * 4 * 20u) << "only the Ticks";
}

TEST(MirrorTransfer, FollowsAGroupWithItsAttributesAndAccessLists) {
  using Edit = cluster::EditGroup;
  World w;
  w.a.apply(Edit{Edit::Action::create, {"g", {{"x"}}}});
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .group = "g"}), "");
  EXPECT_EQ(w.a.ask(VdiSetAttribute{"y", "key", "value"}) + w.a.ask(VdiGrant{"y", "vm", 2}), "");
  w.pair();
  EXPECT_FALSE(w.b.log.find("y"));
  w.a.apply(Edit{Edit::Action::add, {"g", {{"y"}}}});
  w.a.apply(Edit{Edit::Action::remove, {"g", {{"x"}}}});
  w.sync(w.a);
  const cluster::Vdi* copy = w.b.log.find("y");
  ASSERT_TRUE(copy);
  EXPECT_EQ(copy->copies, 2) << "the target has two zones";
  EXPECT_EQ(w.b.log.attributes.at({copy->known_as, "key"}).text, "value");
  EXPECT_EQ(w.b.log.grants.at(copy->known_as).of("vm"), access::Use::write);
  EXPECT_EQ(w.b.log.groups.at("g").members, w.a.log.groups.at("g").members);
  EXPECT_EQ(w.b.log.trash.items.at(1).name, "x");
  EXPECT_EQ(w.a.ask(VdiDelete{"x"}), "");
  EXPECT_EQ(w.a.log.snapshots().size() + w.b.log.snapshots().size(), 2u);
}

}  // namespace transfer_test
}  // namespace sd::mirror
