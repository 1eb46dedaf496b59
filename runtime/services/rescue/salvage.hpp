// Replaces damaged catalogs by new ones that hold their readable rows.
#pragma once
#include <optional>

#include "runtime/services/rescue/service.hpp"

namespace sd::rescue {

struct SalvageResult {
  std::string save;  // the state before
  std::uint64_t rows = 0;
  std::vector<Problem> losses;
  std::vector<Problem> unrepaired;  // catalogs whose holder has not made the rows consistent: salvage them again
};

// One catalog, or all. The service is offline meanwhile. After an interruption it can be run again.
SalvageResult salvage(const Service& service, std::optional<CatalogId> only);

}  // namespace sd::rescue
