#include "runtime/services/catalog/database.hpp"

#include <fmt/format.h>
#include <sqlite3.h>

#include <unordered_map>
#include <utility>
#include <vector>

namespace sd::catalog {

// The idle statements of each text. More than one are needed while a query runs inside another of the same text.
struct Database::Statements {
  std::unordered_map<const char*, std::vector<sqlite3_stmt*>> idle;
  std::unordered_map<sqlite3_stmt*, const char*> texts;
};

Query::Query(Query&& other) noexcept
    : database_(other.database_), statement_(std::exchange(other.statement_, nullptr)) {}
Query::~Query() {
  if (statement_) database_->release(statement_);
}

bool Query::next() {
  if (!statement_) return false;
  const int result = sqlite3_step(statement_);
  if (result == SQLITE_ROW) return true;
  if (result != SQLITE_DONE) database_->note(result);
  database_->release(std::exchange(statement_, nullptr));
  return false;
}

std::int64_t Query::integer(int column) const { return sqlite3_column_int64(statement_, column); }

std::string_view Query::text(int column) const {
  const auto* text = reinterpret_cast<const char*>(sqlite3_column_text(statement_, column));
  return {text ? text : "", static_cast<std::size_t>(sqlite3_column_bytes(statement_, column))};
}

Blob Query::blob(int column) const {
  const auto* bytes = static_cast<const std::byte*>(sqlite3_column_blob(statement_, column));
  return {bytes, static_cast<std::size_t>(sqlite3_column_bytes(statement_, column))};
}

bool Query::is_null(int column) const { return sqlite3_column_type(statement_, column) == SQLITE_NULL; }

Database::Database(Vfs* vfs, sqlite3* handle)
    : vfs_(vfs), handle_(handle), statements_(std::make_unique<Statements>()) {}

Database::~Database() { disconnect(); }

void Database::disconnect() {
  for (const auto& [statement, text] : statements_->texts) sqlite3_finalize(statement);
  *statements_ = {};
  counted_changes_ = 0;
  sqlite3_close(std::exchange(handle_, nullptr));
}

void Database::reconnect() {
  disconnect();
  forgive();
  note(sqlite3_open_v2("catalog", &handle_, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX,
                       vfs_->name()));
  // The large cache is the store's. Some distributions turn secure_delete on, which logs every freed page.
  script(
      "PRAGMA locking_mode = EXCLUSIVE; PRAGMA page_size = 4096; PRAGMA journal_mode = MEMORY;"
      "PRAGMA cache_spill = OFF; PRAGMA cache_size = 512; PRAGMA secure_delete = FAST;"
      "PRAGMA foreign_keys = OFF; PRAGMA temp_store = MEMORY");
}

void Database::begin_work() {
  run("BEGIN");
  row_balance_ = 0;
  uses_reserve_ = false;
}

void Database::repair_from_cache() {
  if (vfs_) vfs_->store().repair_from_cache();
  sqlite3_db_release_memory(handle_);
}

std::expected<std::unique_ptr<Database>, std::string> Database::open(Vfs& vfs, std::size_t cache_bytes) {
  vfs.store().set_cache_size(cache_bytes);
  std::unique_ptr<Database> database(new Database(&vfs, nullptr));
  database->reconnect();
  if (database->failure() == Status::damaged) return std::unexpected(needs_salvage("the schema of the database"));
  if (database->failed()) return std::unexpected(fmt::format("cannot open the database: {}", database->failure_text()));
  return database;
}

std::expected<std::unique_ptr<Database>, std::string> Database::open_file(const std::string& path) {
  sqlite3* handle = nullptr;
  const int result = sqlite3_open(path.c_str(), &handle);
  std::unique_ptr<Database> database(new Database(nullptr, handle));
  database->note(result);
  database->script("PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL; PRAGMA journal_size_limit = 4194304");
  if (database->failed()) return std::unexpected(database->failure_text());
  return database;
}

void Database::script(const char* sql) {
  if (!failed()) note(sqlite3_exec(handle_, sql, nullptr, nullptr, nullptr));
}

sqlite3_stmt* Database::prepare(const char* sql) {
  if (failed()) return nullptr;
  auto& idle = statements_->idle[sql];
  if (!idle.empty()) {
    sqlite3_stmt* statement = idle.back();
    idle.pop_back();
    return statement;
  }
  sqlite3_stmt* statement = nullptr;
  const int result = sqlite3_prepare_v3(handle_, sql, -1, SQLITE_PREPARE_PERSISTENT, &statement, nullptr);
  if (result != SQLITE_OK) {
    note(result);
    return nullptr;
  }
  statements_->texts.emplace(statement, sql);
  return statement;
}

void Database::release(sqlite3_stmt* statement) {
  sqlite3_reset(statement);
  sqlite3_clear_bindings(statement);
  const char* sql = statements_->texts.at(statement);
  statements_->idle[sql].push_back(statement);
  const std::int64_t before = std::exchange(counted_changes_, sqlite3_total_changes64(handle_));
  if (counted_changes_ == before) return;
  if (std::string_view(sql).starts_with("DELETE")) row_balance_ -= counted_changes_ - before;
  if (std::string_view(sql).starts_with("INSERT INTO")) row_balance_ += counted_changes_ - before;
}

void Database::bind(sqlite3_stmt* statement, int n, std::int64_t value, bool) {
  if (statement) note(sqlite3_bind_int64(statement, n, value));
}
void Database::bind(sqlite3_stmt* statement, int n, std::string_view value, bool copy) {
  if (statement)
    note(sqlite3_bind_text(statement, n, value.data() ? value.data() : "", static_cast<int>(value.size()),
                           copy ? SQLITE_TRANSIENT : SQLITE_STATIC));
}
void Database::bind(sqlite3_stmt* statement, int n, Blob value, bool copy) {
  if (statement)
    note(sqlite3_bind_blob(statement, n, value.data() ? static_cast<const void*>(value.data()) : "",
                           static_cast<int>(value.size()), copy ? SQLITE_TRANSIENT : SQLITE_STATIC));
}
void Database::bind(sqlite3_stmt* statement, int n, std::nullptr_t, bool) {
  if (statement) note(sqlite3_bind_null(statement, n));
}

std::int64_t Database::finish(sqlite3_stmt* statement) {
  if (!statement) return 0;
  int result = SQLITE_DONE;
  if (!failed())
    while ((result = sqlite3_step(statement)) == SQLITE_ROW) {
    }
  if (result != SQLITE_DONE) note(result);
  release(statement);
  return failed() ? 0 : sqlite3_changes64(handle_);
}

std::int64_t Database::last_row_id() const { return sqlite3_last_insert_rowid(handle_); }

bool Database::in_transaction() const { return sqlite3_get_autocommit(handle_) == 0; }

void Database::note(int result) {
  if (result == SQLITE_OK || failed()) return;
  switch (result & 0xff) {
    case SQLITE_FULL: failure_ = Status::no_space; break;
    case SQLITE_CONSTRAINT: failure_ = Status::exists; break;
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB: failure_ = Status::damaged; break;
    case SQLITE_IOERR: failure_ = !vfs_ || vfs_->failure() == Status::ok ? Status::io_error : vfs_->failure(); break;
    default: failure_ = Status::not_supported;  // wrong SQL
  }
  failure_text_ = sqlite3_errmsg(handle_);
}

void Database::forgive() {
  failure_ = Status::ok;
  failure_text_.clear();
}

}  // namespace sd::catalog
