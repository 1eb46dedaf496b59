// Lets an extent store take the space that its file has gained. See "Growth" in docs/design/extent-store.md.
#pragma once
#include "core/store/extent/extent_log.hpp"

namespace sd::store_detail {

// `root` with the areas that it gets in a file of this size, in which it must fit. No data moves.
journal::ExtentRoot grown_geometry(journal::ExtentRoot root, std::uint64_t file_bytes, bool may_move_log);

class ExtentGrowth {
 public:
  ExtentGrowth(Context& context, ExtentArea& area, ExtentLog& log) : context_(context), area_(area), log_(log) {}

  // Between reading the log and replay. When it is done, the area's root may be written to the superblocks, and both
  // must have it before the data area is written.
  void start(bool is_new);
  void on_disk(const DiskDone& done);  // with Tag::log
  bool done() const { return done_; }

  // A running store grows with a checkpoint. Call begin_checkpoint before the log's commit.
  bool wants_checkpoint() const;
  void begin_checkpoint(std::vector<DiskOp>& writes);
  void end_checkpoint() { use_new_space(); }

 private:
  // True if the log moves. Its next commit then writes the whole state to the new place.
  bool change_root(std::vector<DiskOp>& writes);
  void use_new_space();
  void write_next();

  Context& context_;
  ExtentArea& area_;
  ExtentLog& log_;
  std::vector<DiskOp> writes_;
  bool done_ = false;
  std::pair<std::uint64_t, bool> applied_;  // the options from which the root was last derived
};

}  // namespace sd::store_detail
