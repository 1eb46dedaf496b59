// The tree changes while a deleted snapshot waits for what its heir sees.
#include "core/vdi_jobs/reclaim.hpp"

#include <gtest/gtest.h>

#include <functional>
#include <set>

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
      const ObjectMap::Object object = i == 1 && childs_view ? *childs_view : ObjectMap::Object{request.vid};
      const Payload owners{pool.copy_of(ObjectMap::encode_answer({object}))};
      reclaim.on_answer(seconds(1), number, i == 1 ? answer : Status::ok, owners, out);
    }
    return false;
  }

  BufferPool pool;
  cluster::State state = cluster::testing::some_members(3);
  cluster::DiskId hidden;
  std::optional<ObjectMap::Object> childs_view;  // instead of an object of its own
};

TEST_F(ReclaimTest, WhatNoHeirSeesIsDropped) {
  EXPECT_TRUE(drops(Status::ok, [] {}));
}

// A copy from the parent has ended after the child had read this entry's index.
TEST_F(ReclaimTest, AChildThatStillSeesTheParentsObjectSharesThisOne) {
  apply(cluster::SealVdi{hidden});
  const Vid parent = std::exchange(hidden, snapshot("second")).vid;
  apply(cluster::SealVdi{hidden});
  apply(cluster::DeleteVdi{hidden});
  EXPECT_TRUE(drops(Status::ok, [] {}));
  childs_view = {parent};
  EXPECT_FALSE(drops(Status::ok, [] {}));
  childs_view = {state.find("a")->vid, 1, parent};
  EXPECT_FALSE(drops(Status::ok, [] {}));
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

TEST_F(ReclaimTest, WaitingForAbsentNodesDoesNotLengthenThePause) {
  state.level = layers_level;
  for (const Status status : {Status::away, Status::unavailable}) {
    Reclaim reclaim(0, *std::as_const(state).find(hidden.vid), state);
    Reclaim::Effects out;
    reclaim.tick(seconds(1), out);
    ASSERT_FALSE(out.requests.empty());
    for (std::size_t i = 0; i < out.requests.size(); ++i)
      reclaim.on_answer(seconds(31), out.requests[i].first, status, {}, out);
    out = {};
    reclaim.tick(seconds(60), out);
    EXPECT_FALSE(out.requests.empty());
  }
}

// An index that has returned after a loss restores a trim between the list and the look at the objects.
TEST_F(ReclaimTest, ATombstoneThatWasNotListedStillHidesTheParentsData) {
  state.level = layers_level;
  apply(cluster::CreateVdi{"b", 3 * limits::object_size, 3});
  apply(cluster::TakeOwnership{state.find("b")->vid, 1, 1, 0});
  const cluster::DiskId parent = state.find("b")->disk();
  apply(cluster::SnapshotVdi{parent, "kept"});
  hidden = state.find("b")->disk();
  apply(cluster::SnapshotVdi{hidden, "deleted"});
  apply(cluster::SealVdi{hidden});
  apply(cluster::DeleteVdi{hidden});
  Reclaim reclaim(0, *std::as_const(state).find(hidden.vid), state);
  Reclaim::Effects out;
  reclaim.tick(seconds(1), out);
  bool has_asked_the_child = false;
  for (std::size_t i = 0; i < out.requests.size(); ++i) {
    const auto [number, request] = out.requests[i];
    ASSERT_NE(request.kind, IoRequest::Kind::drop);
    Payload reply;
    if (request.kind == IoRequest::Kind::owners) {
      reply.push_back(pool.copy_of(ObjectMap::encode_answer({{request.vid}, {parent.vid}, {request.vid}})));
    } else {
      const bool is_hidden = request.vid == hidden.vid;
      has_asked_the_child = has_asked_the_child || !is_hidden;
      for (std::uint64_t object = 0; object < request.length; ++object)
        reply.push_back((is_hidden ? Layer{true, ~Pieces{0}, {}, 0} : Layer{}).encode(pool).front());
    }
    reclaim.on_answer(seconds(1), number, Status::ok, reply, out);
  }
  EXPECT_TRUE(has_asked_the_child);
}

// The deleted parent has dropped its object without a flush, and a power loss may bring it back.
TEST_F(ReclaimTest, ATombstoneStaysUntilItsDeletedParentDurablyLacksTheObject) {
  state.level = layers_level;
  apply(cluster::SealVdi{hidden});
  const Vid parent = std::exchange(hidden, snapshot("second")).vid;
  apply(cluster::SealVdi{hidden});
  apply(cluster::DeleteVdi{hidden});
  for (const bool is_back : {false, true}) {
    Reclaim reclaim(0, *std::as_const(state).find(hidden.vid), state);
    Reclaim::Effects out;
    reclaim.tick(seconds(1), out);
    bool is_confirmed = false, is_dropped = false;
    for (std::size_t i = 0; i < out.requests.size() && !is_dropped; ++i) {
      const auto [number, request] = out.requests[i];
      const bool is_own = request.vid == hidden.vid;
      is_dropped = request.kind == IoRequest::Kind::drop;
      is_confirmed = is_confirmed || (request.vid == parent && request.kind == IoRequest::Kind::layers && request.fua);
      const ObjectMap::Object listed = is_own ? ObjectMap::tombstone_of(hidden.vid) : ObjectMap::Object{};
      const Layer layer = is_own || (request.vid == parent && is_back) ? Layer{true, ~Pieces{0}, {}, 0} : Layer{};
      const bool lists = request.kind == IoRequest::Kind::owners;
      const Payload reply = lists ? Payload{pool.copy_of(ObjectMap::encode_answer({listed}))} : layer.encode(pool);
      reclaim.on_answer(seconds(1), number, Status::ok, reply, out);
    }
    EXPECT_TRUE(is_confirmed);
    EXPECT_EQ(is_dropped, !is_back);
  }
}

// Several children, each of which has the object itself. Replies come one at a time.
class ReclaimSteps : public ReclaimTest {
 protected:
  using Kind = IoRequest::Kind;
  struct Outcome {
    bool dropped = false, released = false;
  };
  ReclaimSteps() {
    const cluster::DiskId second = snapshot("second");
    apply(cluster::CloneVdi{second, "clone"});
    apply(cluster::DeleteVdi{second});
    apply(cluster::SealVdi{hidden});
    apply(cluster::SealVdi{second});
  }
  // One pass. `reply` may change the reply to the request with that position.
  Outcome pass(const std::function<void(std::size_t, Status&, ObjectMap::Object&)>& reply) {
    Reclaim reclaim(0, *std::as_const(state).find(hidden.vid), state);
    Reclaim::Effects out;
    reclaim.tick(seconds(1), out);
    Outcome outcome;
    std::set<Vid> flushed;
    for (std::size_t i = 0; i < out.requests.size(); ++i) {
      const auto [number, request] = out.requests[i];
      Status status = Status::ok;
      ObjectMap::Object object{request.vid};
      reply(i, status, object);
      if (request.kind == Kind::flush && status == Status::ok) flushed.insert(request.vid);
      reclaim.on_answer(seconds(1), number, status, {pool.copy_of(ObjectMap::encode_answer({object}))}, out);
      if (out.requests.back().second.kind != Kind::drop || std::exchange(outcome.dropped, true)) continue;
      EXPECT_EQ(flushed.size(), heirs) << "every heir is flushed before a drop";
    }
    reclaim.tick(seconds(1), out);
    outcome.released = out.release;
    return outcome;
  }

  static constexpr std::size_t heirs = 3;
  static constexpr std::size_t first_flush = 1 + heirs, drop = 1 + 2 * heirs;  // positions of requests
};

TEST_F(ReclaimSteps, EndWithTheRelease) {
  const Outcome outcome = pass([](auto&&...) {});
  EXPECT_TRUE(outcome.dropped);
  EXPECT_TRUE(outcome.released);
}

TEST_F(ReclaimSteps, EachRequestInTurnFails) {
  for (std::size_t failing = 0; failing <= drop; ++failing) {
    const Outcome outcome = pass([&](std::size_t i, Status& status, ObjectMap::Object&) {
      if (i == failing) status = Status::io_error;
    });
    EXPECT_EQ(outcome.dropped, failing == drop) << failing;
    EXPECT_FALSE(outcome.released) << failing;
  }
}

TEST_F(ReclaimSteps, EachHeirInTurnStillSharesTheObject) {
  for (std::size_t sharing = 1; sharing < first_flush; ++sharing)
    for (const bool partly : {false, true}) {
      if (!partly && state.find(state.heirs(hidden.vid)[sharing - 1])->hidden) continue;  // it has no readers
      const Outcome outcome = pass([&](std::size_t i, Status&, ObjectMap::Object& object) {
        if (i == sharing) (partly ? object.base : object.owner) = hidden.vid;
      });
      EXPECT_FALSE(outcome.dropped || outcome.released) << sharing;
    }
}

TEST_F(ReclaimSteps, OnlyASingleHeirIsFilled) {
  for (const std::size_t sharing : {1u, 2u, 3u}) {
    Reclaim reclaim(0, *std::as_const(state).find(hidden.vid), state);
    Reclaim::Effects out;
    reclaim.tick(seconds(1), out);
    std::size_t fills = 0;
    for (std::size_t i = 0; i < out.requests.size(); ++i) {
      const auto [number, request] = out.requests[i];
      fills += request.kind == Kind::fill ? 1 : 0;
      ObjectMap::Object object{request.vid};
      if (i >= 1 && i <= sharing) object.base = hidden.vid;
      reclaim.on_answer(seconds(1), number, Status::ok, {pool.copy_of(ObjectMap::encode_answer({object}))}, out);
    }
    EXPECT_EQ(fills, sharing == 1 ? 1u : 0u) << sharing;
  }
}

TEST_F(ReclaimTest, AVdiIsDetachedOnlyAtItsLevelAndByItsCurrentEntry) {
  const auto unshare = [&](const cluster::DiskId& entry, std::uint64_t from) {
    return state.apply(state.applied + 1, {0, 0, 0, cluster::UnshareVdi{entry, from, 0}}).status;
  };
  EXPECT_EQ(unshare(state.find("a")->disk(), limits::object_size), Status::not_supported);
  state.level = layers_level;
  EXPECT_EQ(unshare(hidden, limits::object_size), Status::busy);
  EXPECT_EQ(unshare(state.find("a")->disk(), 0), Status::busy) << "the object was not copied";
  EXPECT_EQ(unshare(state.find("a")->disk(), limits::object_size), Status::ok);
  EXPECT_EQ(state.find("a")->parent, 0u);
  EXPECT_TRUE(state.hidden().empty());
}

TEST_F(ReclaimSteps, AMemberRestartsAtEachStepAndRecoveryEndsInTime) {
  for (std::size_t step = 1; step < drop; ++step) {
    const Outcome outcome = pass([&](std::size_t i, Status&, ObjectMap::Object&) {
      if (i != step) return;
      cluster::Member member = *state.member(2);
      const Incarnation before = member.incarnation++;
      apply(cluster::Join{member, before});
      apply(cluster::MarkClean{state.epoch()});
    });
    EXPECT_FALSE(outcome.dropped || outcome.released) << step;
  }
}

}  // namespace reclaim_test
}  // namespace sd
