// The rows that say where the contents of a file are, and how much space they take.
#include <algorithm>
#include <cstring>

#include "runtime/services/nfs/database_store.hpp"

namespace sd::nfs {

Contents DatabaseStore::contents(const Inode& file) {
  Contents found;
  if (auto row = db_.query("SELECT bytes FROM small WHERE inode = ?", file.id); row.next())
    found.small = text_of(row.blob(0));
  FileMap::Holes holes;
  const std::vector<Extent> extents = extents_from(file.id, 0);
  if (!extents.empty())
    for (auto row = db_.query("SELECT piece, bits FROM holes WHERE inode = ?", file.id); row.next();)
      if (const auto bits = row.blob(1); bits.size() == sizeof(FileMap::Bits))
        std::memcpy(holes[number_in(row, 0)].data(), bits.data(), bits.size());
  found.map = FileMap(extents, holes, file.size);
  if (found.small || found.map.used() >= file.used) return found;
  // Earlier releases count whole objects up to the file's size, and may have written into the holes.
  if (file.used <= found.map.allocated() && (file.used % piece_size == 0 || file.used == whole_blocks(file.size)))
    found.map.fill_holes(file.size);
  else
    found.incomplete = true;
  return found;
}

std::vector<Extent> DatabaseStore::extents_from(std::uint64_t inode, std::uint64_t piece) {
  std::vector<Extent> all;
  for (auto row =
           db_.query("SELECT piece, count, object FROM extents WHERE inode = ? AND piece + count > ?", inode, piece);
       row.next();)
    all.push_back({number_in(row, 0), number_in(row, 1), number_in(row, 2)});
  return all;
}

void DatabaseStore::keep(const Written& w) {
  if (!set_size(w.inode, w.size, w.used)) return;
  if (w.small) db_.run("UPDATE small SET bytes = ? WHERE inode = ?", blob(*w.small), w.inode);
  if (w.modified)
    db_.run("UPDATE inodes SET modified = ?, changed = ? WHERE id = ?", packed(*w.modified), packed(w.changed),
            w.inode);
  keep_holes(w.inode, w.holes);
}

void DatabaseStore::keep_holes(std::uint64_t inode, const FileMap::Holes& changes) {
  for (const auto& [piece, bits] : changes)
    if (bits == FileMap::Bits{})
      db_.run("DELETE FROM holes WHERE inode = ? AND piece = ?", inode, piece);
    else
      db_.run("INSERT OR REPLACE INTO holes VALUES (?, ?, ?)", inode, piece,
              catalog::Blob(std::as_bytes(std::span(bits))));
}

// False if the file was removed.
bool DatabaseStore::set_size(std::uint64_t inode, std::uint64_t size, std::uint64_t used) {
  Effects::Counted counted{.inode = inode, .after = used};
  if (auto row = db_.query("SELECT used, filesystem FROM inodes WHERE id = ?", inode); row.next()) {
    counted.before = number_in(row, 0);
    counted.filesystem = static_cast<std::uint32_t>(row.integer(1));
  } else {
    return false;
  }
  db_.run("UPDATE inodes SET size = ?, used = ? WHERE id = ?", size, used, inode);
  if (used == counted.before) return true;
  db_.run("UPDATE filesystems SET used = used + ? WHERE number = ?", used - counted.before, counted.filesystem);
  effects_.counted.push_back(counted);
  return true;
}

bool DatabaseStore::add_extents(const Inode& file, const std::vector<Extent>& extents, bool outgrown) {
  if (outgrown ? !set_size(file.id, file.size, file.used) : !load(file.id)) return false;
  if (outgrown) {
    db_.run("DELETE FROM small WHERE inode = ?", file.id);
    release(file, 0);  // a holder of an earlier release may have failed halfway through this step
  }
  FileMap added;
  for (const Extent& extent : extents) {
    added.add(extent);
    const auto joined = db_.run(
        "UPDATE extents SET count = count + ?4 WHERE inode = ?1 AND piece + count = ?2 AND object + count = ?3 "
        "AND piece = (SELECT max(piece) FROM extents WHERE inode = ?1 AND piece < ?2)",
        file.id, extent.piece, extent.object, extent.count);
    if (joined == 0)
      db_.run("INSERT INTO extents VALUES (?, ?, ?, ?)", file.id, extent.piece, extent.count, extent.object);
  }
  if (outgrown) added.on_written(0, file.used);
  keep_holes(file.id, added.changes());
  return true;
}

bool DatabaseStore::may_resize(const Inode& file, std::uint64_t size) {
  resize_ = {{file.filesystem, file.id}, size};
  return !resize_deferred();
}

void DatabaseStore::resize(const Inode& file, std::uint64_t size) {
  Contents left = contents(file);
  if (size < file.size || size == 0) db_.use_reserve();  // O_TRUNC also works on an empty file in a full cluster
  if (size < file.size) {
    left.truncate(size);
    if (left.small) db_.run("UPDATE small SET bytes = ? WHERE inode = ?", blob(*left.small), file.id);
    release(file, pieces_of(size));
  }
  keep_holes(file.id, left.map.changes());
  set_size(file.id, size, left.used());
}

void DatabaseStore::erase(const Inode& inode) {
  if (inode.type == Type::regular) {
    set_size(inode.id, 0, 0);
    release(inode, 0);
    db_.run("DELETE FROM small WHERE inode = ?", inode.id);
    effects_.erased.push_back(inode.id);
  }
  db_.run("UPDATE filesystems SET files = files - 1 WHERE number = ?", inode.filesystem);
  db_.run("DELETE FROM inodes WHERE id = ?", inode.id);
}

void DatabaseStore::release(const Inode& file, std::uint64_t first_piece) {
  const std::vector<Extent> extents = extents_from(file.id, first_piece);
  for (const Extent& extent : extents) {
    const std::uint64_t kept = first_piece - std::min(first_piece, extent.piece);
    if (kept > 0)
      db_.run("UPDATE extents SET count = ? WHERE inode = ? AND piece = ?", kept, file.id, extent.piece);
    else
      db_.run("DELETE FROM extents WHERE inode = ? AND piece = ?", file.id, extent.piece);
    effects_.released.push_back({{file.filesystem, file.id}, {extent.object + kept, extent.count - kept}});
  }
  if (!extents.empty()) db_.run("DELETE FROM holes WHERE inode = ? AND piece >= ?", file.id, first_piece);
}

std::vector<services::Run> DatabaseStore::slots_in_use(const Anchor& filesystem) {
  std::vector<services::Run> runs;
  // The root is the oldest inode of a file system.
  for (auto row = db_.query("SELECT object, count FROM extents CROSS JOIN inodes ON id = inode "
                            "WHERE inode > ? AND filesystem = ?",
                            filesystem.root, filesystem.number);
       row.next();)
    runs.push_back({number_in(row, 0), number_in(row, 1)});
  std::ranges::sort(runs, {}, &services::Run::first);
  return runs;
}

std::uint64_t DatabaseStore::raise_mark(std::uint32_t filesystem, std::uint64_t mark) {
  db_.run("UPDATE filesystems SET next_object = ?1 WHERE number = ?2 AND next_object < ?1", mark, filesystem);
  auto row = db_.query("SELECT next_object FROM filesystems WHERE number = ?", filesystem);
  if (row.next()) return number_in(row, 0);
  db_.give_up(Status::not_found);
  return 0;
}

}  // namespace sd::nfs
