// The write-ahead log, in SQLite's WAL format, and block 0, which says how far the log may reach. Commits go only to
// blocks that were written before, so they need no space.
#pragma once
#include <optional>
#include <string>

#include "runtime/services/catalog/format.hpp"

namespace sd::catalog {

class Log {
 public:
  // `seed` goes into the salt, which tells this log's frames from older ones.
  Log(BlockDevice& device, std::uint64_t seed) : device_(device), salt_(seed) {}

  // Call it first; it only reads. Adds the latest committed version of each page. `sizes` is block 0, if that is
  // readable. `damaged` means that there may be commits after those returned.
  Status recover(const std::optional<FileSizes>& sizes, Pages& pages);

  std::uint64_t frames() const { return frames_; }
  // Takes the space for a log of that many frames.
  Status allocate(std::uint64_t frames);
  // Must succeed before that many pages are appended.
  Status prepare(std::uint64_t pages);
  // One atomic commit. After no_space it has not happened; after any other failure it may have.
  Status append(const Pages& pages, PageNumber database_pages, bool durable);
  // Makes all commits durable.
  Status flush();

  // Earlier releases read no page beyond this size. It is durable after the next flush.
  Status record_database_size(PageNumber database_pages);
  // Drops all frames. Their pages must be durable in the database.
  Status restart();
  // Marks a log without frames as empty, so that damage to it is harmless, and frees all but `frames` of its space.
  Status shrink(std::uint64_t frames);

 private:
  using Checksum = std::array<std::uint32_t, 2>;
  void add_to(Checksum& sum, const std::byte* bytes, std::size_t size) const;
  Status read_frames(std::uint64_t limit, Pages& pages);
  Status record(const FileSizes& sizes);
  Status resolve_refusal(const Checksum& attempted);

  BlockDevice& device_;
  FileSizes sizes_;
  bool sizes_recorded_ = false;  // block 0 is known to hold sizes_
  std::uint64_t salt_;
  bool big_endian_ = false;      // of the words that are summed
  Checksum checksum_{};          // up to the last commit
  std::uint64_t frames_ = 0;     // committed
  std::optional<Page> tail_;     // the block in which the next frame begins; none: the log needs a new header
  std::uint64_t allocated_ = 0;  // bytes that are known to have space
  std::uint64_t extent_ = 0;     // bytes that may have space
  bool unflushed_ = true;        // the previous holder may not have flushed
};

}  // namespace sd::catalog
