// The collector at a node that is no member of the object. Each member in turn is the one that disagrees.
#include <gtest/gtest.h>

#include <functional>

#include "core/background/collector.hpp"
#include "core/base/planted_bug_test.hpp"
#include "core/cluster/some_members.hpp"
#include "core/store/testing/store_bench.hpp"

namespace sd {
namespace collector_steps_test {

using Op = peer::ObjectRequest::Op;

class CollectorSteps : public ::testing::Test {
 protected:
  using Change = std::function<void(std::size_t position, peer::ObjectReply& reply)>;
  // Positions of requests: the index at each member, the own copy, the copy at each member.
  static constexpr std::size_t copies = 3, own_copy = copies, last_member = 2 * copies;
  static constexpr std::uint64_t owned_at = 30;  // log index, and so the generation

  CollectorSteps() {
    state_.apply(10, {0, 1, 0, cluster::Format{9, copies, false}});
    state_.apply(20, {0, 1, 0, cluster::CreateVdi{"disk", 1u << 30}});
    oid_ = Oid::data(state_.find("disk")->vid, 0);
    state_.apply(owned_at, {0, 1, 0, cluster::TakeOwnership{oid_.vid(), 1, 1, 0}});
    placement_.follow(state_);
    const ActingSet acting = placement_.of(cluster::default_pool).acting(oid_, copies);
    while (std::ranges::find(acting, self_) != acting.end()) ++self_;
    const Slice data = store_.pattern(limits::block_size, 1);
    EXPECT_EQ(store_.write(oid_, version(owned_at, 1), {}, 0, data).status, Status::ok);
  }

  static Version version(std::uint64_t log_index, std::uint64_t sequence) {
    return {Version::generation_of(log_index, 0), sequence};
  }
  Payload page(bool names_object) {
    std::string bytes(limits::block_size, '\0');
    bytes[0] = names_object;
    return {store_.pool.copy_of(bytes)};
  }

  // One pass in which, but for `change`, the index names the object and every member has it.
  bool removes(const Change& change) {
    const Disks disks(*store_.store, store_.pool);
    Collector collector(self_, disks, state_, placement_);
    Collector::Requests out;
    collector.tick(0, true, out);
    for (std::size_t i = 0; i < out.size(); ++i) {
      const auto [member, request] = out[i];
      if (request.op == Op::collect) {
        EXPECT_EQ(member, self_);
        EXPECT_EQ(request.version, seen_) << "a newer version must survive the removal";
        return true;
      }
      peer::ObjectReply reply;
      reply.id = request.id;
      reply.generation = request.generation;
      reply.exists = true;
      reply.version = version(owned_at, 5);
      if (request.op == Op::read) reply.payload = page(true);
      change(i, reply);
      if (i == own_copy) seen_ = reply.version;
      collector.on_reply(0, member, std::move(reply), out);
    }
    return false;
  }
  void expect_kept_if_any_member(const std::function<void(peer::ObjectReply&)>& differs) {
    for (std::size_t member = own_copy + 1; member <= last_member; ++member)
      EXPECT_FALSE(removes([&](std::size_t i, peer::ObjectReply& reply) {
        if (i == member) differs(reply);
      })) << member;
  }

  testing::StoreBench store_{testing::small_journal()};
  cluster::State state_ = cluster::testing::some_members(copies + 1);
  cluster::Placement placement_;
  Oid oid_;
  NodeId self_ = 1;
  Version seen_;
};

TEST_F(CollectorSteps, ACopyGoesOnlyIfEveryMemberHasAWholeAndCurrentOne) {
  EXPECT_TRUE(removes([](auto&&...) {}));
  expect_kept_if_any_member([](auto& reply) { reply.exists = false; });
  expect_kept_if_any_member([](auto& reply) { reply.incomplete = true; });
  expect_kept_if_any_member([](auto& reply) { reply.version = version(owned_at, 4); });
  expect_kept_if_any_member([](auto& reply) { reply.status = Status::io_error; });
  expect_kept_if_any_member([](auto& reply) { reply.generation = 0; });
}

// Peering has dropped that copy's last writes, and the pull that replaced them was interrupted.
TEST_F(CollectorSteps, AnIncompleteCopyGoesAlthoughItsVersionIsNewer) {
  const auto removes_newer = [&](bool incomplete, bool members_are_whole) {
    return removes([&](std::size_t i, peer::ObjectReply& reply) {
      if (i == own_copy) reply.version = version(owned_at, 6);
      reply.incomplete = i == own_copy ? incomplete : i == last_member && !members_are_whole;
    });
  };
  EXPECT_TRUE(removes_newer(true, true));
  EXPECT_FALSE(removes_newer(true, false));
  EXPECT_FALSE(removes_newer(false, true));
}

TEST_F(CollectorSteps, ANewEpochAtAnyStepEndsThePass) {
  for (std::size_t step = 0; step <= last_member; ++step) {
    const cluster::State before = state_;
    EXPECT_FALSE(removes([&](std::size_t i, peer::ObjectReply& reply) {
      if (i == step) state_.apply(owned_at + 1, {0, 1, 0, cluster::Remove{self_ % 4 + 1, 1}});
      reply.generation = state_.generation(oid_.vid());
    })) << step;
    state_ = before;
  }
}

// The members have no copy here, so only an orphan can be removed.
TEST_F(CollectorSteps, AnOrphanIsOldAndNamedByNoMember) {
  const auto removes_orphan = [&](std::uint64_t written_at, const Change& change) {
    return removes([&](std::size_t i, peer::ObjectReply& reply) {
      if (i < own_copy) reply.payload = page(false);
      if (i == own_copy) reply.version = version(written_at, 5);
      if (i > own_copy) reply.exists = false;
      change(i, reply);
    });
  };
  EXPECT_TRUE(removes_orphan(owned_at - 1, [](auto&&...) {}));
  EXPECT_FALSE(removes_orphan(owned_at, [](auto&&...) {})) << "it may be a copy-up that has no entry yet";
  const std::function<void(peer::ObjectReply&)> doubts[] = {
      [&](auto& reply) { reply.payload = page(true); }, [](auto& reply) { reply.status = Status::io_error; },
      [](auto& reply) { reply.status = Status::behind; }, [](auto& reply) { reply.generation = 0; }};
  for (const auto& doubt : doubts)
    for (std::size_t member = 0; member < copies; ++member)
      EXPECT_FALSE(removes_orphan(owned_at - 1, [&](std::size_t i, peer::ObjectReply& reply) {
        if (i == member) doubt(reply);
      })) << member;
}

// A power loss can undo the removal that ends a rebuild, and a drive that is taken back brings its old strips.
bool removes_replaced_strip(bool current_is_complete) {
  constexpr NodeId self = 1;
  testing::StoreBench store(testing::small_journal());
  cluster::State state = cluster::testing::some_members(3);
  state.apply(10, {0, 1, 0, cluster::Format{9, 1, false}});
  state.apply(20, {0, 1, 0, cluster::CreateVdi{"disk", 1U << 30, 0, Redundancy{2, 1}.policy()}});
  const Oid oid = Oid::data(state.find("disk")->vid, 0);
  const Version current{Version::generation_of(20, 0), 2};
  store.store_empty({oid, 1}, {current.generation, 1});
  store.store_empty({oid, 2}, current);
  const Disks disks(*store.store, store.pool);
  const cluster::Placement placement(state);
  Collector collector(self, disks, state, placement);
  Collector::Requests out;
  collector.tick(0, true, out);
  for (std::size_t i = 0; i < out.size(); ++i) {
    const auto [member, request] = out[i];
    if (request.op == Op::collect) return member == self && request.strip == 2 && request.version == current;
    peer::ObjectReply reply = peer::addressed_reply(request);
    reply.generation = request.generation;
    reply.exists = true;
    reply.incomplete = !current_is_complete;
    reply.version = current;
    reply.strip = 2;
    if (request.op == Op::read) reply.payload = {store.pool.copy_of(std::string(limits::block_size, '\1'))};
    collector.on_reply(0, member, std::move(reply), out);
  }
  return false;
}

TEST(CollectorOfStrips, RemovesThoseThatACompleteOneHasReplaced) {
  expect_only_bug_breaks(SimBug::keep_replaced_strip, [] { return removes_replaced_strip(true); });
  EXPECT_FALSE(removes_replaced_strip(false));
}

}  // namespace collector_steps_test
}  // namespace sd
