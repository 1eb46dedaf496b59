#include "runtime/services/objects/store_contents.hpp"

#include <algorithm>

#include "runtime/services/objects/store_rows.hpp"

namespace sd::http::store {

namespace {

std::string mark_name(std::uint64_t disk) { return disk == 0 ? "slots_end" : "slots_end_" + std::to_string(disk); }
std::string bytes_of(catalog::Blob blob) { return {reinterpret_cast<const char*>(blob.data()), blob.size()}; }
Piece read_piece(const catalog::Query& row) {
  return {static_cast<std::uint64_t>(row.integer(0)), static_cast<std::uint64_t>(row.integer(1))};
}

// False if the rows do not add up to the part's size.
bool add_extents(Database& db, const Part& part, ByteRange range, std::vector<Extent>& out) {
  std::uint64_t at = 0;
  for (auto row = db.query("SELECT slot, size, number FROM pieces WHERE content = ? ORDER BY number", part.content);
       row.next();) {
    StoredPiece stored{read_piece(row), part.content, part.size};
    const std::uint64_t start = std::exchange(at, at + stored.piece.size);
    const std::uint64_t begin = std::max(range.begin, start), end = std::min(range.end, at);
    if (begin >= end) continue;
    if (auto sums =
            db.query("SELECT crcs FROM checksums WHERE content = ? AND number = ?", part.content, row.integer(2));
        sums.next())
      stored.piece.checksums = bytes_of(sums.blob(0));
    else if (!part.etag.contains('-'))  // otherwise it is a flat copy of a multipart object
      stored.md5 = part.etag;
    out.push_back(
        {.size = end - begin, .at = begin - start, .stored = std::make_shared<StoredPiece>(std::move(stored))});
  }
  if (at > 0) return at == part.size;
  auto row = db.query("SELECT bytes FROM contents WHERE id = ?", part.content);
  if (!row.next() || row.blob(0).size() != part.size) return false;
  out.push_back({.size = range.size(), .text = bytes_of(row.blob(0).subspan(range.begin, range.size()))});
  return true;
}

}  // namespace

std::int64_t add_content(Database& db, const Body& body) {
  db.run("INSERT INTO contents (users, bytes) VALUES (1, ?)",
         body.pieces.empty() ? std::optional(std::as_bytes(std::span(body.text))) : std::nullopt);
  const std::int64_t id = db.last_row_id();
  for (std::size_t number = 0; number < body.pieces.size(); ++number) {
    const Piece& piece = body.pieces[number];
    db.run("INSERT INTO pieces VALUES (?, ?, ?, ?)", id, number, piece.slot, piece.size);
    if (!piece.checksums.empty())
      db.run("REPLACE INTO checksums VALUES (?, ?, ?)", id, number, std::as_bytes(std::span(piece.checksums)));
  }
  for (const auto& [part, own] : body.parts)
    db.run("INSERT INTO parts VALUES (?, ?, ?, ?, ?, ?, ?)", id, part.number, add_content(db, own), part.size,
           part.etag, part.checksum, part.modified);
  return id;
}

void release_content(Database& db, std::int64_t content, FreedList& freed) {
  if (content == 0) return;
  if (db.run("UPDATE contents SET users = users - 1 WHERE id = ? AND users > 1", content) > 0) return;
  if (db.run("DELETE FROM contents WHERE id = ?", content) == 0) return;
  for (auto row = db.query("SELECT slot, size FROM pieces WHERE content = ?", content); row.next();)
    freed.push_back({content, read_piece(row)});
  if (db.run("DELETE FROM pieces WHERE content = ?", content) > 0)
    db.run("DELETE FROM checksums WHERE content = ?", content);
  const std::vector<Part> parts = parts_of(db, content);
  if (parts.empty()) return;
  db.run("DELETE FROM parts WHERE upload = ?", content);
  const std::size_t first = freed.size();
  for (const Part& part : parts) release_content(db, part.content, freed);
  // Readers pin the object's content, not its parts.
  for (std::size_t i = first; i < freed.size(); ++i) freed[i].content = content;
}

bool has_content(Database& db, std::int64_t content) {
  return db.query("SELECT 1 FROM contents WHERE id = ?", content).next();
}

std::optional<std::vector<Extent>> find_extents(Database& db, const Object& object, ByteRange range) {
  std::vector<Extent> extents;
  if (range.size() == 0) return extents;
  const Part whole{.size = object.stored_size(), .etag = object.etag, .content = object.content};
  std::uint64_t at = 0;
  for (const Part& part : object.parts == 0 ? std::vector{whole} : parts_of(db, object.content)) {
    const std::uint64_t begin = std::max(range.begin, at), end = std::min(range.end, at + part.size);
    if (begin < end && !add_extents(db, part, {begin - at, end - at}, extents)) return std::nullopt;
    at += part.size;
  }
  if (at != whole.size) return std::nullopt;
  return extents;
}

std::vector<Extent> extents_of(Database& db, const Object& object, const ByteRange& range) {
  auto extents = find_extents(db, object, range);
  if (extents) return std::move(*extents);
  db.give_up(Status::damaged);
  return {};
}

// --- Data VDIs

std::map<std::uint64_t, std::string> data_disks(Database& db) {
  std::map<std::uint64_t, std::string> disks;
  for (auto row = db.query("SELECT number, name FROM disks"); row.next();) disks.emplace(row.integer(0), row.text(1));
  return disks;
}

std::optional<std::uint64_t> add_disk(Database& db, const std::string& name) {
  // After a salvage, pieces may have a number whose row is lost.
  if (!db.query("SELECT 1 FROM disks WHERE name = ?", name).next())
    db.run(
        "INSERT INTO disks VALUES (1 + max((SELECT coalesce(max(number), 0) FROM disks),"
        " (SELECT coalesce(max(slot), 0) / ? FROM pieces)), ?)",
        slots_of_disk, name);
  auto row = db.query("SELECT number FROM disks WHERE name = ?", name);
  if (row.next() && static_cast<std::uint64_t>(row.integer(0)) < max_data_disks) return row.integer(0);
  db.give_up(Status::invalid);
  return std::nullopt;
}

std::string disk_stamp(Database& db, const std::string& fresh) { return constant(db, "disk_stamp", fresh); }

bool is_own_disk(Database& db, const std::string& name) {
  if (db.query("SELECT 1 FROM disks WHERE name = ?", name).next()) return true;
  auto stamp = db.query("SELECT value FROM state WHERE name = 'disk_stamp'");
  return stamp.next() && name.ends_with(stamp.text(0));
}

bool may_hold_unknown_bodies(Database& db, const std::string& name) {
  return !db.query("SELECT 1 FROM disks WHERE name = ?", name).next() &&
         db.query("SELECT 1 FROM pieces WHERE slot / ? NOT IN (SELECT number FROM disks UNION SELECT 0)", slots_of_disk)
             .next();
}

bool is_disk_used(Database& db, const std::string& name) {
  // After a salvage, bodies may have lost their bucket's setting, or the row of their VDI.
  return db.query("SELECT 1 FROM settings JOIN buckets ON id = bucket WHERE settings.name = 'disk' AND value = ?", name)
             .next() ||
         db.query("SELECT 1 FROM disks CROSS JOIN pieces WHERE name = ? AND slot / ? = disks.number", name,
                  slots_of_disk)
             .next() ||
         may_hold_unknown_bodies(db, name);
}

void remove_disk(Database& db, const std::string& name) {
  for (const auto& [number, known] : data_disks(db))
    if (known == name) db.run("DELETE FROM state WHERE name = ?", mark_name(number));
  db.run("DELETE FROM disks WHERE name = ?", name);
  db.run("INSERT INTO state VALUES ('removed_disks', 1) ON CONFLICT (name) DO UPDATE SET value = value + 1");
}

std::map<std::string, std::uint64_t> bytes_by_disk(Database& db) {
  std::map<std::string, std::uint64_t> bytes;
  for (auto row =
           db.query("WITH sizes (id, size) AS (SELECT id, bytes FROM buckets UNION ALL"
                    " SELECT bucket, (SELECT sum(size) FROM parts WHERE upload = uploads.id) FROM uploads)"
                    " SELECT coalesce(value, ''), size FROM sizes LEFT JOIN settings ON bucket = id AND name = 'disk'");
       row.next();)
    bytes[std::string(row.text(0))] += static_cast<std::uint64_t>(row.integer(1));
  return bytes;
}

std::vector<services::Run> used_slots(Database& db, std::uint64_t disk) {
  std::vector<services::Run> used;
  for (auto row = db.query("SELECT slot, size FROM pieces WHERE slot / ? = ?", slots_of_disk, disk); row.next();)
    used.push_back(slots_of(read_piece(row)));
  std::ranges::sort(used, {}, &services::Run::first);
  return used;
}

std::uint64_t slots_mark(Database& db, std::uint64_t disk) {
  auto row = db.query("SELECT value FROM state WHERE name = ?", mark_name(disk));
  return row.next() ? static_cast<std::uint64_t>(row.integer(0)) % slots_of_disk : 0;
}

void set_slots_mark(Database& db, std::uint64_t disk, std::uint64_t mark) {
  db.run("INSERT INTO state VALUES (?, ?) ON CONFLICT (name) DO UPDATE SET value = max(value, excluded.value)",
         mark_name(disk), disk * slots_of_disk + mark);
}

}  // namespace sd::http::store
