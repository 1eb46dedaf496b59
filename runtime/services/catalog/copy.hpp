// Copies of a catalog, for saves and restores. After a snapshot or clone, every overwrite would need space.
#pragma once
#include "runtime/services/catalog/format.hpp"

namespace sd::catalog {

enum class CopyOf : std::uint8_t {
  checkpoint,   // the database without the log, while the holder keeps it unchanged (Catalog::pause)
  last_commit,  // of a catalog that has no holder
};

// Copies the pages in use to a device of zeros, durably. `damaged`: the source is not a fully readable catalog.
Status copy_catalog(BlockDevice& from, BlockDevice& to, CopyOf state);

// Takes the space that takeovers and deletes need, for a catalog that has had no holder yet.
Status take_reserve(BlockDevice& device);

}  // namespace sd::catalog
