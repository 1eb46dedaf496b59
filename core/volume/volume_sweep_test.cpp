// How an owner sees to all objects of a large disk of which little was ever written, with make-believe members.
#include <gtest/gtest.h>

#include <cstring>
#include <map>
#include <set>

#include "core/cluster/some_members.hpp"
#include "core/volume/volume.hpp"

namespace sd {
namespace volume_sweep_test {

constexpr NodeId self = 1;

class SparseDisk {
 public:
  SparseDisk() {
    apply(cluster::Format{1, 3, true, 0});
    cluster::CreateVdi create;
    create.name = "a";
    create.size = limits::max_vdi_size;
    apply(create);
    vid_ = state_.find("a")->vid;
    apply(cluster::TakeOwnership{vid_, self, 1, 0});
    placement_.emplace(state_);
    restart();
  }
  void restart() {
    volume_.emplace(now_, self, vid_, pool_, state_, *placement_);
    volume_->set_serving(now_, true, out_);
  }
  void write(std::uint64_t offset) {
    IoRequest request;
    request.kind = IoRequest::Kind::write;
    request.offset = offset;
    request.length = limits::block_size;
    request.origin = {self, ++number_};
    request.payload.push_back(pool_.zeros(limits::block_size));
    volume_->submit(now_, number_, std::move(request), out_);
    answer_all();
    ASSERT_EQ(out_.done.size(), 1u);
    ASSERT_EQ(std::exchange(out_.done, {}).front().status, Status::ok);
  }
  // As peering leaves one of which it finds nothing while a member is away.
  void make_empty_index(std::uint32_t number) {
    for (const NodeId member : {1u, 2u, 3u})
      stored_[{member, Oid::index_object(vid_, number)}].first = {Version::generation_of(state_.generation(vid_), 0),
                                                                  1};
  }
  // Returns whether that took no longer than `most`, for a node that looks ten times a second.
  bool recovers_within(Time most) {
    queried.clear();
    for (const Time end = now_ + most; now_ < end && !volume_->recovered(); now_ += milliseconds(100)) {
      volume_->recover(now_, 16, out_);
      answer_all();
    }
    return volume_->recovered();
  }

  std::set<Oid> queried;  // data objects whose members were asked
  std::size_t round_trips = 0;

 private:
  void apply(cluster::CommandBody body) { state_.apply(state_.applied + 1, {0, 0, 0, std::move(body)}); }
  void answer_all() {
    for (; !out_.requests.empty(); ++round_trips)
      for (const auto& [to, asked] : std::exchange(out_.requests, {})) answer(to, asked);
  }
  void answer(NodeId member, const peer::ObjectRequest& asked) {
    using Op = peer::ObjectRequest::Op;
    peer::ObjectReply reply;
    reply.id = asked.id;
    reply.vid = asked.vid;
    reply.generation = asked.generation;
    reply.strip = asked.strip;
    reply.offset = asked.offset;
    auto& [version, bytes] = stored_[{member, asked.oid}];
    if (asked.op == Op::query && asked.oid.is_data()) queried.insert(asked.oid);
    if (asked.op == Op::write) {
      version = asked.version;
      std::string text;
      for (const Slice& slice : asked.payload) text += slice.text();
      bytes[asked.offset] = text;
    }
    if (asked.op == Op::read) {
      Slice data = pool_.zeros(asked.length);
      for (const auto& [at, text] : bytes)
        if (at >= asked.offset && at + text.size() <= asked.offset + asked.length)
          std::memcpy(data.mutable_data() + (at - asked.offset), text.data(), text.size());
      reply.payload.push_back(std::move(data));
    }
    reply.version = version;
    reply.exists = version != Version{};
    if (reply.exists && bytes.empty()) reply.digest = reply.digest_of_zeros;
    volume_->on_reply(now_, member, std::move(reply), out_);
  }

  Time now_ = seconds(1);
  BufferPool pool_;
  cluster::State state_ = cluster::testing::some_members(3);
  Vid vid_ = 0;
  std::optional<cluster::Placement> placement_;
  std::optional<Volume> volume_;
  VolumeEffects out_;
  std::map<std::pair<NodeId, Oid>, std::pair<Version, std::map<std::uint32_t, std::string>>> stored_;
  std::uint64_t number_ = 0;
};

TEST(VolumeSweep, PassesOverWhatWasNeverWritten) {
  SparseDisk disk;
  disk.write(0);
  disk.write(5000 * limits::object_size);
  disk.write(limits::max_vdi_size - limits::object_size);
  for (std::uint32_t number = 1; number <= 8; ++number) disk.make_empty_index(number);
  disk.restart();
  EXPECT_TRUE(disk.recovers_within(seconds(5)));
  EXPECT_EQ(disk.queried.size(), 3u);
  EXPECT_LT(disk.round_trips, 4096u) << "half as many as the index has objects";
}

TEST(VolumeSweep, OfAnIdleDiskIsAsFastAsItsMembers) {
  SparseDisk disk;
  for (std::uint64_t i = 0; i < 1000; ++i) disk.write(i * limits::object_size);
  disk.restart();
  EXPECT_TRUE(disk.recovers_within(seconds(1))) << "16 objects for each look would take six";
  EXPECT_EQ(disk.queried.size(), 1000u);
}

}  // namespace volume_sweep_test
}  // namespace sd
