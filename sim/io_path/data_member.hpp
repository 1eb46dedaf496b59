// A member of the small data plane (sim/io_path/data_plane.hpp): takes requests about objects, and answers each in its own
// time.
//
// StoredMember is the real one: a Replica on stores on disks that keep their contract at its worst.
#pragma once
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/random.hpp"
#include "core/cluster/state.hpp"
#include "core/member/replica.hpp"
#include "core/peer/message.hpp"
#include "core/store/store_invariants.hpp"
#include "core/store/testing/memory_disk.hpp"

namespace sd::sim {

class DataMember {
 public:
  virtual ~DataMember() = default;

  // A new process, which finds what the disk kept.
  virtual void start(Time now) = 0;
  // The process ends; `power`: and what is not synced may be lost.
  virtual void stop(bool power) = 0;

  virtual void on_request(Time now, NodeId from, peer::ObjectRequest&& request, bool member) = 0;
  virtual void on_reply(Time now, NodeId from, peer::ObjectReply&& reply) = 0;
  virtual void on_state(Time now, bool member) = 0;
  virtual void tick(Time now) = 0;
  // Moves what it has done to `replies` and `requests`. True if there is more to move.
  virtual bool settle(Time now) = 0;

  // Work under way, any part of which may end next.
  virtual bool busy() const = 0;
  virtual void step(Time now) = 0;
  virtual bool failed() const = 0;
  // Names an invariant that does not hold; empty if all do.
  virtual std::string_view check_state() = 0;

  virtual void set_room(bool room) = 0;
  // All its free space is reserved for writes, also after a restart.
  virtual void set_tight(bool tight) = 0;
  // It is tight, or has lacked space for a copy in this epoch and still misses it.
  virtual bool may_lack_copies() const = 0;
  virtual bool wants_new_epoch(Time now) = 0;  // see Replica
  // One of its disks is gone for good, after so much of the log. False: it has but one left.
  virtual bool lose_disk(Time now, std::uint64_t applied) = 0;
  // Damages some stored block, if it finds one.
  virtual void damage(Random& random, const std::vector<std::pair<Oid, std::uint32_t>>& blocks) = 0;

  std::vector<std::pair<NodeId, peer::ObjectReply>> replies;
  std::vector<std::pair<NodeId, peer::ObjectRequest>> requests;
};

class StoredMember final : public DataMember {
 public:
  struct Options {
    StoreOptions store;
    std::uint8_t disks = 1;
    std::uint8_t extent_drives = 0;  // a bit for each drive with an extent store
  };
  // The state is the node's; it outlives this.
  StoredMember(NodeId id, BufferPool& pool, const cluster::State& state, const cluster::Placement& placement,
               std::uint64_t seed, const Options& options);
  ~StoredMember() override;

  void start(Time now) override;
  void stop(bool power) override;
  void on_request(Time now, NodeId from, peer::ObjectRequest&& request, bool member) override;
  void on_reply(Time now, NodeId from, peer::ObjectReply&& reply) override;
  void on_state(Time now, bool member) override;
  void tick(Time now) override;
  bool settle(Time now) override;
  bool busy() const override { return disk_.in_flight() > 0; }
  void step(Time now) override;
  bool failed() const override { return disks_->failed(); }
  bool lose_disk(Time now, std::uint64_t applied) override;
  std::string_view check_state() override;
  void set_room(bool room) override;
  void set_tight(bool tight) override;
  bool may_lack_copies() const override;
  bool wants_new_epoch(Time now) override { return replica_->wants_new_epoch(now); }
  void damage(Random& random, const std::vector<std::pair<Oid, std::uint32_t>>& blocks) override;
  const Disks& store() const { return *disks_; }  // while it runs

 private:
  void submit();
  ExtentDrive extents(std::uint8_t number) const;
  void damage_extents(Random& random, std::uint8_t number);

  NodeId id_;
  BufferPool& pool_;
  const cluster::State& state_;
  const cluster::Placement& placement_;
  Options options_;
  Random random_;
  testing::MemoryDisk disk_;
  std::vector<std::uint8_t> numbers_;  // of the disks that are left
  bool missing_ = false;               // ... of those that it has had
  bool tight_ = false;
  std::unique_ptr<Disks> disks_;
  std::unique_ptr<Replica> replica_;
  ReplicaEffects fx_;
  std::map<std::uint8_t, StoreObservation> seen_;  // of this incarnation's stores
};

}  // namespace sd::sim
