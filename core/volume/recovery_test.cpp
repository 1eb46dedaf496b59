// What a member's short absence costs the owner of a full disk, with make-believe members. SD_SWEEP_OBJECTS sets the
// size.
#include <gtest/gtest.h>

#include <cstdlib>
#include <set>

#include "core/base/codec.hpp"
#include "core/base/sim_bug_list.hpp"
#include "core/cluster/some_members.hpp"
#include "core/volume/volume.hpp"

namespace sd {
namespace recovery_test {

using Indexes = std::set<std::uint32_t>;

class FullDisk : public ::testing::Test {
 protected:
  FullDisk() {
    if (const char* wanted = std::getenv("SD_SWEEP_OBJECTS")) objects = std::strtoull(wanted, nullptr, 10);
    apply(cluster::Format{1, 3, true, 0});
    cluster::CreateVdi create;
    create.name = "a";
    create.size = objects * limits::object_size;
    apply(create);
    vid_ = state_.find("a")->vid;
    apply(cluster::TakeOwnership{vid_, 1, 1, 0});
    first_ = {Version::generation_of(state_.generation(vid_), 0), 1};
    volume_.emplace(now_, 1, vid_, pool_, state_, placement_);
    recover();
  }

  void write(std::uint64_t index) {
    IoRequest request;
    request.kind = IoRequest::Kind::write;
    request.offset = index * limits::object_size;
    request.length = limits::block_size;
    request.origin = {1, index + 1};
    request.payload.push_back(pool_.zeros(limits::block_size));
    volume_->submit(now_, 1, std::move(request), out_);
    answer_all();
  }
  void leave() {
    apply(cluster::Remove{3, 1});
    recover();
  }
  void come_back() {
    cluster::Member member = *state_.member(3);
    member.incarnation = 2;
    apply(cluster::Join{member, 1});
    ASSERT_TRUE(state_.member(3)->up);
    recover();
  }
  void rest(Time time) {
    for (const Time end = now_ + time; now_ < end; now_ += seconds(1)) {
      volume_->renew_baseline(now_, 16, out_);
      answer_all();
    }
  }
  void lose_write(std::uint32_t index) { versions_.erase({3, Oid::data(vid_, index)}); }
  void lose(std::uint32_t index) { versions_[{3, Oid::data(vid_, index)}] = {}; }

  std::uint64_t objects = 5000;
  bool knows_inventories = true;
  // Of the last recovery:
  std::uint64_t messages = 0;
  Indexes pulled;

 private:
  void apply(cluster::CommandBody body) {
    state_.apply(state_.applied + 1, {0, 0, 0, std::move(body)});
    placement_.follow(state_);
    if (volume_) volume_->on_state(now_, out_);
  }
  void recover() {
    messages = 0;
    pulled.clear();
    for (int looks = 0; !volume_->recovered(); ++looks) {
      ASSERT_LT(looks, 10000);
      volume_->recover(now_ += milliseconds(100), 16, out_);
      answer_all();
    }
    apply(cluster::MarkClean{state_.epoch()});
  }
  void answer_all() {
    while (!out_.requests.empty())
      for (const auto& [to, asked] : std::exchange(out_.requests, {})) answer(to, asked);
  }
  Version version_of(NodeId member, Oid oid) const {
    const auto at = versions_.find({member, oid});
    return at == versions_.end() ? first_ : at->second;
  }
  void answer(NodeId member, const peer::ObjectRequest& asked) {
    using Op = peer::ObjectRequest::Op;
    ++messages;
    if (asked.op == Op::write || asked.op == Op::pull) versions_[{member, asked.oid}] = asked.version;
    if (asked.op == Op::pull && asked.oid.is_data()) pulled.insert(asked.oid.index());
    std::string bytes;
    if (asked.op == Op::read)
      for (Writer entries(bytes); bytes.size() < asked.length; entries.u32(0)) entries.u32(vid_);
    if (asked.blocks && knows_inventories) bytes.resize(peer::inventory_objects / 8);
    for (std::uint32_t i = 0; asked.blocks && i < 8 * bytes.size(); ++i)
      if (version_of(member, Oid{asked.oid.value + i}) != Version{}) bytes[i / 8] |= static_cast<char>(1 << i % 8);
    peer::ObjectReply reply;
    reply.id = asked.id;
    reply.generation = asked.generation;
    reply.offset = asked.offset;
    reply.version = version_of(member, asked.oid);
    reply.exists = reply.version != Version{};
    if (!bytes.empty()) reply.payload.push_back(pool_.copy_of(bytes));
    volume_->on_reply(now_, member, std::move(reply), out_);
  }

  Time now_ = seconds(1);
  BufferPool pool_;
  cluster::State state_ = cluster::testing::some_members(3);
  cluster::Placement placement_;
  Vid vid_ = 0;
  std::optional<Volume> volume_;
  VolumeEffects out_;
  Version first_;  // of all others than these:
  std::map<std::pair<NodeId, Oid>, Version> versions_;
};

TEST_F(FullDisk, AnAbsenceCostsWhatChanged) {
  const std::uint64_t of_all = messages;
  write(7);  // not flushed: the member may lose it
  leave();
  write(4500);
  come_back();
  EXPECT_EQ(pulled, (Indexes{7, 4500}));
  EXPECT_LT(messages, of_all / 200);
  std::cout << objects << " objects: " << messages << " requests instead of " << of_all << "\n";
}

#ifdef SD_SIM_BUGS
TEST_F(FullDisk, APlantedBugMissesWhatChanged) {
  planted_bug = SimBug::sweep_skips_changed;
  write(7);
  leave();
  lose_write(7);
  come_back();
  planted_bug = SimBug::count;
  EXPECT_EQ(pulled, Indexes{});
}
#endif

TEST_F(FullDisk, WhatChangedLongAgoIsPassedOver) {
  write(7);
  rest(seconds(700));
  leave();
  come_back();
  EXPECT_EQ(pulled, Indexes{});
}

TEST_F(FullDisk, WhatAMemberHasLostIsFound) {
  leave();
  lose(4097);
  come_back();
  EXPECT_EQ(pulled, Indexes{4097});
}

TEST_F(FullDisk, MembersOfAnEarlierReleaseAreAskedForEachObject) {
  leave();
  lose(9);
  knows_inventories = false;
  come_back();
  EXPECT_EQ(pulled, Indexes{9});
  EXPECT_GT(messages, 3 * objects);
}

}  // namespace recovery_test
}  // namespace sd
