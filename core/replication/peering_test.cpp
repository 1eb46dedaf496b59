#include "core/base/planted_bug_test.hpp"
#include "core/peer/retired.hpp"
#include "core/replication/peering_bench_test.hpp"

namespace sd::replication {
namespace peering_test {

using peering_bench_test::PeeringBench;

// A 2:1 object has continued after a loss. Nodes 1 and 2 have its current strips, at sequence 2. Returns whether
// peering asks node 3 to set its copies aside. Its strip is a marker if `sequence` is 0.
bool sets_aside(std::uint64_t sequence, bool is_fillable = true) {
  PeeringBench bench({2, 1});
  LossNote note;
  note.fillable[0] = is_fillable;
  note.since = is_fillable ? bench.generation() : 0;
  bench.reply_to_all([&](NodeId node) {
    peer::ObjectReply reply = bench.copy_at(node == 3 ? sequence : 2);
    reply.strip = static_cast<std::uint8_t>(node);
    reply.incomplete = reply.version.sequence == 0;
    if (reply.incomplete)
      reply.digest = peer::ObjectReply::digest_of_zeros;
    else
      reply.note = note.encode();
    return reply;
  });
  EXPECT_FALSE(bench.requests().empty());
  return std::ranges::any_of(bench.requests(), [](const auto& each) {
    return each.first == 3 && each.second.op == peer::ObjectRequest::Op::set_aside;
  });
}

// A drive that was taken back can add a strip from before the loss, which the node's reply does not show.
TEST(Peering, ANodeSetsItsOtherStripsAsideBeforeItRebuildsOne) {
  EXPECT_TRUE(sets_aside(0));
  EXPECT_TRUE(sets_aside(1));
  EXPECT_FALSE(sets_aside(2));
  EXPECT_FALSE(sets_aside(0, false));
}

TEST(Peering, TheLastOlderCopyIsOverwrittenOnlyWhenANewCopyIsDurable) {
  expect_only_bug_breaks(SimBug::pull_beside_unsynced_copy, [] {
    PeeringBench bench({1, 2});
    const auto is_asked = [&](NodeId node, peer::ObjectRequest::Op op) {
      return std::ranges::any_of(bench.requests(),
                                 [&](const auto& each) { return each.first == node && each.second.op == op; });
    };
    const auto succeed = [&](NodeId) { return bench.copy_at(3); };
    bench.reply_to_all([&](NodeId node) { return bench.copy_at(node); });
    EXPECT_TRUE(is_asked(1, peer::ObjectRequest::Op::pull));
    bench.reply_to_all(succeed);
    if (!is_asked(1, peer::ObjectRequest::Op::flush) || is_asked(2, peer::ObjectRequest::Op::pull)) return false;
    bench.reply_to_all(succeed);
    return is_asked(2, peer::ObjectRequest::Op::pull);
  });
}

enum class Acting : std::uint8_t { have_the_object, have_nothing, lack_blocks };

// Whether the pending write of a drained node's strip is committed, and only after a flush.
bool frees_misplaced_strip(Acting acting, Level level) {
  using Kind = peer::ObjectRequest::Op;
  const NodeId former = PeeringBench({2, 1}, level, {}, 4).requests().at(0).first;
  PeeringBench bench({2, 1}, level, {cluster::Drain{former, true}}, 4);
  const Version pending = bench.copy_at(1).version;
  const auto reply_of = [&](NodeId node) {
    peer::ObjectReply reply = bench.copy_at(2);
    reply.lossy = acting == Acting::lack_blocks;
    reply.strip = static_cast<std::uint8_t>(node > former ? node - 1 : std::min<NodeId>(node, 3));
    if (node == former) reply.pending = {pending};
    if (node == former || acting == Acting::have_nothing) reply.version = {}, reply.exists = false;
    return reply;
  };
  const auto is_commit = [&](const auto& each) {
    return each.first == former && each.second.op == Kind::settle && each.second.version == pending;
  };
  for (int stage = 0; stage < 8 && !bench.requests().empty(); ++stage) {
    const Kind kind = bench.requests().front().second.op;
    if (kind == Kind::read || std::ranges::any_of(bench.requests(), is_commit)) return false;
    bench.reply_to_all(reply_of);
    if (kind == Kind::flush) return std::ranges::any_of(bench.requests(), is_commit);
  }
  return false;
}

TEST(Peering, CommitsThePendingWritesOfAMisplacedStrip) {
  for (const Level level : {Level{4}, disasters_level})
    for (const Acting acting : {Acting::have_the_object, Acting::have_nothing, Acting::lack_blocks}) {
      SCOPED_TRACE(std::to_string(level) + ", case " + std::to_string(std::to_underlying(acting)));
      expect_only_bug_breaks(SimBug::misplaced_strip_keeps_room, [&] { return frees_misplaced_strip(acting, level); });
    }
}

TEST(Peering, TheOnlyCopyIsFlushedBeforeAnEmptyOrInterruptedReplicaIsExcluded) {
  for (const bool is_interrupted : {false, true}) {
    PeeringBench bench({1, 1});
    const NodeId holder = bench.requests().at(0).first;
    peer::ObjectReply of_full = is_interrupted ? bench.copy_at(1) : peer::ObjectReply{};
    of_full.generation = bench.generation();
    of_full.incomplete = is_interrupted;
    if (is_interrupted) of_full.cause = peer::ObjectReply::Cause::interrupted;
    bench.reply_to_all([&](NodeId node) { return node == holder ? bench.copy_at(2) : of_full; });
    of_full.status = Status::no_space;
    bench.reply_to_all([&](NodeId) { return of_full; });
    ASSERT_EQ(bench.requests().size(), 1U);
    EXPECT_EQ(bench.requests().front().first, holder);
    EXPECT_EQ(bench.requests().front().second.op, peer::ObjectRequest::Op::flush);
  }
}

TEST(WriteFloor, ARecallThatFindsItsWriteWaitsForEnoughReplicas) {
  expect_only_bug_breaks(SimBug::ack_in_flight_below_floor, [] {
    PeeringBench bench({1, 1}, disasters_level, {cluster::Remove{2, 1}}, 2);
    bench.require_spare_replica();
    const Origin applied{2, 7};
    const std::uint64_t of_other = bench.recall({2, 8}), of_applied = bench.recall(applied);
    peer::ObjectReply copy = bench.copy_at(1);
    copy.recent.last = {applied};
    for (int step = 0; step < 4 && bench.requests().at(0).second.op != peer::ObjectRequest::Op::read; ++step)
      bench.reply_to_all([&](NodeId) { return copy; });
    EXPECT_TRUE(bench.is_finished(of_other));
    return !bench.is_finished(of_applied);
  });
}

TEST(Peering, BelowLevel4AFirstWriteThatAFullReplicaLacksIsNotRead) {
  expect_only_bug_breaks(SimBug::read_droppable_version, [] {
    PeeringBench bench({1, 2}, first_level);
    peer::ObjectReply of_full;
    of_full.generation = bench.generation();
    bench.reply_to_all([&](NodeId node) { return node == 3 ? of_full : bench.copy_at(1); });
    EXPECT_EQ(bench.requests().size(), 1U);
    of_full.status = Status::no_space;
    of_full.incomplete = true;
    bench.reply_to_all([&](NodeId) { return of_full; });
    return bench.requests().empty();
  });
}

// The object's only copy has moved, and its former node has seen the clean mark before the owner.
TEST(Peering, AnOwnerThatLagsBehindTheCleanMarkDoesNotDropACollectedCopysWrites) {
  const NodeId former = PeeringBench({1, 0}, first_level).requests().at(0).first;
  PeeringBench bench({1, 0}, first_level, {cluster::Drain{former, true}});
  const PeeringBench::Requests queries = bench.requests();
  ASSERT_EQ(queries.size(), 2U);
  peer::ObjectReply moved = bench.copy_at(1), retired;
  moved.version.generation = Version::generation_of(bench.generation() - 1, 0);
  retired.generation = bench.generation();
  peer::mark_retired(retired);
  bench.reply_to_all([&](NodeId node) { return node == former ? retired : moved; });
  EXPECT_TRUE(bench.requests().empty());
  bench.mark_clean();
  bench.reply(*std::ranges::find(queries, former, &PeeringBench::Requests::value_type::first), retired);
  ASSERT_EQ(bench.requests().size(), 1U);
  EXPECT_EQ(bench.requests().front().second.op, peer::ObjectRequest::Op::read);
}

}  // namespace peering_test
}  // namespace sd::replication
