#include "runtime/services/nfs/database_store.hpp"

#include <algorithm>
#include <cstring>

#include "core/base/codec.hpp"

namespace sd::nfs {

namespace {

constexpr std::int64_t kept_replies = 4096;

std::int64_t packed(FileTime time) {
  return static_cast<std::int64_t>(std::uint64_t{time.seconds} << 32 | time.nanoseconds);
}
FileTime unpacked(std::int64_t value) {
  const auto bits = static_cast<std::uint64_t>(value);
  return {static_cast<std::uint32_t>(bits >> 32), static_cast<std::uint32_t>(bits)};
}
std::uint64_t whole_blocks(std::uint64_t bytes) { return (bytes + 4095) / 4096 * 4096; }
catalog::Blob blob(std::string_view text) { return std::as_bytes(std::span(text.data(), text.size())); }
std::string text_of(catalog::Blob bytes) { return {reinterpret_cast<const char*>(bytes.data()), bytes.size()}; }

}  // namespace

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
    CREATE TABLE IF NOT EXISTS garbage (
      id INTEGER PRIMARY KEY, filesystem INTEGER, object INTEGER, count INTEGER);
    CREATE TABLE IF NOT EXISTS free (id INTEGER PRIMARY KEY, filesystem INTEGER, object INTEGER, count INTEGER);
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

// Notes the size, and what the file takes: its contents in the database, or its objects, but no more than its length.
void DatabaseStore::set_size(std::uint64_t inode, std::uint64_t size) {
  std::uint64_t taken = 0, before = 0;
  std::int64_t filesystem = 0;
  if (auto row = db_.query("SELECT length(bytes) FROM small WHERE inode = ?", inode); row.next())
    taken = whole_blocks(static_cast<std::uint64_t>(row.integer(0)));
  else if (auto sum = db_.query("SELECT sum(count) FROM extents WHERE inode = ?", inode); sum.next())
    taken = static_cast<std::uint64_t>(sum.integer(0)) * piece_size;
  const std::uint64_t used = std::min(taken, whole_blocks(size));
  if (auto row = db_.query("SELECT used, filesystem FROM inodes WHERE id = ?", inode); row.next()) {
    before = static_cast<std::uint64_t>(row.integer(0));
    filesystem = row.integer(1);
  }
  db_.run("UPDATE inodes SET size = ?, used = ? WHERE id = ?", size, used, inode);
  if (used != before)
    db_.run("UPDATE filesystems SET used = used + ? WHERE number = ?", static_cast<std::int64_t>(used - before),
            filesystem);
}

void DatabaseStore::resize(const Inode& file, std::uint64_t size) {
  cut_.insert(file.id);
  if (size < file.size) {
    db_.run("UPDATE small SET bytes = substr(bytes, 1, ?) WHERE inode = ? AND length(bytes) > ?", size, file.id, size);
    release(file.id, file.filesystem, (size + piece_size - 1) / piece_size);
  }
  set_size(file.id, size);
}

void DatabaseStore::erase(const Inode& inode) {
  if (inode.type == Type::regular) {
    cut_.insert(inode.id);
    release(inode.id, inode.filesystem, 0);
    db_.run("DELETE FROM small WHERE inode = ?", inode.id);
  }
  db_.run("UPDATE filesystems SET files = files - 1, used = used - ? WHERE number = ?", inode.used, inode.filesystem);
  db_.run("DELETE FROM inodes WHERE id = ?", inode.id);
}

// The objects of all pieces from `first` on become garbage.
void DatabaseStore::release(std::uint64_t inode, std::uint32_t filesystem, std::uint64_t first) {
  std::vector<Extent> all;
  for (auto row =
           db_.query("SELECT piece, count, object FROM extents WHERE inode = ? AND piece + count > ?", inode, first);
       row.next();)
    all.push_back({static_cast<std::uint64_t>(row.integer(0)), static_cast<std::uint64_t>(row.integer(1)),
                   static_cast<std::uint64_t>(row.integer(2))});
  for (const Extent& extent : all) {
    const std::uint64_t kept = first > extent.piece ? first - extent.piece : 0;
    if (kept > 0)
      db_.run("UPDATE extents SET count = ? WHERE inode = ? AND piece = ?", kept, inode, extent.piece);
    else
      db_.run("DELETE FROM extents WHERE inode = ? AND piece = ?", inode, extent.piece);
    db_.run("INSERT INTO garbage (filesystem, object, count) VALUES (?, ?, ?)", filesystem, extent.object + kept,
            extent.count - kept);
  }
}

// --- Names

std::optional<std::uint64_t> DatabaseStore::find(std::uint64_t directory, std::string_view name) {
  auto row = db_.query("SELECT inode FROM entries WHERE directory = ? AND name = ?", directory, blob(name));
  return row.next() ? std::optional(static_cast<std::uint64_t>(row.integer(0))) : std::nullopt;
}

void DatabaseStore::enter(std::uint64_t directory, std::string_view name, std::uint64_t inode) {
  db_.run("INSERT INTO entries (directory, name, inode) VALUES (?, ?, ?)", directory, blob(name), inode);
}

void DatabaseStore::leave(std::uint64_t directory, std::string_view name) {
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
  db_.run("INSERT OR REPLACE INTO replies (call, at, bytes) VALUES (?, ?, ?)", call, now, blob(reply));
  const std::int64_t last = db_.last_row_id();
  if (last % 64 == 0) db_.run("DELETE FROM replies WHERE id <= ?", last - kept_replies);
}

// --- Contents

Contents DatabaseStore::contents(std::uint64_t inode) {
  Contents contents;
  if (auto row = db_.query("SELECT bytes FROM small WHERE inode = ?", inode); row.next())
    contents.small = text_of(row.blob(0));
  for (auto row = db_.query("SELECT piece, count, object FROM extents WHERE inode = ? ORDER BY piece", inode);
       row.next();)
    contents.extents.push_back({static_cast<std::uint64_t>(row.integer(0)), static_cast<std::uint64_t>(row.integer(1)),
                                static_cast<std::uint64_t>(row.integer(2))});
  return contents;
}

void DatabaseStore::keep(const Written& w) {
  if (w.outgrown) db_.run("DELETE FROM small WHERE inode = ?", w.inode);
  if (w.small) db_.run("UPDATE small SET bytes = ? WHERE inode = ?", blob(*w.small), w.inode);
  db_.run("UPDATE inodes SET modified = ?, changed = ? WHERE id = ?", packed(w.modified), packed(w.modified), w.inode);
  set_size(w.inode, w.size);
}

void DatabaseStore::allocate(const Inode& file, std::uint64_t piece, std::uint64_t count) {
  if (!load(file.id)) return;  // removed meanwhile: nobody would release the objects
  std::vector<Extent> there;
  for (auto row =
           db_.query("SELECT piece, count, object FROM extents WHERE inode = ? AND piece < ? AND piece + count > ?",
                     file.id, piece + count, piece);
       row.next();)
    there.push_back({static_cast<std::uint64_t>(row.integer(0)), static_cast<std::uint64_t>(row.integer(1)), 0});
  const auto has = [&](std::uint64_t at) {
    return std::ranges::any_of(there, [&](const Extent& e) { return at >= e.piece && at < e.piece + e.count; });
  };
  const auto add = [&](std::uint64_t at, std::uint64_t n, std::uint64_t object) {
    // One row for what continues another.
    const auto grown =
        db_.run("UPDATE extents SET count = count + ? WHERE inode = ? AND piece + count = ? AND object + count = ?", n,
                file.id, at, object);
    if (grown == 0)
      db_.run("INSERT INTO extents (inode, piece, count, object) VALUES (?, ?, ?, ?)", file.id, at, n, object);
  };
  for (std::uint64_t at = piece; at < piece + count;) {
    if (has(at)) {
      ++at;
      continue;
    }
    std::uint64_t n = 1;
    while (at + n < piece + count && !has(at + n)) ++n;
    std::optional<Extent> run;  // of free objects
    std::int64_t row_id = 0;
    if (auto row = db_.query("SELECT id, object, count FROM free WHERE filesystem = ? LIMIT 1", file.filesystem);
        row.next()) {
      row_id = row.integer(0);
      run = Extent{0, static_cast<std::uint64_t>(row.integer(2)), static_cast<std::uint64_t>(row.integer(1))};
    }
    std::uint64_t object = 0;
    if (run) {
      n = std::min(n, run->count);
      object = run->object;
      if (n == run->count)
        db_.run("DELETE FROM free WHERE id = ?", row_id);
      else
        db_.run("UPDATE free SET object = object + ?, count = count - ? WHERE id = ?", n, n, row_id);
    } else {
      if (auto row = db_.query("SELECT next_object FROM filesystems WHERE number = ?", file.filesystem); row.next())
        object = static_cast<std::uint64_t>(row.integer(0));
      db_.run("UPDATE filesystems SET next_object = next_object + ? WHERE number = ?", n, file.filesystem);
    }
    add(at, n, object);
    at += n;
  }
}

// --- File systems

SipKey DatabaseStore::key(const SipKey& drawn) {
  std::string bytes;
  Writer out(bytes);
  out.u64(drawn[0]);
  out.u64(drawn[1]);
  db_.run("INSERT OR IGNORE INTO settings (name, value) VALUES ('handles', ?)", blob(bytes));
  SipKey key{};
  if (auto row = db_.query("SELECT value FROM settings WHERE name = 'handles'"); row.next()) {
    Reader in(row.blob(0));
    key[0] = in.u64();
    key[1] = in.u64();
  }
  return key;
}

std::vector<Filesystem> DatabaseStore::know(const std::vector<Filesystem>& wanted, FileTime now) {
  std::vector<Filesystem> known;
  for (auto row = db_.query("SELECT number, name, label, used, files FROM filesystems"); row.next();) {
    const auto label = decode_label(row.blob(2));
    known.push_back({static_cast<std::uint32_t>(row.integer(0)),
                     std::string(row.text(1)),
                     label.value_or(Label{}),
                     {static_cast<std::uint64_t>(row.integer(3)), static_cast<std::uint64_t>(row.integer(4))}});
  }
  // What was deleted, or deleted and made anew.
  std::erase_if(known, [&](const Filesystem& old) {
    const auto at = std::ranges::find(wanted, old.name, &Filesystem::name);
    if (at != wanted.end() && at->label.id == old.label.id) return false;
    drop(old.number);
    return true;
  });
  for (const Filesystem& one : wanted) {
    const std::string label = encode(one.label);
    const auto at = std::ranges::find(known, one.name, &Filesystem::name);
    if (at != known.end()) {
      if (at->label != one.label) db_.run("UPDATE filesystems SET label = ? WHERE number = ?", blob(label), at->number);
      at->label = one.label;
      continue;
    }
    if (is_snapshot(one.name)) continue;
    db_.run(
        "INSERT INTO filesystems SELECT max(ifnull(max(seq), 0), ?) + 1, ?, ?, ?, 0, ?, 0, 0 FROM sqlite_sequence "
        "WHERE name = 'filesystems'",
        one.label.catalog << filesystem_bits, one.name, blob(label), one.label.id, first_object);
    Filesystem made = one;
    made.number = static_cast<std::uint32_t>(db_.last_row_id());
    Inode root;
    root.filesystem = made.number;
    root.type = Type::directory;
    root.mode = one.label.squash_root ? 0777 : 0755;  // somebody has to be able to make the first file
    root.links = 2;
    root.accessed = root.modified = root.changed = now;
    const std::uint64_t id = add(root);
    db_.run("UPDATE inodes SET parent = id WHERE id = ?", id);
    db_.run("UPDATE filesystems SET root = ? WHERE number = ?", id, made.number);
    known.push_back(std::move(made));
  }
  return known;
}

std::vector<Export> DatabaseStore::exports() {
  std::vector<Export> all;
  for (auto row = db_.query("SELECT number, name, label, root FROM filesystems ORDER BY name"); row.next();) {
    const auto label = decode_label(row.blob(2));
    if (!label) continue;
    all.push_back({.filesystem = static_cast<std::uint32_t>(row.integer(0)),
                   .name = std::string(row.text(1)),
                   .root = static_cast<std::uint64_t>(row.integer(3)),
                   .read_only = label->read_only,
                   .squash_root = label->squash_root,
                   .clients = label->clients});
  }
  return all;
}

Usage DatabaseStore::usage(std::uint32_t filesystem) {
  Usage usage = cluster_;
  auto row = db_.query("SELECT label, used, files FROM filesystems WHERE number = ?", filesystem);
  if (!row.next()) return usage;
  const auto label = decode_label(row.blob(0));
  const auto used = static_cast<std::uint64_t>(row.integer(1));
  usage.files = static_cast<std::uint64_t>(row.integer(2));
  if (label && label->quota != 0) {
    if (usage.total == 0) usage.free = label->quota;  // this node stores nothing
    usage.total = label->quota;
    usage.free = std::min(usage.free, label->quota - std::min(label->quota, used));
  }
  return usage;
}

std::vector<Garbage> DatabaseStore::garbage(std::size_t most) {
  std::vector<Garbage> found;
  for (auto row = db_.query("SELECT id, object, count, filesystem FROM garbage LIMIT ?", most); row.next();)
    found.push_back({static_cast<std::uint64_t>(row.integer(0)), static_cast<std::uint64_t>(row.integer(1)),
                     static_cast<std::uint64_t>(row.integer(2)), static_cast<std::uint32_t>(row.integer(3))});
  return found;
}

void DatabaseStore::recycle(const Garbage& garbage) {
  if (db_.run("DELETE FROM garbage WHERE id = ?", garbage.row) == 1)
    db_.run("INSERT INTO free (filesystem, object, count) VALUES (?, ?, ?)", garbage.filesystem, garbage.object,
            garbage.count);
}

}  // namespace sd::nfs
