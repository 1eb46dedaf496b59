// The tree changes while a deleted snapshot waits for what its heir sees.
#include "core/gateway/reclaim.hpp"

#include <gtest/gtest.h>

#include "core/cluster/some_members.hpp"
#include "core/volume/object_map.hpp"

namespace sd {
namespace reclaim_test {

class ReclaimTest : public ::testing::Test {
 protected:
  ReclaimTest() {
    apply(cluster::Format{1, 3, true, 0});
    apply(cluster::CreateVdi{"a", limits::object_size, 3});
    apply(cluster::TakeOwnership{state.find("a")->vid, 1, 1, 0});
    hidden = snapshot("first");
    apply(cluster::DeleteVdi{hidden});
  }
  void apply(cluster::CommandBody body) {
    EXPECT_EQ(state.apply(state.applied + 1, {0, 0, 0, std::move(body)}).status, Status::ok);
  }
  cluster::DiskId snapshot(const std::string& tag) {
    const cluster::DiskId entry = state.find("a")->disk();
    apply(cluster::SnapshotVdi{entry, tag});
    return entry;
  }
  // The hidden one has an object. Its heir is asked, `meanwhile` happens, and the answer does not name that object.
  bool drops(Status answer, auto&& meanwhile) {
    Reclaim reclaim(0, *std::as_const(state).find(hidden.vid), state);
    Reclaim::Effects out;
    reclaim.tick(seconds(1), out);
    for (std::size_t i = 0; i < out.requests.size(); ++i) {
      const auto [number, request] = out.requests[i];
      if (request.kind == IoRequest::Kind::drop) return true;
      if (i == 1) meanwhile();
      const Payload owners{pool.copy_of(ObjectMap::encode_answer({ObjectMap::Object{request.vid}}))};
      reclaim.on_answer(seconds(1), number, i == 1 ? answer : Status::ok, owners, out);
    }
    return false;
  }

  BufferPool pool;
  cluster::State state = cluster::testing::some_members(3);
  cluster::DiskId hidden;
};

TEST_F(ReclaimTest, WhatNoHeirSeesIsDropped) {
  EXPECT_TRUE(drops(Status::ok, [] {}));
}

TEST_F(ReclaimTest, ADiskDoesNotSpeakForItsNewSnapshot) {
  EXPECT_FALSE(drops(Status::ok, [&] { snapshot("second"); }));
}

TEST_F(ReclaimTest, AFlushCountsForNothingIfAMemberHasGone) {
  EXPECT_FALSE(drops(Status::ok, [&] { apply(cluster::Remove{2, state.member(2)->incarnation, true}); }));
}

TEST_F(ReclaimTest, AnHeirThatIsGoneDoesNotSpeakForItsChildren) {
  const cluster::DiskId heir = snapshot("second");
  EXPECT_FALSE(drops(Status::not_found, [&] {
    apply(cluster::DeleteVdi{heir});
    apply(cluster::ReleaseVdi{heir});
  }));
}

}  // namespace reclaim_test
}  // namespace sd
