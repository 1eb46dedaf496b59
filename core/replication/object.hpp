// One object as its owner knows it. Its states and invariants: object_log.hpp.
#pragma once
#include <algorithm>
#include <boost/container/devector.hpp>
#include <memory>
#include <vector>

#include "core/base/limits.hpp"
#include "core/replication/context.hpp"
#include "core/replication/peering.hpp"
#include "core/replication/receipts.hpp"
#include "core/replication/room.hpp"

namespace sd::replication {

// Unlike std::deque, it allocates nothing while it is unused or in steady use.
struct OpIds : boost::container::devector<std::uint64_t> {
  using devector::devector;
  // Boost 1.81 fails an assertion if an empty devector has no room at its back.
  void push_back(std::uint64_t id) { empty() && back_free_capacity() == 0 ? push_front(id) : devector::push_back(id); }
};
inline void erase_id(OpIds& ids, std::uint64_t id) {
  if (const auto at = std::find(ids.begin(), ids.end(), id); at != ids.end()) ids.erase(at);
}

// What an object that is not ready remembers from one attempt at peering to the next; over when it is ready.
struct Doubts {
  Time retry_at = never;  // of peering that could not go on
  // not ready in this generation, but these members hold what counts, and no other can
  ActingSet readable;
  ActingSet bad_sources;   // a pull from them failed: they cannot read their copy
  bool waits = false;      // said so in the log
  bool told_lost = false;  // likewise
  // A node that peering does not ask has a newer version. The decision is recorded, so that its copy can be collected.
  bool outranked = false;
  bool waits_for_space = false;  // only a client or the shortfall begins the next attempt
  // Versions that were given to winners and not by all members taken yet, each with its `adopted`: being above the
  // writes under way does not mean including them.
  std::vector<std::pair<Version, Version>> established;
};

struct Object {
  Oid oid;
  bool ready = false;  // in the current generation
  Redundancy redundancy;
  // The replicas that its writes go to: the acting set of the epoch, less those excluded for lack of space.
  ActingSet acting;
  std::vector<std::uint8_t> strips;  // of an erasure-coded one: which each acting member holds, or is to hold
  std::unique_ptr<Peering> peering;
  Doubts doubts;
  Room room;
  Receipts receipts;
  bool has_surplus = false;  // peering found a misplaced copy whose space it can free
  ActingSet damaged;         // members whose damaged blocks are to be replaced by the next peering

  // The versions that were given out.
  Version version;          // the newest
  Version blank;            // one at which it held nothing but zeros
  std::uint32_t round = 0;  // of peering in this generation ...
  // ... in which writes were sent: the next peering needs a new one, or a late write could slip in
  bool round_used = false;
  bool fences = false;  // such a round has ended: replicas must reject its writes
  OpIds writes;         // sent, not yet acknowledged by all; in version order
  OpIds waiting;        // not yet sent, in order of arrival
  OpIds parked;         // left `waiting` while too few replicas take writes: write_floor.hpp
  // Of an erasure-coded object: writes that wait for what they must know of the strips, in order of arrival; and reads
  // of whole rows.
  OpIds preparing;
  std::vector<std::uint64_t> row_reads;
  // Members have made all up to this version their own: they cannot go back behind it. What is newer is held by all for
  // good once a flush says so, and is settled then: never before, or after a loss of power too few strips of any one
  // version might be left.
  Version settled;
  std::uint64_t settling = 0;      // the operation that tells them; 0: none
  std::uint32_t reads = 0;         // sent
  Time resent_at = 0;              // writes, to a member that lacked some
  Time unreadable_until = 0;       // a read has just failed in spite of a repair
  Time refused_since = never;      // a member has had no room for its writes, and none has ended
  HeldWrites held;                 // as of the last peering
  bool held_dropped = false;       // by IdleObjects: only another peering can tell
  bool records_dropped = false;    // likewise, open ones of `receipts`
  std::unique_ptr<LossNote> note;  // null: it has none; see notes.hpp

  bool unpeered() const { return !ready && !peering; }
  // Nothing keeps it from being peered now.
  bool may_be_peered(Time now) const { return unpeered() && (doubts.retry_at == never || now >= doubts.retry_at); }
  bool has_operations() const {
    return !writes.empty() || !waiting.empty() || !parked.empty() || !preparing.empty() || reads > 0;
  }
  bool has_work() const { return has_operations() || peering; }
  // Nothing was written to it, but perhaps the decision that this is so.
  bool holds_nothing() const { return ready && version == blank && !has_work(); }
  // Forgetting it loses nothing but time: it is peered again when touched.
  bool forgettable() const {
    const bool all_settled = !ready || !redundancy.coded() || settled == version;
    return !has_work() && doubts.retry_at == never && damaged.empty() && all_settled && settling == 0 &&
           !receipts.in_flight();
  }
  // Of an acting member of an erasure-coded one; else 0.
  std::uint8_t strip_of(NodeId member) const {
    const auto at = static_cast<std::size_t>(std::ranges::find(acting, member) - acting.begin());
    return at < strips.size() ? strips[at] : 0;
  }
  // Who may be asked for data.
  const ActingSet& readers() const { return ready ? acting : doubts.readable; }
};

// It zeros all of the object, or only changes the note. No strip has to be read for that.
inline bool is_whole_zero(const Op& op) {
  return op.kind == Op::Kind::zero && (op.length == limits::object_size || op.length == 0);
}
// A map of blocks depends on every write, and every read depends on the note.
inline bool overlap(const Op& read, const Op& write) {
  return read.blocks || write.change ||
         (write.offset < read.offset + read.length && read.offset < write.offset + write.length);
}

// What reads and writes under way may ask of whoever decides when operations begin.
class Queues {
 public:
  virtual Object* find(Oid oid) = 0;
  // Something has ended, or is in line again: what may go now is begun.
  virtual void pump(Object& object) = 0;
  // Whatever is known of it is in doubt: its members are asked anew.
  virtual void demote(Object& object) = 0;

 protected:
  ~Queues() = default;
};

}  // namespace sd::replication
