// Writes the journaled blocks of one round in the order of their addresses, and joins adjacent ones across objects.
#pragma once
#include <vector>

#include "core/store/extent/extent_area.hpp"
#include "core/store/extent/read_cache.hpp"
#include "core/store/write_back.hpp"

namespace sd::store_detail {

class ExtentWriteBack {
 public:
  ExtentWriteBack(Context& context, const ExtentArea& area, const Changes& changes, extent::ReadCache& read_cache)
      : context_(context), area_(area), changes_(changes), read_cache_(read_cache) {}

  // Takes the addresses now: the round's checkpoint refers to them, even if a later write moves the blocks.
  void add(Object& o);
  // Writing starts when this has been called for every object that was added.
  void ready();
  void on_written(std::uint32_t first, std::uint32_t count, const DiskDone& done, WriteBack& round);
  // Whether new data must wait for one of the round's writes. A round frees memory and journal space only towards its
  // end, so writers that outran it would stall for all the rest.
  bool is_outrun(std::uint64_t journal_capacity) const;

 private:
  struct Piece {
    std::uint64_t address = 0;
    Slice data;
    Object* object = nullptr;
  };
  void start_writes();

  Context& context_;
  const ExtentArea& area_;
  const Changes& changes_;
  extent::ReadCache& read_cache_;
  std::vector<Piece> pieces_;
  std::size_t not_ready_ = 0, started_ = 0, in_flight_ = 0;
  std::uint64_t bytes_at_start_ = 0;  // Changes::current_bytes when writing started
};

}  // namespace sd::store_detail
