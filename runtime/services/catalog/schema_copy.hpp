// A copy of the schema outside the database. Without it, damage to page 1 would leave salvage no way to the rows.
#pragma once
#include <string>
#include <vector>

#include "runtime/services/catalog/database.hpp"

namespace sd::catalog {

// A row of sqlite_schema.
struct SchemaEntry {
  std::string type, name;
  PageNumber root = 0;
  std::string sql;
};

// Empty if the copy is missing or damaged.
std::vector<SchemaEntry> read_schema_copy(BlockDevice& device);
// A failure is ignored: the next holder tries again.
void update_schema_copy(Database& db, BlockDevice& device);

}  // namespace sd::catalog
