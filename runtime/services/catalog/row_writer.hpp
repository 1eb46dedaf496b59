// Inserts stored rows into a table that has the same definition as the one they come from.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "runtime/services/catalog/database.hpp"
#include "runtime/services/catalog/tree_reader.hpp"

namespace sd::catalog {

class RowWriter {
 public:
  // Of an index too, but then only fits() may be called. It holds SQL, so it must live as long as `db` is used.
  RowWriter(Database& db, const std::string& name);
  // Whether the row has exactly the columns of this table or index.
  bool fits(const StoredRow& row) const {
    return row.rowid.has_value() == has_rowid_ && row.values.size() == columns_.size();
  }
  // False if the row cannot be of this table, or violates a constraint.
  bool insert(const StoredRow& row);

 private:
  Database& db_;
  std::string name_;
  bool has_rowid_ = false;
  std::vector<std::string> columns_;        // in storage order
  std::map<std::size_t, std::string> sql_;  // by number of values: old rows lack columns that were added later
};

}  // namespace sd::catalog
