// Requests of the client port about mirrors (docs/design/mirror.md). Unless a comment says otherwise, the reply is
// Success. The traits are those of protection_protocol.hpp, and `from_peer`, which admits a mirror key.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/base/payload.hpp"
#include "core/wire/values.hpp"

namespace sd::client {

// --- From operators

// Creates a mirror, with this cluster as its primary, or changes one. Empty members keep their value or default. The
// secondary appears at the first contact under the same name; it needs a remote of its own before it can send.
struct MirrorSet {
  static constexpr std::uint32_t number = 1400;
  static constexpr bool needs_current_state = true;
  std::string name;
  bool create = false;
  std::vector<std::string> vdis = {};           // all members, or ...
  std::string group = {};                       // ... the group to follow; only on the primary
  std::string remote = {};                      // selects the key files; see access::valid_name
  std::vector<std::string> addresses = {};      // of the remote's client ports; only the agent's driver parses them
  std::optional<std::uint32_t> every_s = {};    // default 300
  std::optional<std::uint32_t> max_lag_s = {};  // default 0: three intervals, and at least a minute
  std::optional<std::uint64_t> rate = {};       // bytes per second; default 0: no limit
  std::optional<bool> paused = {};
  bool forget_peer = false;   // accept a key of another name; a primary also accepts a new or rebuilt remote cluster
  bool recheck_peer = false;  // the peer's role is unknown until the next contact
  std::optional<std::uint32_t> verify_every_s = {};  // the period of the verification; default 30 days
  static void fields(auto& s, auto&& f) {
    f(s.name, s.create, s.vdis, s.group, s.remote, s.addresses, s.every_s, s.max_lag_s, s.rate, s.paused, s.forget_peer,
      s.recheck_peer);
  }
  static void tagged_fields(auto& s, auto& f) { f.at(13)(s.verify_every_s); }
};

// Takes a snapshot as soon as the previous one is sent. To wait for it, read MirrorEntry::wanted_serial after this
// request, and poll until MirrorEntry::serial is at least that. With release 0.2.0, read `next_serial` before instead.
struct MirrorSync {
  static constexpr std::uint32_t number = 1401;
  static constexpr bool needs_current_state = true;
  std::string name;
  bool restart = false;  // abort the transfer in progress
  bool verify = false;   // the transfer also compares all data
  static void fields(auto& s, auto&& f) { f(s.name, s.restart); }
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.verify); }
};

// Makes the VDIs writable; does nothing on a primary. Needs `force` unless MirrorEntry::promotable, so also to undo a
// demotion. -> Data(MirrorEntry), whose snapshot_s and lag_s tell how old a former secondary's data are.
struct MirrorPromote {
  static constexpr std::uint32_t number = 1402;
  static constexpr bool needs_current_state = true;
  std::string name;
  bool force = false;
  static void fields(auto& s, auto&& f) { f(s.name, s.force); }
};

// Makes the VDIs read-only and takes the final snapshot. The role is "demoting" until the peer has that, and then
// "secondary". A retry does nothing.
struct MirrorDemote {
  static constexpr std::uint32_t number = 1403;
  static constexpr bool needs_current_state = true;
  std::string name;
  // Become the secondary at once: the VDIs' state goes to the trash, and they return to MirrorEntry::serial.
  bool discard = false;
  bool verify = false;  // as in MirrorSync
  static void fields(auto& s, auto&& f) { f(s.name, s.discard); }
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.verify); }
};

// On this side only. The VDIs stay and are writable, which needs `force` if they were not.
struct MirrorDelete {
  static constexpr std::uint32_t number = 1404;
  static constexpr bool needs_current_state = true;
  std::string name;
  bool force = false;
  static void fields(auto& s, auto&& f) { f(s.name, s.force); }
};

struct MirrorList {  // -> Data(MirrorPage)
  static constexpr std::uint32_t number = 1405;
  static constexpr bool needs_current_state = true, observes = true;
  std::string name = {};  // only this one, which must exist; empty: all
  static void fields(auto& s, auto&& f) { f(s.name); }
};

struct MirrorEntry {
  std::string name;
  std::string role;   // primary, demoting or secondary
  std::string state;  // the first that applies: split-brain, no-remote, paused, error, syncing, promotable, idle
  std::vector<std::string> vdis;
  std::string group, remote;
  std::vector<std::string> addresses;
  std::uint64_t peer_cluster = 0;  // its uuid; 0: no contact yet
  std::uint32_t every_s = 0, max_lag_s = 0;
  std::uint64_t rate = 0;
  bool paused = false;
  bool split = false;       // both sides were promoted
  bool promotable = false;  // without force
  // The newest snapshot that the secondary is known to have, as VDI@tag on both sides; 0 and empty: none.
  std::uint64_t serial = 0, snapshot_s = 0;
  std::string tag;
  std::uint64_t next_serial = 0;
  std::uint64_t lag_s = 0;  // the age of that snapshot, or else of the mirror
  bool lagging = false;
  std::uint64_t done_objects = 0, total_objects = 0;  // of the transfer in progress
  std::uint64_t transfers = 0;                        // completed
  // Of the last one: the blocks that differed, and the frames of its requests, without attempts that failed.
  std::uint64_t changed_bytes = 0, sent_bytes = 0;
  std::string error;  // why it makes no progress; empty once it does
  std::uint32_t verify_every_s = 0;
  std::uint64_t verified_s = 0;      // when this side last finished comparing all data; 0: never
  std::vector<std::string> damaged;  // VDIs that may have lost blocks on this cluster
  std::vector<std::string> unsent;   // members, or VDIs being received, that the snapshot lacks
  std::uint64_t wanted_serial = 0;   // of the newest snapshot that was taken or requested
  static void fields(auto& s, auto&& f) {
    f(s.name, s.role, s.state, s.vdis, s.group, s.remote, s.addresses, s.peer_cluster, s.every_s, s.max_lag_s, s.rate,
      s.paused, s.split, s.promotable, s.serial, s.snapshot_s, s.tag, s.next_serial, s.lag_s, s.lagging, s.done_objects,
      s.total_objects, s.transfers, s.changed_bytes, s.sent_bytes, s.error);
  }
  static void tagged_fields(auto& s, auto& f) {
    f.at(27)(s.verify_every_s, s.verified_s, s.damaged, s.unsent, s.wanted_serial);
  }
};
struct MirrorPage {
  std::vector<MirrorEntry> mirrors;  // by name
  static void fields(auto& s, auto&& f) { f(s.mirrors); }
};

// --- From an agent to its own node. Records here and below are packed: see mirror_wire.hpp.

struct MirrorJobs {  // -> Data(MirrorJobList), which is empty unless the node runs jobs
  static constexpr std::uint32_t number = 1410;
  static void fields(auto&, auto&&) {}
};

struct MirrorReport {  // -> Data(MirrorPlan)
  static constexpr std::uint32_t number = 1411;
  wire::Bytes report;  // cluster::ReportMirror
  static void fields(auto& s, auto&& f) { f(s.report); }
};

// Fails if what the transfer has read may be older than the secondary's data. -> Success
struct MirrorConfirm {
  static constexpr std::uint32_t number = 1674;
  static constexpr bool needs_current_state = true;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};

// The blocks of objects [first, end) in which a snapshot may differ from `base`, or from zeros. -> Data(ChangePage)
struct MirrorChanges {
  static constexpr std::uint32_t number = 1412;
  std::string name, base = {};
  std::uint64_t first = 0, end = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.base, s.first, s.end); }
};

// The contents of a snapshot in the piece at `offset`. Its VDI takes those blocks that it has lost and has not changed
// since. From repairs_level on.
struct MirrorRefill {
  static constexpr std::uint32_t number = 1413;
  std::string snapshot;
  std::uint64_t offset = 0;
  std::uint32_t blocks = 0;  // a bit for each that is valid
  Payload data = {};         // limits::piece_size bytes
  static void fields(auto& s, auto&& f) { f(s.snapshot, s.offset, s.blocks); }
};

// --- From an agent to the other cluster

struct MirrorHello {  // -> Data(cluster::MirrorView)
  static constexpr std::uint32_t number = 1420;
  static constexpr bool needs_current_state = true, from_peer = true;
  wire::Bytes view;  // cluster::MirrorView
  static void fields(auto& s, auto&& f) { f(s.view); }
};

struct MirrorBegin {  // -> Data(MirrorTicket)
  static constexpr std::uint32_t number = 1421;
  static constexpr bool from_peer = true;
  Payload data = {};  // cluster::MirrorManifest
  static void fields(auto&, auto&&) {}
};

// Changes extents of one object of a staging VDI.
struct MirrorWrite {
  static constexpr std::uint32_t number = 1422;
  static constexpr bool from_peer = true;
  std::uint64_t ticket = 0, object = 0;  // numbered as in cluster::MirrorProgress
  std::uint8_t extents = 0;
  Payload data = {};  // the bytes of the extents that are not zeros, then each MirrorExtent
  static void fields(auto& s, auto&& f) { f(s.ticket, s.object, s.extents); }
};

// Flushes the staging VDI that has this object.
struct MirrorFlush {
  static constexpr std::uint32_t number = 1423;
  static constexpr bool from_peer = true;
  std::uint64_t ticket = 0, object = 0;
  static void fields(auto& s, auto&& f) { f(s.ticket, s.object); }
};

struct MirrorDigest {  // -> Data(the mirror_digest of the object, as read back)
  static constexpr std::uint32_t number = 1424;
  static constexpr bool from_peer = true;
  std::uint64_t ticket = 0, object = 0;
  static void fields(auto& s, auto&& f) { f(s.ticket, s.object); }
};

struct MirrorAdvance {  // -> Data(cluster::MirrorView); see cluster::AdvanceTransfer
  static constexpr std::uint32_t number = 1425;
  static constexpr bool from_peer = true;
  std::uint64_t ticket = 0, objects = 0, changed_bytes = 0, sent_bytes = 0;
  static void fields(auto& s, auto&& f) { f(s.ticket, s.objects, s.changed_bytes, s.sent_bytes); }
};

// --- Likewise, from repairs_level on. An agent sends the others only after this one has succeeded.

// What the transfer must verify or send again. -> Data(MirrorTarget)
struct MirrorRepairs {
  static constexpr std::uint32_t number = 1426;
  static constexpr bool from_peer = true;
  std::uint64_t ticket = 0;
  static void fields(auto& s, auto&& f) { f(s.ticket); }
};

// As MirrorChanges without a base, for `count` objects of one staging VDI.
struct MirrorStored {
  static constexpr std::uint32_t number = 1427;
  static constexpr bool from_peer = true;
  std::uint64_t ticket = 0, object = 0, count = 0;
  static void fields(auto& s, auto&& f) { f(s.ticket, s.object, s.count); }
};

// A MirrorWrite that is refused if it was damaged on the way. No later digest covers the blocks that it could hit.
struct MirrorCheckedWrite {
  static constexpr std::uint32_t number = 1428;
  static constexpr bool from_peer = true;
  std::uint64_t ticket = 0, object = 0;
  std::uint8_t extents = 0;
  std::uint64_t checksum = 0;  // mirror_checksum
  Payload data = {};
  static void fields(auto& s, auto&& f) { f(s.ticket, s.object, s.extents, s.checksum); }
};

struct MirrorDigestBlocks {  // -> Data(the mirror_digest of these blocks, concatenated)
  static constexpr std::uint32_t number = 1429;
  static constexpr bool from_peer = true;
  std::uint64_t ticket = 0, object = 0;
  wire::Bytes blocks = {};  // see pack_blocks
  static void fields(auto& s, auto&& f) { f(s.ticket, s.object, s.blocks); }
};

struct MirrorSeed {  // -> Data(MirrorTarget); see cluster::SeedTransfer
  static constexpr std::uint32_t number = 1431;
  static constexpr bool from_peer = true;
  std::uint64_t ticket = 0, object = 0;
  std::string like = {};
  static void fields(auto& s, auto&& f) { f(s.ticket, s.object, s.like); }
};

struct MirrorBlockDigests {  // -> Data(the mirror_digest of each block of the object)
  static constexpr std::uint32_t number = 1432;
  static constexpr bool from_peer = true;
  std::uint64_t ticket = 0, object = 0;
  static void fields(auto& s, auto&& f) { f(s.ticket, s.object); }
};

struct MirrorRead {  // -> Data(the bytes, then their mirror_digest)
  static constexpr std::uint32_t number = 1433;
  static constexpr bool from_peer = true;
  std::uint64_t ticket = 0, object = 0;
  std::uint32_t offset = 0, length = 0;  // at most limits::piece_size
  static void fields(auto& s, auto&& f) { f(s.ticket, s.object, s.offset, s.length); }
};

// Trims a whole object. Until the next MirrorAdvance the transfer cannot be resumed: see cluster::EraseInTransfer.
struct MirrorErase {
  static constexpr std::uint32_t number = 1430;
  static constexpr bool from_peer = true;
  std::uint64_t ticket = 0, object = 0;
  static void fields(auto& s, auto&& f) { f(s.ticket, s.object); }
};

}  // namespace sd::client
