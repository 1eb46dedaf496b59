// The end of the journal that grows: records become batches, batches go to disk, syncs make them durable.
//
// Batches go to disk in order, and are acknowledged in order even where the disk finishes them out of order: a sync
// that covers an acknowledged batch covers all before it.
//
// Room is promised before a record is made, for the pending batch at the place where it will go: so the pending batch
// can always be written. Space before the tail is used again only when a checkpoint has moved the tail.
//
// A sync has three steps where records name data in object files (placed_files.hpp): those files; a batch which says
// that they are synced; the journal.
//
// Replay tells a damaged batch from a torn one by a later header that calls it durable. If no batch follows a flush
// soon, an empty one is written for that purpose: the *confirmation*.
//
// One object for each incarnation of the store's memory.
#pragma once
#include <deque>
#include <optional>
#include <vector>

#include "core/store/context.hpp"
#include "core/store/file/placed_files.hpp"
#include "core/store/journal.hpp"

namespace sd::store_detail {

using JournalPoint = journal::Point;

// What a query tells besides.
struct Told {
  RecentWrites recent;
  std::vector<PendingVersion> pending;
  std::string note;
};

class JournalWriter {
 public:
  explicit JournalWriter(Context& context) : context_(context), placed_(context) {}

  // The journal as its superblock tells it: nothing behind the tail is known yet.
  void adopt(const journal::Super& super);
  // Replay has found this batch, which ends at `end`: it is durable.
  void replayed(std::uint64_t sequence, std::uint64_t link, std::uint64_t end);
  // Until then superblocks keep the placed_sequence that they had: an earlier replay may have overwritten the data that
  // it has checked. Afterwards they must not name the numbers that new batches will get.
  void end_replay() { placed_before_replay_ = 0; }

  const journal::Super& super() const { return super_; }
  std::uint64_t next_sequence() const { return next_sequence_; }
  std::uint64_t completed() const { return completed_; }
  std::uint64_t durable() const { return durable_; }
  std::uint64_t last_update() const { return last_update_; }
  // The last batch that something outside the journal depends on.
  std::uint64_t relied_on() const { return relied_on_; }
  void rely_on(std::uint64_t sequence);
  // For the confirmation.
  Time next_deadline() const { return confirm_at_; }
  void tick();
  std::uint64_t tail() const { return tail_; }
  std::uint64_t tail_sequence() const { return tail_sequence_; }
  std::uint64_t used() const { return head_ - tail_; }
  bool more_than_half_full() const { return used() > super_.capacity / 2; }
  // Where the next batch will begin to be written.
  JournalPoint end() const { return {next_sequence_ - 1, head_, last_link_}; }
  std::uint64_t max_payload() const {
    return std::min<std::uint64_t>(context_.options.max_batch_bytes, super_.capacity / 4);
  }

  // Where a position of the area lies in the file.
  std::uint64_t physical(std::uint64_t position) const { return journal::area_offset + position % super_.capacity; }

  // Makes room for an update of so many records and blocks, by sending what is pending if need be. later: enough
  // batches are in flight; full: a checkpoint must make room first.
  enum class Room : std::uint8_t { ok, later, full };
  // `reserve`: bytes that are to stay free afterwards.
  Room make_room(std::size_t records, std::size_t blocks, std::uint64_t reserve);
  // The record joins the pending batch; returns the checksums of its blocks. Only after make_room.
  std::span<const std::uint32_t> append(journal::Record& record, std::span<const Slice> slices);

  // The carry, see pending.hpp: one batch of records that are in the journal already, sent at once whatever is in
  // flight. Only while nothing is pending, and if it fits. Its records and payload come one by one, then it is sent.
  bool fits(std::uint64_t bytes) const { return place(head_, bytes) + bytes - tail_ <= super_.capacity; }
  void append_carried(const journal::Record& record, std::span<const std::uint32_t> crcs,
                      std::span<const Slice> slices);
  void send_carry();
  // A carry of this size will always find its room once a checkpoint has ended, also behind another one, and the
  // largest update as well; if as much as carry_reserve() says stays free meanwhile. What the end of a lap leaves
  // unused counts double.
  bool can_carry(std::uint64_t bytes) const {
    return 4 * bytes + 2 * largest_update() + note_reserve <= super_.capacity;
  }
  static std::uint64_t carry_reserve(std::uint64_t bytes) { return 2 * bytes; }
  // For two batches without records: one that says what was synced, and the one after it.
  static constexpr std::uint64_t note_reserve = 2 * limits::block_size;
  bool nothing_pending() const { return pending_.records.empty(); }
  // Sends the pending batch, unless enough are in flight.
  void submit();
  // Whatever is not ok has been told to nobody yet.
  Status on_batch(std::uint64_t sequence, Status status);

  // Answers an update as soon as this batch is in the journal ...
  void acknowledge(std::uint64_t sequence, std::uint64_t ticket, const ObjectInfo& info);
  // ... and a query.
  void tell(std::uint64_t sequence, std::uint64_t ticket, const ObjectInfo& info, Told told);
  // Answers as soon as all that is acknowledged now is durable.
  void flush(std::uint64_t ticket);
  // Begins to make durable what is acknowledged.
  void sync();
  void on_sync(Status status);
  void on_sync_placed(Status status);
  // A record of the pending batch names so many bytes that are in this object's file.
  void add_placed(FileId file, std::uint64_t bytes);
  // The pending batch counts as written only after one more on_data with its sequence number.
  void await_data() { ++pending_data_writes_; }
  void on_data(std::uint64_t sequence);
  // With more in this file a sync would have too much to do: the journal is one file, and written in order.
  bool too_much_placed(FileId file) const { return !placed_.has_room(file); }
  // Begins a sync as soon as the pending batch is in the journal.
  void sync_soon() { sync_wanted_after_ = next_sequence_; }

  // The superblock that moves the tail to this point, and where it goes. It counts after a sync.
  DiskOp next_super(const JournalPoint& tail, std::uint64_t meta_files);
  void set_extent_root(const journal::ExtentRoot& root) { super_.extents = root; }  // for the next superblock
  // The same tail; but what batches up to the last one name in object files was synced.
  DiskOp same_super() { return next_super({tail_sequence_ - 1, tail_, super_.tail_link}, super_.meta_files); }
  // That superblock is durable. `checkpointed`: so is in object files and slots all that the journal had then.
  void move_tail(const JournalPoint& tail, bool checkpointed);
  // Objects that are not in memory have nothing in the journal.
  bool tail_is_checkpointed() const { return tail_is_checkpointed_; }

  // Answers those who wait for a batch that was written or for one that was not: updates with `update`, others with
  // `other`.
  void drop_flight(Status update, Status other);
  void drop_waiting(Status update, Status other);

  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  struct Ack {
    std::uint64_t ticket;
    ObjectInfo info;
    std::optional<Told> told;  // of a query; all others are updates
  };
  struct Flight {
    std::uint64_t sequence = 0;
    bool complete = false;
    bool is_extra = false;          // beyond the number that may be in flight: a carry, a note or a confirmation
    std::uint32_t data_writes = 0;  // in flight
    std::vector<Ack> acks;
  };
  struct FlushWaiter {
    std::uint64_t ticket;
    std::uint64_t target;
  };

  // Where a batch of this size would go if it followed `position`.
  std::uint64_t place(std::uint64_t position, std::uint64_t bytes) const;
  std::uint64_t largest_update() const;
  void send();
  bool needs_confirmation() const;
  void sync_journal();
  void finish_flush(const FlushWaiter& waiter);
  void acknowledge_batches();
  void answer(Ack&& ack);
  void wait(std::uint64_t sequence, Ack&& ack);

  Context& context_;
  journal::Super super_;
  std::uint64_t placed_before_replay_ = 0;
  std::uint64_t head_ = 0;           // position behind the last batch
  std::uint64_t tail_ = 0;           // space before it may be used again
  std::uint64_t tail_sequence_ = 1;  // of the batch there: replay begins with it
  bool tail_is_checkpointed_ = true;
  std::uint64_t next_sequence_ = 1;  // of the pending batch
  std::uint64_t last_link_ = 0;
  std::uint64_t completed_ = 0;  // batches up to this one are written
  std::uint64_t durable_ = 0;    // ... and synced
  std::uint64_t relied_on_ = 0;
  std::uint64_t last_carry_ = 0;
  std::uint64_t last_update_ = 0;   // the last batch with records
  std::uint64_t confirmed_ = 0;     // a header calls the batches up to this one durable
  std::uint64_t confirmation_ = 0;  // the last one
  Time confirm_at_ = never;
  journal::Batch pending_;
  std::size_t first_operation_records_ = 0;  // of `pending_`; one operation is never split over batches
  std::vector<Ack> pending_acks_;
  std::uint32_t pending_data_writes_ = 0;
  std::deque<Flight> flight_;  // oldest first
  std::vector<std::vector<Ack>> spare_acks_;
  PlacedFiles placed_;
  enum class Syncing : std::uint8_t { no, files, note, journal } syncing_ = Syncing::no;
  std::uint64_t note_ = 0;  // the batch that says what was synced
  std::uint64_t sync_covers_ = 0;
  std::uint64_t sync_wanted_after_ = UINT64_MAX;
  bool broken_ = false;  // a batch could not be written: none may follow
  std::vector<FlushWaiter> flush_waiters_;
};

}  // namespace sd::store_detail
