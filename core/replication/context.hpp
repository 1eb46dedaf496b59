// What the machines of one disk at its owner share: who and what they are, the operations under way, and the input
// being handled.
#pragma once
#include <algorithm>
#include <boost/container/flat_map.hpp>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/base/slot_table.hpp"
#include "core/base/time.hpp"
#include "core/cluster/placement.hpp"
#include "core/ec/geometry.hpp"
#include "core/peer/message.hpp"
#include "core/replication/attempt.hpp"
#include "core/replication/baseline.hpp"
#include "core/replication/coded_io.hpp"
#include "core/replication/loss_recorder.hpp"
#include "core/replication/member_set.hpp"
#include "core/replication/note_change.hpp"
#include "core/replication/shortfall.hpp"
#include "core/replication/unflushed.hpp"

namespace sd::replication {

struct Object;

// One operation on one object, or on the disk; its id is that of the requests sent for it.
struct Op {
  enum class Kind : std::uint8_t {
    read,
    write,
    zero,
    recall,  // was a write carried out?
    fill,    // IoRequest::Kind::fill; no member ever sees it
    layer,   // likewise: see volume/layer_requests.hpp
    adopt,   // likewise
    punch,   // likewise; becomes a zero
    verify,  // compares all strips of some rows, and becomes a write of those that do not fit
    query,
    pull,
    establish,
    settle,
    flush,
    check,
    clear,
    room,       // see room.hpp
    space,      // see shortfall.hpp
    inventory,  // see volume/inventory.hpp and volume/replica_lists.hpp
    removal,    // see volume/removals.hpp
    receipts,   // see receipts.hpp
    peer,       // ends when the object is peered, or with not_found
    create,     // ends when the index names an object of the VDI's own
    loss,       // see volume/loss_view.hpp
    remains,    // see volume/remains_reader.hpp
  };
  // Why it was begun; means something to whoever did, and is told when it ends.
  struct Cause {
    enum class Purpose : std::uint8_t {
      client,
      load_page,
      set_entry,
      drop_entry,
      own_blocks,   // see volume/own_blocks.hpp
      copied_over,  // likewise, for a copy of what an ancestor holds
      block_map,    // likewise, for the client's operation `io`
      probe,        // reads unsure blocks for the operation `io`
      copy_probe,   // likewise, for a copy
      edge,         // see volume/partial_writes.hpp
      copy_up,
      verify,
      removal,
      flush,   // see volume/flush_checks.hpp
      note,    // peers the object for the operation `io`: see volume/loss_view.hpp
      audit,   // `io` names the examination: see volume/loss_audit.hpp
      survey,  // see volume/footprint_keeper.hpp
    };
    Purpose purpose = Purpose::client;
    std::uint64_t io = 0;
    std::uint32_t part = 0;
    std::uint32_t entry = 0;  // load_page: the page; verify: the chunk of the strips; else: the data object's index
  };
  // What a read has met so far.
  struct Failures {
    ActingSet tried;        // members that failed
    bool bad_copy = false;  // a member's copy turned out damaged
    // of a write too: damage stood in its way once, and everybody was asked for good blocks
    bool repaired = false;
    bool not_damage = false;  // some replica has failed for another reason
    std::uint8_t late = 0;    // so many at the end of `tried` have only timed out
    // A strip could not read the blocks that this write changes. The retry sends whole blocks, which need no read.
    bool replaces_parity = false;
  };
  // What a verification has found, in places of a block: where the strips did not fit each other, though all checksums
  // are right; and at how many of these it is known which strip was wrong.
  struct Misfits {
    std::uint32_t found = 0, known = 0;
  };
  Kind kind{};
  Cause cause;
  Object* object = nullptr;
  std::uint32_t offset = 0, length = 0;
  std::uint32_t padding = 0;      // write, zero: the part of `length` that vdi_end.hpp has added
  bool blocks = false;            // read: which blocks are allocated; `length` is that of the answer
  bool asked_for_room = false;    // write: full members were asked since it came
  bool met_full_journal = false;  // write: a replica has refused it for that reason once
  bool trims = false;             // write, zero: ObjectRequest::trims
  bool uses_reserve = false;      // write with `trims`, room: see room.hpp
  bool exactly_once = false;      // write, zero, recall: made at retries_level
  bool loses = false;  // zero of a whole new object: its blocks are lost instead. Ends with not_found if it is not new
  std::uint16_t row_strips = 0;  // write: see IoRequest
  bool needs_pieces = false;     // write: the pieces that it touches must be present first
  bool entry_flushed = false;    // write, zero: see volume/entry_barrier.hpp
  bool inexact = false;          // layer: the strips could not tell which blocks they hold
  bool by_own_blocks = false;    // read: it went to the VDI's own object because of volume/own_blocks.hpp
  bool fua = false;              // write, zero: the replicas sync before they reply
  Payload payload;
  Origin origin;
  Attempt attempt = Attempt::any;
  Version version, previous;  // read, check: `version` is the least that its answer must be of
  std::uint32_t round = 0;    // read: the object's when it was sent
  Failures failures;
  Misfits misfits;
  Time sent = 0;
  unsigned repeats = 0;
  ActingSet waiting_for;  // members that have not answered
  // A write that waits for what strips hold.
  bool reads_old_data() const { return coded && coded->fragments.empty() && !coded->parts.empty(); }
  std::unique_ptr<CodedIo> coded;      // of a read or write of an erasure-coded object that is in flight or queued
  std::unique_ptr<NoteChange> change;  // write, zero; usually null
  std::optional<std::string> note;     // write, zero that is in flight: it replaces the object's note
};

// Whoever began operations is told of their ends.
class OpOwner {
 public:
  // The operation is over and its number means nothing any more. May begin others.
  virtual void finish(std::uint64_t op, Status status, Payload&& payload) = 0;
  // A member's copy was made whole.
  virtual void restored(Oid oid) = 0;
  // Peering has found that the object may hold no data.
  virtual void found_empty(Oid) {}
  // Peering has chosen a version, perhaps without writes that were not flushed.
  virtual void peered(Oid) {}

 protected:
  ~OpOwner() = default;
};

inline constexpr Time absence_patience = limits::absence_timeout;

struct Limits {
  std::size_t objects = 1024;                  // kept in full; beyond it idle ones go to IdleObjects
  std::size_t writes_per_object = max_recent;  // sent and not yet acknowledged; others wait
  std::uint64_t baseline_objects = 4096;       // see NodeOptions
  Time baseline_every = seconds(600);
  std::uint64_t forwarded_bytes = 256u << 20;  // of all disks: what requests of other gateways' clients may hold
  Time trim_delay = seconds(2);                // see NodeOptions
  std::size_t remembered_writes = max_recent;  // likewise
  Time idle_volume_lives = seconds(5), attached_volume_lives = seconds(600);  // see NodeLimits
};

struct Context {
  Context(NodeId self_id, Vid disk, BufferPool& buffers, const cluster::State& s, const cluster::Placement& p,
          const Limits& bounds, OpOwner& o)
      : self(self_id), vid(disk), pool(buffers), state(s), placement(p.of(s, disk)), limits(bounds), owner(o) {}

  peer::ObjectRequest make(peer::ObjectRequest::Op op, std::uint64_t id, Oid oid) const {
    peer::ObjectRequest request;
    request.id = id;
    request.op = op;
    request.vid = vid;
    request.generation = generation;
    request.oid = oid;
    return request;
  }
  void send(NodeId member, peer::ObjectRequest&& request) {
    if (request.oid.is_data() && request.op != peer::ObjectRequest::Op::read && !request.blocks)
      baseline.on_change(request.oid.index());
    requests->emplace_back(member, std::move(request));
  }
  [[gnu::cold]] void note_unreadable(Oid oid) {
    if (unreadable) unreadable->push_back(oid);
  }
  [[gnu::cold]] void notice(std::string text) { notices->push_back(std::move(text)); }
  void finish(std::uint64_t op, Status status, Payload&& payload = {}) { owner.finish(op, status, std::move(payload)); }
  void note_unflushed(Oid oid, const ActingSet& replicas) {
    unflushed.add(oid);
    for (const NodeId replica : replicas) member_set::add_sorted(dirty, replica);
  }
  Payload zeros(std::uint32_t length) const {
    if (zero_block.empty()) zero_block = pool.zeros(64u << 10);
    Payload payload;
    for (std::uint32_t done = 0; done < length;) {
      const auto n = std::min<std::uint32_t>(length - done, static_cast<std::uint32_t>(zero_block.size()));
      payload.push_back(zero_block.part(0, n));
      done += n;
    }
    return payload;
  }
  // Who may hold the object by any epoch that still counts, and is in the write path.
  ActingSet members_to_ask(Oid oid) const {
    ActingSet members;
    for (const auto& period : placement.history(state, oid))
      for (const NodeId member : period.acting(oid, redundancy(oid).size()))
        if (takes_writes(member) && !member_set::contains(members, member)) members.push_back(member);
    return members;
  }
  // Of all objects of the VDI.
  std::span<const cluster::Placement::Period> history() const { return placement.history(state, ObjectRange::of(vid)); }
  bool is_clean() const { return history().size() <= 1; }
  Redundancy redundancy(Oid oid) const { return oid.is_data() ? data_redundancy : other_redundancy; }
  ActingSet acting(Oid oid) const { return placement.acting(oid, redundancy(oid).size()); }
  // Blocks in missing pieces count: volume/own_blocks.hpp.
  bool takes_blocks() const {
    return code ? state.level >= coded_blocks_level && !state.find(vid)->whole_pieces : state.level >= own_blocks_level;
  }
  bool is_up(NodeId member) const { return state.is_up(member); }
  // Requests for data that are away are returned from now on.
  bool has_waited() const { return now - generation_since >= absence_patience || cluster::has_outwaited(state); }
  // Restarted replicas suffice, although absent ones may have unflushed writes that these have lost.
  bool gives_up_unflushed() const {
    if (!has_waited()) return false;
    if (std::exchange(outwait_seen_at, state.applied) != state.applied) needs_outwait = cluster::needs_outwait(state);
    return !needs_outwait;
  }
  bool is_below_watermark(const Origin& origin) const {
    const auto at = watermarks.find(origin.gateway);
    return at != watermarks.end() && origin.number < at->second;
  }
  // Up and not sidelined: requests may wait for it.
  bool takes_writes(NodeId member) const {
    const auto* m = state.member(member);
    return m && m->takes_writes();
  }

  NodeId self;
  Vid vid;
  BufferPool& pool;
  const cluster::State& state;
  const cluster::PoolPlacement& placement;
  const Limits limits;
  OpOwner& owner;
  std::uint64_t generation = 0;
  Time generation_since = 0;
  std::optional<ec::Codec> code;                 // of the disk's data, if they are erasure-coded
  Redundancy data_redundancy, other_redundancy;  // of the disk's data, and of what describes them
  std::uint8_t spare_replicas = 0;               // the floor on redundancy: core/cluster/min_copies.hpp
  bool told_below_floor = false;                 // in this generation
  bool serving = true;
  SlotTable<Op> ops;
  Baseline baseline;
  Shortfall shortfall;
  LossRecorder recorder{state, vid};
  Unflushed unflushed;
  std::vector<NodeId> dirty;              // members that hold acknowledged writes which no flush covers yet, ordered
  std::vector<NodeId> full;               // members short of space, ordered
  std::uint64_t waited_in = 0;            // the last generation in which peering has waited for other nodes
  std::vector<NodeId> told_without_room;  // in this generation, ordered
  boost::container::flat_map<NodeId, std::uint64_t> watermarks;  // by gateway; see IoRequest
  mutable Slice zero_block;
  mutable bool needs_outwait = false;  // as of this log index:
  mutable std::uint64_t outwait_seen_at = 0;
  // Of the input being handled:
  Time now = 0;
  std::vector<std::pair<NodeId, peer::ObjectRequest>>* requests = nullptr;
  std::vector<std::string>* notices = nullptr;
  std::vector<Oid>* unreadable = nullptr;
};

}  // namespace sd::replication
