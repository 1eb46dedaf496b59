// A conversion has ended in the log while requests that went through it are still in flight.
#include <gtest/gtest.h>

#include <algorithm>

#include "core/cluster/some_members.hpp"
#include "core/gateway/gateway.hpp"

namespace sd {
namespace conversion_reuse_test {

class EndedConversion : public ::testing::Test {
 protected:
  void apply(cluster::CommandBody body) {
    ASSERT_EQ(state.apply(state.applied + 1, {0, 0, 0, std::move(body)}).status, Status::ok);
    gateway.on_state(seconds(1), effects);
  }
  const cluster::Vdi& vdi() const { return *state.find("a"); }
  void move_all(bool finish) {
    cluster::MoveOn move;
    move.disk = vdi().disk();
    move.generation = state.generation(vdi().vid);
    move.from = vdi().moved;
    move.to = vdi().objects();
    move.finish = finish;
    apply(move);
  }
  // No member replies, so it stays in flight. Returns whether members were asked about objects of that entry.
  bool write_reaches(Vid entry) {
    IoRequest request;
    request.kind = IoRequest::Kind::write;
    request.vid = vdi().vid;
    request.created_index = vdi().known_as;
    request.length = 4096;
    request.payload.push_back(pool.zeros(4096));
    effects = {};
    gateway.submit(seconds(1), ++tickets, std::move(request), effects);
    return std::ranges::any_of(effects.volume.requests, [&](const auto& sent) { return sent.second.vid == entry; });
  }

  BufferPool pool;
  cluster::State state = cluster::testing::some_members(3);
  cluster::Placement placement{state};
  GatewayEffects effects;
  Gateway gateway{1, 1, pool, state, placement};
  std::uint64_t tickets = 0;
};

TEST_F(EndedConversion, DoesNotSendWritesOfALaterEntryWithItsIdIntoASnapshot) {
  apply(cluster::Format{1, 3, true, 0});
  placement = cluster::Placement(state);
  gateway.set_serving(seconds(1), true, effects);
  apply(cluster::CreateVdi{"a", limits::object_size, 2});
  const cluster::DiskId first = vdi().disk();
  apply(cluster::TakeOwnership{first.vid, 1, 1, 0});
  apply(cluster::AlterVdi{first, 3, 0});
  move_all(false);
  ASSERT_TRUE(write_reaches(vdi().successor));
  move_all(true);
  apply(cluster::PurgeVdi{first});

  const cluster::DiskId snapshot = vdi().disk();
  apply(cluster::SnapshotVdi{snapshot, "s"});
  apply(cluster::SealVdi{snapshot});
  ASSERT_EQ(vdi().vid, first.vid) << "the id is used again";
  apply(cluster::AlterVdi{vdi().disk(), 2, 0});
  EXPECT_TRUE(write_reaches(vdi().vid));
}

}  // namespace conversion_reuse_test
}  // namespace sd
