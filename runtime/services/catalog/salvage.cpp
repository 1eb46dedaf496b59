#include "runtime/services/catalog/salvage.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <deque>

#include "runtime/services/catalog/row_writer.hpp"
#include "runtime/services/catalog/schema_copy.hpp"

namespace sd::catalog {

namespace {

constexpr std::uint64_t salvaged_rows_per_commit = 512, salvaged_frames_per_checkpoint = 4096;
constexpr std::size_t salvage_cache_bytes = 64u << 20;

template <typename T>
T column_of(const StoredRow& row, std::size_t column) {
  const T* value = column < row.values.size() ? std::get_if<T>(&row.values[column]) : nullptr;
  return value ? *value : T();
}

class Salvage {
 public:
  Salvage(BlockDevice& from, PageStore& store, Database& db) : from_(from), cache_(from), store_(store), db_(db) {}
  std::expected<Salvaged, std::string> run();

 private:
  struct Tree {
    SchemaEntry entry;
    RowWriter writer;
    TreeReader::Losses losses{};
  };
  Status read(PageNumber number, Page& to);
  void read_log();
  std::optional<std::vector<SchemaEntry>> read_schema();
  void copy(Tree& tree, const StoredRow& row);
  void adopt_orphans();
  void commit();

  BlockDevice& from_;
  PageCache cache_;
  Pages logged_;
  TreeReader reader_{std::bind_front(&Salvage::read, this)};
  PageStore& store_;
  Database& db_;  // also remembers the first failure of either device
  std::deque<Tree> trees_;
  Salvaged result_;
};

Status Salvage::read(PageNumber number, Page& to) {
  if (db_.failed() || offset_of(number) >= from_.size()) return Status::damaged;
  if (const auto at = logged_.find(number); at != logged_.end()) {
    to = *at->second;
    return Status::ok;
  }
  const Status status = cache_.read(number, to);
  if (!is_damage(status)) db_.give_up(status);
  return status;
}

void Salvage::read_log() {
  const auto sizes = read_sizes(from_);
  if (!sizes && sizes.error() == Status::unavailable) db_.give_up(sizes.error());
  const Status status = Log(from_, 0).recover(sizes ? std::optional(*sizes) : std::nullopt, logged_);
  if (status == Status::damaged)
    result_.losses.emplace_back(
        "the write-ahead log is damaged: the last changes before the catalog stopped may be lost");
  else
    db_.give_up(status);
}

std::optional<std::vector<SchemaEntry>> Salvage::read_schema() {
  std::vector<SchemaEntry> schema;
  const auto losses = reader_.read_tree(1, [&](const StoredRow& row) {
    const auto text = [&](std::size_t column) { return std::string(column_of<std::string_view>(row, column)); };
    schema.push_back({text(0), text(1), static_cast<PageNumber>(column_of<std::int64_t>(row, 3)), text(4)});
  });
  if (losses.pages + losses.rows == 0) return schema;
  schema = read_schema_copy(from_);
  const auto is_zero = [this](PageNumber number) {
    Page page;
    return read(number, page) == Status::ok && page == Page{};
  };
  if (!schema.empty() || (is_zero(1) && is_zero(2))) return schema;  // or the catalog was never used
  return std::nullopt;
}

void Salvage::commit() {
  db_.run("COMMIT");
  if (!db_.failed()) db_.give_up(store_.accept(true));
  if (!db_.failed()) db_.give_up(store_.commit(false));
  if (!db_.failed() && store_.log_frames() >= salvaged_frames_per_checkpoint) db_.give_up(store_.checkpoint());
}

void Salvage::copy(Tree& tree, const StoredRow& row) {
  if (tree.entry.type != "table") return;  // SQLite rebuilds indexes
  if (!tree.writer.insert(row)) {
    ++tree.losses.rows;
  } else if (++result_.rows % salvaged_rows_per_commit == 0) {
    commit();
    db_.run("BEGIN");
  }
}

// The pages below a damaged interior page are neither free nor reachable. A page does not name its table, so a row is
// kept if it fits exactly one damaged tree.
void Salvage::adopt_orphans() {
  if (std::ranges::none_of(trees_,
                           [](const Tree& tree) { return tree.losses.pages > 0 && tree.entry.type == "table"; }))
    return;
  Page first;
  const DatabaseHeader header = read(1, first) == Status::ok ? parse_header(first) : DatabaseHeader{};
  const auto mark_free = [this](PageNumber trunk, const std::vector<PageNumber>& leaves) {
    for (const PageNumber leaf : leaves) reader_.mark(leaf);
    return reader_.mark(trunk);
  };
  if (header.pages == 0 || walk_free_list(header, std::bind_front(&Salvage::read, this), mark_free) != Status::ok) {
    result_.losses.emplace_back("the free list is damaged too, so rows below damaged pages look like deleted rows");
    return;
  }
  std::uint64_t unplaced = 0;
  for (PageNumber number = 2; number <= header.pages; ++number)
    reader_.read_orphan(number, [&](const StoredRow& row) {
      const auto may_own = [&](const Tree& tree) { return tree.losses.pages > 0 && tree.writer.fits(row); };
      if (std::ranges::count_if(trees_, may_own) == 1)
        copy(*std::ranges::find_if(trees_, may_own), row);
      else
        ++unplaced;
    });
  if (unplaced > 0) result_.losses.push_back(fmt::format("rows whose table is unknown: {}", unplaced));
}

std::expected<Salvaged, std::string> Salvage::run() {
  read_log();
  const auto schema = read_schema();
  if (!schema && !db_.failed()) return std::unexpected("the schema and its copy are both damaged");
  const std::vector<SchemaEntry> entries = schema.value_or(std::vector<SchemaEntry>());
  db_.run("BEGIN");
  for (const SchemaEntry& entry : entries) {
    if (entry.root == 0) continue;
    if (!entry.name.starts_with("sqlite_")) db_.script(entry.sql.c_str());
    // The AUTOINCREMENT counters come first: inserts would create them with lower values.
    if (entry.name == "sqlite_sequence")
      trees_.push_front({entry, RowWriter(db_, entry.name)});
    else
      trees_.push_back({entry, RowWriter(db_, entry.name)});
  }
  for (Tree& tree : trees_) {
    const auto losses = reader_.read_tree(tree.entry.root, [&](const StoredRow& row) { copy(tree, row); });
    tree.losses = {losses.pages, tree.losses.rows + losses.rows};
  }
  adopt_orphans();
  for (const SchemaEntry& entry : entries)
    if (entry.root == 0) db_.script(entry.sql.c_str());  // views, and triggers, which must not fire for copied rows
  commit();
  if (!db_.failed()) db_.give_up(store_.rest());
  if (db_.failed())
    return std::unexpected(db_.failure_text().empty() ? std::string(to_string(db_.failure())) : db_.failure_text());
  for (const auto& [entry, writer, losses] : trees_)
    if (entry.type == "table" && losses.pages + losses.rows > 0) {
      result_.damaged_tables.push_back(entry.name);
      result_.losses.push_back(fmt::format("table {}: damaged pages: {}; damaged rows on other pages: {}", entry.name,
                                           losses.pages, losses.rows));
    }
  return std::move(result_);
}

}  // namespace

std::expected<Salvaged, std::string> salvage(BlockDevice& from, BlockDevice& to) {
  const auto vfs = Vfs::open(to);
  if (!vfs) return std::unexpected(vfs.error());
  const auto db = Database::open(**vfs, salvage_cache_bytes);
  if (!db) return std::unexpected(db.error());
  return Salvage(from, (*vfs)->store(), **db).run();
}

}  // namespace sd::catalog
