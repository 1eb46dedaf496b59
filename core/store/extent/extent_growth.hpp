// Lets an extent store take the space that its file has gained, as it opens. See "Growth" in
// docs/design/extent-store.md.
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
  void start();
  void on_disk(const DiskDone& done);  // with Tag::log
  bool done() const { return done_; }

 private:
  void move_log();
  void write_next();

  Context& context_;
  ExtentArea& area_;
  ExtentLog& log_;
  std::vector<DiskOp> writes_;
  bool done_ = false;
};

}  // namespace sd::store_detail
