// The requests that an owner sends for a write do not depend on the size of the working set.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <utility>

#include "core/cluster/some_members.hpp"
#include "core/replication/object_log.hpp"

namespace sd::replication {
namespace working_set_test {

// An owner and its one replica, which holds every object with one write of an earlier owner.
class WorkingSet : public ::testing::Test, private OpOwner {
 protected:
  static constexpr Origin earlier_write{7, 1};

  void start(const Limits& bounds) {
    state_.apply(state_.applied + 1, {0, 0, 0, cluster::Format{1, 1, true, 0}});
    cluster::CreateVdi create;
    create.name = "a";
    create.size = 1ull << 40;
    state_.apply(state_.applied + 1, {0, 0, 0, create});
    const Vid vid = state_.find("a")->vid;
    placement_ = cluster::Placement(state_);
    context_ = std::make_unique<Context>(1, vid, pool_, state_, placement_, bounds, static_cast<OpOwner&>(*this));
    context_->generation = state_.applied;
    context_->data_redundancy = state_.find(vid)->redundancy(oid(0));
    context_->requests = &requests_;
    context_->notices = &notices_;
    log = std::make_unique<ObjectLog>(*context_);
  }

  // With room for two objects in full, so that object 0 is in compact form.
  void start_small(Op::Kind first_use = Op::Kind::write) {
    start({.objects = 2});
    for (std::uint32_t i = 0; i < 3; ++i) run(first_use, i, {1, ++number_}, Attempt::first);
    queries = writes = 0;
  }

  Oid oid(std::uint32_t index) const { return Oid::data(context_->vid, index); }
  void write(std::uint32_t index) { run(Op::Kind::write, index, {1, ++number_}, Attempt::first); }

  void run(Op::Kind kind, std::uint32_t index, Origin origin, Attempt attempt) {
    Op op;
    op.kind = kind;
    op.length = limits::block_size;
    op.origin = origin;
    op.attempt = attempt;
    log->enqueue(log->get(oid(index)), context_->ops.insert(std::move(op)));
    while (!requests_.empty())
      for (const auto& [node, request] : std::exchange(requests_, {})) reply_to(node, request);
    ASSERT_EQ(context_->ops.size(), 0u);
    log->trim([](Oid) { return false; });
  }

  std::unique_ptr<ObjectLog> log;
  std::size_t queries = 0, writes = 0;
  bool replica_remembers = true;  // `earlier_write` is still among its recent writes

 private:
  void finish(std::uint64_t op, Status status, Payload&&) override {
    EXPECT_EQ(status, Status::ok);
    context_->ops.erase(op);
  }
  void restored(Oid) override {}

  void reply_to(NodeId node, const peer::ObjectRequest& request) {
    const Version first{Version::generation_of(context_->generation, 0), 1};
    Version& version = versions_.try_emplace(request.oid, first).first->second;
    peer::ObjectReply reply;
    if (request.op == peer::ObjectRequest::Op::query) {
      ++queries;
      reply.recent.remember(earlier_write, 1);
      if (!replica_remembers) reply.recent.remember({8, 1}, 1);
    } else if (request.op == peer::ObjectRequest::Op::write) {
      ++writes;
      EXPECT_EQ(request.previous, std::exchange(version, request.version));
    } else {
      reply.payload = context_->zeros(request.length);
    }
    reply.generation = request.generation;
    reply.exists = true;
    reply.version = version;
    log->on_reply(request.id, *context_->ops.find(request.id), node, std::move(reply));
  }

  BufferPool pool_;
  cluster::State state_ = cluster::testing::some_members(1);
  cluster::Placement placement_;
  std::unique_ptr<Context> context_;
  std::vector<std::pair<NodeId, peer::ObjectRequest>> requests_;
  std::vector<std::string> notices_;
  std::map<Oid, Version> versions_;
  std::uint64_t number_ = 0;
};

TEST_F(WorkingSet, EachObjectIsPeeredOnce) {
  constexpr std::uint32_t objects = 25600;  // 100 GB, spread over 1 TB
  start({});
  for (std::uint32_t i = 0; i < 2 * objects; ++i) write(i * 7919 % objects * 10);
  EXPECT_EQ(queries, objects);
  EXPECT_EQ(writes, 2 * objects);
}

TEST_F(WorkingSet, ARetriedWriteToACompactObjectIsNotAppliedTwice) {
  start_small();
  run(Op::Kind::write, 0, earlier_write, Attempt::any);
  EXPECT_EQ(queries, 1u);
  EXPECT_EQ(writes, 0u);
}

TEST_F(WorkingSet, ALateRetryIsRecognizedIfTheObjectWasCompactAtItsFirstWrite) {
  start_small(Op::Kind::read);
  for (std::uint32_t i = 0; i < 12; ++i) write(i % 4);
  replica_remembers = false;
  for (std::uint32_t i = 0; i < 4; ++i) run(Op::Kind::write, i, earlier_write, Attempt::first_here);
  EXPECT_EQ(writes, 12u);
}

TEST_F(WorkingSet, ACompactObjectIsPeeredInANewGeneration) {
  start_small();
  log->on_generation();
  write(0);
  EXPECT_EQ(queries, 1u);
}

TEST_F(WorkingSet, ACompactObjectIsForgottenWhenItIsRemoved) {
  start_small();
  EXPECT_TRUE(log->forget(oid(0)));
  EXPECT_EQ(log->find(oid(0)), nullptr);
}

TEST_F(WorkingSet, ARemovedObjectGetsNewVersionsAlthoughItHadLeftTheCache) {
  start({.objects = 2});
  log->on_generation();
  for (std::uint32_t i = 0; i < 32; ++i) write(i);
  ASSERT_EQ(log->find(oid(0)), nullptr);
  EXPECT_TRUE(log->forget_named(oid(0)));
  EXPECT_EQ(log->get(oid(0)).round, 1u) << "or a late copy of its first write could pass for the next one";
  EXPECT_TRUE(log->forget_named(oid(1)));
  EXPECT_EQ(log->first_round(), 1u) << "removals share a round";
}

}  // namespace working_set_test
}  // namespace sd::replication
