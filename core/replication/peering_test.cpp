#include <gtest/gtest.h>

#include "core/cluster/some_members.hpp"
#include "core/replication/object_log.hpp"

namespace sd::replication {
namespace peering_loss_test {

// A 2:1 object has continued after a loss. Nodes 1 and 2 have its current strips.
class PeeringLossTest : public ::testing::Test, private OpOwner {
 protected:
  PeeringLossTest() {
    apply(cluster::Format{1, 3, true, 0});
    state_.level = disasters_level;
    apply(cluster::CreateVdi{.name = "a", .size = limits::object_size, .policy = Redundancy{2, 1}.policy()});
    vid_ = state_.find("a")->vid;
    apply(cluster::TakeOwnership{vid_, 1, 1, 0});
  }
  [[nodiscard]] peer::ObjectReply strip_at(std::uint64_t sequence) const {
    peer::ObjectReply reply;
    reply.version = {Version::generation_of(state_.applied, 0), sequence};
    reply.generation = state_.applied;
    reply.exists = true;
    return reply;
  }

  // Whether peering asks node 3 to set its copies aside.
  bool sets_aside(const peer::ObjectReply& of_third, bool is_fillable = true) {
    Context context{1, vid_, pool_, state_, placement_, Limits{}, *this};
    std::vector<std::pair<NodeId, peer::ObjectRequest>> requests;
    std::vector<std::string> notices;
    context.requests = &requests;
    context.notices = &notices;
    context.generation = state_.applied;
    context.data_redundancy = {2, 1};
    context.code.emplace(ec::EcPolicy{2, 1});
    ObjectLog log(context);
    LossNote note;
    note.fillable[0] = is_fillable;
    note.since = is_fillable ? state_.applied : 0;
    Op read;
    read.kind = Op::Kind::read;
    read.length = limits::block_size;
    log.enqueue(log.get(Oid::data(vid_, 0)), context.ops.insert(std::move(read)));
    for (const auto& [node, query] : std::exchange(requests, {})) {
      peer::ObjectReply reply = node == 3 ? of_third : strip_at(2);
      if (!reply.incomplete) reply.note = note.encode();
      reply.strip = static_cast<std::uint8_t>(node);
      log.on_reply(query.id, *context.ops.find(query.id), node, std::move(reply));
    }
    EXPECT_FALSE(requests.empty());
    return std::ranges::any_of(requests, [](const auto& each) {
      return each.first == 3 && each.second.op == peer::ObjectRequest::Op::set_aside;
    });
  }

 private:
  void finish(std::uint64_t /*op*/, Status /*status*/, Payload&& /*data*/) override {}
  void restored(Oid /*oid*/) override {}
  void apply(cluster::CommandBody body) {
    state_.apply(state_.applied + 1, {0, 0, 0, std::move(body)});
    placement_.follow(state_);
  }

  BufferPool pool_;
  cluster::State state_ = cluster::testing::some_members(3);
  cluster::Placement placement_;
  Vid vid_ = 0;
};

// A drive that was taken back can add a strip from before the loss, which the node's reply does not show.
TEST_F(PeeringLossTest, ANodeSetsItsOtherStripsAsideBeforeItRebuildsOne) {
  peer::ObjectReply marker = strip_at(0);
  marker.incomplete = true;
  marker.digest = peer::ObjectReply::digest_of_zeros;
  EXPECT_TRUE(sets_aside(marker));
  EXPECT_TRUE(sets_aside(strip_at(1)));
  EXPECT_FALSE(sets_aside(strip_at(2)));
  EXPECT_FALSE(sets_aside(marker, false));
}

}  // namespace peering_loss_test
}  // namespace sd::replication
