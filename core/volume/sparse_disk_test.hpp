// For tests of an owner: a VDI of the largest size with three copies, whose replicas are maps in memory.
#pragma once
#include <gtest/gtest.h>

#include <cstring>
#include <functional>
#include <map>
#include <set>

#include "core/cluster/some_members.hpp"
#include "core/volume/volume.hpp"

namespace sd::sparse_disk_test {

class SparseDisk {
 public:
  explicit SparseDisk(Level level = first_level, const replication::Limits& bounds = {}, std::uint8_t policy = 0)
      : limits_(bounds) {
    apply(cluster::Format{1, 3, true, 0});
    state_.level = level;
    cluster::CreateVdi create;
    create.name = "a";
    create.size = limits::max_vdi_size;
    create.policy = policy;
    apply(create);
    vid_ = state_.find("a")->vid;
    apply(cluster::TakeOwnership{vid_, self, 1, 0});
    restart();
  }
  void restart() {
    volume_.emplace(now_, self, vid_, pool_, state_, placement_, limits_);
    volume_->set_serving(now_, true, out_);
  }
  // The volume sees it together with the next command, as on a node that lags behind the log.
  void apply_unseen(cluster::CommandBody body) { state_.apply(state_.applied + 1, {0, 0, 0, std::move(body)}); }
  void apply(cluster::CommandBody body) {
    apply_unseen(std::move(body));
    placement_.follow(state_);
    if (volume_) volume_->on_state(now_, out_);
  }
  // The volume stays with the frozen entry, which is returned.
  cluster::DiskId snapshot(const std::string& tag) {
    const cluster::DiskId entry = state_.find("a")->disk();
    apply(cluster::SnapshotVdi{entry, tag});
    apply(cluster::SealVdi{entry});
    return entry;
  }
  // From now on the volume is that of the VDI's new entry. Its parent has every object.
  void follow_snapshot() {
    volume_.reset();
    vid_ = state_.find("a")->vid;
    restart();
  }
  // Without a command: only the volume may look at the state afterwards.
  void relabel(const std::string& name, std::uint64_t size) {
    state_.vdis.at(vid_).name = name;
    state_.vdis.at(vid_).size = size;
  }
  void note_declared_loss(cluster::DiskId entry, const cluster::LossRanges& ranges) {
    state_.level = disasters_level;
    state_.declared_at = 1;  // before the VDI, so nothing is unassessed
    apply(cluster::NoteLoss{entry, ranges});
  }
  // Gives zeros to the reads that wait for the parent, and returns the status of a request that ends then.
  std::optional<Status> answer_parent_reads(Status status = Status::ok) {
    for (const AncestorRequest& asked : std::exchange(parent_reads_, {}))
      volume_->on_ancestor(now_, asked.id, status, {pool_.zeros(asked.request.length)}, out_);
    return take_reply();
  }
  void answer_first_parent_read(char contents) {
    const AncestorRequest asked = std::move(parent_reads_.at(0));
    parent_reads_.erase(parent_reads_.begin());
    const Slice data = pool_.copy_of(std::string(asked.request.length, contents));
    volume_->on_ancestor(now_, asked.id, Status::ok, {data}, out_);
    answer_all();
  }
  Vid vid() const { return vid_; }
  const cluster::State& state() const { return state_; }
  const Volume& volume() const { return *volume_; }
  void begin_scan() { volume_->begin_scan({.range = ObjectRange::of(vid_)}); }

  // The status of a client's request; nothing if it is still in flight.
  std::optional<Status> ask(IoRequest::Kind kind, std::uint64_t offset, std::uint32_t length, bool fua = false) {
    IoRequest request;
    request.fua = fua;
    request.kind = kind;
    request.offset = offset;
    request.length = length;
    request.origin = {self, ++number_};
    if (kind == IoRequest::Kind::write) request.payload.push_back(pool_.zeros(length));
    volume_->submit(now_, number_, std::move(request), out_);
    return take_reply();
  }
  // Returns the status of a request that ends meanwhile.
  std::optional<Status> set_serving(bool serving) {
    volume_->set_serving(now_, serving, out_);
    return take_reply();
  }
  const Payload& last_payload() const { return last_payload_; }  // of the reply to `ask`
  void write(std::uint64_t offset) { ASSERT_EQ(ask(IoRequest::Kind::write, offset, limits::block_size), Status::ok); }

  // As peering leaves one of which it finds nothing while a member is away.
  void make_empty_index(std::uint32_t number) {
    for (const NodeId member : members) stored_[{member, Oid::index_object(vid_, number)}].version = first_version();
  }
  // On all replicas, behind the owner's back.
  void set_entry(std::uint32_t index, const ObjectMap::Object& entry) {
    const ObjectMap::Place place = ObjectMap::place_of_entry(index);
    make_empty_index(place.index_object);
    for (const NodeId member : members)
      stored_[{member, Oid::index_object(vid_, place.index_object)}].bytes[place.offset] =
          ObjectMap::encode_entry(entry);
  }
  void lose_copy(NodeId member, std::uint32_t index) { stored_.erase({member, Oid::data(vid_, index)}); }
  // Whether the owner's node has a copy of the data object.
  bool stores(std::uint32_t index) { return stored_[{self, Oid::data(vid_, index)}].version != Version{}; }

  // Returns whether that took no longer than `most`, for a node that looks ten times a second.
  bool recovers_within(Time most) {
    queried.clear();
    for (const Time end = now_ + most; now_ < end && !volume_->recovered(); now_ += milliseconds(100)) {
      volume_->recover(now_, 16, out_);
      answer_all();
    }
    return volume_->recovered();
  }
  // Retries, and removes trimmed objects, as a node does in a clean epoch.
  void run(Time length) {
    for (const Time end = now_ + length; now_ < end; now_ += milliseconds(250)) {
      volume_->tick(now_, out_);
      volume_->remove_trimmed(now_, out_);
      answer_all();
    }
  }

  // May change a reply; a request takes effect only with Status::ok. False: the request is lost.
  std::function<bool(const peer::ObjectRequest&, peer::ObjectReply&)> before_reply;
  std::function<Status()> parents_reply = [] { return Status::ok; };  // about a page of its index
  std::set<Oid> queried;                                              // data objects whose members were asked
  bool is_parent_damaged = false;                                     // otherwise its reads wait
  std::optional<Vid> holder;  // of every object, according to the parent; by default the parent itself
  Vid last_read_ancestor = 0;
  std::size_t round_trips = 0;

 private:
  static constexpr NodeId self = 1, members[] = {1, 2, 3};
  struct Copy {
    Version version;
    std::map<std::uint32_t, std::string> bytes;  // by offset
  };

  Version first_version() const { return {Version::generation_of(state_.generation(vid_), 0), 1}; }
  std::optional<Status> take_reply() {
    answer_all();
    const auto done = std::exchange(out_.done, {});
    if (done.empty()) return std::nullopt;
    last_payload_ = done.back().payload;
    return done.back().status;
  }
  void answer_all() {
    for (; !out_.requests.empty() || !out_.asked.empty(); ++round_trips) {
      for (const auto& [to, asked] : std::exchange(out_.requests, {})) answer(to, asked);
      for (const AncestorRequest& asked : std::exchange(out_.asked, {})) answer_as_parent(asked);
    }
  }
  void answer_as_parent(const AncestorRequest& asked) {
    if (asked.request.kind == IoRequest::Kind::read) last_read_ancestor = asked.request.vid;
    if (asked.request.kind == IoRequest::Kind::read && is_parent_damaged)
      return volume_->on_ancestor(now_, asked.id, Status::damaged, {}, out_);
    if (asked.request.kind == IoRequest::Kind::read) parent_reads_.push_back(asked);
    if (asked.request.kind == IoRequest::Kind::blocks)
      return volume_->on_ancestor(now_, asked.id, Status::ok, {pool_.zeros(block_map_bytes)}, out_);
    if (asked.request.kind != IoRequest::Kind::owners) return;
    const std::vector objects(asked.request.length, ObjectMap::Object{holder.value_or(asked.request.vid)});
    volume_->on_ancestor(now_, asked.id, parents_reply(), {pool_.copy_of(ObjectMap::encode_answer(objects))}, out_);
  }
  void answer(NodeId member, const peer::ObjectRequest& asked) {
    peer::ObjectReply reply;
    reply.id = asked.id;
    reply.vid = asked.vid;
    reply.generation = asked.generation;
    reply.strip = asked.strip;
    reply.offset = asked.offset;
    if (before_reply && !before_reply(asked, reply)) return;
    Copy& copy = stored_[{member, asked.oid}];
    if (reply.status == Status::ok) perform(asked, copy, reply);
    reply.version = copy.version;
    reply.exists = copy.version != Version{};
    if (reply.exists && copy.bytes.empty()) reply.digest = peer::ObjectReply::digest_of_zeros;
    volume_->on_reply(now_, member, std::move(reply), out_);
  }
  // A trim empties the whole copy.
  void perform(const peer::ObjectRequest& asked, Copy& copy, peer::ObjectReply& reply) {
    using Op = peer::ObjectRequest::Op;
    if (asked.op == Op::query && asked.oid.is_data()) queried.insert(asked.oid);
    if (asked.op == Op::collect) copy = {};
    if (asked.op == Op::zero) copy = {asked.version, {}};
    if (asked.op == Op::write) {
      copy.version = asked.version;
      copy.bytes[asked.offset] = joined(asked.payload, pool_).text();
    }
    if (asked.op != Op::read) return;
    Slice data = pool_.zeros(asked.length);
    for (const auto& [at, text] : copy.bytes)
      if (at >= asked.offset && at + text.size() <= asked.offset + asked.length)
        std::memcpy(data.mutable_data() + (at - asked.offset), text.data(), text.size());
    reply.payload.push_back(std::move(data));
  }

  const replication::Limits limits_;
  Time now_ = seconds(1);
  BufferPool pool_;
  cluster::State state_ = cluster::testing::some_members(3);
  cluster::Placement placement_;
  Vid vid_ = 0;
  std::optional<Volume> volume_;
  VolumeEffects out_;
  std::map<std::pair<NodeId, Oid>, Copy> stored_;
  std::vector<AncestorRequest> parent_reads_;
  std::uint64_t number_ = 0;
  Payload last_payload_;
};

}  // namespace sd::sparse_disk_test
