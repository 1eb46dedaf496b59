// What nodes say to each other, and its bytes.
//
// A frame is a fixed header, a variable header (the message) and a payload (bulk data, sent and received without
// copying):
//
//   u32 magic "SDP2"  u8 level  u8 type  u8 oldest  u8 newest  u32 header length  u32 payload length
//   u32 CRC-32C of the payload  u32 CRC-32C of the message header  u32 CRC-32C of the 24 bytes before
//                                                                                  (28 bytes, little-endian)
//
// The fixed header has a checksum of its own because its lengths decide where the next frame begins: a flipped bit
// there would otherwise swallow everything that follows, in silence.
//
// `level` is that of the message's format (core/base/level.hpp). A Hello alone is the same at every level, so that two
// releases can tell each other why they do not fit: its `level` is that of the sender's cluster, and `oldest` and
// `newest` say what the sender can do.
//
// From parts_level on, a large frame travels in parts, so that control messages can pass it. A part is a fixed header
// of type 255 whose payload is the next bytes of that frame. Its own payload CRC is 0: the frame inside has one.
//
// A connection carries frames one way: each node dials every node it has something to say to, and its first frame is a
// Hello. Messages may be lost (with a connection) or repeated (by a sender that got no answer); every receiver copes
// with both.
#pragma once
#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <type_traits>
#include <variant>
#include <vector>

#include "core/access/principal.hpp"
#include "core/base/ids.hpp"
#include "core/base/level.hpp"
#include "core/base/limits.hpp"
#include "core/base/node_labels.hpp"
#include "core/base/payload.hpp"
#include "core/base/recent_writes.hpp"
#include "core/base/redundancy.hpp"
#include "core/base/status.hpp"
#include "core/base/time.hpp"
#include "core/peer/recovery_messages.hpp"
#include "core/peer/retry_messages.hpp"

namespace sd::peer {

inline constexpr std::uint32_t frame_magic = 0x32504453;
inline constexpr std::size_t frame_header_size = 28;

// First on every connection. A node that has not yet joined says group 0. Its fields never change.
inline constexpr std::size_t max_earlier_incarnations = 16;
struct Hello {
  std::uint64_t group = 0;  // the Raft group, drawn when the cluster was founded
  // an operator, who had lost the majority for good, replaced this one by `group`; 0: none
  std::uint64_t replaced_group = 0;
  NodeId node = 0;
  Incarnation incarnation = 0;
  Endpoint address;  // where the sender can be reached
  // incarnations that the sender's disk has seen before, at most max_earlier_incarnations; see
  // core/peer/introduction.hpp
  std::vector<Incarnation> earlier;
  access::Binding channel = {};  // the one that this was said on; nothing if it is plain
  // In the fixed header: the cluster's level, as far as the sender has applied the log, and what the sender can do.
  Level level = first_level;
  Levels can = {};

  static void fields(auto& m, auto& f) {
    f(m.group, m.replaced_group, m.node, m.incarnation, m.address);
    f.list(m.earlier, max_earlier_incarnations);
    f(m.channel);
  }
};

// A Raft message, already encoded by core/raft, and whom it is for: at its address there may be another node by now.
struct RaftFrame {
  NodeId to = 0;
  std::string bytes;

  static void fields(auto& m, auto& f) {
    f(m.to);
    f.rest(m.bytes);
  }
};

// "Make me a member." Any member passes it on to the leader, at most once.
struct JoinRequest {
  NodeId id = 0;
  Incarnation incarnation = 0;
  Endpoint address;
  std::uint32_t zone = 0;
  std::uint16_t vnodes = 0;
  bool witness = false;
  bool relayed = false;
  std::uint64_t durable = 0;         // its cluster log is on its disk up to this entry
  std::vector<Incarnation> earlier;  // as in Hello
  bool has_keys = false;             // see cluster::Member
  Level newest = first_level;        // likewise
  bool has_labels = false;           // false if the sender did not know yet that the cluster is at pools_level
  LabelOptions labels = {};

  static void fields(auto& m, auto& f) {
    f(m.id, m.incarnation, m.address, m.zone, m.vnodes, m.witness, m.relayed, m.durable);
    f.list(m.earlier, max_earlier_incarnations);
    f(m.has_keys);
    if (f.level >= pools_level) f(m.has_labels, m.labels);
    f.last(m.newest, first_level);
  }
};

// "The last incarnation of yours that I know of is this one." To a node that did not name it among its earlier ones; at
// its address there may be another node by now, with an empty disk.
struct KnownIncarnation {
  NodeId to = 0;
  Incarnation incarnation = 0;

  static void fields(auto& m, auto& f) { f(m.to, m.incarnation); }
};

// To a leader, from a member that has lost its cluster log and ignores Raft until it gets the reply.
struct LogLost {
  Incarnation incarnation = 0;

  static void fields(auto& m, auto& f) { f(m.incarnation); }
};

// The reply: the member is no voter, and the leader of this term counts on nothing that it acknowledged.
struct LogWrittenOff {
  Incarnation incarnation = 0;  // as in the request
  std::uint64_t group = 0, term = 0, committed = 0;

  static void fields(auto& m, auto& f) { f(m.incarnation, m.group, m.term, m.committed); }
};

// The other reply: the node was removed for good, or a wrong seed has led it to this cluster.
struct NotAMember {
  Incarnation incarnation = 0;  // as in the request

  static void fields(auto& m, auto& f) { f(m.incarnation); }
};

// To a node of the group that a forced recovery has replaced: the new log continues the old one from this entry. From
// disasters_level on.
struct LogReplaced {
  std::uint64_t term = 0, index = 0;

  static void fields(auto& m, auto& f) { f(m.term, m.index); }
};

// Renews the sender's lease; `sent` is the sender's clock and comes back in the grant. Reports on the way: all disks
// that the sender owned as of log index `recovered` are redundant in the epoch of then, and it holds no object any more
// of the deleted disks `purged` (at most max_purged of them).
inline constexpr std::size_t max_purged = 64;
struct LeaseRequest {
  Incarnation incarnation = 0;
  Time sent = 0;
  std::uint64_t recovered = 0;
  std::vector<Vid> purged;
  std::uint64_t applied = 0;             // of the log by the sender; from next_level on, and nobody looks at it
  std::uint64_t purged_at = UINT64_MAX;  // log index as of which `purged` holds; from purged_at_level on

  static void fields(auto& m, auto& f) {
    f(m.incarnation, m.sent, m.recovered);
    f.list(m.purged, max_purged);
    if (f.level >= purged_at_level) f(m.purged_at);
    if (f.level >= next_level) f(m.applied);
  }
};
// `committed`: of the leader's log when it answered. Who has applied so much knows all that was decided before `sent`.
struct LeaseGrant {
  Incarnation incarnation = 0;
  Time sent = 0;
  std::uint64_t committed = 0;

  static void fields(auto& m, auto& f) { f(m.incarnation, m.sent, m.committed); }
};

// A command for the leader to propose (encoded by core/cluster).
struct Propose {
  std::string command;

  static void fields(auto& m, auto& f) { f.rest(m.command); }
};

// The last field of a request and of its reply: the shard that made the request. Shard 0 adds no bytes.
void shard_field(auto& shard, auto& f) {
  if (f.level >= shards_level) f.last(shard, ShardIndex{0});
  f.demand(shard < max_shards);
}

inline constexpr std::size_t max_helpers = 32;
// Writes of a strip that a member holds and that may still be rolled back; as many as an owner sends at a time, and one
// by which it writes a decision down.
inline constexpr std::size_t max_pending = max_recent + 1;
// Who holds which strip of an erasure-coded object.
struct StripAt {
  NodeId member = 0;
  std::uint8_t strip = 0;
  friend bool operator==(const StripAt&, const StripAt&) = default;
  static void fields(auto& s, auto& f) { f(s.member, s.strip); }
};
inline constexpr std::uint8_t max_strips = 30;
inline constexpr std::size_t max_have = 2 * limits::blocks_per_chunk;
// Which machine of the asking node wants to know; comes back in the answer, which goes to that machine.
enum class Asker : std::uint8_t { owner, member, collector, purge, scrub, stop, salvage };  // the last is never sent

void note_field(auto& note, auto& f) {
  bool is_present = note.has_value();
  f(is_present);
  if constexpr (requires { note.reset(); }) note = is_present ? std::optional(note.value_or("")) : std::nullopt;
  if (is_present) f.text(*note, limits::max_object_note);
}

// From coded_blocks_level on, a read of a strip's `blocks` with this `length` is answered with StoreDone::contents.
inline constexpr std::uint32_t content_map_bytes = 2 * limits::blocks_per_object / 8;
// An owner's (or a re-synchronising member's) request about one object, and its answer. `generation` fences: see
// cluster::State.
struct ObjectRequest {
  enum class Op : std::uint8_t {
    write,  // payload at offset; version, previous; fua: durable before the answer
    zero,   // [offset, offset + length) reads as zeros afterwards
    read,   // answer: payload
    // answer: version, base, exists, incomplete; afterwards writes of a generation below version.generation are refused
    query,
    flush,  // everything this member acknowledged becomes durable (oid unused)
    // become equal to `source`, which holds `version`; damaged blocks of the source are looked for at `helpers`; if
    // that fails, `incomplete` in the answer says that the object was marked as no copy; `damaged`: the member's copy
    // is known to have damaged blocks
    pull,
    // from a member that pulls `version` and holds `previous`, which is `incomplete` if a pull of it stopped half-way:
    // answer: version, base, chunks to copy; fua: the copy here is durable by then
    fetch_info,
    // the chunk at `offset`, of nothing else than version `version`, or whatever there is if that is {0, 0}; answer:
    // payload holds its good blocks, `chunks` says which are allocated, `damaged` which of them are not in the payload,
    // `crcs` what those should be, `base` is the version of the chunk's last change
    fetch,
    remove,  // the object goes away (its VDI is deleted)
    // replace damaged blocks of [offset, offset + length) by what `helpers` have; answer: damaged if some stay so,
    // behind if the copy is incomplete; version, exists, `read`, and `chunks`: which of them hold blocks
    repair,
    collect,  // the object goes away if it is still at `version`, and is not being pulled; `strip` must stay
    // from a member to the owner: its copy is not whole, and nobody is making it so; or, with a `version`: that one of
    // an earlier generation is still pending, and in the way. No answer
    lost,
    // of a strip: pending writes up to `version` take effect, and, with `drop`, later ones of rounds before this one
    // go; answer: behind if the member was never at that version
    settle,
    // the objects of the VDI from `oid` on, at most `length`; the reply's payload is a Listing (listing.hpp). With
    // `incomplete`, objects without pending writes may be left out
    list,
    // From reserve_level on:
    // durably mark the copy incomplete, because writes after `version` will not reach it; `previous` is what the
    // replica reported; answer: behind if it has a complete copy by now
    exclude,
    // answer: ok if a pull of a whole object would be accepted now (oid unused). With `trims`, from
    // reserve_moves_level on: ok if half of the reserve is free
    space,
    // from an owner to a gateway: is a write or trim with a number up to that of `origin` still unanswered? Reply: busy
    // if so, else ok
    in_flight,
    // From retries_level on, likewise to a gateway, about the changes whose numbers are in `have`. Reply: `receipts`.
    show_receipts,
    keep_receipts,  // they are durably applied to this object
    // From ranges_level on, by a collector to the owner. Reply: ok if no object of an earlier generation can still get
    // its index entry, else busy
    unnamed,
    // From disasters_level on, to a replica: keep the copy as remains if `note` wants it. `version`: see
    // disks::SetAside::Order::settle_to
    set_aside,
  };
  std::uint64_t id = 0;
  Asker asker = Asker::owner;
  Op op{};
  Vid vid = 0;
  std::uint64_t generation = 0;
  Oid oid;
  Version version, previous;
  std::uint32_t offset = 0, length = 0;
  NodeId source = 0;
  // Of an erasure-coded object: which strip, from 1; 0: a copy, or (query) whichever strip the member holds. A write of
  // a strip stays pending until it is settled.
  std::uint8_t strip = 0;
  bool delta = false;           // write: the payload is to be added (XOR) to what the strip holds
  bool drop = false;            // settle
  Version settled;              // write, read: pending writes up to this one take effect first
  Redundancy redundancy;        // pull, repair
  std::vector<StripAt> strips;  // pull: those at `version`, which the strip is made of; repair: all that are known
  // fetch: two words for each block of the chunk: a fingerprint of what the sender holds; or nothing
  std::vector<std::uint64_t> have;
  bool background = false;      // pull, repair: nobody waits for it; throttled
  std::vector<NodeId> helpers;  // pull, repair: others that may hold good blocks, at most max_helpers
  Origin origin;                // write, zero: whose it is
  bool keep_reserve = false;    // pull: fails with no_space rather than use the space kept for guests' writes
  bool fua = false;
  bool incomplete = false;  // fetch_info
  // pull: the member's copy is damaged somewhere; write, of nothing: what the object held is lost, all of it
  bool damaged = false;
  bool blocks = false;   // read: which blocks of the object are allocated, a bit for each, in place of what they hold
  bool trims = false;    // write, zero: on behalf of a trim; see StoreCall::trims
  bool removes = false;  // set_aside: the original goes
  // A LossNote. write, zero: it replaces the object's. pull: the copy gets it instead of the source's
  std::optional<std::string> note;
  ShardIndex shard = 0;
  Payload payload;

  bool is_for_gateway() const { return op >= Op::in_flight && op <= Op::unnamed; }

  static void fields(auto& m, auto& f) {
    f(m.id);
    f.choice(m.asker, Asker::stop);
    static_assert(listing_level == trim_level && reserve_level == trim_level);
    static_assert(ranges_level == retries_level);
    f.choice(m.op, f.level >= disasters_level ? Op::set_aside
                   : f.level >= retries_level ? Op::unnamed
                   : f.level >= trim_level    ? Op::in_flight
                                              : Op::settle);
    f(m.vid, m.generation, m.oid, m.version, m.previous, m.offset, m.length, m.source, m.origin);
    f(m.fua, m.incomplete, m.damaged, m.blocks, m.background);
    f(m.strip, m.delta, m.drop, m.settled, m.redundancy.data, m.redundancy.parity);
    f.list(m.strips, max_helpers);
    f.list(m.helpers, max_helpers);
    f.list(m.have, max_have);
    if (f.level >= reserve_level) f(m.keep_reserve);
    if (f.level >= trim_level) f(m.trims);
    if (f.level >= disasters_level) f(m.removes);
    if (f.level >= disasters_level) note_field(m.note, f);
    shard_field(m.shard, f);
    // Ranges are within one object; whoever handles the request may rely on it.
    f.demand(m.offset <= limits::object_size && m.length <= limits::object_size - m.offset);
    f.demand(m.strip <= max_strips ||
             (m.oid.is_remains() && (m.op == Op::query || m.op == Op::fetch_info || m.op == Op::fetch)));
    f.demand(m.redundancy.data >= 1 && m.redundancy.data <= 15 && m.redundancy.parity <= 30);
    for (const StripAt& at : m.strips) f.demand(at.strip >= 1 && at.strip <= max_strips);
  }
};
// What a repair has seen, in blocks.
struct BlocksRead {
  std::uint16_t blocks = 0;    // allocated ones, each of which was read
  std::uint16_t damaged = 0;   // of those ...
  std::uint16_t repaired = 0;  // ... replaced by good ones
  std::uint16_t lost = 0;      // ... of which no member that was asked has a good one
  friend bool operator==(const BlocksRead&, const BlocksRead&) = default;
};
struct ObjectReply {
  std::uint64_t id = 0;
  Asker asker = Asker::owner;
  Vid vid = 0;
  Status status = Status::ok;
  std::uint64_t generation = 0;  // the request's, if it is the answering member's too; else 0
  Version version, base;
  std::uint64_t chunks = 0;
  bool exists = false;
  bool incomplete = false;    // list, from disasters_level on: a missing drive may have further objects
  bool full = false;          // this member is short of space
  bool lossy = false;         // query: see ObjectInfo
  std::uint32_t offset = 0;   // the request's
  std::uint16_t same = 0;     // fetch: blocks left out of the payload because the puller has them
  std::uint16_t damaged = 0;  // fetch
  std::vector<std::uint32_t> crcs;
  std::uint8_t strip = 0;        // the request's; query: which one is here
  std::vector<Version> pending;  // query: versions above `version` that can be settled or dropped, oldest first
  RecentWrites recent;           // query, fetch_info; of pending writes too
  BlocksRead read;               // repair
  // repair of a whole copy: equal for copies with equal contents, and hardly ever for others; 0: not known, since
  // blocks were damaged, or the copy changed meanwhile. A query tells it of a copy without any block.
  std::uint64_t digest = 0;
  static constexpr std::uint64_t digest_of_zeros = 1;
  // query, flush: this member has lost a drive or part of a journal. It cannot say what was written to the object in
  // the epochs that began up to this log index. 0: it is not so.
  std::uint64_t blind_through = 0;
  static constexpr std::uint64_t blind_always = UINT64_MAX;
  // Below causes_level this bit of it stands for Cause::damage. Older releases take the member for blind in all epochs.
  static constexpr std::uint64_t blind_by_damage = std::uint64_t{1} << 63;
  // query: why the copy is incomplete. list: why objects may be missing.
  enum class Cause : std::uint8_t { unknown, interrupted, damage, drives_declared_lost } cause = Cause::unknown;
  bool needs_room = false;    // this replica lacks objects that it has no space for
  bool journal_full = false;  // see StoreDone
  bool nearly_full = false;   // the rest of its space is kept for the writes of guests
  bool only_remains = false;  // query: it has no copy, but has set one aside
  std::string note;           // query, settle, fetch_info: see StoreDone::note
  ShardIndex shard = 0;
  ReceiptFlags receipts;
  Payload payload;

  // Pending or not.
  Version newest() const { return pending.empty() ? version : pending.back(); }

  static void fields(auto& m, auto& f) {
    f(m.id);
    f.choice(m.asker, Asker::stop);
    f(m.vid);
    f.choice(m.status, last_status);
    f(m.generation, m.version, m.base, m.chunks, m.exists, m.incomplete, m.full, m.lossy, m.offset, m.same, m.damaged);
    f.list(m.crcs, limits::blocks_per_chunk);
    f(m.strip);
    f.list(m.pending, max_pending);
    f.list(m.recent.last, max_recent);
    f.list(m.recent.forgotten, max_forgotten);
    f(m.read.blocks, m.read.damaged, m.read.repaired, m.read.lost);
    if (f.level >= digest_level) f(m.digest);
    if (f.level >= lost_disk_level) f(m.blind_through);
    if (f.level >= reserve_level) f(m.needs_room, m.journal_full);
    if (f.level >= causes_level)
      f.choice(m.cause, f.level >= disasters_level ? Cause::drives_declared_lost : Cause::damage);
    if (f.level >= retries_level) f(m.receipts);
    if (f.level >= cancel_level) f(m.nearly_full);
    if (f.level >= disasters_level) f(m.only_remains);
    if (f.level >= disasters_level) f.text(m.note, limits::max_object_note);
    shard_field(m.shard, f);
  }
};

// The fields by which a reply finds its request.
inline ObjectReply addressed_reply(const ObjectRequest& request) {
  ObjectReply reply;
  reply.id = request.id;
  reply.asker = request.asker;
  reply.vid = request.vid;
  reply.shard = request.shard;
  return reply;
}

// A client's request, from the gateway it came to, for the owner of the VDI. `oldest` is the lowest number the gateway
// still waits for: the owner may forget what it knows of lower ones, and refuses them if they turn up late. It refuses
// too what was sent while it owned the disk an earlier time: others have written since, and the client may be gone.
struct GatewayRequest {
  // As IoRequest::Kind.
  enum class Op : std::uint8_t {
    read,
    write,
    zero,
    flush,
    map,
    check,
    recall,
    owners,
    fill,
    blocks,
    layers,
    adopt,
    pages,
    refill,
    losses
  };
  std::uint64_t id = 0;
  std::uint64_t oldest = 0;
  std::uint64_t origin = 0;
  NodeId gateway = 0;  // recall: of whose write; else it is the sender's
  Op op{};
  Vid vid = 0;
  std::uint64_t created_index = 0;  // of the disk: see IoRequest
  std::uint64_t owner_index = 0;    // log index since which, as the sender knows it, the receiver owns the disk
  std::uint64_t first_index = 0;    // what the sender had applied of the log when it first sent it to any owner
  std::uint64_t lock_index = 0;     // cluster::DiskLock::index of the disk, as the sender knows it
  std::uint64_t offset = 0;
  std::uint32_t length = 0;
  bool exclusive = false;  // the client holds the disk by that lock
  bool fua = false;
  bool keep_allocated = false;
  bool of_client = false;       // and not of a disk that shares something with this one
  bool of_heir = false;         // see IoRequest
  std::uint64_t watermark = 0;  // likewise
  std::uint64_t keeper = 0;     // likewise
  bool replays = false;         // likewise
  ShardIndex shard = 0;         // each shard numbers its own requests
  Payload payload;

  static void fields(auto& m, auto& f) {
    f(m.id, m.oldest, m.origin, m.gateway);
    f.choice(m.op, f.level >= disasters_level ? Op::losses
                   : f.level >= repairs_level ? Op::refill
                   : f.level >= layers_level  ? Op::adopt
                                              : Op::blocks);
    f(m.vid, m.created_index, m.owner_index, m.first_index, m.lock_index, m.offset, m.length, m.exclusive, m.fua,
      m.keep_allocated);
    if (f.level >= heirs_level) f(m.of_client);
    if (f.level >= layers_level) f(m.of_heir);
    if (f.level >= retries_level) f(m.watermark);
    if (f.level >= keepers_level) f(m.keeper, m.replays);
    shard_field(m.shard, f);
    f.demand((m.op != Op::read && m.op != Op::write) || m.length <= limits::max_nbd_payload);
  }
};
struct GatewayReply {
  std::uint64_t id = 0;
  Status status = Status::ok;
  Payload payload;
  ShardIndex shard = 0;

  static void fields(auto& m, auto& f) {
    f(m.id);
    f.choice(m.status, f.level >= keepers_level ? Status::away : last_status);
    shard_field(m.shard, f);
  }
};

// Where the sender takes datagrams (core/datagram). Follows the Hello of those that do.
struct DataAddress {
  Endpoint at;

  static void fields(auto& m, auto& f) { f(m.at); }
};

// To the owner of these VDIs and snapshots, about once a second: the sender uses them. From owners_level on.
struct VdisInUse {
  static constexpr std::size_t max_vdis = 1024;
  std::vector<std::pair<Vid, std::uint64_t>> vdis;  // each with its cluster::Vdi::known_as

  static void fields(auto& m, auto& f) { f.list(m.vdis, max_vdis); }
};

// One round of a sidelined member's trial (core/node/probation.hpp), from sideline_level on. Both carry the same
// payload: whole blocks, up to max_trial_bytes.
inline constexpr std::size_t max_trial_bytes = 64u << 10, max_trial_path = 256;
struct TrialRequest {
  std::uint64_t id = 0;
  Payload payload;

  static void fields(auto& m, auto& f) { f(m.id); }
};
struct TrialReply {
  std::uint64_t id = 0;
  bool ok = false;      // every drive has written and synced the payload
  Time drive_time = 0;  // from the request's arrival to this reply
  std::string drive;    // the path of the drive that failed, or else of the slowest
  Payload payload;

  static void fields(auto& m, auto& f) {
    f(m.id, m.ok, m.drive_time);
    f.text(m.drive, max_trial_path);
  }
};

// To the owner of a VDI with I/O limits: may the sender start this much? See core/qos/throttle.hpp.
struct PermitRequest {
  std::uint64_t known_as = 0;  // see cluster::Vdi
  std::uint64_t id = 0;        // the same in a retry
  std::uint32_t requests = 0, bytes = 0;

  static void fields(auto& m, auto& f) { f(m.known_as, m.id, m.requests, m.bytes); }
};
struct PermitReply {
  std::uint64_t known_as = 0;
  std::uint64_t id = 0;
  bool granted = false;  // false: the request is queued

  static void fields(auto& m, auto& f) { f(m.known_as, m.id, m.granted); }
};

// To all members: the active VDI with the shortest queue at the sender, for each pool. See core/qos/fair_share.hpp.
struct QuietVdis {
  static constexpr std::size_t max_vdis = 256;
  struct Entry {
    std::uint32_t pool = 0;
    std::uint64_t known_as = 0;
    std::uint32_t load = 0;
    static void fields(auto& e, auto& f) { f(e.pool, e.known_as, e.load); }
  };
  std::vector<Entry> vdis;
  ShardIndex shard = 0;

  static void fields(auto& m, auto& f) {
    f.list(m.vdis, max_vdis);
    shard_field(m.shard, f);
  }
};

// Follows the Hello on the connection of a shard other than 0, which carries only I/O. From shards_level on.
struct FromShard {
  ShardIndex shard = 0;

  static void fields(auto& m, auto& f) { shard_field(m.shard, f); }
};

// From detours_level on; see core/peer/detours.hpp.
struct Ping {
  bool reply = false;

  static void fields(auto& m, auto& f) { f(m.reply); }
};
struct Relayed {
  NodeId from = 0;  // set by the relay
  NodeId to = 0;
  std::string frame;  // of another message, whose payload this is
  Payload payload;

  static void fields(auto& m, auto& f) {
    f(m.from, m.to);
    f.rest(m.frame);
  }
};

using Message = std::variant<Hello, RaftFrame, JoinRequest, LeaseRequest, LeaseGrant, Propose, ObjectRequest,
                             ObjectReply, GatewayRequest, GatewayReply, KnownIncarnation, DataAddress, VdisInUse,
                             TrialRequest, TrialReply, PermitRequest, PermitReply, QuietVdis, TrimsQuery, TrimsReply,
                             HorizonQuery, HorizonPassed, Ping, Relayed, DigestRequest, DigestReply, ScanRequest,
                             ScanReply, LogLost, LogWrittenOff, FromShard, NotAMember, LogReplaced>;
inline constexpr std::uint8_t hello_type = 0;  // its index
static_assert(std::is_same_v<std::variant_alternative_t<hello_type, Message>, Hello>);

inline constexpr std::uint8_t part_type = 255;

// What may go over the data plane: requests for objects and of gateways, and their answers. Control does not.
bool is_about_objects(const Message& message);

// The payload that travels behind the message, if its type has one.
const Payload* payload_of(const Message& message);

// Appends the frame header and message header to `out`; the payload is to follow.
void encode(const Message& message, std::string& out, Level level = first_level);

// The fixed header that precedes `size` bytes of a larger frame.
std::array<std::byte, frame_header_size> part_header(std::size_t size, Level level);

// The fixed header of a frame, checked for magic, checksum, level and bounds.
struct FrameHeader {
  Level level = 0;
  std::uint8_t type = 0;
  Levels can;  // of a Hello
  std::uint32_t header_size = 0, payload_size = 0, payload_crc = 0, header_crc = 0;
};
enum class FrameError : std::uint8_t {
  bad_magic,
  unknown_level,
  too_large,
  bad_checksum,
  malformed,
  not_introduced,
  old_release
};
std::string_view to_string(FrameError error);
// `can`: what the receiver can read.
std::optional<FrameError> decode_frame_header(std::span<const std::byte> bytes, FrameHeader& out,
                                              const Levels& can = {});

// The message of a frame, checked against both CRCs; `payload` becomes the message's.
std::optional<FrameError> decode(const FrameHeader& frame, std::span<const std::byte> header, Slice payload,
                                 Message& out);

}  // namespace sd::peer
