// SQLite as the rest of the tree uses it: statements that are prepared once, and failures that are remembered.
//
//   db.run("INSERT INTO buckets (name, owner) VALUES (?, ?)", name, owner);
//   for (auto row = db.query("SELECT id, name FROM buckets WHERE owner = ?", owner); row.next();)
//     use(row.integer(0), row.text(1));
//
// After a failure queries yield no rows and `failed` says so, until `forgive`: whoever runs a piece of work looks once,
// at its end. SQL is given as string literals: their addresses are what statements are known by.
#pragma once
#include <cstddef>
#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "runtime/services/catalog/vfs.hpp"

struct sqlite3;
struct sqlite3_stmt;

namespace sd::catalog {

using Blob = std::span<const std::byte>;

class Query {
 public:
  Query(Query&& other) noexcept;
  Query& operator=(Query&&) = delete;
  ~Query();

  // The first row, then the others. False: there are no more.
  bool next();
  // Columns count from 0. Views last until `next`. NULL is 0, or empty.
  std::int64_t integer(int column) const;
  std::string_view text(int column) const;
  Blob blob(int column) const;
  bool is_null(int column) const;

 private:
  friend class Database;
  Query(class Database& database, sqlite3_stmt* statement) : database_(&database), statement_(statement) {}
  Database* database_;
  sqlite3_stmt* statement_;  // nullptr: it failed
};

class Database {
 public:
  // Opens what the VFS holds, and rolls back what was not committed. `cache_bytes` bounds the memory for its pages.
  // The error is a sentence.
  static std::expected<std::unique_ptr<Database>, std::string> open(Vfs& vfs, std::size_t cache_bytes);
  // Opens or creates an ordinary file. Others may read it meanwhile. A loss of power may undo its last commits.
  static std::expected<std::unique_ptr<Database>, std::string> open_file(const std::string& path);
  ~Database();
  Database(const Database&) = delete;
  Database& operator=(const Database&) = delete;

  // Returns the number of rows that were changed.
  template <typename... Arguments>
  std::int64_t run(const char* sql, const Arguments&... arguments) {
    sqlite3_stmt* statement = prepare(sql);
    [[maybe_unused]] int n = 0;
    (bind(statement, ++n, arguments, false), ...);
    return finish(statement);
  }
  template <typename... Arguments>
  Query query(const char* sql, const Arguments&... arguments) {
    sqlite3_stmt* statement = prepare(sql);
    [[maybe_unused]] int n = 0;
    (bind(statement, ++n, arguments, true), ...);
    return Query(*this, statement);
  }
  // Several statements, without arguments: a schema.
  void script(const char* sql);
  std::int64_t last_row_id() const;
  bool in_transaction() const;  // SQLite ends one by itself after some failures

  // This piece of work is to be undone, and its submitter told `why`: any failure but `unavailable`.
  void give_up(Status why) {
    if (!failed()) failure_ = why;
  }
  bool failed() const { return failure_ != Status::ok; }
  Status failure() const { return failure_; }
  const std::string& failure_text() const { return failure_text_; }  // for the log
  void forgive();

  // On a full cluster, work that deletes more rows than it inserts may use the catalog's reserve. Other work that frees
  // space calls use_reserve().
  void use_reserve() { uses_reserve_ = true; }
  bool may_use_reserve() const { return uses_reserve_ || row_balance_ < 0; }
  void begin_work();                                              // a transaction
  std::int64_t changed_rows() const { return counted_changes_; }  // since reconnect()
  // Forgets all cached pages, after the store has dropped some that SQLite committed. No query may be open.
  void reconnect();
  // Rewrites damaged pages that are still cached. Later reads then find the same damage as the next holder would.
  void repair_from_cache();

 private:
  friend class Query;
  friend class RowWriter;
  struct Statements;
  Database(Vfs* vfs, sqlite3* handle);

  void disconnect();
  sqlite3_stmt* prepare(const char* sql);
  void bind(sqlite3_stmt* statement, int n, std::int64_t value, bool copy);
  void bind(sqlite3_stmt* statement, int n, std::string_view value, bool copy);
  void bind(sqlite3_stmt* statement, int n, Blob value, bool copy);
  void bind(sqlite3_stmt* statement, int n, std::nullptr_t, bool copy);
  void bind(sqlite3_stmt* statement, int n, const char* value, bool copy) {
    bind(statement, n, std::string_view(value), copy);
  }
  void bind(sqlite3_stmt* statement, int n, const std::string& value, bool copy) {
    bind(statement, n, std::string_view(value), copy);
  }
  template <std::integral T>
  void bind(sqlite3_stmt* statement, int n, T value, bool copy) {
    bind(statement, n, static_cast<std::int64_t>(value), copy);
  }
  template <typename T>
  void bind(sqlite3_stmt* statement, int n, const std::optional<T>& value, bool copy) {
    if (value)
      bind(statement, n, *value, copy);
    else
      bind(statement, n, nullptr, copy);
  }
  std::int64_t finish(sqlite3_stmt* statement);
  void release(sqlite3_stmt* statement);
  void note(int result);

  Vfs* vfs_;  // null: an ordinary file
  sqlite3* handle_;
  std::unique_ptr<Statements> statements_;
  std::int64_t row_balance_ = 0, counted_changes_ = 0;
  bool uses_reserve_ = false;
  Status failure_ = Status::ok;
  std::string failure_text_;
};

}  // namespace sd::catalog
