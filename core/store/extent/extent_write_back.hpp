// Writes the journaled blocks of one round in the order of their addresses, and joins adjacent ones across objects.
#pragma once
#include <vector>

#include "core/store/extent/extent_area.hpp"
#include "core/store/extent/read_cache.hpp"
#include "core/store/write_back.hpp"

namespace sd::store_detail {

class ExtentWriteBack {
 public:
  ExtentWriteBack(Context& context, const ExtentArea& area, extent::ReadCache& read_cache)
      : context_(context), area_(area), read_cache_(read_cache) {}

  // Takes the addresses now: the round's checkpoint refers to them, even if a later write moves the blocks.
  void add(Object& o);
  // Writing starts when this has been called for every object that was added.
  void ready();
  void on_written(std::uint32_t first, std::uint32_t count, const DiskDone& done, WriteBack& round);

 private:
  struct Piece {
    std::uint64_t address = 0;
    Slice data;
    Object* object = nullptr;
  };
  void start_writes();

  Context& context_;
  const ExtentArea& area_;
  extent::ReadCache& read_cache_;
  std::vector<Piece> pieces_;
  std::size_t not_ready_ = 0, started_ = 0, in_flight_ = 0;
};

}  // namespace sd::store_detail
