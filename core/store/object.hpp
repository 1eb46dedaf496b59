// One object as the store knows it in memory. Each part of the store has a record of its own here, which is reset by
// assignment.
#pragma once
#include <boost/container/small_vector.hpp>
#include <memory>
#include <vector>

#include "core/store/extent/direct_data.hpp"
#include "core/store/extent/extent_object.hpp"
#include "core/store/journal.hpp"
#include "core/store/object_meta.hpp"
#include "core/store/overlay.hpp"
#include "core/store/store.hpp"

namespace sd::store_detail {

using limits::blocks_per_chunk;

using Op = StoreCall;
using OpKind = StoreCall::Kind;

// parked: waits for room, see Operations::admit. waiting: the object is busy with the disk.
enum class Executed : std::uint8_t { done, parked, waiting };

struct Object;

// One for each object, always in memory.
struct Entry {
  Object* object = nullptr;  // if loaded
  bool object_file = false;  // the files exist
  bool meta_file = false;
  bool version_noted = false;          // the version table has `version`, or gets it at the next checkpoint
  bool empty = false;                  // at `version` it has no blocks
  bool was_loaded = false;             // with intact metadata, by this process
  Version version;                     // while it is not loaded; {0, 0}: only its metadata can tell
  Allocation allocation;               // when the object last left memory; see allocation_of
  std::unique_ptr<StoredMeta> stored;  // in an extent store
};

// Calls in the order in which they came.
struct OpQueue {
  std::vector<Op> ops;  // live from `head` on
  std::size_t head = 0;
  bool busy = false;     // the first waits for the disk
  bool blocked = false;  // the first waits for admission

  bool empty() const { return head == ops.size(); }
  Op& first() { return ops[head]; }
  void pop();
  void clear();
};

// Old blocks that the first of the queue needs, because it changes a part of them.
struct Edges {
  struct Edge {
    std::uint32_t block;
    Slice data;
  };
  boost::container::small_vector<Edge, 2> blocks;
  Status status = Status::ok;

  bool has(std::uint32_t block) const;
  // Copies the old block to `whole`.
  void fill(std::uint32_t block, std::byte* whole) const;
};

// A record of a pending update: a write or a zero.
struct PendingPart {
  journal::Record record;
  std::vector<std::uint32_t> crcs;
  boost::container::small_vector<Slice, 3> slices;  // whole blocks

  DirectData direct_data() const { return {record, slices[0].bytes()}; }
  bool has(std::uint32_t block) const {
    return block >= record.first && block < std::uint32_t{record.first} + record.count;
  }
};

// See pending.hpp. Its records are in one batch, and later ones count where blocks are in several.
struct PendingUpdate {
  Version version;
  Version prev;
  Origin origin;
  journal::Point before{};  // where its batch begins, the last of those that have it
  boost::container::small_vector<PendingPart, 1> parts;
};

// The overlay that a round carries to the object's files.
struct Frozen {
  Overlay overlay;
  bool removed = false;  // the files are to be removed first
  bool uncached = false;
  bool in_round = false;
  bool waits = false;     // for reads of the older generation
  bool failed = false;    // for lack of space; tried again
  std::uint32_t ops = 0;  // in flight
};

// The metadata slots of the object's file.
struct Slots {
  MetaSlot newest;
  bool valid = false;
  bool ahead = false;  // of the journal; see Operations::waits_for_new_slot
};

// The object's part in the checkpoint that is under way.
struct Checkpointed {
  bool listed = false;
  bool pending = false;  // its metadata as of M are yet to be written
  bool exists = false;   // ... if it existed then
  MetaSlot slot;         // ... with this
  Slice snapshot;        // the encoded slot, if the metadata changed since

  bool wants_snapshot() const { return pending && exists && snapshot.empty(); }
};

// Data that go straight to the object's file: chunks that a copy from another member brings (placer.hpp), and large
// writes (fresh_writes.hpp).
struct Placing {
  // what the first of the queue is at
  enum class Step : std::uint8_t { no, writing, removing, written, syncing, synced } step = Step::no;
  std::uint32_t ops = 0;  // in flight
  Status status = Status::ok;
  std::uint64_t chunks = 0;  // bit i = what is to be said of chunk i is in `meta`
  std::unique_ptr<ObjectMeta> meta;

  void forget() {
    chunks = 0;
    meta.reset();
    step = Step::no;
  }
};

// Its place among the objects that may be forgotten.
struct LruLink {
  Object* older = nullptr;
  Object* newer = nullptr;
  bool in = false;
};

// Disk reads in flight. A round flips the generation, and its writes wait for reads of the older one.
struct ReadGenerations {
  std::uint8_t newest = 0;
  std::uint32_t in_flight[2] = {0, 0};

  std::uint32_t older() const { return in_flight[newest ^ 1]; }
  bool any() const { return in_flight[0] + in_flight[1] > 0; }
};

// An object whose metadata are in memory or on their way. Objects are reused and keep their id.
struct Object {
  std::uint32_t id = 0;
  ObjectKey key;
  Entry* entry = nullptr;
  bool loaded = false;
  bool exists = false;
  Status load_status = Status::ok;
  std::uint8_t failed_loads = 0;  // reads of its metadata
  ObjectMeta meta;
  // replay: the slot was too old for the journal; stays until the object is made anew
  bool lost_changes = false;
  bool being_copied = false;        // between begin_sync and end_sync, both in this incarnation
  std::uint64_t last_sequence = 0;  // the batch of its last record
  std::uint64_t data_sequence = 0;  // ... of the last one that changes its files
  std::uint64_t hole_sequence = 0;  // ... of the last one that may make a hole, or remove them

  Overlay current;                     // what no round has taken yet
  bool current_removed = false;        // its files are to be removed before `current` is applied
  bool current_uncached = false;       // see StoreCalls::write
  std::vector<PendingUpdate> pending;  // oldest first
  bool in_unapplied = false;
  bool dirty = false;       // changed since the last checkpoint began
  bool file_dirty = false;  // its file was written since its last sync
  Frozen frozen;
  Slots slots;
  Checkpointed checkpoint;
  ObjectExtents extents;

  ReadGenerations reads;
  OpQueue queue;
  Edges edges;
  Placing placing;
  LruLink lru;

  // Nothing needs it in memory.
  bool idle() const {
    return loaded && !dirty && pending.empty() && !checkpoint.listed && !in_unapplied && !frozen.in_round &&
           queue.empty() && !queue.busy && !being_copied && !reads.any();
  }
};

ObjectInfo info_of(const Object& o);
// Derived from the metadata while that is in memory, so updates have no count to maintain.
Allocation allocation_of(const Entry& entry);

}  // namespace sd::store_detail
