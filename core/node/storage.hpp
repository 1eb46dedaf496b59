// A node's disks from their arrival to their end: it opens their stores, carries out what operators ask, watches space
// and silence, and below ranges_level decides whether the node can go on without one.
//
// Whose a disk is, FurtherDisks finds out. Which of them holds an object, Disks knows.
//
// States: the labels are read -> settled -> open.
#pragma once
#include <map>
#include <memory>

#include "core/api/protocol.hpp"
#include "core/drives/disks.hpp"
#include "core/node/disk_watch.hpp"
#include "core/node/drive_salvage.hpp"
#include "core/node/further_disks.hpp"
#include "core/node/node.hpp"
#include "core/space/fullness.hpp"

namespace sd {

class Storage {
 public:
  // All of these must outlive it. What the stores want done is appended to `store_fx`.
  Storage(const NodeOptions& options, control::Identity& identity, const cluster::State& state, BufferPool& pool,
          Random& random, StoreEffects& store_fx);

  // The identity is ready, and an operation on it or on a label has ended.
  void on_noted(Effects& fx);
  void on_label(DiskDone&& done, Effects& fx);  // of FurtherDisks::disk_tag
  bool settled() const { return further_.settled(); }
  Disks& open(Time now, Effects& fx);  // once, when it is settled
  // Takes into use what is written down by now. True: requests waited for a loss to be.
  bool use_noted(Time now);
  // Why the node has to end; empty if it need not. The log has it already.
  const std::string& fatal() const { return fatal_; }

  // What the driver says: see Node.
  void use_extents(std::uint8_t disk, ExtentDrive sizes) { spaces_[disk].extents = sizes; }
  void set_store_name(std::uint8_t disk, std::string_view name) { spaces_[disk].store_name = name; }
  void set_serial(std::uint8_t disk, std::string serial) { spaces_[disk].serial = std::move(serial); }
  void set_space(std::uint8_t disk, std::uint64_t free, std::uint64_t total, std::uint64_t inodes);
  bool set_delay(Time now, std::uint8_t disk, Time oldest, Effects& fx);  // true: a further disk was given up
  void on_attached(std::uint8_t disk, std::string trouble, Effects& fx);
  // Fills in what is about disks and space.
  void describe(NodeStatus& status) const;
  std::vector<DiskStatus> list() const;

  // --- Once it is open

  // Empty, or why not.
  std::string change(Time now, const std::string& path, client::DiskChange change, const client::DriveSetup& setup,
                     bool force = false);
  // With NodeOptions::disks_only: no data drive takes objects, or is about to.
  bool lacks_drives() const;
  // Ends the warning about a failed or refused drive. Empty, or why not.
  std::string dismiss(const std::string& name);
  // In each step of the node: records what the stores that are opening have found, and then lets them go on.
  void follow_opening(Time now);
  // After each step of the node. `log_applied`: the cluster state can be believed. True: a disk was lost.
  bool end_step(bool log_applied, Effects& fx);
  void tick(Time now, Effects& fx);
  // Bytes that recovery has to leave free, as of the last tick.
  std::uint64_t keep_free() const { return keep_free_; }
  // True once a second from the loss of a disk until the cluster has begun an epoch: it is to be told.
  bool tells_of_loss(Time now);
  bool owes_loss() const { return tell_loss_after_ != 0; }
  // The drives without which objects may lack a copy.
  std::vector<cluster::MissingDrive> missing_drives() const;
  bool has_taken_back_all() const { return further_.has_taken_back_all(); }
  // Call it when the cluster state has changed.
  void follow_declarations();
  // The node is a member. The first call compares its journals with their marks in the log.
  void check_marks(Time now, Effects& fx);
  // To be proposed, if marks are due and have changed.
  std::optional<cluster::MarkJournals> new_marks(Time now, bool stopping);
  bool is_checked() const { return marked_at_ != never; }

  // For the copies of the cluster log.
  control::StorageFacts facts() const;
  // The node has lost its data directory, and this copy is the newest on its drives. Call it before check_marks.
  void inherit(const control::CopyHeader& copy) { inherited_ = copy; }
  DriveSalvage* salvage() { return salvage_ && !salvage_->has_ended() ? salvage_.get() : nullptr; }

 private:
  struct Space {
    std::uint64_t free = UINT64_MAX, total = 0, inodes = UINT64_MAX;
    Fullness told = Fullness::roomy;  // in the log
    ExtentDrive extents;
    std::string store_name, serial;
    bool has_extents() const { return extents.extent_bytes > 0; }
  };

  FurtherDisks::Entry entry_of(std::uint8_t number, std::string path, std::string trouble);
  void pass_on_space(std::uint8_t disk);
  bool fits_elsewhere(std::uint8_t number) const;
  void use_further_disks(Time now);
  void release_refused(const FurtherDisks::Entry& disk, Effects& fx);
  bool has_only_copies() const;
  void trust_inherited(Effects& fx);
  std::string begin_salvage(const std::string& path);
  void tick_salvage(Time now, Effects& fx);
  bool can_do_without_a_disk(bool log_applied) const;
  bool note_lost_disks(bool log_applied, Effects& fx);
  void follow_level();
  void watch_space(std::span<const Disks::Info> disks, Effects& fx);
  [[gnu::cold]] void fail(std::string reason, Effects& fx);

  const NodeOptions& options_;
  control::Identity& identity_;
  const cluster::State& state_;
  BufferPool& pool_;
  Random& random_;
  StoreEffects& store_fx_;
  FurtherDisks further_;
  DiskWatch watch_;  // of the data directory's
  std::unique_ptr<Disks> store_;
  std::optional<control::CopyHeader> inherited_;
  bool has_found_loss_ = false;            // of flushed writes, at this start
  std::unique_ptr<DriveSalvage> salvage_;  // the last one
  bool is_salvage_attached_ = false;
  std::string fatal_;
  std::map<std::uint8_t, Space> spaces_;  // by disk
  std::uint64_t keep_free_ = 0;
  bool opening_ = true;  // some store may be
  std::vector<Effects::Attach> attach_wanted_, attaching_;
  std::vector<std::uint8_t> detach_wanted_;
  std::uint8_t last_disk_ = 0;  // number given out; 0: no label was read yet
  // The cluster is to be told of a lost disk: until an epoch has begun after this log index; 0: it knows.
  std::uint64_t tell_loss_after_ = 0;
  Time told_loss_at_ = 0;
  bool loss_awaits_epoch_ = false;    // peering would not look for what the drive alone had in the current one
  Time marked_at_ = never;            // never: the marks of the last incarnation are not checked yet
  std::uint64_t copies_seen_at_ = 0;  // log index up to which the identity knows whether there are only copies
};

}  // namespace sd
