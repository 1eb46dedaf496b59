// Reads the log of an extent store into the index and the ledger, or prepares the file of a new store.
#pragma once
#include <string>

#include "core/store/extent/extent_log.hpp"

namespace sd::store_detail {

class ExtentLogReader {
 public:
  ExtentLogReader(Context& context, ExtentArea& area, ObjectCache& cache)
      : context_(context), area_(area), cache_(cache) {}

  void start(bool is_new);
  void on_disk(const DiskDone& done);  // with Tag::log
  bool is_new() const { return is_new_; }
  bool done() const { return done_; }
  bool found_damage() const { return found_damage_; }

 private:
  void go_on_creating(const DiskDone& done);
  void begin_pass();
  void read_more();
  void on_read(const DiskDone& done);
  bool take_block(std::span<const std::byte> block);
  bool take_items();
  void take_item(Reader& in);
  void take_object(LogItem kind, Reader& in);
  void take_group(Reader& in);
  void give_up_pass();
  void finish();

  Context& context_;
  ExtentArea& area_;
  ObjectCache& cache_;
  bool is_new_ = false, done_ = false, found_damage_ = false;
  unsigned passes_ = 0;
  unsigned copy_ = 0;
  unsigned failures_ = 0;  // at `position_`
  std::uint64_t position_ = 0, read_end_ = 0;
  std::uint32_t crc_ = 0;
  std::string items_;  // not yet complete
  Slice expected_;     // while the same blocks are read from the other copy
  extent::Bitmap owned_;
};

}  // namespace sd::store_detail
