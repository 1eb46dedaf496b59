// Builds a new catalog from the readable rows of a damaged one. The service must then make them consistent.
#pragma once
#include <expected>
#include <string>
#include <vector>

#include "runtime/services/env/block_device.hpp"

namespace sd::catalog {

struct Salvaged {
  std::uint64_t rows = 0;
  std::vector<std::string> losses;  // sentences
  std::vector<std::string> damaged_tables;
};

// Only reads `from`. `to` must be all zeros. A device failure other than damage is an error, never a loss.
std::expected<Salvaged, std::string> salvage(BlockDevice& from, BlockDevice& to);

}  // namespace sd::catalog
