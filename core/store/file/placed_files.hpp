// Object files with data of which the journal has only checksums (journal::Kind::place). What a batch says counts as
// durable when these files are synced as well: they go first, then a batch says so, then the journal is synced.
#pragma once
#include <vector>

#include "core/store/context.hpp"

namespace sd::store_detail {

class PlacedFiles {
 public:
  explicit PlacedFiles(Context& context) : context_(context) {}

  // A record of batch `sequence` names so many bytes that are in the file.
  void add(FileId file, std::uint64_t sequence, std::uint64_t bytes);
  // Replay has read all that such records name, and synced it.
  void adopt(std::uint64_t sequence) { synced_through_ = sequence; }

  // What batches up to this one name is durable.
  std::uint64_t synced_through() const { return synced_through_; }
  // The first batch that names something which is not; UINT64_MAX if there is none.
  std::uint64_t first_unsynced() const;
  bool has_room(FileId file) const;
  // Not being synced yet.
  std::uint64_t waiting_bytes() const { return waiting_bytes_; }
  bool syncing() const { return !syncing_.empty(); }
  // Begins to sync what batches up to `through` name.
  void sync(std::uint64_t through);
  // True when that is done.
  bool on_sync(Status status);

 private:
  struct File {
    FileId file;
    std::uint64_t first;  // batches
    std::uint64_t last;
  };
  void go_on();

  Context& context_;
  std::uint64_t synced_through_ = 0;
  std::uint64_t waiting_bytes_ = 0;
  std::vector<File> waiting_;  // in the order of `first`
  std::vector<File> syncing_;
  std::uint64_t syncing_through_ = 0;
  std::size_t cursor_ = 0;
  std::uint32_t in_flight_ = 0;
};

}  // namespace sd::store_detail
