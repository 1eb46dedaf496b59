// Reads the store of a stopped node's drive, for tools. It opens a real Store, which replays the journal. A file store
// is changed by that, as at a start of the node. An extent image is opened read-only, and the writes stay in memory.
#pragma once
#include <map>

#include "core/store/store.hpp"
#include "runtime/node/disk_driver.hpp"
#include "runtime/node/drive.hpp"

namespace sd::runtime {

// A device, a directory with an extent store, or the file `extents` in it.
bool is_extent_drive(const std::string& path);

class StoreReader {
 public:
  // `journal` and `disk_key` may be empty. The error is a sentence for the user. The store's notices go to stderr.
  static std::expected<std::unique_ptr<StoreReader>, std::string> open(const std::string& path,
                                                                       const std::string& journal,
                                                                       const std::string& disk_key);
  explicit StoreReader(Drive drive);

  std::vector<ObjectKey> objects() const { return store_.keys(); }
  // As the calls of Store. A result must not outlive the reader.
  StoreDone query(ObjectKey key);
  StoreDone read_chunk(ObjectKey key, std::uint32_t chunk);

 private:
  StoreDone run();
  DiskDone perform(DiskOp op);
  DiskDone perform_on_view(const DiskOp& op);

  Drive drive_;
  BufferPool pool_;
  std::unique_ptr<DiskDriver> driver_;
  std::map<std::pair<FileKind, std::uint64_t>, Slice> written_;  // blocks by offset; about a journal's worth at most
  StoreEffects effects_;
  Store store_;
};

}  // namespace sd::runtime
