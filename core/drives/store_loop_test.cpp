// Three disks in two further loops against a model, with orders, reports and results of the disk in any order.
#include "core/drives/store_loop.hpp"

#include <gtest/gtest.h>

#include <deque>

#include "core/base/sim_bug_list.hpp"
#include "core/drives/disks.hpp"
#include "core/store/testing/store_bench.hpp"

namespace sd {
namespace store_loop_test {

struct Loops {
  explicit Loops(std::uint64_t seed) : random(seed), disk(pool, seed) {
    for (std::uint8_t number = 0; number < 3; ++number) disks.add(now, number, number + 1u, fx);
    while (!disks.ready()) step();
  }

  void step() {
    for (LoopOrder& order : std::exchange(disks.orders(), {})) {
      loop_of[order.disk] = &loops[order.loop - 1];
      loop_of[order.disk]->orders.push_back(std::move(order));
    }
    Loop* loop = &loops[random.below(2)];
    const std::uint64_t what = random.below(3);
    now += milliseconds(1);
    if (what == 0 && disk.in_flight() > 0) {
      DiskDone done = disk.complete_any();
      loop = loop_of[done.disk];
      loop->machine.on_disk(now, std::move(done), loop->fx);
    } else if (what == 1 && !loop->orders.empty()) {
      loop->machine.on_order(now, std::move(loop->orders.front()), loop->fx);
      loop->orders.pop_front();
    } else if (what == 2) {
      for (LoopReport& report : std::exchange(loop->fx.reports, {})) disks.on_report(std::move(report), fx);
    }
    loop->machine.tick(now, loop->fx);
    loop->machine.end_step(now, loop->fx);
    for (DiskOp& op : std::exchange(loop->fx.disk, {})) disk.submit(std::move(op));
  }

  struct Loop {
    StoreLoop machine;
    StoreLoop::Effects fx{};
    std::deque<LoopOrder> orders{};
  };
  BufferPool pool;
  Random random;
  Time now = seconds(1);
  testing::MemoryDisk disk;
  Disks disks{testing::small_journal(), 1, pool, 7, 2};
  StoreEffects fx;
  Loop loops[2] = {{StoreLoop(pool)}, {StoreLoop(pool)}};
  std::map<std::uint8_t, Loop*> loop_of;
};

// Calls for one object take effect in their order, while the place of new objects changes all the time.
bool follows_the_model(std::uint64_t seed) {
  Loops node(seed);
  std::map<Oid, Version> model;
  std::vector<Version> expected;  // by ticket
  while (expected.size() < 200) {
    const Oid oid = Oid::data(1, static_cast<std::uint32_t>(node.random.below(6)));
    Version& version = model[oid];
    const std::uint64_t what = node.random.below(4), ticket = expected.size();
    if (what == 0) {
      node.disks.remove(node.now, ticket, oid, node.fx);
      version = {};
    } else if (what == 1) {
      node.disks.query(node.now, ticket, oid, node.fx);
    } else {
      const Version before = std::exchange(version, {1, version.sequence + 1});
      node.disks.write(node.now, ticket, oid, version, before, 0, node.pool.zeros(limits::block_size), node.fx);
    }
    expected.push_back(version);
    const auto number = static_cast<std::uint8_t>(node.random.below(3));
    if (node.random.below(4) == 0) node.disks.empty(number, node.random.below(2) == 0);
    for (std::uint64_t steps = node.random.below(16); steps > 0; --steps) node.step();
  }
  while (node.fx.done.size() < expected.size()) node.step();
  const auto right = [&](const StoreDone& done) {
    return done.status == Status::ok && done.info.version == expected[done.ticket];
  };
  const auto known = [&](const auto& each) { return node.disks.holds(each.first) == (each.second != Version{}); };
  return std::ranges::all_of(node.fx.done, right) && std::ranges::all_of(model, known);
}

TEST(StoreLoops, AreAsOneStore) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) EXPECT_TRUE(follows_the_model(seed)) << seed;
}

TEST(StoreLoops, NobodyWaitsForOneThatHangs) {
  Loops node(1);
  node.disks.empty(0, true);
  node.disks.empty(2, true);
  node.disks.write(node.now, 5, Oid::data(1, 0), {1, 1}, {}, 0, {}, node.fx);
  node.disks.take_out(node.now, 1, "it does not answer", node.fx);
  ASSERT_EQ(node.fx.done.size(), 1u);
  EXPECT_EQ(node.fx.done[0].status, Status::io_error);
  EXPECT_EQ(node.disks.take_failed(), std::vector<std::uint8_t>{1});
  for (int i = 0; i < 200; ++i) node.step();
  EXPECT_EQ(node.fx.done.size(), 1u) << "what it says when it wakes up is for nobody";
}

#ifdef SD_SIM_BUGS
TEST(PlantedBugs, AViewIsUsedThoughANewerCallWasMade) {
  planted_bug = SimBug::stale_store_view;
  EXPECT_FALSE(follows_the_model(1) && follows_the_model(2) && follows_the_model(3));
  planted_bug = SimBug::count;
}
#endif

}  // namespace store_loop_test
}  // namespace sd
