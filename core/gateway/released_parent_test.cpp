// The hidden parent of a VDI and its clone is released while the VDI is being read.
#include <gtest/gtest.h>

#include <utility>

#include "core/base/planted_bug_test.hpp"
#include "core/cluster/some_members.hpp"
#include "core/gateway/gateway.hpp"
#include "core/gateway/sharing_rules.hpp"

namespace sd {
namespace released_parent_test {

class ReleasedParent : public ::testing::Test {
 protected:
  // This node owns "a", and node 2 the parent. A read of "a" waits for the parent's index.
  void SetUp() override {
    apply(cluster::Format{1, 3, true, 0});
    placement = cluster::Placement(state);
    apply(cluster::CreateVdi{"a", limits::object_size, 2});
    parent = state.find("a")->disk();
    apply(cluster::TakeOwnership{parent.vid, 2, 1, 0});
    apply(cluster::CloneVdi{parent, "clone"});
    apply(cluster::SealVdi{parent});
    apply(cluster::SnapshotVdi{state.find("clone")->disk(), "s"});
    apply(cluster::TakeOwnership{state.find("clone")->vid, 3, 1, 0});
    state.vdis.at(state.find("a")->vid).owner = 1;
    gateway.set_serving(now, true, effects);

    IoRequest read;
    read.kind = IoRequest::Kind::read;
    read.vid = state.find("a")->vid;
    read.created_index = state.find("a")->known_as;
    read.length = 4096;
    gateway.submit(now, 1, std::move(read), effects);
    reply_as_empty_replicas();
    ASSERT_EQ(effects.messages.size(), 1u);
    question = std::get<peer::GatewayRequest>(std::exchange(effects.messages, {})[0].second).id;
  }
  void apply(cluster::CommandBody body) {
    ASSERT_EQ(state.apply(state.applied + 1, {0, 0, 0, std::move(body)}).status, Status::ok);
  }
  void reply_as_empty_replicas() {
    while (!effects.volume.requests.empty())
      for (const auto& [node, request] : std::exchange(effects.volume.requests, {})) {
        peer::ObjectReply reply;
        reply.id = request.id;
        reply.vid = request.vid;
        reply.generation = request.generation;
        gateway.on_object_reply(now, node, std::move(reply), effects);
      }
  }
  void expect_read_served_here() {
    reply_as_empty_replicas();
    EXPECT_TRUE(effects.messages.empty());
    ASSERT_EQ(effects.done.size(), 1u);
    EXPECT_EQ(effects.done[0].status, Status::ok);
  }

  const Time now = seconds(1);
  BufferPool pool;
  cluster::State state = cluster::testing::some_members(3);
  cluster::Placement placement{state};
  GatewayEffects effects;
  Gateway gateway{1, 1, pool, state, placement};
  cluster::DiskId parent;
  std::uint64_t question = 0;
};

TEST_F(ReleasedParent, IsNotMistakenForTheCloneWithItsIdentity) {
  ASSERT_EQ(state.find(parent.vid)->known_as, state.find("clone")->known_as) << "as below format level 4";
  apply(cluster::ReleaseVdi{parent});
  gateway.on_state(now, effects);
  expect_read_served_here();
}

// No write follows that entry, so the leftover of an interrupted copy would become the object.
TEST_F(ReleasedParent, ItsTombstoneIsAdoptedOnlyAfterALookForLeftovers) {
  const cluster::Vdi& child = *state.find("a");
  state.vdis.at(parent.vid).parent = state.find("clone")->vid;  // something for the tombstone to hide
  const std::string owners = ObjectMap::encode_answer({ObjectMap::tombstone_of(parent.vid)});
  gateway.on_reply(now, 2, peer::GatewayReply{question, Status::ok, {pool.copy_of(owners)}}, effects);
  expect_read_served_here();
  ASSERT_EQ(state.epochs.size(), 1u) << "all is clean";

  IoRequest adopt;
  adopt.kind = IoRequest::Kind::adopt;
  adopt.vid = child.vid;
  adopt.created_index = child.known_as;
  adopt.length = 1;
  adopt.of_heir = true;
  adopt.payload = Layer{}.encode(pool);
  gateway.submit(now, 2, std::move(adopt), effects);
  ASSERT_FALSE(effects.volume.requests.empty());
  for (const auto& [node, request] : effects.volume.requests) {
    EXPECT_EQ(request.op, peer::ObjectRequest::Op::query);
    EXPECT_EQ(request.oid, Oid::data(child.vid, 0));
  }
}

// Its children may have overwritten the range, and the parent freed it.
TEST(ReadOfAVdi, IsRepeatedIfItsEntryIsDeletedAsASnapshotMeanwhile) {
  expect_only_bug_breaks(SimBug::read_outlasts_entry, [] {
    struct Fixture : ReleasedParent {
      void TestBody() override {}
      bool repeats() {
        SetUp();
        const cluster::DiskId entry = state.find("a")->disk();
        apply(cluster::SnapshotVdi{entry, "t"});
        const cluster::DiskId snapshot = state.find(entry.vid)->disk();
        apply(cluster::SealVdi{snapshot});
        apply(cluster::DeleteVdi{snapshot});
        gateway.on_state(now, effects);
        const std::string owners = ObjectMap::encode_answer({ObjectMap::Object{}});
        gateway.on_reply(now, 2, peer::GatewayReply{question, Status::ok, {pool.copy_of(owners)}}, effects);
        return effects.done.empty();
      }
    };
    return Fixture().repeats();
  });
}

// The parent may have freed what only the deleted clone could read.
TEST(DeletedSnapshot, DoesNotServeAnOwnerThatHasMissedTheDeletionOfAChild) {
  expect_only_bug_breaks(SimBug::answer_deleted_heir, [] {
    struct Fixture : ReleasedParent {
      void TestBody() override {}
      Status reply_to(const cluster::State& known, std::uint64_t sent_at) const {
        IoRequest request;
        request.kind = IoRequest::Kind::owners;
        request.vid = parent.vid;
        request.of_heir = true;
        return verify_sharing(known, request, false, sent_at);
      }
      bool refuses() {
        SetUp();
        const std::uint64_t before = state.applied;
        EXPECT_EQ(reply_to(state, before), Status::ok);
        apply(cluster::DeleteVdi{state.find("a")->disk()});
        std::string bytes;
        state.encode(bytes);
        const cluster::State loaded = *cluster::State::decode(bytes);
        EXPECT_EQ(reply_to(state, state.applied), Status::ok);
        EXPECT_EQ(reply_to(loaded, state.applied), Status::ok);
        return reply_to(state, before) == Status::not_found && reply_to(loaded, before) == Status::not_found;
      }
    };
    return Fixture().refuses();
  });
}

// The parent may have applied the write, and is reclaimed without waiting for a removed gateway.
TEST(RetriedWrite, IsNotAppliedIfItsGatewayIsRemovedDuringTheLookup) {
  struct Fixture : ReleasedParent {
    void TestBody() override {}
    bool is_returned_after(const std::function<void(cluster::Member&, std::uint64_t index)>& change) {
      SetUp();
      const cluster::Vdi& vdi = *state.find("a");
      peer::GatewayRequest write;
      write.id = write.origin = 1;
      write.op = peer::GatewayRequest::Op::write;
      write.vid = vdi.vid;
      write.created_index = vdi.known_as;
      write.owner_index = vdi.owner_since;
      write.first_index = vdi.created_index - 1;
      write.length = 4096;
      write.payload.push_back(pool.zeros(write.length));
      gateway.on_request(now, 3, std::move(write), effects);
      const auto recall = std::get<peer::GatewayRequest>(std::exchange(effects.messages, {}).at(0).second);
      EXPECT_EQ(recall.op, peer::GatewayRequest::Op::recall);
      change(state.members.at(3), ++state.applied);
      gateway.on_reply(now, 2, peer::GatewayReply{recall.id, Status::not_found, {}}, effects);
      return std::ranges::any_of(effects.messages, [](const auto& each) {
        const auto* reply = std::get_if<peer::GatewayReply>(&each.second);
        return each.first == 3 && reply && reply->status == Status::stale;
      });
    }
  };
  EXPECT_FALSE(Fixture().is_returned_after([](cluster::Member&, std::uint64_t) {}));
  expect_only_bug_breaks(SimBug::retry_outlives_gateway, [] {
    return Fixture().is_returned_after([](cluster::Member& removed, std::uint64_t) { removed.up = false; });
  });
  expect_only_bug_breaks(SimBug::retry_outlives_gateway, [] {
    return Fixture().is_returned_after([](cluster::Member& back, std::uint64_t index) { back.changed_at = index; });
  });
}

// A reply arrives while another node owns the entry, between two of this node's periodic looks at it.
TEST_F(ReleasedParent, IsReclaimedAfterABriefChangeOfItsOwner) {
  const auto give_to = [&](NodeId node, Time at) {
    cluster::Vdi& entry = state.vdis.at(parent.vid);
    entry.owner = node;
    entry.owner_index = entry.owner_since = ++state.applied;
    gateway.on_state(at, effects);
  };
  const auto lists_parent = [&] {
    return std::ranges::any_of(effects.volume.requests,
                               [&](const auto& each) { return each.second.vid == parent.vid; });
  };
  state.vdis.at(parent.vid).size = std::uint64_t{2048} * limits::object_size;  // two batches
  gateway.on_reply(now, 2, peer::GatewayReply{question, Status::io_error, {}}, effects);
  give_to(1, now);
  Time later = now;
  while (!lists_parent() && later < seconds(10)) gateway.tick(later += milliseconds(100), effects);
  effects = {};
  give_to(2, later);
  ASSERT_EQ(effects.messages.size(), 1u);
  const std::uint64_t list = std::get<peer::GatewayRequest>(effects.messages[0].second).id;
  const std::string owners = ObjectMap::encode_answer(std::vector<ObjectMap::Object>(1024));
  gateway.on_reply(later, 2, peer::GatewayReply{list, Status::ok, {pool.copy_of(owners)}}, effects);
  give_to(1, later);
  while (!lists_parent() && later < seconds(20)) gateway.tick(later += milliseconds(100), effects);
  EXPECT_TRUE(lists_parent());
}

// The failure is an endless loop.
TEST_F(ReleasedParent, IsNotAskedWhenTheLeaseReturnsInTheSameStep) {
  gateway.set_serving(now, false, effects);
  const std::string owners = ObjectMap::encode_answer({ObjectMap::Object{parent.vid}});
  gateway.on_reply(now, 2, peer::GatewayReply{question, Status::ok, {pool.copy_of(owners)}}, effects);
  ASSERT_TRUE(effects.done.empty());
  apply(cluster::ReleaseVdi{parent});
  gateway.set_serving(now, true, effects);
  expect_read_served_here();
}

}  // namespace released_parent_test
}  // namespace sd
