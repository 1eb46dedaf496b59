// What the cluster's state (state.hpp) and its commands (commands.hpp) are made of: members, epochs, disks.
#pragma once
#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <vector>

#include "core/base/ids.hpp"
#include "core/base/level.hpp"
#include "core/base/limits.hpp"
#include "core/base/node_labels.hpp"
#include "core/base/redundancy.hpp"
#include "core/cluster/object_ranges.hpp"

namespace sd::cluster {

// See pools.hpp. The number of a deleted pool is used again.
using PoolId = std::uint8_t;
inline constexpr PoolId default_pool = 0;
inline constexpr std::size_t max_pools = 64;

// A member's record of being slow or flapping: see sidelining.hpp.
struct Probation {
  static constexpr std::size_t max_drive_path = 256;
  enum class Cause : std::uint8_t { none, slow, slow_drive, slow_link, flapping };
  Cause cause = Cause::none;   // why it is sidelined, or will be when it rejoins
  NodeId reporter = 0;         // the owner that found it slow
  std::string drive = {};      // of slow_drive
  std::uint8_t slowdowns = 0;  // how often it was sidelined as slow
  std::uint8_t flaps = 0;      // how often it rejoined after a removal that it had not announced
  unsigned strikes() const { return unsigned{slowdowns} + flaps; }
  friend bool operator==(const Probation&, const Probation&) = default;
  static void fields(auto& p, auto& f) {
    f.choice(p.cause, Cause::flapping);
    f(p.reporter, p.slowdowns, p.flaps);
    f.text(p.drive, max_drive_path);
  }
};

struct Member {
  NodeId id = 0;
  Incarnation incarnation = 0;  // of its current or last incarnation
  Endpoint address;             // the client port; the peer port is one above
  std::uint32_t zone = 0;       // copies of an object go to members of different zones
  std::uint16_t vnodes = 0;     // points on the ring; 0: a gateway or a witness, which stores nothing
  bool witness = false;         // votes, and does nothing else
  bool up = false;              // it serves, in the current epoch
  bool placed = false;          // its share of the data is kept for it: up, or down for less than the grace time
  bool draining = false;        // it is to be taken away: up or not, it gets no share
  bool left = false;            // down because it said so itself
  bool has_keys = false;        // it can speak with a key
  bool weighed = false;         // an operator has set its vnodes: what it says itself when it joins does not count
  Level newest = first_level;   // that the program can do which it ran last
  bool sidelined = false;       // up, but out of the write path: RingMember::up is false for it
  Probation probation = {};
  NodeLabels labels = {};
  // It joined with a class that the default pool did not have. This counts until that pool is given a class.
  bool outside_default = false;
  // Log index at which it last joined, went down or lost a drive. From ranges_level on.
  std::uint64_t changed_at = 0;
  // Log index from which it may lack unflushed writes that it had acknowledged: see write_loss.hpp.
  std::uint64_t lost_volatile_at = 0;
  bool lacks_drives = false;  // it keeps objects only on data drives, and has none: see ReportDrives
  bool takes_writes() const { return up && !sidelined; }
  bool has_share() const { return placed && !draining && !lacks_drives && vnodes > 0; }
  friend bool operator==(const Member&, const Member&) = default;
  static void fields(auto& m, auto& f) {
    f(m.id, m.incarnation, m.address, m.zone, m.vnodes, m.witness, m.up, m.placed, m.draining, m.left, m.has_keys,
      m.weighed);
    if (f.level >= sideline_level) f(m.sidelined, m.probation);
    if (f.level >= pools_level) f(m.labels, m.outside_default);
  }
  static void tagged_fields(auto& m, auto& f) {
    f.at(17)(m.newest);
    f.at(50)(m.changed_at);
    f.at(70)(m.lost_volatile_at);
    f.at(90)(m.lacks_drives);
  }
};

// One configuration of the data ring.
struct RingMember {
  static constexpr Incarnation assumed = std::numeric_limits<Incarnation>::max();  // it may not have taken part
  NodeId id = 0;
  Incarnation incarnation = 0;
  std::uint32_t zone = 0;
  std::uint16_t vnodes = 0;
  bool up = false;        // it takes part in every write of this epoch to the objects of its share
  bool given_up = false;  // an operator has said that nobody is to wait for what it alone may hold
  friend bool operator==(const RingMember&, const RingMember&) = default;
  static void fields(auto& m, auto& f) { f(m.id, m.incarnation, m.zone, m.vnodes, m.up, m.given_up); }
};
// For each member of an epoch, the number of its failure domain in one pool; 0: it is not in the pool.
struct PoolLayout {
  std::vector<std::uint16_t> domains;
  friend bool operator==(const PoolLayout&, const PoolLayout&) = default;
  static void fields(auto& l, auto& f) { f.list(l.domains, limits::max_members); }
};
struct EpochRecord {
  Epoch epoch = 0;
  std::uint64_t log_index = 0;  // of the command that began it
  // all that have a share of the data, ordered by id; those that are not up only keep their place
  std::vector<RingMember> members;
  // The default pool has none while it consists of all members, by zone. See pool_view.
  std::map<PoolId, PoolLayout> layouts = {};
  // The pools that this epoch does not concern, each with the period that goes on: see history.hpp.
  std::map<PoolId, std::uint64_t> continues = {};
  std::uint64_t period(PoolId pool) const {
    const auto at = continues.find(pool);
    return at == continues.end() ? log_index : at->second;
  }
  friend bool operator==(const EpochRecord&, const EpochRecord&) = default;
  static void fields(auto& e, auto& f) {
    f(e.epoch, e.log_index);
    f.list(e.members, limits::max_members);
    if (f.level >= pools_level) f.map(e.layouts, max_pools);
  }
  static void tagged_fields(auto& e, auto& f) { f.at(5).map(e.continues, max_pools); }
};

struct VdiName {
  std::string text;
  friend bool operator==(const VdiName&, const VdiName&) = default;
  static void fields(auto& n, auto& f) { f.text(n.text, limits::max_vdi_name); }
};

// Which disk, not which number: a number is used again once its disk is gone for good.
struct DiskId {
  Vid vid = 0;
  std::uint64_t created_index = 0;
  // Set in `vid`: this means whichever entry is the VDI when the command is applied. Then `created_index` is its
  // Vdi::known_as, and `name` its name. See target_of().
  static constexpr Vid follows = 1u << 31;
  std::string name = {};
  static void fields(auto& d, auto& f) {
    f(d.vid, d.created_index);
    if ((d.vid & follows) != 0) f.text(d.name, limits::max_vdi_name);
  }
};

// Who has attached a disk exclusively: a client's connection, an operator, or a named holder (holders.hpp). The lock of
// a connection ends when its node is not up in that incarnation any more, unless it is reserved.
struct DiskLock {
  NodeId node = 0;  // 0: an operator's or a named holder's
  Incarnation incarnation = 0;
  std::uint64_t attachment = 0;  // which of the node's connections; 0: nobody holds the disk
  // Log index since which that is so. It grows with each change, so it fences: see Gateway.
  std::uint64_t index = 0;
  std::uint64_t first_index = 0;  // `index` when the present holder took the lock; 0: it has not changed since
  // The node stopped cleanly. The first client that asks for an unnamed lock through its next process gets this one.
  bool reserved = false;
  bool held() const { return attachment != 0; }
  std::uint64_t since() const { return first_index != 0 ? first_index : index; }
  bool reserved_for(const DiskLock& o) const { return reserved && node == o.node && incarnation != o.incarnation; }
  bool same_holder(const DiskLock& o) const {
    return node == o.node && incarnation == o.incarnation && attachment == o.attachment;
  }
  friend bool operator==(const DiskLock&, const DiskLock&) = default;
  static void fields(auto& l, auto& f) {
    f(l.node, l.incarnation, l.attachment, l.index);
    if (f.level >= holders_level) f(l.first_index, l.reserved);
  }
};

// See footprint.hpp.
enum class FootprintIs : std::uint8_t {
  unknown,
  outdated,  // a forced recovery may have lost its last steps
  complete,
};

struct Vdi {
  Vid vid = 0;
  std::string name;
  std::uint64_t size = 0;           // bytes
  std::uint8_t copies = 0;          // members that hold a part of each data object
  std::uint8_t policy = 0;          // 0: each holds a copy; else they hold strips, see Redundancy::policy
  std::uint64_t created_index = 0;  // log index of its creation
  NodeId owner = 0;                 // the one gateway that serves it; 0: nobody yet
  std::uint64_t owner_index = 0;    // log index of the grant
  bool deleting = false;            // the name is free again; objects are being removed
  // While the redundancy of a disk is changed it has a second entry with objects of its own: the successor. Data move
  // there from the front, and in the end the successor is the disk and takes its name.
  Vid successor = 0;            // of the disk; 0: nothing is being changed
  Vid predecessor = 0;          // of the successor, until it is the disk
  std::uint64_t moved = 0;      // of the disk: data objects before this one are the successor's
  std::uint64_t moved_all = 0;  // of a disk that was a successor: log index since which it holds all data
  // A cancelled conversion returns the moved data from the back, and in the end the successor is deleted.
  bool returning = false;
  std::uint64_t most_moved = 0;  // while returning: `moved` at the time of the cancel
  std::uint64_t cancelled = 0;   // log index of the last cancel; it stays, to fence MoveOn
  // State::identity when the VDI or snapshot was made. Connected clients know it by this number.
  std::uint64_t known_as = 0;
  DiskLock lock;
  // log index since which its owner owns the disk, whichever entry was the disk then
  std::uint64_t owner_since = 0;
  // A snapshot freezes the entry that is the disk; the disk goes on as a new one, the frozen one's child. What a child
  // has not written itself it shares with its parent (docs/design/snapshots.md).
  Vid parent = 0;                 // 0: it shares nothing
  std::uint64_t inherited = 0;    // bytes, from the front, that it may share
  std::string tag;                // of a snapshot that people know
  std::uint64_t frozen = 0;       // log index since which no write of a client begins; 0: it is no snapshot
  bool sealed = false;            // of a frozen one: what had begun has ended, and is durable
  bool unflushed = false;         // of a sealed one: it is not durable yet, because replicas are away
  bool hidden = false;            // of a frozen one: it is there for its children alone
  std::uint8_t min_copies = 0;    // see min_copies.hpp; 0: the cluster's
  std::uint64_t handed_over = 0;  // log index of the last HandOver
  std::uint64_t created_s = 0;    // since 1970; of a snapshot, when it was taken; 0: unknown
  bool is_protected = false;      // from deletion
  bool read_only = false;         // a VDI in the trash, or the target of a mirror
  PoolId pool = default_pool;     // of its own objects; fixed once it has had an owner
  std::uint64_t charged = 0;      // bytes: see is_service_vdi
  // Erasure-coded, and made below coded_blocks_level: what its objects hold in missing pieces does not count.
  bool whole_pieces = false;
  std::uint64_t frozen_from = 0;  // `known_as` before it was frozen; from shards_level on
  std::uint64_t token = 0;        // see VdiProperties
  bool durable_writes = false;    // see has_durable_writes
  std::uint64_t revised_at = 0;   // log index at which a loss, or its end, last changed what its own objects read as
  ObjectRanges footprint = {};
  FootprintIs footprint_is = FootprintIs::unknown;
  ObjectRanges kept_footprint = {};  // the objects that it could have had by the log that a forced recovery has kept
  bool takes_writes() const { return frozen == 0 && !read_only; }
  bool is_disk() const { return !deleting && predecessor == 0 && frozen == 0; }
  bool is_snapshot() const { return !deleting && frozen != 0 && !hidden; }
  // "disk", or "disk@tag".
  std::string full_name() const { return tag.empty() ? name : name + "@" + tag; }
  // data objects that it may have
  std::uint64_t objects() const { return (size + limits::object_size - 1) / limits::object_size; }
  DiskId disk() const { return {vid, created_index}; }
  // What is not data is kept in copies, so many that it survives as many losses; and in two at least, since without it
  // the data that are left could not be found.
  Redundancy redundancy(Oid oid) const {
    if (policy == 0) return Redundancy::copies(oid.is_data() || copies > 1 ? copies : 2);
    const Redundancy coded = Redundancy::of_policy(policy);
    return oid.is_data() ? coded : Redundancy{1, coded.parity};
  }
  friend bool operator==(const Vdi&, const Vdi&) = default;
  static void fields(auto& v, auto& f) {
    f(v.vid);
    f.text(v.name, limits::max_vdi_name);
    f(v.size, v.copies, v.policy, v.created_index, v.owner, v.owner_index, v.deleting);
    f(v.successor, v.predecessor, v.moved, v.moved_all, v.known_as, v.owner_since, v.lock);
    f(v.parent, v.inherited);
    f.text(v.tag, limits::max_vdi_name);
    f(v.frozen, v.sealed, v.hidden);
    if (f.level >= min_copies_level) f(v.min_copies);
    if (f.level >= owners_level) f(v.handed_over);
    if (f.level >= protection_level) f(v.created_s, v.is_protected, v.read_only);
    if (f.level >= pools_level) f(v.pool, v.charged);
  }
  static void tagged_fields(auto& v, auto& f) {
    f.at(40)(v.unflushed);
    f.at(44)(v.returning);
    f.at(45)(v.cancelled);
    f.at(46)(v.most_moved);
    f.at(47)(v.whole_pieces);
    f.at(48)(v.frozen_from);
    f.at(49)(v.token);
    f.at(60)(v.durable_writes);
    f.at(80)(v.revised_at);
    f.at(81).list(v.footprint.ranges, ObjectRanges::max_ranges);
    f.at(82).choice(v.footprint_is, FootprintIs::complete);
    f.at(83).list(v.kept_footprint.ranges, ObjectRanges::max_ranges);
  }
};

// A note about a disk; the state does not look at its value.
struct AttributeName {
  std::uint64_t known_as = 0;  // of the disk
  std::string key;
  friend auto operator<=>(const AttributeName&, const AttributeName&) = default;
  static void fields(auto& a, auto& f) {
    f(a.known_as);
    f.text(a.key, limits::max_attribute_key);
  }
};
struct AttributeValue {
  std::string text;
  friend bool operator==(const AttributeValue&, const AttributeValue&) = default;
  static void fields(auto& a, auto& f) { f.text(a.text, limits::max_attribute_value); }
};

// How fast each member may copy in the background: bytes per second, 0: no limit.
struct RecoveryRates {
  static constexpr std::uint64_t default_busy = 32u << 20;
  std::uint64_t busy = default_busy;  // while requests of clients pass through it
  std::uint64_t idle = 0;             // while none do
  bool chosen = false;                // an operator has set `busy`; recorded from ranges_level on
  // The rate only starts at `busy`, and then follows the latency of clients' requests.
  bool adapts() const { return !chosen && busy == default_busy; }
  friend bool operator==(const RecoveryRates&, const RecoveryRates&) = default;
  static void fields(auto& r, auto& f) { f(r.busy, r.idle); }
  static void tagged_fields(auto& r, auto& f) { f.at(3)(r.chosen); }
};

}  // namespace sd::cluster
