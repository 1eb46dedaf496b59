// Each invariant of the objects at their owner is shown to bite, and their number is bounded.
#include "core/replication/object_log.hpp"

#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "core/replication/notes.hpp"

namespace sd::replication {
namespace object_log_test {

class ObjectLogTest : public ::testing::Test, private OpOwner {
 protected:
  ObjectLogTest() {
    context.requests = &requests;
    context.notices = &notices;
  }
  void finish(std::uint64_t op, Status, Payload&&) override {
    context.ops.erase(op);
    if (on_next_finish) std::exchange(on_next_finish, {})();
  }
  void restored(Oid) override {}
  std::uint64_t write_of(Object& object, Version previous, Version version) {
    Op op;
    op.kind = Op::Kind::write;
    op.object = &object;
    op.previous = previous;
    op.version = version;
    op.waiting_for.push_back(1);
    return context.ops.insert(std::move(op));
  }
  Object& ready_object(std::uint32_t index = 0) {
    Object& object = log.get(Oid::data(1, index));
    object.ready = true;
    object.acting.push_back(1);
    return object;
  }

  Object& object_with_two_copies(std::uint32_t index) {
    Object& object = ready_object(index);
    object.acting = {1, 2};
    object.version = {Version::generation_of(context.generation, 0), 1};
    return object;
  }
  std::uint64_t enqueue_block(Object& object, Op::Kind kind, std::uint32_t offset = 0) {
    Op op;
    op.kind = kind;
    op.offset = offset;
    op.length = limits::block_size;
    const std::uint64_t id = context.ops.insert(std::move(op));
    log.enqueue(object, id);
    return id;
  }

  // A read of the first block is sent, then a write at `offset`, which reaches the member first.
  bool read_that_is_overtaken_ends(std::uint32_t index, std::uint32_t offset) {
    Object& object = ready_object(index);
    object.version = {Version::generation_of(context.generation, 0), 1};
    const std::uint64_t read = enqueue_block(object, Op::Kind::read);
    enqueue_block(object, Op::Kind::write, offset);
    peer::ObjectReply reply;
    reply.version = object.version;
    reply.payload.push_back(pool.zeros(limits::block_size));
    log.on_reply(read, *context.ops.find(read), 1, std::move(reply));
    return object.reads == 0 && object.waiting.empty();
  }

  std::function<void()> on_next_finish;
  BufferPool pool;
  cluster::State state;
  cluster::Placement placement;
  std::vector<std::pair<NodeId, peer::ObjectRequest>> requests;
  std::vector<std::string> notices;
  Context context{1, 1, pool, state, placement, Limits{2, 2}, *this};
  ObjectLog log{context};
};

TEST_F(ObjectLogTest, AReadyObjectHasMembers) {
  Object& object = ready_object();
  EXPECT_EQ(log.check_state(), "");
  object.acting.clear();
  EXPECT_EQ(log.check_state(), "a ready object has members");
}

TEST_F(ObjectLogTest, WritesUnderWayAreARunThatEndsInTheNewestVersion) {
  Object& object = ready_object();
  object.version = {1, 2};
  object.writes = {write_of(object, {1, 0}, {1, 1}), write_of(object, {1, 1}, {1, 2})};
  EXPECT_EQ(log.check_state(), "");
  object.version = {1, 3};
  EXPECT_EQ(log.check_state(), "the last write under way is the newest version");
  context.ops.find(object.writes.back())->previous = {1, 0};
  EXPECT_EQ(log.check_state(), "writes under way are a run of consecutive versions");
  object.ready = false;  // a write was refused, and the members are about to be asked
  EXPECT_EQ(log.check_state(), "");
  context.ops.erase(object.writes.front());
  EXPECT_EQ(log.check_state(), "a write under way is known");
}

TEST_F(ObjectLogTest, OnlySoManyWritesAreUnderWay) {
  Object& object = ready_object();
  for (std::uint64_t i = 0; i < 3; ++i) object.writes.push_back(write_of(object, {1, i}, {1, i + 1}));
  object.version = {1, 3};
  EXPECT_EQ(log.check_state(), "only so many writes of an object are under way");
}

TEST_F(ObjectLogTest, CodedWritesArePreparedInParallelUnlessTheNoteConcernsALoss) {
  Object& object = ready_object();
  object.preparing.push_back(write_of(object, {}, {}));
  Op next;
  next.kind = Op::Kind::write;
  LossNote note;
  note.pinned.set(0);
  notes::set(object, note);
  EXPECT_EQ(notes::admit_write(context, object, next), Status::ok);
  note.older.set(1);
  notes::set(object, note);
  EXPECT_EQ(notes::admit_write(context, object, next), std::nullopt);
}

TEST_F(ObjectLogTest, WhatWaitsBelongsToItsObjectAndIsSentToNobody) {
  Object& object = ready_object();
  object.version = {1, 1};
  const std::uint64_t id = write_of(object, {}, {});
  object.waiting.push_back(id);
  EXPECT_EQ(log.check_state(), "what waits has been sent to nobody");
  context.ops.find(id)->waiting_for.clear();
  EXPECT_EQ(log.check_state(), "");
  context.ops.find(id)->object = nullptr;
  EXPECT_EQ(log.check_state(), "what waits is an operation of its object");
}

TEST_F(ObjectLogTest, AReadThatMayShowAWriteUnderWayWaitsForIt) {
  EXPECT_FALSE(read_that_is_overtaken_ends(0, 0));
  EXPECT_TRUE(read_that_is_overtaken_ends(1, limits::block_size));
#ifdef SD_SIM_BUGS
  planted_bug = SimBug::read_overtaken;
  EXPECT_TRUE(read_that_is_overtaken_ends(2, 0)) << "this is what the test is to notice";
  planted_bug = SimBug::count;
#endif
}

// The peering after a reply of "not found" would fence that write, and send it and the read again without a pause.
TEST_F(ObjectLogTest, AReadBesideTheFirstWriteAsksNoReplica) {
  Object& object = ready_object();
  enqueue_block(object, Op::Kind::write, limits::block_size);
  ASSERT_EQ(requests.size(), 1u);
  EXPECT_EQ(context.ops.find(enqueue_block(object, Op::Kind::read)), nullptr);
  EXPECT_EQ(requests.size(), 1u);
}

TEST_F(ObjectLogTest, AReadThatFailsAtOneReplicaReturnsToOneThatWasLate) {
  std::uint32_t index = 0;
  expect_only_bug_breaks(SimBug::late_replica_has_failed, [&] {
    enqueue_block(object_with_two_copies(index++), Op::Kind::read);
    const NodeId late = requests.back().first;
    log.reads().retry(requests.back().second.id);
    const auto [failing, request] = requests.back();
    peer::ObjectReply reply;
    reply.status = Status::io_error;
    log.on_reply(request.id, *context.ops.find(request.id), failing, std::move(reply));
    return failing != late && requests.back().first == late;
  });
}

// Another replica may have taken the write, and peering may yet drop it.
TEST_F(ObjectLogTest, AReadThatARefusedWriteStartsWaitsForPeering) {
  std::uint32_t index = 0;
  expect_only_bug_breaks(SimBug::read_after_refusal, [&] {
    Object& object = object_with_two_copies(index++);
    const std::uint64_t write = enqueue_block(object, Op::Kind::write);
    on_next_finish = [&] { enqueue_block(object, Op::Kind::read); };
    peer::ObjectReply reply;
    reply.status = Status::no_space;
    log.on_reply(write, *context.ops.find(write), 2, std::move(reply));
    return object.waiting.size() == 1 && object.reads == 0;
  });
}

// Peering can exclude a full replica without a new generation.
TEST_F(ObjectLogTest, AReadReturnsToALateReplicaWhenTheOthersAreExcluded) {
  context.code.emplace(ec::EcPolicy{2, 1});
  for (const bool coded : {false, true}) {
    Object& object = ready_object(coded ? 1 : 0);
    object.redundancy = coded ? Redundancy{2, 1} : Redundancy{1, 1};
    object.acting = coded ? ActingSet{1, 2, 3} : ActingSet{1, 2};
    if (coded) object.strips = {1, 2, 3};
    object.settled = object.version = {Version::generation_of(context.generation, 0), 1};
    const auto read = [&] {
      Op op;
      op.kind = Op::Kind::read;
      op.length = limits::block_size;
      log.enqueue(object, context.ops.insert(std::move(op)));
    };
    read();
    ASSERT_EQ(requests.back().first, 1U);
    log.reads().retry(requests.back().second.id);
    const std::uint64_t id = requests.back().second.id;
    ASSERT_NE(requests.back().first, 1U);
    requests.clear();

    log.reads().put_back(id, *context.ops.find(id));
    object.acting.pop_back();
    if (coded) object.strips.pop_back();
    read();  // the first one starts again before it
    EXPECT_EQ(requests.size(), 2U) << coded;
    for (const auto& [to, request] : requests) EXPECT_EQ(to, 1U);
  }
}

// Each replica would reply that it has no strip, and that would start the next peering and the same read.
TEST_F(ObjectLogTest, TheStripsOfARemovedObjectAreNotCompared) {
  context.code.emplace(ec::EcPolicy{2, 1});
  std::uint32_t index = 0;
  expect_only_bug_breaks(SimBug::verify_removed_object, [&] {
    Object& object = ready_object(index++);
    object.redundancy = {2, 1};
    object.acting = {1, 2, 3};
    object.strips = {1, 2, 3};
    Op op;
    op.kind = Op::Kind::verify;
    op.length = limits::block_size;
    const std::uint64_t id = context.ops.insert(std::move(op));
    log.enqueue(object, id);
    return requests.empty() && !context.ops.find(id);
  });
}

TEST_F(ObjectLogTest, UnpeeredObjectsAreForgottenWhenThereAreTooMany) {
  for (std::uint32_t i = 0; i < 5; ++i) log.get(Oid::data(1, i)).held = {{{7, 2}}, {{7, 1}}};
  log.get(Oid::data(1, 0)).doubts.retry_at = 7;  // this one has something to do
  log.trim([](Oid) { return false; });
  EXPECT_NE(log.find(Oid::data(1, 0)), nullptr);
  std::size_t left = 0;
  for (std::uint32_t i = 0; i < 5; ++i) left += log.find(Oid::data(1, i)) != nullptr;
  EXPECT_EQ(left, 2u);
}

// Members have promised to refuse writes of earlier rounds: an object that is met again may not fall back behind them.
TEST_F(ObjectLogTest, AnObjectThatIsMetAgainKeepsItsRound) {
  for (std::uint32_t i = 0; i < 5; ++i) log.get(Oid::data(1, i)).round = i == 1 ? 3 : 0;
  log.trim([](Oid) { return false; });
  ASSERT_EQ(log.find(Oid::data(1, 1)), nullptr);
  EXPECT_EQ(log.get(Oid::data(1, 1)).round, 3u);
}

}  // namespace object_log_test
}  // namespace sd::replication
