// What the machines of a member share: the store, what is remembered and counted, the jobs under way, and the input
// being handled.
#pragma once
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "core/base/sim_bug.hpp"
#include "core/base/slot_table.hpp"
#include "core/base/time.hpp"
#include "core/cluster/placement.hpp"
#include "core/cluster/state.hpp"
#include "core/cluster/throttle.hpp"
#include "core/drives/disks.hpp"
#include "core/member/plain_io.hpp"
#include "core/member/reserve.hpp"
#include "core/peer/listing.hpp"
#include "core/peer/message.hpp"

namespace sd {

// Since the start of the process.
struct ReplicaStats {
  std::uint64_t pulled_objects = 0, pulled_bytes = 0;    // copied from other members
  std::uint64_t repaired_blocks = 0, lost_blocks = 0;    // damaged and replaced; damaged everywhere
  std::uint64_t scanned_bytes = 0, scanned_objects = 0;  // read by repairs, the scrub's among them
};

struct ReplicaEffects {
  std::vector<std::pair<NodeId, peer::ObjectReply>> replies;
  // fetches, to the source of a pull; `lost`, to an owner, perhaps this node
  std::vector<std::pair<NodeId, peer::ObjectRequest>> requests;
  std::vector<std::pair<NodeId, peer::DigestReply>> digests;
  std::vector<member_detail::Fences::Fence> fences;  // new ones, for DirectRules
  StoreEffects store;
  std::vector<StoreDone> local_answers;  // see Disks::local_tickets
};

namespace member_detail {

class Copying;

// An answer of the store that nobody waits for.
struct Ignored {};

// What moves an object from one of this member's disks to another.
struct Moving {};

// A read of this member's own chunk, on behalf of the job `parent`.
struct Look {
  enum class Why : std::uint8_t { delta, search } why = Why::delta;
  std::uint64_t parent = 0;
  std::uint32_t chunk = 0;
};

// The question of the job `parent` which chunks have changed. It has a number of its own, so that no late answer to it
// passes for a chunk.
struct Differences {
  std::uint64_t parent = 0;
};

// A request that one or two calls of the store answer; see server.hpp.
struct Served {
  enum class Step : std::uint8_t {
    done,               // the store's answer is the answer
    then_flush,         // a write that must be durable
    look_before_write,  // a first write: is what is there void?
    look,               // query: is what is there a leftover?
    flush_for_puller,   // fetch_info with `fua`
    look_for_puller,    // fetch_info
    look_at_strips,     // query of an erasure-coded object: at each strip that is here
    each_strip,         // remove, collect: likewise
  };
  NodeId from = 0;
  Request request;
  Step step = Step::done;
  std::vector<std::uint8_t> strips = {};  // left to look at; the last is being looked at
  std::optional<StoreDone> best = {};     // of those that were looked at ...
  std::uint8_t best_strip = 0;            // ... this one's
  Time began = 0;
  bool perhaps_lost = false;  // query: the object is not here, and a disk is missing
};

// A request for a list of objects; see lister.hpp.
struct ListJob {
  NodeId from = 0;
  Request request;
  Status status = Status::ok;
  std::size_t calls = 0;            // of the store, in flight
  std::vector<Oid> unsettled = {};  // ordered: objects whose version this list does not report
  peer::Listing listing = {};
  std::size_t next = 0;  // the first of `listing` that may still need a query
  // Not 0: nobody has asked. It is a page of this walk of Digests, with the objects of all VDIs before `until`.
  std::uint64_t walk = 0;
  Oid until = {};
};

// The flush that ends a walk of Digests.
struct DigestFlush {
  std::uint64_t walk = 0;
};

// The query for one object of the job `parent`.
struct ListQuery {
  std::uint64_t parent = 0;
  std::size_t position = 0;
};

// What an answer of the store, or of another member, belongs to. Its id is the ticket of the store's calls.
using Job =
    std::variant<Ignored, Moving, Look, Differences, Served, ListJob, ListQuery, DigestFlush, std::unique_ptr<Copying>>;

struct Context {
  Context(NodeId self_id, BufferPool& buffers, Disks& objects, const cluster::State& s, const cluster::Placement& p);
  ~Context();

  // Whether this is the object of a deleted disk that had the same number.
  bool leftover(const StoreDone& done, Vid vid) const {
    const auto* vdi = state.find(vid);
    return is_here(done) && (!done.info.lost_metadata || SD_BUG(damage_is_leftover)) && vdi &&
           newest(done).log_index() < vdi->created_index;
  }
  // Something of the object is stored, if only pending.
  static bool is_here(const StoreDone& done) { return done.info.exists || !done.pending.empty(); }
  static Version newest(const StoreDone& done) {
    return done.pending.empty() ? done.info.version : done.pending.back().version;
  }
  Redundancy redundancy(Oid oid) const {
    const auto* vdi = state.find(oid.vid());
    return vdi ? vdi->redundancy(oid) : Redundancy{};
  }
  // The key of what this member holds of the object: `strip`, or if that is 0 whichever there is.
  ObjectKey key_of(Oid oid, std::uint8_t strip) const;
  // Removes what must never be seen again, all strips of it; nobody waits for it.
  void forget(Oid oid);
  // Reads a chunk of this member's own copy; the answer goes to the job look.parent.
  void look(const Look& look, ObjectKey key);
  // Reply::blind_through for these objects, if they are stored here and if they are not. The highest of any of them.
  std::uint64_t blind_through(cluster::PoolId pool, ObjectRange range, bool stored) const;
  std::uint64_t blind_through(ObjectRange of_one_vdi, bool stored) const {
    if (!store.missing_since() && store.lost_writes() == 0) return 0;
    const cluster::Vdi* vdi = state.find(vid_at(of_one_vdi.begin));
    return blind_through(vdi ? vdi->pool : cluster::default_pool, of_one_vdi, stored);
  }
  bool may_have_lost(Oid oid) const;              // with a drive
  bool is_newer_than_lost_drives(Vid vid) const;  // so it had nothing on them
  // Whether every object was redundant in this period, and that began after this node had lost a drive.
  bool ends_drive_loss(const cluster::Placement::Period& clean) const;
  // The log index of the last epoch with an earlier incarnation of this node, or else of the first one that counts.
  std::uint64_t before_start() const;
  Reply reply_to(const Request& request, Status status) const { return plain_reply(state, request, status); }
  Reply reply_to(const Request& request, Status status, const std::optional<ObjectInfo>& info) const {
    Reply reply = reply_to(request, status);
    reply.full = full;
    reply.nearly_full = nearly_full;
    reply.needs_room = reserve.needs_room();
    reply.offset = request.offset;
    if (info) describe_copy(*info, reply);
    return reply;
  }
  // An object that lost its metadata is met by those who look at it unasked: the scrub, a collector. Only the owner can
  // have it made whole. `job`: whose request met it.
  void tell_owner(std::uint64_t job, const Request& request);
  // Writes that an earlier generation left pending keep their room until the object is peered, and with recovery
  // switched off nobody may come by. If the owner is away, this node is told in its place.
  void tell_left_pending(Oid oid, Version pending);
  void answer(NodeId to, Reply&& reply) { out->replies.emplace_back(to, std::move(reply)); }

  NodeId self;
  BufferPool& pool;
  Disks& store;
  const cluster::State& state;
  const cluster::Placement& placement;
  bool full = false, nearly_full = false;  // see ObjectReply
  Reserve reserve{store};
  Throttle throttle;
  std::vector<ListJob> pages;  // complete, for Digests
  ReplicaStats stats;
  std::set<Oid> unreadable;  // with blocks that no member had, as they were last read from end to end
  // True if it is new.
  bool note_unreadable(Oid oid) {
    constexpr std::size_t most = 65536;
    return unreadable.size() < most && unreadable.insert(oid).second;
  }
  std::uint32_t staged_pulls = 0;  // among the jobs
  // When the last pull ended, and when the last flush for a puller began.
  Time copy_ended_at = 0, copies_flushed_before = 1;
  SlotTable<Job> jobs;
  std::map<Oid, std::uint64_t> copying;  // the pull or repair of an object
  // Of the input being handled:
  Time now = 0;
  ReplicaEffects* out = nullptr;
};

}  // namespace member_detail
}  // namespace sd
