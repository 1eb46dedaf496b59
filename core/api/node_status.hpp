// What a node tells operators, checkers and tests about itself.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/api/finding.hpp"
#include "core/base/ids.hpp"
#include "core/base/level.hpp"
#include "core/base/node_labels.hpp"
#include "core/base/time.hpp"
#include "core/cluster/state.hpp"

namespace sd {

// Recovery as one node takes part in it: as owner it sweeps its disks, as member it copies, collects and scrubs. Counts
// are since its start.
struct RecoveryStatus {
  bool enabled = true;
  bool sweeping = false;  // some disk that it owns is not known to be redundant
  bool waits = false;     // for other nodes or their drives. Only for this node's own check
  // See SweepProgress. From ranges_level on, `at` and `end` are the leader's, and count for the whole cluster.
  std::uint64_t found = 0, open = 0, at = 0, end = 0;
  std::uint64_t pulls = 0;  // objects being copied to this node
  std::uint64_t pulled_objects = 0, pulled_bytes = 0, repaired_blocks = 0, lost_blocks = 0;
  // what it stores in vain in this epoch is removed
  bool collected = false;
  std::uint64_t removed = 0, leftovers = 0, orphans = 0, kept = 0;  // see CollectorStats
  std::uint64_t scrub_passes = 0, scrubbed_objects = 0, scrubbed_bytes = 0, scrub_left = 0, unreadable_objects = 0;
  std::uint64_t objects_without_space = 0;  // copies or strips that this node lacks for want of space ...
  std::vector<Vid> vdis_without_space;      // ... and the first few of their VDIs
  std::uint32_t scrub_period_s = 0;
  std::uint64_t scrub_age_s = 0;              // of the pass that runs; 0: none does, or it is not known
  std::optional<std::uint64_t> seconds_left;  // of recovery; only the leader can tell
  cluster::RecoveryRates rates;
  std::uint64_t rate_now = 0;  // while clients work; see Throttle
  bool busy = false;           // clients work, so the rate for that counts
};

// One of a node's disks. The first is that of its data directory.
struct DiskStatus {
  std::uint8_t number = 0;
  std::string path;
  enum class State : std::uint8_t { starting, used, emptying, leaving, refused, gone } state = State::used;
  std::string why;  // it is refused or gone, or cannot be emptied
  static constexpr const char* has_failed = "it has failed";
  static constexpr const char* was_not_drained = "it was unplugged before it was drained";
  std::uint64_t objects = 0, free = 0, total = 0;
  bool needs_operator = false;  // failed, missing or refused, and neither replaced nor dismissed
  std::string store = {};       // plain, tree or extent; empty: not known
  std::string serial = {};      // of its device; empty: not known
  bool is_foreign = false;      // refused, because it belongs to another node
};

// A replica's reply latency as one owner has measured it: see core/node/latency_watch.hpp.
struct ReplicaLatency {
  NodeId id = 0;
  Time read = 0, write = 0, flush = 0;  // moving averages; 0: not measured
  bool slow = false;
  // If it is slow:
  bool delays_writes = false;    // and not only reads
  bool drive = false;            // the cause is known to be a drive
  Time late = 0, reference = 0;  // a recent late reply, and that of the other replicas
};

// A view for operators, checkers and tests.
struct NodeStatus {
  NodeId id = 0;
  LabelOptions labels = {};
  Incarnation incarnation = 0;
  bool open = false;      // its files are read and it takes part
  bool starting = false;  // ... or not yet, or has not had the time to hear who leads
  bool member = false;    // up in the cluster state, in this incarnation
  bool has_lease = false;
  bool serving = false;  // formatted, member, lease, not shut down
  bool leader = false;
  bool voter = false;
  std::vector<NodeId> voters;
  NodeId leader_id = 0;
  std::uint64_t term = 0, commit_index = 0, applied_index = 0, last_index = 0;
  std::uint64_t group = 0, last_term = 0;  // of the cluster log, and of its last entry
  Level stored_level = first_level;        // of the cluster; known also before the log is applied
  std::uint64_t objects = 0, journal_used = 0, dirty_bytes = 0;
  std::vector<DiskStatus> disks;
  bool has_lost_log = false;      // it waits for a leader after --rebuild-directory
  bool lost_writes = false;       // a journal was damaged, and the objects are not all checked against other nodes yet
  bool misses_disk = false;       // it has lost one, and not every object has been copied to it again
  bool recovery_paused = false;   // its free space is reserved for client writes
  std::vector<NodeId> cut_links;  // members that it reaches only through a third node
  RecoveryStatus recovery;
  std::uint64_t space_free = 0, space_total = 0;  // without drives that are drained
  // The last free bytes, which guests cannot write, and which recovery and moves do not take.
  std::uint64_t space_reserved = 0, space_for_guests = 0;
  std::vector<ReplicaLatency> replicas;
  Time all_remote_slow = 0;      // see LatencyWatch
  Time disk_silent_for = 0;      // 0: the disk answers
  bool full = false;             // writes that need new space are refused
  bool log_lacks_space = false;  // the cluster log cannot be written
  std::uint16_t nbd_port = 0;    // 0: none
  std::string nbd_host;          // empty: the node address
  std::uint32_t nbd_connections = 0, client_connections = 0, peer_links = 0;
  std::uint64_t reads = 0, writes = 0, flushes = 0, read_bytes = 0, write_bytes = 0;
  std::uint64_t requests = 0;   // of clients, under way
  std::uint64_t checks = 0;     // of those: a scrub's, or of `dog vdi check`
  std::uint64_t buffers = 0;    // blocks of the pool in use
  bool has_data_plane = false;  // and to so many nodes it is up: the others get data by TCP
  std::uint32_t data_plane_nodes = 0;
  std::uint64_t cache_size = 0, cache_used = 0, cache_hit = 0, cache_missed = 0;  // bytes; size 0: there is none
  Levels levels;                                                                  // that its program can do
  std::string trouble;                    // why it does not serve, in words; empty if it does
  bool exposed = false;                   // it accepts keyless connections, though it has keys or is not on loopback
  std::vector<std::string> key_findings;  // what an operator should know of its keys
  std::vector<std::string> service_failures;      // why servers of its process do not start
  std::vector<client::Finding> service_findings;  // of a client::CatalogWatch
  std::string other_cluster;                      // a node of a formatted cluster that connects to this unformatted one
  std::string unreachable_joiners;                // see control::JoinerWatch
  bool is_unreached = false;  // it is new, and has connected to a seed, but no node has connected to it
  bool lacks_drives = false;  // it keeps objects only on data drives, and has none
};

}  // namespace sd
