// Strips in an extent store, read as the files that a file store would have.
#pragma once
#include <optional>
#include <vector>

#include "runtime/node/store_reader.hpp"

namespace sd::ecstrip {

// Up to the last allocated block, with zeros for holes. Nothing if the strip is damaged or incomplete.
std::optional<std::vector<std::byte>> read_strip(runtime::StoreReader& store, ObjectKey key);

}  // namespace sd::ecstrip
