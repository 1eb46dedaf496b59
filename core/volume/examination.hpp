// An audit's work on one data object: it ends as much of the object's loss as it can, and counts the rest.
//
// Each round peers the object, looks at its entry and note as they are now, and takes the first step that is left:
//
// 1. Take over the entry from an index that has returned.
// 2. Fill blocks from remains, or make them readable if the object seems never to have existed.
// 3. Read the blocks that may be damaged.
// 4. Carry out an acknowledgement.
// 5. Count.
//
// Clients go on writing meanwhile. Every change is conditional on the note that it was planned for, so none undoes a
// client's write. After a failure only the count follows.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "core/volume/index.hpp"
#include "core/volume/object_loss.hpp"
#include "core/volume/remains_reader.hpp"

namespace sd::volume_detail {

struct AuditParts {
  replication::Context& context;
  replication::ObjectLog& objects;
  Index& index;
  Index::Waiters& volume;
};

// Whether a replica that the note of a lost object awaits is back with all its drives. If no node has remains then, the
// object most likely never existed. That is no proof, so what shows instead counts as possibly older.
bool is_awaited_back(const replication::Context& context, const LossNote& note);

class Examination {
 public:
  struct Task {
    std::uint32_t index = 0;
    ActingSet holders = {};                   // of remains, or of copies from before the last declaration
    std::optional<IndexEntry> returned = {};  // from a copy of the index that has every flushed write
    Version trimmed_before = {};              // a copy of the index shows that the object was empty at this version
    std::uint64_t index_lost_at = 0;          // LossNote::since of the index
    // The index was doubted as of this log index. If it did not name the object, an earlier copy was trimmed.
    std::uint64_t index_as_of = 0;
    bool index_was_doubted_before = false;  // then such a copy may also be from the earlier loss
    bool reads_all = false;                 // the object is a suspect
    bool reads_damaged = false;             // all blocks that are marked as damaged; otherwise only a few
    bool acknowledges = false;
    bool may_fill = true;  // false: the index could not be peered, so a later pass reads the holders' copies
  };
  struct Result {
    std::optional<ObjectLoss> loss;  // nothing: it is not known
    Blocks damaged;                  // of the unreadable blocks: those that no declaration explains
    bool complete = true;            // nothing is left to try
    bool changed = false;            // what the object reads as
  };

  // Its operations have `serial` as their Cause::io.
  Examination(const AuditParts& parts, std::uint64_t serial, Task task);

  // The operation, or the read of the remains, has ended. True: so has the examination.
  bool on_done(Status status, const Payload& payload);
  [[nodiscard]] RemainsReader* reader() const { return reader_.get(); }
  [[nodiscard]] std::uint32_t index() const { return task_.index; }
  [[nodiscard]] const Result& result() const { return result_; }

 private:
  enum class Step : std::uint8_t { looking, changing, gathering, probing, reading_stripe, counting };

  [[nodiscard]] Oid oid() const { return Oid::data(parts_.context.vid, task_.index); }
  [[nodiscard]] replication::Op make(replication::Op::Kind kind, BlockRun run = {}) const;
  void admit(replication::Op::Kind kind, Step step);
  void look() { admit(replication::Op::Kind::peer, Step::looking); }
  void fail();
  bool on_looked(Status status);
  // These return true if they have begun a step.
  bool amend(const IndexEntry& entry);
  bool change(const LossNote& next, BlockRun run = {}, Slice data = {}, std::optional<Version> expected_version = {});
  bool read(BlockRun run, Step step);
  bool resolve_entry(const IndexEntry& entry);
  [[nodiscard]] Pieces awaited_pieces() const;
  bool take_returned_entry(const IndexEntry& entry);
  bool fill();
  [[nodiscard]] BlockRun next_to_zero(const Blocks& blocks) const;
  bool assume_unwritten();
  bool fill_run(BlockRun run, bool writes);
  bool probe();
  bool acknowledge(const IndexEntry& entry);
  bool zero_damaged(const IndexEntry& entry);
  void on_gathered();
  [[nodiscard]] std::optional<SalvagedBlock> returned_trim() const;
  void on_probed(Status status);

  AuditParts parts_;
  std::uint64_t serial_;
  Task task_;
  Result result_;
  Step step_ = Step::looking;
  std::uint32_t rounds_ = 0;
  // As of this round:
  LossNote note_;
  Version version_;
  // Of filling:
  std::unique_ptr<RemainsReader> reader_;
  bool gathered_ = false;
  Blocks unreadable_in_all_remains_;  // none without remains
  std::map<std::uint32_t, SalvagedBlock> salvaged_;
  std::uint64_t remains_hash_ = 0;  // 0: no filling is left to conclude
  Blocks filling_;                  // by the change in flight
  // Of probing:
  std::optional<Version> probed_at_;  // the object's version when it began
  bool probed_ = false;
  Blocks to_probe_;
  Blocks singly_;  // a larger read of them has failed
  Blocks found_damaged_;
  BlockRun run_;  // that is being read
  // Of replacing damaged blocks:
  Slice stripe_;
  std::uint32_t stripe_begin_ = 0;
  Blocks stripe_read_;
  Version stripe_at_;
};

}  // namespace sd::volume_detail
