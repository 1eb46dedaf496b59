#include "core/background/collector.hpp"

#include <gtest/gtest.h>

#include "core/base/codec.hpp"
#include "core/base/sim_bug_list.hpp"
#include "core/cluster/some_members.hpp"
#include "core/store/testing/store_bench.hpp"

namespace sd {
namespace collector_test {

using Op = peer::ObjectRequest::Op;
constexpr NodeId self = 1;

class CollectorTest : public ::testing::Test {
 protected:
  CollectorTest() {
    state_.apply(2, {0, 1, 0, cluster::Format{9, 1, false}});
    state_.apply(20, {0, 1, 0, cluster::CreateVdi{"disk", 1u << 30, 1}});
    vid_ = state_.vdis.begin()->first;
    placement_ = std::make_unique<cluster::Placement>(state_);
    disks_ = std::make_unique<Disks>(*store_.store, store_.pool);
    collector_ = std::make_unique<Collector>(self, *disks_, state_, *placement_);
  }

  static Version written_at(std::uint64_t log_index) { return {Version::generation_of(log_index, 0), 1}; }

  void store(Oid oid, std::uint64_t log_index) {
    const Slice data = store_.pattern(limits::block_size, 1);
    ASSERT_EQ(store_.write(oid, written_at(log_index), {}, 0, data).status, Status::ok);
  }

  // The one request that there is.
  peer::ObjectRequest asked() {
    EXPECT_EQ(out_.size(), 1u);
    if (out_.size() != 1) return {};
    peer::ObjectRequest request = std::move(out_.front().second);
    out_.clear();
    return request;
  }

  // A page of the index that names its first object, from an index last written at `log_index`.
  void answer_page(const peer::ObjectRequest& request, std::uint64_t log_index) {
    std::string page;
    Writer writer(page);
    writer.u32(1);
    page.resize(limits::block_size);
    peer::ObjectReply reply;
    reply.id = request.id;
    reply.vid = vid_;
    reply.generation = state_.generation(vid_);
    reply.exists = true;
    reply.version = written_at(log_index);
    reply.payload.push_back(store_.pool.copy_of(page));
    collector_->on_reply(0, self, std::move(reply), out_);
  }

  // A copy of a snapshot's object is written before the index names it.
  bool leaves_a_copy_in_the_making() {
    state_.apply(21, {0, 1, 0, cluster::TakeOwnership{vid_, self, 1, 0}});
    store(Oid::data(vid_, 1), 21);
    collector_->tick(0, true, out_);
    answer_page(asked(), 21);
    peer::ObjectReply reply;
    reply.id = asked().id;
    reply.generation = 21;
    reply.exists = true;
    reply.version = written_at(21);
    collector_->on_reply(0, self, std::move(reply), out_);
    return out_.empty();
  }

  testing::StoreBench store_{testing::small_journal()};
  cluster::State state_ = cluster::testing::some_members(1);
  std::unique_ptr<cluster::Placement> placement_;
  std::unique_ptr<Disks> disks_;
  std::unique_ptr<Collector> collector_;
  Collector::Requests out_;
  Vid vid_ = 0;
};

TEST_F(CollectorTest, LeavesWhatTheIndexNames) {
  store(Oid::data(vid_, 0), 21);
  collector_->tick(0, true, out_);
  const auto page = asked();
  EXPECT_EQ(page.op, Op::read);
  answer_page(page, 21);
  EXPECT_TRUE(out_.empty());
  EXPECT_TRUE(collector_->done());
}

// Such an index lies at a node that was away when the disk was deleted and its number used again.
TEST_F(CollectorTest, TheIndexOfAFormerDiskOfThatNumberNamesNothing) {
  store(Oid::data(vid_, 0), 5);
  collector_->tick(0, true, out_);
  answer_page(asked(), 5);
  const auto look = asked();
  EXPECT_EQ(look.op, Op::query);
  EXPECT_EQ(look.oid, Oid::data(vid_, 0));
}

// Partial remains have the version of the marker from which they were made, but the store holds them as complete.
TEST_F(CollectorTest, RemovesACompleteObjectWithTheVersionOfAMarker) {
  store(Oid::data(vid_ + 1, 0), 5);
  collector_->tick(0, true, out_);
  const Version marker{Version::generation_of(5, 0), 0};
  peer::ObjectReply reply;
  reply.id = asked().id;
  reply.exists = true;
  reply.version = marker;
  collector_->on_reply(0, self, std::move(reply), out_);
  EXPECT_EQ(asked().version, marker);
}

// The query is late, and meanwhile a new VDI has got the number and written the object.
TEST_F(CollectorTest, LeavesALeftoverWhoseNumberIsInUseAgain) {
  const cluster::State later = state_;
  state_ = cluster::testing::some_members(1);
  state_.apply(2, {0, 1, 0, cluster::Format{9, 1, false}});
  store(Oid::index_object(vid_, 0), 1);
  collector_->tick(0, true, out_);
  peer::ObjectReply reply;
  reply.id = asked().id;
  state_ = later;
  reply.generation = state_.generation(vid_);
  reply.exists = true;
  reply.version = written_at(21);
  collector_->on_reply(0, self, std::move(reply), out_);
  EXPECT_TRUE(out_.empty());
}

TEST_F(CollectorTest, ComesBackToALeftoverThatWasBusy) {
  store(Oid::index_object(vid_, 0), 1);
  for (const Status status : {Status::busy, Status::ok}) {
    const Time now = status == Status::ok ? seconds(10) : 0;
    collector_->tick(now, true, out_);
    peer::ObjectReply reply;
    reply.id = asked().id;
    reply.generation = state_.generation(vid_);
    reply.status = status;
    collector_->on_reply(now, self, std::move(reply), out_);
    EXPECT_EQ(collector_->done(), status == Status::ok);
  }
}

TEST_F(CollectorTest, LeavesAnUnnamedObjectOfTheCurrentGeneration) { EXPECT_TRUE(leaves_a_copy_in_the_making()); }

#ifdef SD_SIM_BUGS
TEST_F(CollectorTest, ThePlantedBugTakesIt) {
  planted_bug = SimBug::collect_copies;
  EXPECT_FALSE(leaves_a_copy_in_the_making());
  planted_bug = SimBug::count;
}
#endif

}  // namespace collector_test
}  // namespace sd
