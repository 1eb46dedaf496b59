// The object store of one node: objects of up to 4 MB, each update atomic, every block checked, all through a
// write-ahead journal.
//
// Problem: a write must be quick (one sequential disk write, shared with its neighbours), must be whole or absent after
// a power loss, and must never be read back damaged. Writing objects in place gives none of these.
//
// Sketch: an update is a record in the journal, a circular file. Records that arrive together travel in one batch, one
// disk write made of the callers' own payload slices. When that write completes the update is acknowledged; a `flush`
// syncs the journal, and one sync serves any number of flushes. Only what is durable in the journal is written to
// object files (`apply`); until then reads are answered from memory. Now and then a checkpoint syncs the object files,
// writes each changed object's metadata (checksums, versions) and moves the journal's tail forward. After a crash the
// journal is replayed from its tail.
//
// Parts, each with its promises in its own header:
//   operations.hpp      calls: their order, checks, and the records that they become
//   journal_writer.hpp  records become batches, batches become durable
//   changes.hpp         what records do to objects in memory (object.hpp), live and in replay
//   write_back.hpp      what is durable goes to the object files
//   checkpoint.hpp      and then the journal's tail moves
//   opening.hpp         a new journal, or the replay of one
//   pending.hpp         updates that are kept and have no effect yet
//   placer.hpp          copies from other members, written once
//   fresh_writes.hpp    large writes to what was never written, written once
//   version_table.hpp   the version of every object, without reading its metadata
//   census.hpp          learns the space that each object takes
//   reads.hpp, object_cache.hpp
//   journal.hpp, object_meta.hpp, overlay.hpp: formats and containers, no decisions
//
// Promises:
//  1. An acknowledged update survives the death of the process; one that was acknowledged before a successful flush was
//     called survives a loss of power. After a crash the store's state is the effect of a prefix of the records in the
//     order in which they were accepted, so an object's version always tells exactly which updates its data contain.
//  2. A read returns what the accepted updates say, or Status::damaged; never bytes that fail their checksum.
//  3. After a failed write (io_error) or any failed sync the store is failed(): everything answers io_error, nothing is
//     acknowledged. Updates that were not flushed may be lost then, as in a loss of power.
//  4. Updates and reads of one object take effect in the order in which they were called; each call gets exactly one
//     StoreDone.
//
// How to drive it: construct, open(), perform `disk` effects and hand each result to on_disk() until ready(). Then call
// operations; at the end of each step of the node call flush_batch() once, so that what the step wrote goes out as one
// batch. Call tick() when next_deadline() has come; an early tick is harmless. Any call may put results for any earlier
// ticket into `effects.done`.
//
// Calls made before ready() and after a journal that ran out of disk space (until it is ready() again) answer
// Status::unavailable.
#pragma once
#include <array>
#include <boost/container/small_vector.hpp>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/ids.hpp"
#include "core/base/limits.hpp"
#include "core/base/recent_writes.hpp"
#include "core/base/slice.hpp"
#include "core/base/status.hpp"
#include "core/base/time.hpp"
#include "core/file_io/disk.hpp"
#include "core/store/allocation.hpp"

namespace sd {

// Every DiskOp of the store carries this in the top byte of its tag.
inline constexpr std::uint64_t store_disk_tag = 0x02ull << 56;

struct StoreOptions {
  std::uint8_t disk = 0;      // FileId::disk of all its files
  std::string notice_prefix;  // names the drive in the log
  // used when the journal is created; a multiple of 4096, at least min_journal_bytes
  std::uint64_t journal_bytes = 256u << 20;
  std::uint64_t apply_bytes = 32u << 20;      // start applying when this much waits ...
  Time apply_delay = milliseconds(200);       // ... or when the oldest has waited this long
  std::uint64_t max_dirty_bytes = 96u << 20;  // payload in memory that is not applied yet; beyond it updates wait
  std::uint64_t max_batch_bytes = 8u << 20;   // payload of one batch; never more than a quarter of the journal
  std::uint32_t max_batch_records = 256;
  std::uint32_t max_batches_in_flight = 2;
  std::uint32_t max_apply_ops = 32;             // disk operations of one apply or checkpoint in flight
  std::uint32_t min_placed_bytes = 128u << 10;  // writes from this size on go straight to object files where they can
  std::uint64_t max_placed_bytes = 64u << 20;   // begin to sync what went there when it is so much
  Time checkpoint_delay = seconds(5);           // after the first change since the last checkpoint
  std::uint32_t max_dirty_objects = 4096;       // changed since the last checkpoint; half of it starts one
  bool paces_write_back = true;                 // see WriteBackPacer
  std::uint32_t meta_cache = 2048;              // unchanged objects whose metadata stays in memory (5.5 KB each)
  std::uint64_t version_table_objects = 4096;   // a store with fewer objects keeps no version table
  std::size_t remembered_writes = max_recent;   // to each object, by whose they were; at most max_recent
  std::uint32_t max_pending = 160;              // updates of one object that are not settled; beyond it Status::busy
  std::uint32_t max_all_pending = 8192;         // updates of all objects; beyond it those with blocks are refused
  // Of all objects: payload, and 4 KB for each record. At most max_pending_bytes_limit; half of max_dirty_bytes and
  // about an eighth of the journal are bounds as well.
  std::uint64_t max_pending_bytes = 32u << 20;
  std::uint32_t max_queued_ops = 16384;          // waiting operations; beyond it Status::busy
  std::uint64_t reserve_bytes = 0;               // writes that need new blocks are refused while less than this is free
  std::uint64_t replay_window_bytes = 1u << 20;  // of the journal are read at once, or one batch if that is more
  std::uint64_t probe_bytes = 18u << 20;  // behind the journal's end are searched for a sign that it ended by damage
  // write the whole journal at creation, so that it can hardly run out of space later
  bool preallocate_journal = true;
  // Not 0: an extent store in a file of this size, at least min_extent_bytes. An existing store grows to it.
  std::uint64_t extent_bytes = 0;
  bool may_move_log = false;  // to grow: the format level is at least moved_log_level
  // Of an extent store: 1/2 for loaded objects, in place of `meta_cache`; 1/3 for the read cache; 1/6 for deltas.
  std::uint64_t memory_bytes = 192u << 20;
  // What the store does if it finds, as it opens, that flushed updates are lost. `halt`: it sets StoreStats::halted and
  // waits for accept_loss, so that the caller can record the loss first. Once it has gone on, nothing shows the loss.
  enum class OnLoss : std::uint8_t { go_on, halt } on_loss = OnLoss::go_on;
  bool must_exist = false;  // it was opened before, so an empty drive is such a loss
};

inline constexpr std::uint64_t min_extent_bytes = 2u << 20;

// Updates larger than about a quarter of the journal are Status::invalid: for whole-object writes use at least 17 MB.
inline constexpr std::uint64_t min_journal_bytes = 64u << 10;

// Keeps the header of a batch of all that is pending below journal::max_header_bytes.
inline constexpr std::uint64_t max_pending_bytes_limit = 32u << 20;

// An object has a data file and a metadata file.
inline constexpr std::uint64_t inodes_per_object = 2;

// The most bytes that new objects can store with this many inodes.
constexpr std::uint64_t space_for_inodes(std::uint64_t inodes) {
  const std::uint64_t objects = inodes / inodes_per_object;
  return objects > UINT64_MAX / limits::object_size ? UINT64_MAX : objects * limits::object_size;
}

// How a pending update changes its range. put: the data replace it. add: the data are added to it in GF(2^8), which is
// exclusive or. zero: it reads as zeros, and whole blocks give their space back.
enum class Prepare : std::uint8_t { put, add, zero };

struct PendingVersion {
  Version version;
  Origin origin;  // whose write it is
  friend bool operator==(const PendingVersion&, const PendingVersion&) = default;
};

// What is settled: updates that are pending do not show here.
struct ObjectInfo {
  bool exists = false;
  // between begin_sync and end_sync, or its metadata was lost; `version` is the last known one
  bool incomplete = false;
  Version version;
  // the version at which the previous generation ended: `prev` of the first write of this one
  Version base;
  std::uint32_t allocated_blocks = 0;  // of limits::block_size
  bool lossy = false;                  // blocks were lost once (see LostBlocks), and may still be
  bool lost_metadata = false;          // incomplete, and it may have had any version
  bool never_loaded = false;           // with lost_metadata: so this process has not written it
  bool interrupted = false;            // see begin_copy

  friend bool operator==(const ObjectInfo&, const ObjectInfo&) = default;
};

using SliceList = boost::container::small_vector<Slice, 4>;

struct ListedVersion {
  ObjectKey key;
  Version version;
  bool empty = false;  // at that version it has no blocks
};

struct StoreDone {
  std::uint64_t ticket = 0;
  Status status = Status::ok;
  bool journal_full = false;  // no_space, although the update needs no new block: the drive stops checkpoints
  // query, map, chunks_since, read_chunk and every update: the object's state after it
  ObjectInfo info;
  // read: the range, in order; read_chunk: its allocated blocks that are good, in order
  SliceList data;
  // chunks_since: bit i = chunk i changed; read_chunk: bit i = block i of the chunk is allocated
  std::uint64_t chunks = 0;
  Version chunk_version;  // read_chunk: the version of the chunk's last change
  // read_chunk: bit i = block i of the chunk is allocated and damaged; it is not in `data`
  std::uint16_t damaged_blocks = 0;
  std::vector<std::uint32_t> damaged_crcs;  // ... and the checksums that those should have, in order
  std::vector<std::uint64_t> bitmap;        // map: 16 words; bit b % 64 of word b / 64 = block b is allocated
  // map of a strip, with its pending updates: the allocated blocks, then those whose checksum proves that they are not
  // all zeros
  std::vector<std::uint64_t> contents;
  RecentWrites recent;  // query, chunks_since: of what is settled
  std::string note;     // query, settle: of the newest version, pending or not; chunks_since: of what is settled
  // query, map: what is not settled, oldest first, at most max_pending. A member can be at version V of an object if V
  // is settled or among these.
  std::vector<PendingVersion> pending;
  // prepare, busy: some objects that take the room, others each time, with the oldest version that is pending
  std::vector<std::pair<Oid, Version>> in_the_way;
  std::vector<ListedVersion> listed;  // list: see VersionTable::list
};

// Of two results of `query` at one node: the first copy is incomplete, and shows that the node has acknowledged writes,
// or was excluded from writes, that the second one lacks. That happens when a drive is taken back.
inline bool outranks(const StoreDone& incomplete, const StoreDone& whole) {
  if (!incomplete.info.incomplete || whole.info.incomplete || (!whole.info.exists && whole.pending.empty()))
    return false;
  const Version known = incomplete.info.version,
                held = whole.pending.empty() ? whole.info.version : whole.pending.back().version;
  return known > held || (known.is_marker() && known.log_index() == held.log_index());
}

// Blocks of a chunk whose contents nobody has any more. Reads of them answer damaged, until they are overwritten whole
// or repaired.
struct LostBlocks {
  // Stands for a checksum that is unknown. It is not that of zeros, so reading the hole fails.
  static constexpr std::uint32_t unknown_crc = 0x5eedb10c;
  std::uint16_t mask = 0;
  std::array<std::uint32_t, limits::blocks_per_chunk> crc{};  // by block of the chunk: what it should have
};

struct StoreEffects {
  std::vector<DiskOp> disk;
  std::vector<StoreDone> done;
  std::vector<std::string> notices;  // for the log: damage found, disk full; one sentence each
};

struct StoreStats {
  // Of a single store. Numbers of batches only grow while the id stays.
  struct Journal {
    std::uint64_t id = 0;
    std::uint64_t at_start = 0;       // the last batch that the first opening found
    std::uint64_t synced_update = 0;  // the last durable batch with records; 0: none is known
  } journal;

  std::uint64_t objects = 0;
  std::uint64_t uncounted = 0;      // about so many objects remain for the census
  std::uint64_t dirty_bytes = 0;    // payload in memory that is not in object files yet, pending or not
  std::uint64_t pending_bytes = 0;  // ... of updates that are pending
  std::uint64_t pending_updates = 0;
  std::uint64_t journal_used = 0;
  std::uint64_t journal_capacity = 0;
  std::uint32_t dirty_objects = 0;  // changed since the last checkpoint
  std::uint32_t loaded_objects = 0;
  std::uint32_t queued_ops = 0;
  std::uint32_t disk_in_flight = 0;
  bool halted = false;        // see StoreOptions::on_loss
  std::uint64_t batches = 0;  // since the start, as are all below
  std::uint64_t records = 0;
  std::uint64_t journal_syncs = 0;
  std::uint64_t applies = 0;
  std::uint64_t checkpoints = 0;
  std::uint64_t placed_chunks = 0;  // of copies, went straight to object files
  std::uint64_t placed_writes = 0;  // ... of clients
  std::uint64_t carried = 0;        // batches of pending updates that were written again before the tail moved on
  std::uint64_t damaged_blocks = 0;
  std::uint64_t unreadable = 0;  // reads of object files that the disk failed

  // Of an extent store only.
  std::uint64_t total_bytes = 0;  // that data and metadata may take
  std::uint64_t free_bytes = 0;   // including what the next checkpoint frees
  std::uint64_t delta_bytes = 0;  // in memory
  std::uint64_t bases_written = 0;
  std::uint64_t cached_reads = 0;

  // Of several stores together.
  StoreStats& operator+=(const StoreStats& o);
};

// One of the calls below, as data: it may wait in its object's queue, or travel to another loop.
struct StoreCall {
  enum class Kind : std::uint8_t {
    // These change their object ...
    write,
    zero,
    prepare,
    settle,
    drop,
    remove,
    begin_sync,
    put_chunk,
    end_sync,
    repair,
    // ... and these do not.
    read,
    query,
    map,
    chunks_since,
    read_chunk,
    list,
    flush,
  };
  Kind kind{};
  std::uint64_t ticket = 0;
  ObjectKey key{};
  Version version{};
  Version prev{};            // end_sync: base
  std::uint32_t offset = 0;  // put_chunk, read_chunk: the chunk's number; repair: the block's
  std::uint32_t length = 0;
  // remove: not 0: only up to `version`; settle: not 0: drop what is newer; write: not 0: all blocks are lost;
  // list: not 0: only objects with pending updates
  std::uint16_t mask = 0;
  Slice data{};
  std::uint16_t lost = 0;                  // put_chunk ...
  std::vector<std::uint32_t> lost_crcs{};  // ... and the checksums of those blocks, in order
  Origin origin{};                         // write, zero, prepare
  RecentWrites recent{};                   // end_sync
  Prepare mode{};                          // prepare
  bool uncached = false;                   // write
  Oid until{};                             // list: not 0: the objects of all VDIs before this one
  bool keep_versions = false;              // the cluster's format level allows the store to write a version table
  // write, zero, prepare: on behalf of a trim, so it may use half of the reserve. A zero or prepare also frees each
  // block that it leaves all zeros.
  bool trims = false;
  // write, zero, prepare: replaces the object's note, atomically with the update. end_sync: the note of the copy. The
  // store does not interpret it. At most limits::max_object_note bytes; from disasters_level on.
  std::optional<std::string> note{};

  bool changes() const { return kind <= Kind::repair; }
};

// What can be asked of objects: of a store, and of whatever stands for one or for several.
class StoreCalls {
 public:
  virtual ~StoreCalls() = default;
  // Each function that takes a ticket ends here.
  virtual void call(Time now, StoreCall&& call, StoreEffects& effects) = 0;

  // Updates by clients. `version` must follow `prev`, the object's current version ({0, 0} creates the object).
  //  ok          done, or a duplicate: `version` is not newer than the current one, and that update was acknowledged
  //  behind      `prev` is not the current version, or the object is incomplete; nothing was changed
  //  no_space    nothing was changed
  //  damaged     an edge inside a block would need the rest of that block, which is damaged; nothing was changed
  //  invalid     the range leaves the object, or is larger than the journal can take
  //  busy, io_error, unavailable
  // While updates of the object are pending no other may follow: behind.
  // An empty range changes the version only. Any byte range will do; multiples of 4096 are quick: such data is never
  // copied.
  // `origin`: whose write it is; remembered with the object.
  // `uncached`: nobody is expected to read it here. A round in which all writes of the object are such, and of whole
  // blocks on page boundaries, takes it to its file as DiskOp::uncached. See also fresh_writes.hpp.
  void write(Time now, std::uint64_t ticket, ObjectKey key, Version version, Version prev, std::uint32_t offset,
             Slice data, StoreEffects& effects, Origin origin = {}, bool uncached = false, bool trims = false);
  // As a write that creates the object, but nobody knows what is in it: its `blocks` are lost (see LostBlocks).
  void lose(Time now, std::uint64_t ticket, ObjectKey key, Version version, std::uint32_t blocks,
            StoreEffects& effects);
  // Makes a range read as zeros; whole blocks give their space back.
  void zero(Time now, std::uint64_t ticket, ObjectKey key, Version version, Version prev, std::uint32_t offset,
            std::uint32_t length, StoreEffects& effects, Origin origin = {}, bool trims = false);
  // Pending updates: in two steps, for strips of an erasure-coded object. The member keeps what is prepared until it is
  // told that it is committed, or that it never happened.
  //
  // prepare: like write and zero, and promised like them when it is acknowledged, over a crash too; but until it is
  // settled only query tells of it. `prev` must be the newest version, pending or settled, and what `add` and the edges
  // of a block need is taken from there; an unallocated block counts as zeros. `length` is the data's size, or what
  // `zero` covers.
  //  ok          also for a duplicate: `version` is pending, or not newer than the settled one
  //  behind      `prev` is not the newest version, or `version` is older and not known, or the object is incomplete
  //  busy        max_pending updates of the object are pending, or there is no room for more of any object: settle some
  //  damaged     the old contents are needed and damaged
  //  no_space    said here and never by settle
  //  invalid     as for write, or larger than the room for all that is pending
  //  io_error, unavailable
  void prepare(Time now, std::uint64_t ticket, ObjectKey key, Version version, Version prev, Prepare mode,
               std::uint32_t offset, std::uint32_t length, Slice data, StoreEffects& effects, Origin origin = {},
               bool trims = false);
  // The pending updates up to and including `to` take effect, in their order and at once. `drop_newer`: those above it
  // never happened. If `to` is not newer than what is settled then nothing takes effect; still the others are dropped.
  //  ok          info tells what is settled now
  //  behind      `to` is neither pending nor settled, or the object is incomplete; nothing was changed
  //  busy, io_error, unavailable
  void settle(Time now, std::uint64_t ticket, ObjectKey key, Version to, bool drop_newer, StoreEffects& effects);

  // Pending updates above this one never happened, unless they are of this generation or a later one; nothing is
  // settled. behind: `above` is neither pending nor settled.
  void drop_pending(Time now, std::uint64_t ticket, ObjectKey key, Version above, std::uint64_t generation,
                    StoreEffects& effects);

  // Forgets the object and what is pending of it; ok if there is none. With `up_to`: behind, and nothing happens, if it
  // is whole and its newest version, pending or not, is a newer one.
  void remove(Time now, std::uint64_t ticket, ObjectKey key, StoreEffects& effects, std::optional<Version> up_to = {});
  // ok: all that was acknowledged before this call survives a loss of power.
  void flush(Time now, std::uint64_t ticket, StoreEffects& effects);

  // Reading. read shows what is pending too, and says its version. It answers: not_found if there is no such object,
  // behind if it is incomplete, damaged (a checksum does not fit, or the disk cannot read it), invalid, io_error.
  // Unallocated ranges read as zeros.
  void read(Time now, std::uint64_t ticket, ObjectKey key, std::uint32_t offset, std::uint32_t length,
            StoreEffects& effects);
  // Always ok (with info.exists false if there is no such object), or io_error. What a query tells counts as
  // acknowledged: it is answered when all of it is in the journal, what is pending too.
  void query(Time now, std::uint64_t ticket, ObjectKey key, StoreEffects& effects);
  void map(Time now, std::uint64_t ticket, ObjectKey key, StoreEffects& effects);
  // Which chunks changed after `since`.
  void chunks_since(Time now, std::uint64_t ticket, ObjectKey key, Version since, StoreEffects& effects);

  // Re-synchronisation. begin_sync marks the object incomplete (creating it with version {0, 0} if there is none) and
  // drops what is pending; put_chunk replaces chunks, end_sync makes it complete at a version. A crash in between
  // leaves the object incomplete with its old version, so that the copying can begin again; of the chunks that were put
  // any may be there. Chunks of which nothing was here are written once, straight to the object's file and past the
  // page cache, if begin_sync has been flushed (see placer.hpp); all else goes through the journal like writes.
  // `initial`: its version is at least this afterwards; other than {0, 0} from reserve_level on only.
  void begin_sync(Time now, std::uint64_t ticket, ObjectKey key, StoreEffects& effects, Version initial = {});
  // As begin_sync, from causes_level on. An object that was complete, with nothing pending, counts as *interrupted*
  // until end_sync or begin_sync: its version is the last one that it acknowledged.
  void begin_copy(Time now, std::uint64_t ticket, ObjectKey key, StoreEffects& effects);
  // `allocated`: bit i = block i of the chunk is in `data`, which holds just those blocks, in order. `version` is the
  // chunk's last change at the source. unavailable unless begin_sync was called since the store was last ready; invalid
  // unless the object is incomplete and the sizes agree. This is what read_chunk at the source returned. `lost`: blocks
  // besides those.
  void put_chunk(Time now, std::uint64_t ticket, ObjectKey key, std::uint32_t chunk, Version version,
                 std::uint16_t allocated, Slice data, StoreEffects& effects, LostBlocks lost = {});
  // `recent`: whose writes the copy contains, as the source said.
  void end_sync(Time now, std::uint64_t ticket, ObjectKey key, Version version, Version base, StoreEffects& effects,
                RecentWrites recent = {}, std::string note = {});
  // The copying ends here; the object stays incomplete. Not while one of these calls is under way.
  virtual void give_up_sync(ObjectKey key) = 0;
  // Also works on incomplete objects. not_found, invalid, io_error; damaged: some blocks are, the answer holds the
  // others.
  void read_chunk(Time now, std::uint64_t ticket, ObjectKey key, std::uint32_t chunk, StoreEffects& effects);

  // Replaces a damaged block by `data`, 4096 bytes. A block's checksum says what it should hold, so whoever has bytes
  // that match may give them, at any time and whatever the object's version. ok; behind: the block should hold
  // something else by now; no_space, io_error, unavailable, busy.
  void repair(Time now, std::uint64_t ticket, ObjectKey key, std::uint32_t block, Slice data, StoreEffects& effects);

  // In ascending order, each once: of which something is stored, if only pending. At most `most`, from `from` on.
  // Local objects are listed only if `from` is one.
  virtual std::vector<Oid> objects_from(Oid from, std::size_t most) const = 0;
  std::vector<Oid> objects() const { return objects_from({}, SIZE_MAX); }  // for tools and checkers
  // Which strips of the object are stored, or are being changed; strip 0 is a copy.
  virtual std::vector<std::uint8_t> strips(Oid oid) const = 0;
  virtual bool holds(Oid oid) const = 0;  // there are some
};

// The store of one disk, in this loop or in another.
class DiskStore : public StoreCalls {
 public:
  virtual void open(Time now, StoreEffects& effects) = 0;
  virtual bool ready() const = 0;
  virtual bool failed() const = 0;
  virtual void accept_loss(Time now, StoreEffects& effects) = 0;  // does nothing unless it is halted
  // It fails, as if the disk did: everything that waits is answered io_error.
  virtual void give_up(Time now, std::string why, StoreEffects& effects) = 0;
  virtual void set_space(std::uint64_t free_bytes, std::uint64_t total_bytes, std::uint64_t free_inodes) = 0;
  // Sets these two of StoreOptions. An extent store takes the space with its next checkpoint.
  virtual void grow(std::uint64_t extent_bytes, bool may_move_log) = 0;
  // What was last said to be free, less what the updates taken since then will need; at most space_for_inodes.
  virtual std::uint64_t space_left() const = 0;
  virtual StoreStats stats() const = 0;
  // Starts to read the allocations that are not known, if the store is ready. Repeat it: the store may open again.
  virtual void start_census(Time now, StoreEffects& effects) = 0;
  // See allocation_page. Does no I/O.
  virtual AllocationPage allocations(Oid from, Oid until, std::size_t most) const = 0;
};

struct StoreObservation;

class Store final : public DiskStore {
 public:
  // `random_seed` must be another one at each start: it makes this incarnation's batches different from those of
  // earlier incarnations. The pool must outlive the store and every slice handed out.
  Store(StoreOptions options, BufferPool& pool, std::uint64_t random_seed);
  ~Store() override;
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  void on_disk(Time now, DiskDone&& done, StoreEffects& effects);
  void tick(Time now, StoreEffects& effects);
  Time next_deadline() const;
  // Sends the records gathered so far as a batch, unless enough batches are in flight (they go out when one of those
  // completes).
  void flush_batch(Time now, StoreEffects& effects);
  // Starts a checkpoint as soon as possible.
  void checkpoint(Time now, StoreEffects& effects);
  std::vector<ObjectKey> keys() const;    // of objects(), in ascending order
  bool holds_strip(ObjectKey key) const;  // it is among strips()
  Allocation allocation(ObjectKey key) const;

  void open(Time now, StoreEffects& effects) override;
  bool ready() const override;
  bool failed() const override;
  void accept_loss(Time now, StoreEffects& effects) override;
  void call(Time now, StoreCall&& call, StoreEffects& effects) override;
  void give_up_sync(ObjectKey key) override;
  void give_up(Time now, std::string why, StoreEffects& effects) override;
  static constexpr const char* not_needed = "it is not needed";  // as the reason: nothing is said of it
  void set_space(std::uint64_t free_bytes, std::uint64_t total_bytes, std::uint64_t free_inodes = UINT64_MAX) override;
  void grow(std::uint64_t extent_bytes, bool may_move_log) override;
  std::uint64_t space_left() const override;
  std::vector<Oid> objects_from(Oid from, std::size_t most) const override;
  std::vector<std::uint8_t> strips(Oid oid) const override;
  bool holds(Oid oid) const override;
  StoreStats stats() const override;
  void start_census(Time now, StoreEffects& effects) override;
  AllocationPage allocations(Oid from, Oid until, std::size_t most) const override;

 private:
  friend StoreObservation observe(const Store& store);
  friend std::string_view check_state(const Store& store);
  friend std::string_view check_space(const Store& store);
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace sd
