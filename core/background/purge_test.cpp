#include "core/background/purge.hpp"

#include <gtest/gtest.h>

#include "core/base/sim_bug_list.hpp"

namespace sd {
namespace purge_test {

const auto idle = [](Vid) { return false; };
const std::vector<Oid> no_objects;

Purge::Stored store_of(const std::vector<Oid>& objects) {
  return [&objects](Oid from, std::size_t most) {
    std::vector<Oid> found(std::ranges::lower_bound(objects, from), objects.end());
    found.resize(std::min(found.size(), most));
    return found;
  };
}

cluster::State with_disk(bool deleted) {
  cluster::State state;
  cluster::Member m;
  m.id = 1;
  m.incarnation = 1;
  m.address = Endpoint::v4(10, 0, 0, 1, 7000);
  m.vnodes = 128;
  state.apply(1, {0, 1, 0, cluster::Join{m}});
  state.apply(2, {0, 1, 0, cluster::Format{9, 1, false}});
  state.apply(3, {0, 1, 0, cluster::CreateVdi{"a", 1u << 30, 1}});
  if (deleted) state.apply(4, {0, 1, 0, cluster::DeleteVdi{state.vdis.begin()->second.disk()}});
  return state;
}

TEST(Purge, RemovesTheObjectsOfDeletedDisksAndOfNoOthers) {
  const auto state = with_disk(true);
  const Vid vid = state.vdis.begin()->first;
  std::vector<Oid> objects{Oid::data(vid, 0), Oid::data(vid, 1), Oid::data(vid + 1, 0)};
  const auto stored = store_of(objects);
  Purge purge;
  std::vector<peer::ObjectRequest> out;
  purge.tick(state, stored, idle, out);
  ASSERT_EQ(out.size(), 2u);
  for (const auto& request : out) {
    EXPECT_EQ(request.op, peer::ObjectRequest::Op::remove);
    EXPECT_EQ(request.oid.vid(), vid);
    EXPECT_EQ(request.generation, state.generation(vid));
  }
  EXPECT_FALSE(purge.done(vid));
  purge.on_removed(vid);
  purge.tick(state, stored, idle, out);
  EXPECT_FALSE(purge.done(vid));
  purge.on_removed(vid);
  objects = {Oid::data(vid + 1, 0)};
  purge.tick(state, stored, idle, out);
  EXPECT_TRUE(purge.done(vid));
  EXPECT_EQ(purge.done_disks(64), std::vector<Vid>{vid});
  EXPECT_TRUE(purge.done_disks(0).empty());
  EXPECT_EQ(out.size(), 2u);
}

TEST(Purge, StartsOverWhenTheNumberIsReusedAndDeletedBetweenTwoTicks) {
  auto state = with_disk(true);
  const auto apply = [&](cluster::CommandBody body) { state.apply(state.applied + 1, {0, 1, 0, std::move(body)}); };
  const Vid vid = state.vdis.begin()->first;
  std::vector<Oid> objects;
  const auto stored = store_of(objects);
  Purge purge;
  std::vector<peer::ObjectRequest> out;
  purge.tick(state, stored, idle, out);
  ASSERT_TRUE(purge.done(vid));
  apply(cluster::PurgeVdi{state.find(vid)->disk()});
  apply(cluster::CreateVdi{"a", 1u << 30, 1});
  objects = {Oid::data(vid, 0)};
  apply(cluster::DeleteVdi{state.find(vid)->disk()});
  purge.tick(state, stored, idle, out);
  EXPECT_FALSE(purge.done(vid));
  EXPECT_EQ(out.size(), 1u);
}

TEST(Purge, OfManyDisksTakesSomeAtATime) {
  auto state = with_disk(true);
  const auto apply = [&](cluster::CommandBody body) { state.apply(state.applied + 1, {0, 1, 0, std::move(body)}); };
  for (std::size_t i = 0; i < 2 * Purge::disks_per_tick; ++i) {
    const std::string name = std::to_string(i);
    apply(cluster::CreateVdi{name, 1u << 30, 1});
    apply(cluster::DeleteVdi{state.find(name)->disk()});
  }
  Purge purge;
  std::vector<peer::ObjectRequest> out;
  const auto stored = store_of(no_objects);
  for (int round = 0; round < 3; ++round) {
    for (int tick = 0; tick < 3; ++tick) purge.tick(state, stored, idle, out);
    const std::vector<Vid> done = purge.done_disks(SIZE_MAX);
    ASSERT_EQ(done.size(), std::min(state.vdis.size(), Purge::disks_per_tick));
    EXPECT_EQ(done.front(), state.vdis.begin()->first);
    for (const Vid vid : done) apply(cluster::PurgeVdi{state.find(vid)->disk()});
  }
  EXPECT_TRUE(state.vdis.empty());
}

#ifdef SD_SIM_BUGS
TEST(Purge, ThePlantedBugEndsItUnderAWrite) {
  const auto state = with_disk(true);
  for (const SimBug bug : {SimBug::purge_once, SimBug::count}) {
    planted_bug = bug;
    Purge purge;
    std::vector<peer::ObjectRequest> out;
    purge.tick(state, store_of(no_objects), [](Vid) { return true; }, out);
    EXPECT_EQ(purge.done(state.vdis.begin()->first), bug == SimBug::purge_once);
  }
}
#endif

// What was asked of the disk before it was deleted may store an object when those that were there are gone.
TEST(Purge, LooksAgainUntilNothingIsThereAndNothingIsOnItsWay) {
  const auto state = with_disk(true);
  const Vid vid = state.vdis.begin()->first;
  std::vector<Oid> objects;
  bool busy = true;
  const auto stored = store_of(objects);
  const auto works = [&](Vid) { return busy; };
  Purge purge;
  std::vector<peer::ObjectRequest> out;
  purge.tick(state, stored, works, out);
  EXPECT_FALSE(purge.done(vid));
  busy = false;
  objects = {Oid::data(vid, 0)};
  purge.tick(state, stored, works, out);
  ASSERT_EQ(out.size(), 1u);
  purge.on_removed(vid);
  purge.tick(state, stored, works, out);
  ASSERT_EQ(out.size(), 2u) << "it is still there";
  objects.clear();
  purge.on_removed(vid);
  purge.tick(state, stored, works, out);
  EXPECT_TRUE(purge.done(vid));
}

TEST(Purge, HasOnlySoManyUnderWay) {
  const auto state = with_disk(true);
  const Vid vid = state.vdis.begin()->first;
  std::vector<Oid> objects;
  for (std::uint32_t i = 0; i < 4 * Purge::at_once; ++i) objects.push_back(Oid::data(vid, i));
  const auto stored = [&](Oid from, std::size_t most) {
    EXPECT_LE(most, Purge::at_once);
    return store_of(objects)(from, most);
  };
  Purge purge;
  std::vector<peer::ObjectRequest> out;
  purge.tick(state, stored, idle, out);
  EXPECT_EQ(out.size(), Purge::at_once);
  purge.on_removed(vid);
  purge.tick(state, stored, idle, out);
  EXPECT_EQ(out.size(), Purge::at_once + 1);
}

TEST(Purge, ForgetsADiskThatIsGoneOrLives) {
  const auto deleted = with_disk(true);
  const Vid vid = deleted.vdis.begin()->first;
  const auto nothing = store_of(no_objects);
  Purge purge;
  std::vector<peer::ObjectRequest> out;
  purge.tick(deleted, nothing, idle, out);
  EXPECT_TRUE(purge.done(vid));
  purge.tick(with_disk(false), nothing, idle, out);
  EXPECT_FALSE(purge.done(vid));
  EXPECT_TRUE(out.empty());
}

}  // namespace purge_test
}  // namespace sd
