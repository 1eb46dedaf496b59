#include "runtime/services/nfs/database_store.hpp"

#include <algorithm>

#include "core/base/codec.hpp"

namespace sd::nfs {

namespace {

constexpr std::int64_t kept_replies = 4096;

FileTime unpacked(std::int64_t value) {
  const auto bits = static_cast<std::uint64_t>(value);
  return {static_cast<std::uint32_t>(bits >> 32), static_cast<std::uint32_t>(bits)};
}

}  // namespace

// Earlier releases list unused objects in `garbage` and `free`. A holder of such a release creates both again, empty,
// and then allocates from `next_object`, the high-water mark.
void DatabaseStore::make_schema(catalog::Database& db) {
  db.script(R"(
    CREATE TABLE IF NOT EXISTS settings (name TEXT PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS filesystems (
      number INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE NOT NULL, label BLOB NOT NULL, id INTEGER NOT NULL,
      root INTEGER NOT NULL, next_object INTEGER NOT NULL, used INTEGER NOT NULL, files INTEGER NOT NULL);
    CREATE TABLE IF NOT EXISTS inodes (
      id INTEGER PRIMARY KEY AUTOINCREMENT, filesystem INTEGER, type INTEGER, mode INTEGER, links INTEGER, uid INTEGER,
      gid INTEGER, size INTEGER, used INTEGER, major INTEGER, minor INTEGER, accessed INTEGER, modified INTEGER,
      changed INTEGER, parent INTEGER, verifier INTEGER, target BLOB);
    CREATE TABLE IF NOT EXISTS entries (
      cookie INTEGER PRIMARY KEY AUTOINCREMENT, directory INTEGER NOT NULL, name BLOB NOT NULL, inode INTEGER NOT NULL,
      UNIQUE (directory, name));
    CREATE INDEX IF NOT EXISTS entries_in_order ON entries (directory, cookie);
    CREATE TABLE IF NOT EXISTS small (inode INTEGER PRIMARY KEY, bytes BLOB NOT NULL);
    CREATE TABLE IF NOT EXISTS extents (
      inode INTEGER, piece INTEGER, count INTEGER NOT NULL, object INTEGER NOT NULL, PRIMARY KEY (inode, piece))
      WITHOUT ROWID;
    CREATE TABLE IF NOT EXISTS holes (
      inode INTEGER, piece INTEGER, bits BLOB NOT NULL, PRIMARY KEY (inode, piece)) WITHOUT ROWID;
    DROP TABLE IF EXISTS garbage;
    DROP TABLE IF EXISTS free;
    CREATE TABLE IF NOT EXISTS dropped (filesystem INTEGER PRIMARY KEY, walk_table INTEGER, walk_after INTEGER);
    CREATE TABLE IF NOT EXISTS replies (
      id INTEGER PRIMARY KEY, call INTEGER UNIQUE NOT NULL, at INTEGER NOT NULL, bytes BLOB NOT NULL);
  )");
}

// --- Files

std::optional<Inode> DatabaseStore::load(std::uint64_t id) {
  auto row = db_.query(
      "SELECT filesystem, type, mode, links, uid, gid, size, used, major, minor, accessed, modified, changed, parent, "
      "verifier, target FROM inodes WHERE id = ?",
      id);
  if (!row.next()) return std::nullopt;
  const auto word = [&](int column) { return static_cast<std::uint32_t>(row.integer(column)); };
  const auto number = [&](int column) { return static_cast<std::uint64_t>(row.integer(column)); };
  Inode inode;
  inode.id = id;
  inode.filesystem = word(0);
  inode.type = static_cast<Type>(word(1));
  inode.mode = word(2);
  inode.links = word(3);
  inode.uid = word(4);
  inode.gid = word(5);
  inode.size = number(6);
  inode.used = number(7);
  inode.major = word(8);
  inode.minor = word(9);
  inode.accessed = unpacked(row.integer(10));
  inode.modified = unpacked(row.integer(11));
  inode.changed = unpacked(row.integer(12));
  inode.parent = number(13);
  inode.verifier = number(14);
  if (!row.is_null(15)) inode.target = text_of(row.blob(15));
  if (const auto at = context_.unsaved.find(id); at != context_.unsaved.end()) {
    inode.size = at->second.size;
    inode.used = at->second.used;
    inode.modified = at->second.modified;
    inode.changed = at->second.changed;
  }
  return inode;
}

std::uint64_t DatabaseStore::add(const Inode& i) {
  db_.run(
      "INSERT INTO inodes (filesystem, type, mode, links, uid, gid, size, used, major, minor, accessed, modified, "
      "changed, parent, verifier, target) VALUES (?, ?, ?, ?, ?, ?, ?, 0, ?, ?, ?, ?, ?, ?, ?, ?)",
      i.filesystem, static_cast<std::uint32_t>(i.type), i.mode, i.links, i.uid, i.gid, i.size, i.major, i.minor,
      packed(i.accessed), packed(i.modified), packed(i.changed), i.parent, i.verifier,
      i.target.empty() ? std::optional<catalog::Blob>() : blob(i.target));
  const auto id = static_cast<std::uint64_t>(db_.last_row_id());
  db_.run("UPDATE filesystems SET files = files + 1 WHERE number = ?", i.filesystem);
  if (i.type == Type::regular) db_.run("INSERT INTO small (inode, bytes) VALUES (?, ?)", id, catalog::Blob());
  return id;
}

void DatabaseStore::save(const Inode& i) {
  db_.run(
      "UPDATE inodes SET mode = ?, links = ?, uid = ?, gid = ?, accessed = ?, modified = ?, changed = ?, parent = ? "
      "WHERE id = ?",
      i.mode, i.links, i.uid, i.gid, packed(i.accessed), packed(i.modified), packed(i.changed), i.parent, i.id);
}

// --- Names

std::optional<std::uint64_t> DatabaseStore::find(std::uint64_t directory, std::string_view name) {
  auto row = db_.query("SELECT inode FROM entries WHERE directory = ? AND name = ?", directory, blob(name));
  return row.next() ? std::optional(static_cast<std::uint64_t>(row.integer(0))) : std::nullopt;
}

void DatabaseStore::enter(std::uint64_t directory, std::string_view name, std::uint64_t inode) {
  db_.run("INSERT INTO entries (directory, name, inode) VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE SET inode = ?3",
          directory, blob(name), inode);
}

void DatabaseStore::leave(std::uint64_t directory, std::string_view name) {
  if (context_.removes) db_.use_reserve();
  db_.run("DELETE FROM entries WHERE directory = ? AND name = ?", directory, blob(name));
}

std::vector<Entry> DatabaseStore::list(std::uint64_t directory, std::uint64_t after, std::size_t most) {
  constexpr std::uint64_t shift = first_cookie - 1;  // rows are counted from 1
  std::vector<Entry> found;
  for (auto row = db_.query(
           "SELECT cookie, name, inode FROM entries WHERE directory = ? AND cookie > ? ORDER BY cookie LIMIT ?",
           directory, after - std::min(after, shift), most);
       row.next();)
    found.push_back({static_cast<std::uint64_t>(row.integer(0)) + shift, text_of(row.blob(1)),
                     static_cast<std::uint64_t>(row.integer(2))});
  return found;
}

// --- What must not be done twice

std::optional<std::string> DatabaseStore::reply_to(std::uint64_t call, std::uint32_t since) {
  auto row = db_.query("SELECT bytes FROM replies WHERE call = ? AND at >= ?", call, since);
  return row.next() ? std::optional(text_of(row.blob(0))) : std::nullopt;
}

void DatabaseStore::keep_reply(std::uint64_t call, std::uint32_t now, std::string_view reply) {
  if (resize_deferred()) return;
  db_.run("INSERT OR REPLACE INTO replies (call, at, bytes) VALUES (?, ?, ?)", call, now, blob(reply));
  const std::int64_t last = db_.last_row_id();
  if (last % 64 == 0) db_.run("DELETE FROM replies WHERE id <= ?", last - kept_replies);
}

// --- File systems

SipKey DatabaseStore::key(const SipKey& drawn) {
  std::string bytes;
  Writer out(bytes);
  out.u64(drawn[0]);
  out.u64(drawn[1]);
  db_.run("INSERT OR IGNORE INTO settings (name, value) VALUES ('handles', ?)", blob(bytes));
  return stored_key("handles").value_or(SipKey{});
}

std::optional<SipKey> DatabaseStore::stored_key(std::string_view name) {
  auto row = db_.query("SELECT value FROM settings WHERE name = ?", name);
  if (!row.next()) return std::nullopt;
  Reader in(row.blob(0));
  return SipKey{in.u64(), in.u64()};
}

std::vector<Filesystem> DatabaseStore::filesystems() {
  std::vector<Filesystem> all;
  for (auto row = db_.query("SELECT number, root, next_object, name, label, used, files FROM filesystems"); row.next();)
    if (const auto label = decode_label(row.blob(4)))
      all.push_back({{static_cast<std::uint32_t>(row.integer(0)), number_in(row, 1), number_in(row, 2)},
                     std::string(row.text(3)),
                     *label,
                     {number_in(row, 5), number_in(row, 6)}});
    else
      db_.give_up(Status::invalid);
  std::ranges::sort(all, {}, &Filesystem::name);
  return all;
}

void DatabaseStore::follow(const Labels& labels, services::CatalogId catalog, FileTime now) {
  Labels unknown = labels;
  for (const Filesystem& old : filesystems()) {
    const auto at = labels.find(old.name);
    const Label label = at == labels.end()
                            ? Label{}
                            : at->second.transform([](const Blocks& b) { return b.label; }).value_or(old.label);
    if (at == labels.end() || label.id != old.label.id || label.catalog != catalog) {
      drop(old.anchor.number);
      continue;
    }
    unknown.erase(old.name);
    if (label != old.label)
      db_.run("UPDATE filesystems SET label = ? WHERE number = ?", blob(encode(label)), old.anchor.number);
  }
  std::vector<Filesystem> added;  // after the others have their numbers back
  for (const auto& [name, blocks] : unknown) {
    if (!blocks || blocks->label.catalog != catalog) continue;
    Filesystem one{blocks->anchor, name, blocks->label};
    const bool was_served = blocks->used.files > 0;
    if (!(was_served && restore_filesystem(one)) && !is_snapshot(name)) added.push_back(std::move(one));
  }
  for (const Filesystem& one : added) add_filesystem(one, now);
}

void DatabaseStore::add_filesystem(const Filesystem& filesystem, FileTime now) {
  const Label& label = filesystem.label;
  db_.run(
      "INSERT INTO filesystems SELECT max(n) + 1, ?1, ?2, ?3, 0, ?4, 0, 0 FROM (SELECT ?5 n "
      "UNION SELECT seq FROM sqlite_sequence WHERE name = 'filesystems' UNION SELECT max(number) FROM filesystems)",
      filesystem.name, blob(encode(label)), label.id, std::max(first_object, filesystem.anchor.mark),
      label.catalog << filesystem_bits);
  const auto number = static_cast<std::uint32_t>(db_.last_row_id());
  // Somebody has to be able to create the first file.
  const std::uint64_t root = add_directory(number, label.squash_root ? 0777 : 0755, now);
  db_.run("UPDATE inodes SET parent = id WHERE id = ?", root);
  db_.run("UPDATE filesystems SET root = ? WHERE number = ?", root, number);
}

std::uint64_t DatabaseStore::add_directory(std::uint32_t filesystem, std::uint32_t mode, FileTime now) {
  Inode made;
  made.filesystem = filesystem;
  made.type = Type::directory;
  made.mode = mode;
  made.links = 2;
  made.accessed = made.modified = made.changed = now;
  return add(made);
}

Usage DatabaseStore::usage(std::uint32_t filesystem) {
  auto row = db_.query("SELECT label, used, files FROM filesystems WHERE number = ?", filesystem);
  if (!row.next()) return {};
  const std::uint64_t quota = decode_label(row.blob(0)).value_or(Label{}).quota, used = number_in(row, 1);
  std::uint64_t free = context_.free.value_or(quota);
  if (quota != 0) free = std::min(free, quota - std::min(quota, used));
  if (const auto limit = context_.pool_limit) free = std::min(free, *limit - std::min(*limit, used));
  const Error full = quota != 0 && used >= quota ? Error::dquot : context_.free == 0u ? Error::nospc : Error::ok;
  return {used + free, free, number_in(row, 2), full};
}

}  // namespace sd::nfs
