// Requests of the client port about nodes, with their drives and clients, and their reports.
#pragma once
#include <cstdint>
#include <string>
#include <vector>
#include "core/api/drive_setup.hpp"
#include "core/api/plain_request.hpp"

namespace sd::client {

using NodeDetail = Plain<1005>;  // -> Data(NodeReport)
using NbdHost = Plain<1190>;     // -> Data(NbdHostReport)

struct NodeDrain {  // -> Success
  static constexpr std::uint32_t number = 1020;
  std::uint64_t id = 0;
  bool on = false;
  bool force = false;  // see cluster::Drain::with_fewer_copies
  static void fields(auto& s, auto&& f) { f(s.id, s.on); }
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.force); }
};
using NodeRecovery = Plain<1030>;   // -> Data(RecoveryReport)
using DiskUsers = Plain<1052>;      // -> Data(DiskUserList): the NBD clients of the asked node
using StoredObjects = Plain<1054>;  // -> Data(UsageReport): of each disk, at the asked node
using DiskTraffic = Plain<1056>;    // -> Data(TrafficReport): what clients of the asked node did to each disk
using NodeStop = Plain<1057>;       // -> Success; the asked node stops cleanly, as on SIGTERM
// How much of the data nodes get, in relation to each other; it counts more than what they say themselves. -> Success
struct NodeWeight {
  std::uint64_t id = 0;
  std::uint16_t vnodes = 0;
  static void fields(auto& s, auto&& f) { f(s.id, s.vnodes); }
};
struct SetNodeWeights {
  static constexpr std::uint32_t number = 1073;
  std::vector<NodeWeight> weights;
  static void fields(auto& s, auto&& f) { f(s.weights); }
};

// What is to become of one of the asked node's disks, which its path names. Its objects move to the others before it is
// taken out, unless that is to be done at once.
enum class DiskChange : std::uint32_t { plug, unplug, unplug_now, drain, fill, count_ };
using NodeDisks = Plain<1100>;  // -> Data(NodeDiskList)
struct NodeDiskChange {         // -> Success, when it has begun; NodeDisks tells what comes of it
  static constexpr std::uint32_t number = 1101;
  std::string path;
  DiskChange change{};
  DriveSetup setup = {};  // of a drive that is plugged
  bool force = false;     // unplug_now, also if some objects have no other copy
  static void fields(auto& s, auto&& f) { f(s.path, s.change); }
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.setup, s.force); }
};
using NodeDrives = Plain<1103>;  // -> Data(NodeDriveList)

// Ends the warning about a failed, missing or refused drive of the asked node.
struct DismissDrive {  // -> Success
  static constexpr std::uint32_t number = 1270;
  std::string name;  // NodeDisk::path
  static void fields(auto& s, auto&& f) { f(s.name); }
};
using DiskCacheHits = Plain<1120>;  // -> Data(CacheHitList): of the disks that the asked node owns

using SlowNodes = Plain<1200>;  // -> Data(SlowNodeReport)
struct NodeReadmit {            // -> Success
  static constexpr std::uint32_t number = 1202;
  std::uint64_t id = 0;
  static void fields(auto& s, auto&& f) { f(s.id); }
};
// A connection that has attached a disk.
struct DiskUser {
  std::uint64_t id = 0;  // of the connection, at its node
  std::string disk;
  std::string address;  // without a port; empty: it is on the node's machine
  bool exclusive = false;
  std::uint64_t seconds = 0;  // since it came
  static void fields(auto& s, auto&& f) { f(s.id, s.disk, s.address, s.exclusive, s.seconds); }
};
struct StoredDisk {
  std::uint32_t vid = 0;
  std::uint64_t objects = 0;  // its allocated data on this node, in full copies or strips of objects, rounded up
  static void fields(auto& s, auto&& f) { f(s.vid, s.objects); }
};
struct UsageReport {
  std::vector<StoredDisk> disks;  // by vid; at most wire::max_elements, the largest
  static void fields(auto& s, auto&& f) { f(s.disks); }
};
// Counts since the node's start. Times are sums, in microseconds.
struct Traffic {
  std::uint64_t reads = 0, writes = 0, flushes = 0, trims = 0, errors = 0;
  std::uint64_t read_bytes = 0, write_bytes = 0;
  std::uint64_t read_us = 0, write_us = 0, flush_us = 0;
  static void fields(auto& s, auto&& f) {
    f(s.reads, s.writes, s.flushes, s.trims, s.errors, s.read_bytes, s.write_bytes, s.read_us, s.write_us, s.flush_us);
  }
};
struct DiskTrafficEntry {
  std::string disk;
  Traffic traffic;
  static void fields(auto& s, auto&& f) { f(s.disk, s.traffic); }
};
// Bytes that were read of a disk since its owner took it, or since its last snapshot; and those that the cache had.
struct CacheHits {
  std::string disk;
  std::uint64_t read = 0, hit = 0;
  static void fields(auto& s, auto&& f) { f(s.disk, s.read, s.hit); }
};
struct CacheHitList {
  std::vector<CacheHits> disks;  // empty without a cache
  static void fields(auto& s, auto&& f) { f(s.disks); }
};
struct TrafficReport {
  std::uint64_t now_us = 0;  // of the node's clock
  std::vector<DiskTrafficEntry> disks;
  static void fields(auto& s, auto&& f) { f(s.now_us, s.disks); }
};
struct DiskUserList {
  std::vector<DiskUser> users;  // by disk
  static void fields(auto& s, auto&& f) { f(s.users); }
};
struct NodeReport {
  std::uint64_t id = 0, incarnation = 0;
  std::string address;
  std::uint32_t zone = 0;
  std::uint16_t vnodes = 0;
  bool open = false, member = false, has_lease = false, serving = false, leader = false;
  std::uint64_t leader_id = 0, term = 0, commit_index = 0, applied_index = 0, last_index = 0;
  std::uint32_t epoch = 0;
  std::uint64_t objects = 0, journal_used = 0, dirty_bytes = 0, space_free = 0, space_total = 0;
  std::uint32_t nbd_connections = 0, client_connections = 0, peer_links = 0;
  std::uint64_t reads = 0, writes = 0, flushes = 0, read_bytes = 0, write_bytes = 0, buffers = 0;
  std::string trouble;
  bool witness = false, voter = false;
  std::vector<std::string> waits_for;  // as in ClusterReport
  std::uint16_t nbd_port = 0;          // 0: it does not serve NBD by TCP
  bool full = false;                   // its disk; writes that need space are refused
  std::uint64_t disk_silent_ms = 0;    // it has not answered for so long; 0: it answers
  std::uint64_t unreadable_objects = 0;
  bool has_data_plane = false;  // see NodeStatus, as for all below
  std::uint32_t data_plane_nodes = 0;
  std::uint64_t cache_size = 0, cache_used = 0, cache_hit = 0, cache_missed = 0;
  std::uint64_t space_reserved = 0, space_for_guests = 0;
  std::uint64_t group = 0, last_term = 0;
  std::uint8_t stored_level = 0;
  std::vector<std::string> known_nodes;  // addresses; only while there is no leader
  bool has_lost_log = false;  // `group`, `last_index` and `last_term` are those of the copy on its drives, if any
  static void fields(auto& s, auto&& f) {
    f(s.id, s.incarnation, s.address, s.zone, s.vnodes, s.open, s.member, s.has_lease, s.serving, s.leader, s.leader_id,
      s.term, s.commit_index, s.applied_index, s.last_index, s.epoch, s.objects, s.journal_used, s.dirty_bytes,
      s.space_free, s.space_total, s.nbd_connections, s.client_connections, s.peer_links, s.reads, s.writes, s.flushes,
      s.read_bytes, s.write_bytes, s.buffers, s.trouble, s.witness, s.voter, s.waits_for, s.nbd_port, s.full,
      s.disk_silent_ms, s.unreadable_objects, s.has_data_plane, s.data_plane_nodes, s.cache_size, s.cache_used,
      s.cache_hit, s.cache_missed);
  }
  static void tagged_fields(auto& s, auto& f) {
    f.at(60)(s.space_reserved);
    f.at(61)(s.space_for_guests);
    f.at(62)(s.group, s.last_term, s.stored_level, s.known_nodes, s.has_lost_log);
  }
};
// Not a field of NodeReport: released monitors reject a NodeReport that has grown.
struct NbdHostReport {
  std::string host;  // the IP address of NodeReport::nbd_port; empty: the node address
  static void fields(auto& s, auto&& f) { f(s.host); }
};
struct SlowNode {
  std::uint64_t id = 0;
  bool slow = false, flapping = false, sidelined = false;
  static void fields(auto& s, auto&& f) { f(s.id, s.slow, s.flapping, s.sidelined); }
};
struct SlowNodeReport {
  bool sidelining = false;      // it is enabled, and the format level allows it
  std::vector<SlowNode> nodes;  // by the cluster state, and by the measurements of the node that replies
  static void fields(auto& s, auto&& f) { f(s.sidelining, s.nodes); }
};
struct RecoveryReport {  // see RecoveryStatus
  std::uint64_t id = 0;
  std::uint32_t epoch = 0, clean_epoch = 0;
  bool enabled = true, sweeping = false, collected = false, busy = false;
  std::uint64_t found = 0, open = 0, at = 0, end = 0;
  std::uint64_t pulls = 0, pulled_objects = 0, pulled_bytes = 0, repaired_blocks = 0, lost_blocks = 0;
  std::uint64_t removed = 0, leftovers = 0, orphans = 0, kept = 0;
  std::uint64_t scrub_passes = 0, scrubbed_objects = 0, scrubbed_bytes = 0, scrub_left = 0, unreadable_objects = 0;
  std::uint64_t rate_busy = 0, rate_idle = 0;
  static void fields(auto& s, auto&& f) {
    f(s.id, s.epoch, s.clean_epoch, s.enabled, s.sweeping, s.collected, s.busy, s.found, s.open, s.at, s.end, s.pulls,
      s.pulled_objects, s.pulled_bytes, s.repaired_blocks, s.lost_blocks, s.removed, s.leftovers, s.orphans, s.kept,
      s.scrub_passes, s.scrubbed_objects, s.scrubbed_bytes, s.scrub_left, s.unreadable_objects, s.rate_busy,
      s.rate_idle);
  }
  std::optional<std::uint64_t> seconds_left;
  bool rate_adapts = false;
  std::uint64_t rate_now = 0;
  std::uint32_t scrub_period_s = 0;  // 0: the node does not tell
  std::uint64_t scrub_age_s = 0;
  static void tagged_fields(auto& s, auto& f) {
    f.at(40)(s.seconds_left, s.rate_adapts, s.rate_now, s.scrub_period_s, s.scrub_age_s);
  }
};
enum class DiskState : std::uint32_t { starting, used, emptying, leaving, refused, gone, count_ };
struct NodeDisk {
  std::string path;
  DiskState state = DiskState::used;
  std::string why;  // of a disk that was refused, or is gone
  std::uint64_t objects = 0, free = 0, total = 0;
  static void fields(auto& s, auto&& f) { f(s.path, s.state, s.why, s.objects, s.free, s.total); }
};
struct NodeDiskList {
  std::vector<NodeDisk> disks;  // the first is that of the data directory
  bool misses_disk = false;     // one was lost, and not every object has been copied to the node again
  static void fields(auto& s, auto&& f) { f(s.disks, s.misses_disk); }
};
struct NodeDrive : NodeDisk {
  std::string store = {};  // plain, tree or extent; empty: not known
  static void fields(auto& s, auto&& f) {
    NodeDisk::fields(s, f);
    f(s.store);
  }
  std::string serial = {};  // of the device; empty: not known
  static void tagged_fields(auto& s, auto& f) { f.at(20)(s.serial); }
};
struct NodeDriveList {
  std::vector<NodeDrive> drives;
  static void fields(auto& s, auto&& f) { f(s.drives); }
};

}  // namespace sd::client
