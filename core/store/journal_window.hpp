// The part of the journal's area that replay has in memory.
//
// A range that the drive cannot read is read again block by block. An unreadable block counts as zeros, so replay
// treats it as any other damage. If there are many, the store fails.
#pragma once
#include <set>

#include "core/store/journal_writer.hpp"

namespace sd::store_detail {

class JournalWindow {
 public:
  JournalWindow(Context& context, const JournalWriter& journal) : context_(context), journal_(journal) {}

  // True if these bytes, which lie within one lap, are in memory. Otherwise a read is in flight.
  bool load(std::uint64_t position, std::uint64_t bytes);
  void on_read(DiskDone&& done);
  // From a loaded position to the end of the window.
  std::span<const std::byte> from(std::uint64_t position) const { return data_.bytes().subspan(position - position_); }
  Slice part(std::uint64_t position, std::size_t bytes) const { return data_.part(position - position_, bytes); }
  std::size_t unreadable_blocks() const { return unreadable_.size(); }

 private:
  void read();

  Context& context_;
  const JournalWriter& journal_;
  Slice data_;
  std::uint64_t position_ = 0, size_ = 0;
  std::uint64_t filled_ = 0, step_ = 0;  // while filled_ < size_, a read of the next step_ bytes is in flight
  unsigned failed_reads_ = 0;
  std::set<std::uint64_t> unreadable_;  // offsets in the file
};

}  // namespace sd::store_detail
