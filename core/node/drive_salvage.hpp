// Takes what the log records as lost from a drive that the node cannot use: a stale one, or one of another node.
//
//   attaching -> identifying -> opening -> reading its log -> walking -> announcing -> ended
//
// The drive's objects never count as the node's. Those that may fill a loss become remains (core/drives/set_aside.hpp),
// so they outrank nothing. Nobody vouches for them, so the blocks that they fill stay recorded as possibly older.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/api/node_status.hpp"
#include "core/cluster/state.hpp"
#include "core/drives/disks.hpp"
#include "core/node/foreign_log.hpp"
#include "core/node/log_copy_reader.hpp"
#include "core/peer/message.hpp"

namespace sd {

class DriveSalvage {
 public:
  static constexpr std::uint64_t disk_tag = 0x09ULL << 56;
  static constexpr std::uint64_t ticket = Disks::local_tickets + 256;

  struct Effects {
    std::optional<peer::ObjectRequest> request;  // for this node's replica
    std::vector<cluster::CommandBody> proposals;
    std::optional<cluster::CommandBody> barrier;  // a proposal whose number goes to on_barrier_proposed
  };

  // Empty, or why nothing can be salvaged now.
  static std::string objection(const cluster::State& state);

  DriveSalvage(NodeId self, const cluster::State& state, Disks& drives, BufferPool& pool, std::uint8_t number,
               std::string path)
      : self_(self),
        state_(state),
        drives_(drives),
        pool_(pool),
        declared_at_(state.declared_at),
        status_{number, std::move(path), DiskStatus::State::starting, {}} {}

  // `trouble`: why the driver could not open it.
  void on_attached(const std::string& trouble, ExtentDrive extents, StoreEffects& out);
  void on_disk(Time now, DiskDone&& done, StoreEffects& out);
  void on_store(const StoreDone& done);
  void on_reply(const peer::ObjectReply& reply);
  void on_barrier_proposed(std::uint64_t number) { barrier_.number = number; }
  void on_outcome(std::uint64_t number, Status status);  // of any proposal of this node
  void tick() { is_deferred_ = false; }
  // Call it after each of those, and periodically, while the node serves.
  Effects advance(Time now, StoreEffects& out);

  [[nodiscard]] bool has_ended() const { return status_.state != DiskStatus::State::starting; }
  [[nodiscard]] const DiskStatus& status() const { return status_; }

 private:
  enum class Step : std::uint8_t { attaching, identifying, opening, reading, walking, announcing };

  // The first note. This node may lag behind the log, and must not take an older note for one of this salvage.
  struct Barrier {
    Vid vid = 0;
    std::uint64_t number = 0;  // of the proposal; 0: none is in flight
    bool is_applied = false;
  };

  void refuse(std::string why);
  void on_label(Time now, const DiskDone& done, StoreEffects& out);
  bool is_of_this_cluster();
  void compare_logs();
  [[nodiscard]] bool may_fill(Oid oid) const;
  [[nodiscard]] bool is_unknown(Oid oid) const;
  [[nodiscard]] bool may_be_of_lost_entry(Oid oid) const;
  std::optional<peer::ObjectRequest> next_request(Time now, StoreEffects& out);
  void begin_announcing();
  std::optional<cluster::CommandBody> propose_barrier();
  std::vector<cluster::CommandBody> announce();

  NodeId self_;
  const cluster::State& state_;
  Disks& drives_;
  BufferPool& pool_;
  std::uint64_t declared_at_;  // State::declared_at when it began
  DiskStatus status_;
  Step step_ = Step::attaching;
  ExtentDrive extents_;
  NodeId former_node_ = 0;
  LogCopyReader reader_{ticket};
  std::optional<ForeignLog> log_;   // a data directory has the log itself, and no copy
  bool predates_recovery_ = false;  // the drive may have followed the log that a forced recovery has replaced
  std::set<Vid> lost_entries_;      // those that only the lost end of that log has
  Oid next_;
  bool in_flight_ = false;
  bool is_deferred_ = false;  // until the next tick
  bool waits_for_nodes_ = false;
  Time retry_at_ = 0;
  std::uint64_t failed_ = 0, without_space_ = 0, of_other_pools_ = 0, unknown_ = 0;  // objects
  std::map<Vid, std::uint64_t> to_announce_;  // a note counts if it has a higher log index
  Barrier barrier_;
};

}  // namespace sd
