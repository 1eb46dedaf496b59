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
inline constexpr std::uint32_t default_verify_every_s = 30 * 86'400, max_verify_every_s = 366 * 86'400;

// Of the tags of a mirror's snapshots and the names of its staging VDIs. No client can create such a name.
inline constexpr std::string_view mirror_prefix = ".mirror/";
inline std::string mirror_tag(std::uint64_t serial) { return std::string(mirror_prefix) + std::to_string(serial); }
inline bool is_staging(const Vdi& vdi) { return vdi.name.starts_with(mirror_prefix); }
// Whether the entry receives a transfer that must leave the last free space to guests (core/space/fullness.hpp).
bool spares_reserve(const State& state, Vid vid);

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

// Objects of a mirror's VDIs in which this cluster has met lost blocks.
struct MirrorDamage {
  static constexpr std::size_t max_objects = 64;
  static constexpr std::uint32_t index = UINT32_MAX;  // stands for the VDI's index, which only a full copy replaces
  using Object = std::pair<VdiName, std::uint32_t>;
  std::vector<Object> objects = {};
  bool anywhere = false;  // there are more, or their places are unknown
  bool empty() const { return objects.empty() && !anywhere; }
  bool covers(const Object& object) const;
  bool has_index() const;
  void add(const Object& object);
  void add(const MirrorDamage& other);
  static void fields(auto& d, auto& f) {
    f.list(d.objects, max_objects);
    f(d.anywhere);
  }
};

// A part of the objects of a cut, from `from / of` to `to / of` of them.
struct MirrorSpan {
  std::uint32_t from = 0, to = 0, of = 0;  // 0: none
  bool is_whole() const { return of != 0 && from == 0 && to == of; }
  static void fields(auto& s, auto& f) {
    f(s.from, s.to, s.of);
    f.demand(s.from <= s.to && s.to <= s.of && s.of <= max_verify_every_s);
  }
};

// The snapshots MEMBER@mirror_tag(serial). Equal serials mean equal contents on both sides.
struct MirrorCut {
  std::uint64_t serial = 0;
  Clock at = {};             // wall time of the side that took it; our uptime when we took it or first heard of it
  bool unsent = false;       // to be sent; the peer may have it already
  MirrorSpan verifies = {};  // its transfer compares these objects, changed or not
  static void fields(auto& c, auto& f) { f(c.serial, c.at, c.unsent); }
  static void tagged_fields(auto& c, auto& f) { f.at(4)(c.verifies); }
};

struct MirrorTransfer {
  std::uint64_t ticket = 0;  // of the latest attempt; 0: there is no transfer
  std::uint64_t index = 0;   // log index of its start
  Clock since = {};
  MirrorManifest manifest = {};
  MirrorProgress progress = {};
  bool repairs = false;            // its agent was told of Mirror::checking before any progress
  bool erased = false;             // see EraseInTransfer
  std::uint64_t seeded_until = 0;  // the end of the last VDI that began as a clone: see SeedTransfer
  std::string staging_name(std::size_t vdi) const { return mirror_tag(index) + "-" + std::to_string(vdi); }
  static void fields(auto& t, auto& f) { f(t.ticket, t.index, t.since, t.manifest, t.progress); }
  static void tagged_fields(auto& t, auto& f) { f.at(6)(t.repairs, t.erased, t.seeded_until); }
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

  std::uint32_t verify_every_s = 0;  // 0: default_verify_every_s
  std::uint32_t verify_at_s = 0;     // how far the current pass has come, in that period
  std::uint64_t verified_s = 0;      // wall time at which the last pass ended
  bool verify_wanted = false;        // the next cut verifies everything
  // A transfer begins by moving `damage` to `checking`, and ends by clearing that. Later damage thus stays.
  MirrorDamage damage, checking;

  std::uint32_t verify_period_s() const { return verify_every_s != 0 ? verify_every_s : default_verify_every_s; }
  bool is_damaged() const { return !damage.empty() || !checking.empty(); }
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
  static void tagged_fields(auto& m, auto& f) {
    f.at(30)(m.verify_every_s, m.verify_at_s, m.verified_s, m.verify_wanted, m.damage, m.checking);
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
  std::uint32_t verify_every_s = 0;  // 0: no change
  static void fields(auto& c, auto& f) {
    f(c.name, c.new_id, c.vdis, c.policy, c.remote, c.paused, c.forget_peer, c.recheck_peer);
  }
  static void tagged_fields(auto& c, auto& f) { f.at(9)(c.verify_every_s); }
};

struct ControlMirror {
  enum class Action : std::uint8_t { sync, promote, demote, remove };
  VdiName name;
  Action action = Action::sync;
  bool force = false;  // of sync: restart; of demote: discard
  bool verify = false;
  static void fields(auto& c, auto& f) {
    f(c.name, c.force);
    f.choice(c.action, Action::remove);
  }
  static void tagged_fields(auto& c, auto& f) { f.at(4)(c.verify); }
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

// The transfer takes on the known damage, unless it has made progress already.
struct BeginRepairs {
  VdiName name;
  std::uint64_t ticket = 0;
  static void fields(auto& c, auto& f) { f(c.name, c.ticket); }
};

// The agent is about to trim an object and write it again. Unlike a write, that trim would be harmful if it came late,
// or if the writes did not follow. So until the next AdvanceTransfer, another attempt starts with new staging VDIs.
struct EraseInTransfer {
  VdiName name;
  std::uint64_t ticket = 0;
  static void fields(auto& c, auto& f) { f(c.name, c.ticket); }
};

// The staging VDI at which the transfer stands begins again, as a clone of a similar VDI instead of empty. It does
// nothing unless `like` is earlier in the transfer, or a copy of the same peer.
struct SeedTransfer {
  VdiName name;
  std::uint64_t ticket = 0, object = 0;  // the first one of that VDI
  VdiName like = {};
  static void fields(auto& c, auto& f) { f(c.name, c.ticket, c.object, c.like); }
};

// --- From any node

// An object has lost blocks. The mirrors whose VDIs may read it take note.
struct NoteDamage {
  std::uint64_t oid = 0;
  static void fields(auto& c, auto& f) { f(c.oid); }
};
bool has_effect(const State& state, const NoteDamage& note);
// Whether a VDI of the mirror, or of its transfer, may share data of this entry.
bool may_read_from(const State& state, const Mirror& mirror, Vid entry);
// A member of a sending mirror that may have older data than the secondary, so nothing is sent. Null: none.
const Vdi* holds_mirror(const State& state, const Mirror& mirror);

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
Result perform(State& state, std::uint64_t index, const BeginRepairs& begin);
Result perform(State& state, std::uint64_t index, const EraseInTransfer& erase);
Result perform(State& state, std::uint64_t index, const NoteDamage& note);
Result perform(State& state, std::uint64_t index, const SeedTransfer& seed);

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
