// What concerns all rows of a file system: copying them for a snapshot, dropping them, checking them.
#include <fmt/format.h>

#include <algorithm>

#include "runtime/services/nfs/database_store.hpp"

namespace sd::nfs {

namespace {

// A transaction is in memory until it ends. With their contents so many files take 8 MB at most.
constexpr std::int64_t files_at_once = 256, entries_at_once = 4096;

// An inode of a snapshot has the number of its original, the snapshot's number above that, and the highest bit. To
// SQLite that is negative, so the numbers of new files go on as before.
constexpr unsigned inode_bits = 40, snapshot_bits = 23;
std::int64_t inode_shift(std::uint32_t snapshot) {
  return Walk::start + (std::int64_t{snapshot % (1u << snapshot_bits)} << inode_bits);
}

}  // namespace

// The key of the last row of the next step. Nothing: the table has no more, and the walk has gone on to the next one.
std::optional<std::int64_t> DatabaseStore::step_end(std::uint32_t filesystem, Walk& walk) {
  auto row =
      walk.table == Walk::entries
          ? db_.query(
                "SELECT max(cookie) FROM (SELECT cookie FROM entries CROSS JOIN inodes ON id = directory "
                "WHERE cookie > ? AND filesystem = ? ORDER BY cookie LIMIT ?)",
                walk.after, filesystem, entries_at_once)
          : db_.query("SELECT max(id) FROM (SELECT id FROM inodes WHERE id > ? AND filesystem = ? ORDER BY id LIMIT ?)",
                      walk.after, filesystem, files_at_once);
  if (row.next() && !row.is_null(0)) return row.integer(0);
  walk = {walk.table == Walk::entries ? Walk::inodes : Walk::done, Walk::start};
  return std::nullopt;
}

// --- Snapshots

std::uint32_t DatabaseStore::begin_snapshot() {
  db_.run("INSERT INTO filesystems (name, label, id, root, next_object, used, files) VALUES ('', '', 0, 0, 0, 0, 0)");
  const auto number = static_cast<std::uint32_t>(db_.last_row_id());
  if ((number >> snapshot_bits & 1) != 0 || db_.query("SELECT 1 FROM inodes WHERE id >= 1 << ?", inode_bits).next())
    db_.give_up(Status::invalid);
  drop(number);
  return number;
}

Walk DatabaseStore::copy_some(std::uint32_t origin, std::uint32_t snapshot, Walk walk) {
  const auto end = step_end(origin, walk);
  if (!end) return walk;
  const auto copy = [&](const char* sql, auto... more) {
    db_.run(sql, origin, walk.after, *end, inode_shift(snapshot), more...);
  };
  if (walk.table == Walk::entries) {
    copy(
        "INSERT INTO entries (directory, name, inode) SELECT directory + ?4, name, inode + ?4 FROM entries "
        "CROSS JOIN inodes ON id = directory WHERE filesystem = ?1 AND cookie > ?2 AND cookie <= ?3 ORDER BY cookie");
  } else {
    copy(
        "INSERT INTO inodes SELECT id + ?4, ?5, type, mode, links, uid, gid, size, used, major, minor, accessed, "
        "modified, changed, iif(parent = 0, 0, parent + ?4), verifier, target FROM inodes "
        "WHERE filesystem = ?1 AND id > ?2 AND id <= ?3",
        snapshot);
    copy(
        "INSERT INTO small SELECT id + ?4, bytes FROM inodes CROSS JOIN small ON inode = id "
        "WHERE filesystem = ?1 AND id > ?2 AND id <= ?3");
    copy(
        "INSERT INTO extents SELECT id + ?4, piece, count, object FROM inodes CROSS JOIN extents ON inode = id "
        "WHERE filesystem = ?1 AND id > ?2 AND id <= ?3");
    copy(
        "INSERT INTO holes SELECT id + ?4, piece, bits FROM inodes CROSS JOIN holes ON inode = id "
        "WHERE filesystem = ?1 AND id > ?2 AND id <= ?3");
  }
  return {walk.table, *end};
}

void DatabaseStore::finish_snapshot(std::uint32_t origin, const Filesystem& snapshot) {
  const std::string label = encode(snapshot.label);
  db_.run(
      "INSERT INTO filesystems SELECT ?, ?, ?, ?, root + ?, next_object, used, files FROM filesystems WHERE number = ?",
      snapshot.anchor.number, snapshot.name, std::as_bytes(std::span(label)), snapshot.label.id,
      inode_shift(snapshot.anchor.number), origin);
  db_.run("DELETE FROM dropped WHERE filesystem = ?", snapshot.anchor.number);
}

// --- Dropping

void DatabaseStore::drop(std::uint32_t filesystem) {
  db_.use_reserve();
  db_.run("DELETE FROM filesystems WHERE number = ?", filesystem);
  db_.run("INSERT INTO dropped VALUES (?, ?, ?)", filesystem, int{Walk::entries}, Walk::start);
}

bool DatabaseStore::purge_some() {
  std::uint32_t filesystem = 0;
  Walk walk;
  if (auto row = db_.query("SELECT filesystem, walk_table, walk_after FROM dropped LIMIT 1"); row.next()) {
    filesystem = static_cast<std::uint32_t>(row.integer(0));
    walk = {static_cast<Walk::Table>(row.integer(1)), row.integer(2)};
  } else {
    return false;
  }
  if (const auto end = step_end(filesystem, walk)) {
    const auto purge = [&](const char* sql) { db_.run(sql, filesystem, walk.after, *end); };
    if (walk.table == Walk::entries) {
      purge(
          "DELETE FROM entries WHERE (SELECT filesystem FROM inodes WHERE id = directory) = ? "
          "AND cookie > ? AND cookie <= ?");
    } else {
      purge("DELETE FROM small WHERE inode IN (SELECT id FROM inodes WHERE filesystem = ? AND id > ? AND id <= ?)");
      purge("DELETE FROM extents WHERE inode IN (SELECT id FROM inodes WHERE filesystem = ? AND id > ? AND id <= ?)");
      purge("DELETE FROM holes WHERE inode IN (SELECT id FROM inodes WHERE filesystem = ? AND id > ? AND id <= ?)");
      purge("DELETE FROM inodes WHERE filesystem = ? AND id > ? AND id <= ?");
    }
    walk.after = *end;
  }
  if (walk.table == Walk::done)
    db_.run("DELETE FROM dropped WHERE filesystem = ?", filesystem);
  else
    db_.run("UPDATE dropped SET walk_table = ?, walk_after = ? WHERE filesystem = ?", int{walk.table}, walk.after,
            filesystem);
  return true;
}

// --- Checking

std::vector<std::string> DatabaseStore::check(const Anchor& filesystem) {
  static_assert(static_cast<int>(Type::directory) == 2, "as the queries have it");
  struct Rule {
    const char* broken;
    const char* sql;  // the inodes that break it
  };
  static constexpr Rule rules[] = {
      {"directory entries without a file",
       "SELECT d.id FROM inodes d CROSS JOIN entries ON directory = d.id LEFT JOIN inodes f ON f.id = inode "
       "WHERE d.filesystem = ?1 AND (f.filesystem IS NOT ?1 OR d.type != 2)"},
      {"unreachable files",
       "WITH RECURSIVE reached (id) AS (SELECT root FROM filesystems WHERE number = ?1 "
       "UNION SELECT inode FROM reached CROSS JOIN entries ON directory = id) "
       "SELECT id FROM inodes WHERE filesystem = ?1 AND id NOT IN reached"},
      {"files with a wrong link count",
       "SELECT f.id FROM inodes d CROSS JOIN entries ON directory = d.id CROSS JOIN inodes f ON f.id = inode "
       "WHERE d.filesystem = ?1 GROUP BY f.id HAVING count(*) != iif(f.type = 2, 1, f.links)"},
      {"directories with a wrong subdirectory count",
       "SELECT id FROM inodes d WHERE filesystem = ?1 AND type = 2 AND links != 2 + (SELECT count(*) FROM entries "
       "CROSS JOIN inodes f ON f.id = inode WHERE directory = d.id AND f.type = 2 AND f.parent = d.id)"},
      {"root directories that are missing or have wrong file and byte totals",
       "SELECT root FROM filesystems WHERE number = ?1 AND (files, used, 1) IS NOT "
       "(SELECT count(*), sum(used), sum(id = root) FROM inodes WHERE filesystem = ?1)"}};
  std::vector<std::string> problems;
  for (const Rule& rule : rules) {
    std::uint64_t count = 0, inode = 0;
    for (auto row = db_.query(rule.sql, filesystem.number); row.next(); ++count)
      inode = static_cast<std::uint64_t>(row.integer(0));
    if (count > 0) problems.push_back(fmt::format("{}: {}, for example inode {}", rule.broken, count, inode));
  }
  // An object belongs to one file at most, and lies below the mark.
  std::vector<services::Run> runs = slots_in_use(filesystem);
  runs.push_back({raise_mark(filesystem.number, 0), data_disk_size / piece_size});
  std::ranges::sort(runs, {}, &services::Run::first);
  std::uint64_t next = first_object, twice = 0;
  for (const services::Run& run : runs) {
    if (run.first < next) twice += std::min(next, run.end()) - run.first;
    next = std::max(next, run.end());
  }
  if (twice > 0) problems.push_back(fmt::format("objects allocated twice: {}", twice));
  return problems;
}

}  // namespace sd::nfs
