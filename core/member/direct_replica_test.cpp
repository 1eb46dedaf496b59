#include "core/member/direct_replica.hpp"

#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "core/store/testing/store_bench.hpp"

namespace sd {
namespace direct_replica_test {

constexpr NodeId owner = 9;
constexpr std::uint64_t generation = 5, first_round = generation << Version::round_bits;
const Oid oid = Oid::data(1, 3);

// Shard 1 has one drive, which stores the object.
class Direct : public ::testing::Test {
 protected:
  Direct() {
    cluster::Vdi& vdi = state.vdis[1];
    vdi.vid = 1;
    vdi.owner = owner;
    vdi.owner_index = generation;
    state.members[owner].up = true;
    state.epochs.push_back({1, generation, {}});
    order(LoopOrder::Open{testing::small_journal(), 1});
    auto first = write(first_round, {});
    order(LoopOrder::Call{member_detail::store_call_for(1, first), 1});
    auto drives = std::make_shared<disks::DriveMap>();
    drives->drives.push_back({1, 0, 1});
    rules.drives = drives;
    rules.open = true;
  }

  void order(auto what) {
    stores.on_order(0, {1, 0, std::move(what)}, effects);
    for (stores.end_step(0, effects); !effects.disk.empty() || disk.in_flight() > 0; stores.end_step(0, effects)) {
      for (DiskOp& op : std::exchange(effects.disk, {})) disk.submit(std::move(op));
      stores.on_disk(0, disk.complete_any(), effects);
    }
  }
  peer::ObjectRequest write(std::uint64_t round, Version previous) {
    peer::ObjectRequest request;
    request.op = peer::ObjectRequest::Op::write;
    request.vid = 1;
    request.generation = generation;
    request.oid = oid;
    request.previous = previous;
    request.version = {round, previous.sequence + 1};
    request.length = limits::block_size;
    request.payload.push_back(pool.zeros(limits::block_size));
    return request;
  }
  bool serves_overwrite(std::uint64_t round) {
    replica.on_rules(DirectRules(rules));
    auto request = write(round, {first_round, 1});
    return replica.serve(0, owner, request, effects);
  }

  BufferPool pool;
  testing::MemoryDisk disk{pool, 1};
  cluster::State state;
  cluster::Placement placement;
  StoreLoop stores{pool};
  StoreLoop::Effects effects;
  DirectReplica replica{1, 1, state, placement, stores};
  DirectRules rules;
};

TEST_F(Direct, PassesAFencedWriteAndKeepsLaterOnesBehindIt) {
  rules.fences = {{oid, first_round + 1}};
  ASSERT_FALSE(serves_overwrite(first_round));
  ASSERT_FALSE(serves_overwrite(first_round + 1));
  rules.admitted = 2;
  rules.fences.clear();
  EXPECT_TRUE(serves_overwrite(first_round + 1));
  EXPECT_FALSE(serves_overwrite(first_round)) << "a fence is sent only once";
}

TEST_F(Direct, PassesAWriteToAnObjectThatIsBeingMovedOrCopied) {
  rules.held = {oid};
  expect_only_bug_breaks(SimBug::direct_write_during_move, [&] {
    const bool served = serves_overwrite(first_round);
    rules.admitted = 1;
    return !served;
  });
}

#ifdef SD_SIM_BUGS
TEST_F(Direct, PlantedBugServesAFencedWrite) {
  rules.fences = {{oid, first_round + 1}};
  planted_bug = SimBug::direct_ignores_fences;
  EXPECT_TRUE(serves_overwrite(first_round));
  planted_bug = SimBug::count;
}
#endif

}  // namespace direct_replica_test
}  // namespace sd
