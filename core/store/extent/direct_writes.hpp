// Data on its way to new extents. It is written at the same time as the batch with its record, and that batch counts
// as written only when both are. Reads find the data here meanwhile.
#pragma once
#include <vector>

#include "core/store/extent/extent_area.hpp"
#include "core/store/journal_writer.hpp"

namespace sd::store_detail {

class DirectWrites {
 public:
  DirectWrites(Context& context, const ExtentArea& area, JournalWriter& journal)
      : context_(context), area_(area), journal_(journal) {}

  // For a record of the pending batch.
  void start(std::uint64_t address, Slice data);
  void on_written(std::uint32_t id, Status status);
  Slice peek(extent::Range& range) const;  // as Layout::peek
  std::uint64_t bytes() const { return bytes_; }

 private:
  struct Write {
    std::uint32_t id = 0;
    std::uint64_t sequence = 0;
    extent::Range range;
    Slice data;
  };

  Context& context_;
  const ExtentArea& area_;
  JournalWriter& journal_;
  std::vector<Write> in_flight_;
  std::uint32_t next_id_ = 0;
  std::uint64_t bytes_ = 0;
};

}  // namespace sd::store_detail
