#include "runtime/services/catalog/row_writer.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sqlite3.h>

namespace sd::catalog {

RowWriter::RowWriter(Database& db, const std::string& name) : db_(db), name_(name) {
  for (auto row = db.query("SELECT name FROM pragma_index_xinfo(?)", name); row.next();)
    columns_.emplace_back(row.text(0));
  has_rowid_ = columns_.empty();
  for (auto row = db.query("SELECT name FROM pragma_table_info(?)", name); has_rowid_ && row.next();)
    columns_.emplace_back(row.text(0));
}

bool RowWriter::insert(const StoredRow& row) {
  if (row.rowid.has_value() != has_rowid_ || row.values.size() > columns_.size()) return false;
  std::string& sql = sql_[row.values.size()];
  if (sql.empty()) {
    // An INTEGER PRIMARY KEY is stored as NULL. The rowid comes last, and so overrides it.
    std::vector<std::string> names(columns_.begin(), columns_.begin() + std::ssize(row.values));
    if (has_rowid_) names.emplace_back("rowid");
    sql = fmt::format("INSERT OR IGNORE INTO [{}] ([{}]) VALUES ({})", name_, fmt::join(names, "], ["),
                      fmt::join(std::string(names.size(), '?'), ", "));
  }
  sqlite3_stmt* statement = db_.prepare(sql.c_str());
  if (!statement) return false;
  int n = 0;
  const auto bind = [&]<typename T>(const T& value) {
    if constexpr (std::is_same_v<T, double>)
      sqlite3_bind_double(statement, ++n, value);
    else
      db_.bind(statement, ++n, value, false);
  };
  for (const StoredRow::Value& value : row.values) std::visit(bind, value);
  if (row.rowid) bind(*row.rowid);
  return db_.finish(statement) == 1;
}

}  // namespace sd::catalog
