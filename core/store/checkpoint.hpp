// One checkpoint: after a round's overlays are in the object files, the steps that let the journal's tail move.
//
//   sync the object files -> write each changed object's metadata as they were at M -> sync those
//   -> write a superblock with the tail behind M -> sync it
//
// Each step happens after the syncs of the one before, so at every moment the newest durable superblock and slots fit
// together: what is missing in a file is in the journal behind the tail. Doing any of it twice gives the same result.
//
// Promise: done() only when all of it is durable. Slots that find no space on the disk are tried again by retry().
#pragma once
#include <vector>

#include "core/store/changes.hpp"
#include "core/store/journal_writer.hpp"
#include "core/store/object.hpp"

namespace sd::store_detail {

// Directories that have had files made or removed since they were last synced.
struct Directories {
  // an earlier incarnation may have made files and not synced
  bool objects_dirty = true;
  bool metas_dirty = true;
};

class Checkpoint {
 public:
  virtual ~Checkpoint() = default;

  // Starts what can be started.
  void advance();
  bool done() const { return step_ == Step::done; }
  // no_space: wants retry(). Everything else that is not ok fails the store.
  Status on_job(std::uint32_t index, const DiskDone& done);
  void retry();
  bool wants_retry() const { return !retry_.empty(); }
  bool quiet() const { return in_flight_ == 0; }
  const std::vector<Object*>& objects() const { return objects_; }

 protected:
  enum class Step : std::uint8_t { sync_data, write_metadata, sync_metadata, write_super, sync_super, done };

  // `objects`: those that changed, see Changes::list.
  Checkpoint(Context& context, JournalWriter& journal, const JournalPoint& tail, std::vector<Object*> objects)
      : context_(context), objects_(std::move(objects)), journal_(journal), tail_(tail) {}
  // The layout's part: the steps before write_super. A job starts one operation or none.
  virtual std::size_t jobs(Step step) const = 0;
  virtual void issue(Step step, std::size_t index) = 0;
  void start(std::size_t index, DiskOp&& op);
  void sync(std::size_t index, FileId file, DiskOp::Kind kind = DiskOp::Kind::sync);

  Context& context_;
  std::vector<Object*> objects_;

 private:
  void start_job(std::size_t index);

  JournalWriter& journal_;
  JournalPoint tail_;
  unsigned superblocks_ = 2;  // left to write: replay from an older tail would undo unjournaled data
  Step step_ = Step::sync_data;
  std::size_t cursor_ = 0;
  std::uint32_t in_flight_ = 0;
  std::vector<std::uint32_t> retry_;
};

}  // namespace sd::store_detail
