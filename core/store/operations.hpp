// Calls: their order, their checks, and the records that they become.
//
// The way of an update: it is checked (version, space), waits for room (admission), changes the object's state in
// memory and becomes a record of the pending batch, all at once; nothing can fail after admission but the disk. The
// calls of one object are executed in the order in which they came; one that waits for the disk, or for room, holds up
// those behind it. Those that wait for room are served in order over all objects.
#pragma once
#include <deque>

#include "core/store/changes.hpp"
#include "core/store/file/fresh_writes.hpp"
#include "core/store/file/placer.hpp"
#include "core/store/journal_writer.hpp"
#include "core/store/layout.hpp"
#include "core/store/object_cache.hpp"
#include "core/store/reads.hpp"
#include "core/store/write_back.hpp"

namespace sd::store_detail {

class Operations {
 public:
  Operations(Context& context, ObjectCache& cache, JournalWriter& journal, PendingUpdates& pending, Changes& changes,
             WriteBack& write_back, Reads& reads, Placer& placer, FreshWrites& fresh_writes)
      : context_(context),
        cache_(cache),
        journal_(journal),
        pending_(pending),
        changes_(changes),
        write_back_(write_back),
        reads_(reads),
        placer_(placer),
        fresh_writes_(fresh_writes) {}

  void submit(Op&& op);
  // Executes what the object's queue allows now.
  void run_queue(Object& o);
  // Executes what has room now.
  void run_blocked();
  std::uint32_t queued() const { return queued_; }
  std::uint64_t space_left() const { return std::min(context_.space.left(), context_.layout->space_left()); }
  // Answers everything that waits: updates with `update`, the rest with `other`.
  void drop(Status update, Status other);
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  Executed execute(Object& o, Op& op);
  void answer_absent(const Op& op);
  void answer_chunks_since(const Object& o, const Op& op);
  Executed execute_read(Object& o, const Op& op);
  Executed execute_update(Object& o, Op& op);
  Executed execute_change(Object& o, Op& op);  // write, zero
  Executed execute_write(Object& o, Op& op);
  Executed finish_fresh_write(Object& o, const Op& op);
  Executed execute_zero(Object& o, Op& op);
  Executed execute_prepare(Object& o, Op& op);
  Executed execute_prepare_zero(Object& o, Op& op);
  Executed execute_prepare_sparse(Object& o, Op& op);
  Executed execute_settle(Object& o, const Op& op);
  Executed execute_drop(Object& o, const Op& op);
  Executed execute_remove(Object& o, const Op& op);
  Executed execute_begin_sync(Object& o, const Op& op);
  Executed execute_put_chunk(Object& o, Op& op);
  Executed execute_end_sync(Object& o, Op& op);
  Executed execute_repair(Object& o, Op& op);
  Executed refuse(const Object& o, const Op& op, Status status);
  Executed refuse_for_edges(Object& o, const Op& op);
  Executed acknowledge(const Object& o, const Op& op);
  Executed conclude(Object& o, const Op& op);
  Executed acknowledge_settled(const Object& o, const Op& op);
  bool admit(const Object& o, const Op& op, std::size_t records, std::size_t blocks);
  bool admit_pending(const Object& o, const Op& op, std::size_t records, std::size_t blocks);
  bool others_came_first() const;
  bool waits_for_new_slot(Object& o);
  bool admit_to_layout(const Object& o, const Op& op, std::size_t blocks);
  bool admit_bytes(std::size_t blocks);
  bool admit_to_journal(std::size_t records, std::size_t blocks, std::uint64_t carry_bytes);
  Executed refuse_prepare(const Object& o, const Op& op, Status status);
  Status refuse_pending(const Object& o, const Op& op, std::size_t records, std::size_t blocks) const;
  bool fetch_newest(Object& o, std::span<const std::uint32_t> blocks);
  bool is_short_of_space() const;
  bool has_space_for_trim(const Op& op) const;
  bool refuse_for_space(const Object& o, std::uint32_t first, std::uint32_t count) const;
  void park(Object& o);
  void change_block(const Object& o, const Op& op, std::uint32_t block, std::byte* whole) const;
  Slice merged(const Object& o, const Op& op, std::uint32_t block) const;
  SliceList result(const Object& o, const Op& op, std::span<const std::uint32_t> edges) const;
  // A record with up to three payload slices: into memory and into the pending batch.
  void emit(Object& o, journal::Record record, std::span<const Slice> slices);
  void emit_pending(Object& o, journal::Record record, std::span<const Slice> slices);

  Context& context_;
  ObjectCache& cache_;
  JournalWriter& journal_;
  PendingUpdates& pending_;
  Changes& changes_;
  WriteBack& write_back_;
  Reads& reads_;
  Placer& placer_;
  FreshWrites& fresh_writes_;
  std::uint32_t queued_ = 0;
  std::deque<Object*> blocked_;
  bool running_blocked_ = false;
  Admission admission_ = Admission::ok;  // of the update that is being executed
};

}  // namespace sd::store_detail
