// The storing part of a Host (host.hpp): takes requests about objects, and answers each in its own time.
// It is a Replica on stores on disks that keep their contract at its worst.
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

namespace sd::sim::io_path {

class StoredMember {
 public:
  struct Options {
    StoreOptions store;
    std::uint8_t disks = 1;
    std::uint8_t extent_drives = 0;  // a bit for each drive with an extent store
  };
  // The state is the node's; it outlives this.
  StoredMember(NodeId id, BufferPool& pool, const cluster::State& state, const cluster::Placement& placement,
               std::uint64_t seed, const Options& options);
  ~StoredMember();

  // A new process, which finds what the disk kept.
  void start(Time now);
  // The process ends; `power`: and what is not synced may be lost.
  void stop(bool power);

  void on_request(Time now, NodeId from, peer::ObjectRequest&& request, bool member);
  void on_reply(Time now, NodeId from, peer::ObjectReply&& reply);
  void on_digest_request(Time now, NodeId from, peer::DigestRequest&& request, bool member);
  void on_state(Time now, bool member);
  void tick(Time now, bool may_empty_drives);
  // Carries effects between the replica, the stores and the drives. True if there is more to carry.
  bool settle(Time now);

  // Work under way, any part of which may end next.
  bool busy() const { return disk_.in_flight() > 0; }
  void step(Time now);
  bool failed() const { return disks_->failed(); }
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state();

  // By drive, the first batch of its journal that a new record can enter.
  using JournalEnds = std::map<std::uint8_t, std::uint64_t>;
  JournalEnds journal_ends() const;
  bool has_synced_past(const JournalEnds& ends) const;  // on some drive

  void set_full(bool full);
  // All its free space is reserved for writes, also after a restart.
  void set_tight(bool tight);
  bool is_tight() const { return tight_; }
  // It is tight, or has lacked space for a copy in this epoch and still misses it.
  bool may_lack_copies() const;
  bool wants_new_epoch(Time now) { return replica_->wants_new_epoch(now); }  // see Replica
  // One of its disks is gone for good, after so much of the log. False: it has but one left.
  bool lose_disk(Time now, std::uint64_t applied);
  // Damages some stored block, if it finds one.
  void damage(Random& random, const std::vector<std::pair<Oid, std::uint32_t>>& blocks);
  const Disks& store() const { return *disks_; }        // while it runs
  const Replica& replica() const { return *replica_; }  // likewise

  ReplicaEffects fx;  // the caller takes its messages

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
  std::map<std::uint8_t, StoreObservation> seen_;  // of this incarnation's stores
};

}  // namespace sd::sim::io_path
