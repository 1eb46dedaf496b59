// Mirrors to another cluster: the record that each side keeps, and its commands. See docs/design/mirror.md.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "core/access/rules.hpp"
#include "core/cluster/clock.hpp"
#include "core/cluster/groups.hpp"

namespace sd::cluster {

inline constexpr std::size_t max_mirrors = 1024;
inline constexpr std::size_t max_mirror_cuts = 8;  // three suffice unless operators intervene while the link is down
inline constexpr std::size_t max_mirror_addresses = 16;
inline constexpr std::size_t max_mirror_error = 1024;
inline constexpr std::size_t max_mirror_manifest = limits::max_command - 1024;
inline constexpr std::uint64_t min_mirror_rate = limits::block_size;

// Of the tags of a mirror's snapshots and the names of its staging VDIs. No client can create such a name.
inline constexpr std::string_view mirror_prefix = ".mirror/";
inline std::string mirror_tag(std::uint64_t serial) { return std::string(mirror_prefix) + std::to_string(serial); }
inline bool is_staging(const Vdi& vdi) { return vdi.name.starts_with(mirror_prefix); }

enum class MirrorRole : std::uint8_t {
  primary,    // writable; sends
  demoting,   // read-only; sends until the peer has the final cut
  secondary,  // read-only; receives
};

struct MirrorPolicy {
  std::uint32_t every_s = 300;
  std::uint32_t max_lag_s = 0;  // 0: three intervals, and at least a minute
  std::uint64_t rate = 0;       // bytes per second; 0: no limit
  friend bool operator==(const MirrorPolicy&, const MirrorPolicy&) = default;
  static void fields(auto& p, auto& f) { f(p.every_s, p.max_lag_s, p.rate); }
};

struct MirrorRemote {
  std::string name = {};  // selects the key files; empty: there is no remote
  std::vector<VdiName> addresses = {};
  friend bool operator==(const MirrorRemote&, const MirrorRemote&) = default;
  static void fields(auto& r, auto& f) {
    f.text(r.name, access::max_name);
    f.list(r.addresses, max_mirror_addresses);
  }
};

// Of a transfer. Objects are numbered through all VDIs of its manifest.
struct MirrorProgress {
  std::uint64_t objects = 0;  // those before this one are durable and verified
  std::uint64_t changed_bytes = 0, sent_bytes = 0;
  friend bool operator==(const MirrorProgress&, const MirrorProgress&) = default;
  static void fields(auto& p, auto& f) { f(p.objects, p.changed_bytes, p.sent_bytes); }
};

// What one side tells the other about itself. Members are as in Mirror.
struct MirrorView {
  std::string name = {};
  std::uint64_t id = 0;
  std::uint64_t cluster = 0, term = 0;
  std::uint64_t peer_cluster = 0, peer_term = 0;  // the receiver's, as far as the sender knows
  MirrorRole role = MirrorRole::secondary;
  // Of a side that sends:
  bool odd_serials = false;
  MirrorPolicy policy = {};
  std::string error = {};
  // Of a secondary:
  std::vector<std::uint64_t> cuts = {};
  std::uint64_t receiving = 0, received_objects = 0;  // serial and progress of its transfer
  MirrorProgress last = {};
  friend bool operator==(const MirrorView&, const MirrorView&) = default;
  static void fields(auto& v, auto& f) {
    f.text(v.name, limits::max_vdi_name);
    f(v.id, v.cluster, v.term, v.peer_cluster, v.peer_term);
    f.choice(v.role, MirrorRole::secondary);
    if (v.role == MirrorRole::secondary) {
      f.list(v.cuts, max_mirror_cuts);
      f(v.receiving, v.received_objects, v.last);
    } else {
      if constexpr (requires { f.at(12); }) f.at(12);  // in a tagged record the roles share no number
      f(v.odd_serials, v.policy);
      f.text(v.error, max_mirror_error);
    }
  }
};

struct MirroredVdi {
  std::string name = {};
  std::uint64_t size = 0;
  std::uint8_t copies = 0, policy = 0;
  bool incremental = false;  // starts from its snapshot in the base cut, not from zeros
  bool has_acl = false;
  access::DiskList acl = {};
  std::vector<std::pair<VdiName, AttributeValue>> attributes = {};
  VdiName pool = {};
  std::uint64_t objects() const { return (size + limits::object_size - 1) / limits::object_size; }
  static void fields(auto& v, auto& f) {
    f.text(v.name, limits::max_vdi_name);
    f(v.size, v.copies, v.policy, v.incremental, v.has_acl, v.acl, v.pool);
    f.list(v.attributes, limits::max_attributes);
  }
};

// Describes a cut to the secondary.
struct MirrorManifest {
  VdiName mirror = {}, group = {};
  std::uint64_t id = 0, term = 0;      // of the sender's Mirror
  std::uint64_t serial = 0, base = 0;  // 0: none
  std::uint64_t taken_s = 0;
  bool is_final = false;  // the cut of a demotion
  std::vector<MirroredVdi> vdis = {};
  std::uint64_t objects() const;
  static void fields(auto& m, auto& f) {
    f(m.mirror, m.group, m.id, m.term, m.serial, m.base, m.taken_s, m.is_final);
    f.list(m.vdis, max_group_members);
  }
};

// The snapshots MEMBER@mirror_tag(serial). Equal serials mean equal contents on both sides.
struct MirrorCut {
  std::uint64_t serial = 0;
  Clock at = {};        // wall time of the side that took it; our uptime when we took it or first heard of it
  bool unsent = false;  // to be sent; the peer may have it already
  static void fields(auto& c, auto& f) { f(c.serial, c.at, c.unsent); }
};

struct MirrorTransfer {
  std::uint64_t ticket = 0;  // of the latest attempt; 0: there is no transfer
  std::uint64_t index = 0;   // log index of its start
  Clock since = {};
  MirrorManifest manifest = {};
  MirrorProgress progress = {};
  std::string staging_name(std::size_t vdi) const { return mirror_tag(index) + "-" + std::to_string(vdi); }
  static void fields(auto& t, auto& f) { f(t.ticket, t.index, t.since, t.manifest, t.progress); }
};

struct Mirror {
  std::string name;
  std::uint64_t id = 0;  // random, the same on both sides, and shown to nobody else
  MirrorRole role = MirrorRole::primary;
  std::uint64_t term = 0;  // grows by 2 when an operator changes the role, and by 1 when a demotion completes
  Group vdis;              // all exist; with a name, a primary follows that group at each cut
  MirrorPolicy policy;
  MirrorRemote remote;
  bool paused = false;

  std::vector<MirrorCut> cuts;    // oldest first
  std::uint64_t current = 0;      // the cut that the secondary has, as far as this side knows; 0: none
  std::uint64_t next_serial = 1;  // above all of `cuts`; odd on one side and even on the other
  bool cut_wanted = false;        // without waiting for the interval
  Clock created;

  MirrorView peer;          // the latest; peer.cluster is 0 before the first contact
  bool peer_heard = false;  // since `term` last changed
  VdiName peer_key;         // the only mirror key that may use this mirror; empty: the first that knows `id`

  MirrorTransfer transfer;       // of a secondary
  std::uint64_t min_serial = 0;  // transfers of earlier cuts are refused
  bool promotable = false;       // a secondary has the final cut of a demoted peer

  MirrorProgress last;  // of the last complete transfer
  std::uint64_t transfers = 0;
  std::string error;

  bool sends() const { return role != MirrorRole::secondary; }
  bool split() const { return sends() && peer_heard && peer.role != MirrorRole::secondary; }
  static void fields(auto& m, auto& f) {
    f.text(m.name, limits::max_vdi_name);
    f.choice(m.role, MirrorRole::secondary);
    f(m.id, m.term, m.vdis, m.policy, m.remote, m.paused);
    f.list(m.cuts, max_mirror_cuts);
    f(m.current, m.next_serial, m.cut_wanted, m.created, m.peer, m.peer_heard, m.peer_key);
    f(m.transfer, m.min_serial, m.promotable, m.last, m.transfers);
    f.text(m.error, max_mirror_error);
  }
};

struct Mirrors {
  std::map<std::string, Mirror> by_name;
  bool empty() const { return by_name.empty(); }
  static void fields(auto& m, auto& f) { f.values(m.by_name, max_mirrors, &Mirror::name); }
};

// --- Commands of operators. core/api/mirror_protocol.hpp describes their effects.

struct SetMirror {
  VdiName name;
  std::uint64_t new_id = 0;  // 0: it exists
  Group vdis = {};           // a group's name, or members; neither: no change
  MirrorPolicy policy = {};
  MirrorRemote remote = {};
  bool paused = false, forget_peer = false, recheck_peer = false;
  static void fields(auto& c, auto& f) {
    f(c.name, c.new_id, c.vdis, c.policy, c.remote, c.paused, c.forget_peer, c.recheck_peer);
  }
};

struct ControlMirror {
  enum class Action : std::uint8_t { sync, promote, demote, remove };
  VdiName name;
  Action action = Action::sync;
  bool force = false;  // of sync: restart; of demote: discard
  static void fields(auto& c, auto& f) {
    f(c.name, c.force);
    f.choice(c.action, Action::remove);
  }
};

// --- Commands of agents. `key` is the name of the sender's mirror key, and empty for an admin.

// The peer's agent has made contact. The first contact creates the secondary.
struct GreetMirror {
  MirrorView peer;
  VdiName key = {};
  static void fields(auto& c, auto& f) { f(c.peer, c.key); }
};

// This cluster's agent has a reply from the peer, or has failed.
struct ReportMirror {
  VdiName name;
  std::uint64_t id = 0, term = 0;
  MirrorView peer = {};  // ignored with an error
  std::string error = {};
  static void fields(auto& c, auto& f) {
    f(c.name, c.id, c.term, c.peer);
    f.text(c.error, max_mirror_error);
  }
};

// Starts a transfer, or resumes it under a new ticket.
struct BeginTransfer {
  MirrorManifest manifest;
  std::uint64_t ticket = 0;
  VdiName key = {};
  static void fields(auto& c, auto& f) { f(c.manifest, c.ticket, c.key); }
};

// Records progress. After the last object it switches all VDIs to the new cut.
struct AdvanceTransfer {
  VdiName name;
  std::uint64_t ticket = 0;
  MirrorProgress progress = {};
  static void fields(auto& c, auto& f) { f(c.name, c.ticket, c.progress); }
};

struct Result;
Objection objection(const State& state, const SetMirror& set);
Objection objection(const State& state, const ControlMirror& control);
Objection objection(const State& state, const GreetMirror& greet);
Objection objection(const State& state, const ReportMirror& report);
Objection objection(const State& state, const BeginTransfer& begin);
Objection objection(const State& state, const AdvanceTransfer& advance);
Result perform(State& state, std::uint64_t index, const SetMirror& set);
Result perform(State& state, std::uint64_t index, const ControlMirror& control);
Result perform(State& state, std::uint64_t index, const GreetMirror& greet);
Result perform(State& state, std::uint64_t index, const ReportMirror& report);
Result perform(State& state, std::uint64_t index, const BeginTransfer& begin);
Result perform(State& state, std::uint64_t index, const AdvanceTransfer& advance);

// Whether a Tick with this clock would take a cut, and taking it.
bool mirrors_due(const State& state, const Clock& now);
void run_mirrors(State& state, std::uint64_t index);
// Part of change_objection.
Objection mirror_objection(const State& state, const Vdi& vdi, Change change);
// Whether an agent has anything to do.
bool has_mirror_jobs(const State& state);
// The invariants of the records: their VDIs exist, and are read-only unless they are primary.
bool mirrors_are_consistent(const State& state);

}  // namespace sd::cluster
