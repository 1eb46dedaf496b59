// Makes the rows consistent after a salvage has dropped some.
#include <fmt/format.h>

#include "runtime/services/nfs/database_store.hpp"

namespace sd::nfs {

namespace {
// The copy of the mark beside the label may lag. Slots below the mark are trimmed before they are used.
constexpr std::uint64_t mark_margin = 8192;
}  // namespace

bool DatabaseStore::restore_filesystem(Filesystem& lost) {
  Anchor& anchor = lost.anchor;
  const bool has_rows = db_.query(
                               "SELECT 1 FROM inodes WHERE filesystem = ?1 AND ?1 NOT IN "
                               "(SELECT number FROM filesystems UNION SELECT filesystem FROM dropped)",
                               anchor.number)
                            .next();
  if (has_rows)
    for (const services::Run& run : slots_in_use(anchor)) anchor.mark = std::max(anchor.mark, run.end());
  anchor.mark += mark_margin;
  if (has_rows)
    db_.run(
        "INSERT INTO filesystems SELECT ?1, ?2, ?3, ?4, ?5, ?6, sum(used), count(*) FROM inodes WHERE filesystem = ?1",
        anchor.number, lost.name, blob(encode(lost.label)), lost.label.id, anchor.root, anchor.mark);
  return has_rows;
}

// "NAME:/path" of an entry. A part that cannot be found is given as "#INODE".
std::string DatabaseStore::path_of(const Filesystem& filesystem, std::uint64_t directory, std::string path) {
  while (directory != filesystem.anchor.root) {
    auto row = db_.query(
        "SELECT parent, name FROM inodes CROSS JOIN entries ON directory = parent AND inode = id WHERE id = ?",
        directory);
    if (path.size() > max_path || !row.next()) return fmt::format("{}:/#{}/{}", filesystem.name, directory, path);
    directory = number_in(row, 0);
    path.insert(0, text_of(row.blob(1)) + "/");
  }
  return filesystem.name + ":/" + path;
}

// Its permissions are unknown, so only root gets access.
void DatabaseStore::restore_directory(std::uint32_t filesystem, std::uint64_t inode, std::uint64_t parent,
                                      FileTime now) {
  db_.run("INSERT INTO inodes VALUES (?1, ?2, 2, ?3, 2, 0, 0, 0, 0, 0, 0, ?4, ?4, ?4, ?5, 0, NULL)", inode, filesystem,
          0700, packed(now), parent);
}

// Walks the tree below `top`, counts the names of each inode, and repairs or removes entries whose rows are missing.
void DatabaseStore::repair_tree(Repair& state, std::uint64_t top) {
  for (std::vector<std::uint64_t> todo{top}; !todo.empty();) {
    const std::uint64_t directory = todo.back();
    todo.pop_back();
    state.links[directory] += 2;
    for (auto page = list(directory, 0, 256); !page.empty(); page = list(directory, page.back().cookie, 256))
      for (const Entry& entry : page)
        if (repair_entry(state, directory, entry)) todo.push_back(entry.inode);
  }
}

// True if the entry is a directory that has yet to be walked.
bool DatabaseStore::repair_entry(Repair& state, std::uint64_t directory, const Entry& entry) {
  const auto report = [&](const char* text) {
    state.problems.push_back({path_of(state.filesystem, directory, entry.name), text});
  };
  auto inode = load(entry.inode);
  if (!inode && !list(entry.inode, 0, 1).empty()) {
    restore_directory(state.filesystem.anchor.number, entry.inode, directory, state.now);
    report("the owner and mode of the directory were lost; it now belongs to root");
    inode = load(entry.inode);
  }
  if (inode && inode->type == Type::regular) {
    const Contents left = contents(*inode);
    if (left.incomplete && left.used() == 0) {
      erase(*inode);
      inode.reset();
    } else if (left.incomplete) {
      set_size(inode->id, inode->size, left.used());
      report("parts of the file were lost and now read as zeros");
    }
  }
  if (!inode || (inode->type == Type::directory && state.links.contains(inode->id))) {
    report("the file was lost, and its name was removed");
    leave(directory, entry.name);
    return false;
  }
  const bool is_directory = inode->type == Type::directory;
  ++state.links[is_directory ? directory : inode->id];
  if (!is_directory) return false;
  state.links[inode->id] = 0;
  db_.run("UPDATE inodes SET parent = ?1 WHERE id = ?2 AND parent != ?1", directory, inode->id);
  return true;
}

// Inodes that no name leads to get one in a new directory, which only root can read.
void DatabaseStore::adopt_orphans(Repair& state) {
  const Anchor& anchor = state.filesystem.anchor;
  std::vector<std::uint64_t> orphans;  // those with a name in another orphan come last
  for (auto row = db_.query("SELECT id FROM inodes WHERE filesystem = ? ORDER BY "
                            "id IN (SELECT inode FROM entries CROSS JOIN inodes d ON d.id = directory), id",
                            anchor.number);
       row.next();)
    if (!state.links.contains(number_in(row, 0))) orphans.push_back(number_in(row, 0));
  if (orphans.empty()) return;
  const std::uint64_t home = add_directory(anchor.number, 0700, state.now);
  std::string name = "lost+found";
  for (unsigned n = 1; find(anchor.root, name); ++n) name = fmt::format("lost+found.{}", n);
  const auto attach = [&](std::uint64_t directory, const Entry& entry) {
    enter(directory, entry.name, entry.inode);
    if (repair_entry(state, directory, entry)) repair_tree(state, entry.inode);
  };
  attach(anchor.root, {0, name, home});
  for (const std::uint64_t orphan : orphans) {
    if (state.links.contains(orphan) || !load(orphan)) continue;
    const Entry entry{0, fmt::format("#{}", orphan), orphan};
    state.problems.push_back({path_of(state.filesystem, home, entry.name), "the name of this file was lost"});
    attach(home, entry);
  }
}

std::vector<Problem> DatabaseStore::repair(FileTime now) {
  std::vector<Problem> problems;
  // A new inode must not get the number of a lost one that rows still name.
  db_.run(
      "INSERT INTO inodes (id) SELECT max(n) FROM (SELECT max(max(inode, directory)) n FROM entries "
      "UNION SELECT max(inode) FROM small UNION SELECT max(inode) FROM extents UNION SELECT max(root) FROM "
      "filesystems) "
      "WHERE true ON CONFLICT DO NOTHING");
  db_.run("DELETE FROM inodes WHERE filesystem IS NULL");
  for (const Filesystem& filesystem : filesystems()) {
    const Anchor& anchor = filesystem.anchor;
    if (!load(anchor.root)) {
      restore_directory(anchor.number, anchor.root, anchor.root, now);
      problems.push_back(
          {filesystem.name + ":/", "the owner and mode of the directory were lost; it now belongs to root"});
    }
    Repair state{filesystem, now, problems};
    repair_tree(state, anchor.root);
    adopt_orphans(state);
    for (const auto& [inode, links] : state.links)
      db_.run("UPDATE inodes SET links = ?1 WHERE id = ?2 AND links != ?1", links, inode);
    db_.run(
        "UPDATE filesystems SET (files, used) = (SELECT count(*), sum(used) FROM inodes WHERE filesystem = ?1) "
        "WHERE number = ?1",
        anchor.number);
  }
  db_.script(R"(
    DELETE FROM entries WHERE directory NOT IN (SELECT id FROM inodes);
    DELETE FROM small WHERE inode NOT IN (SELECT id FROM inodes);
    DELETE FROM extents WHERE inode NOT IN (SELECT id FROM inodes);
    DELETE FROM holes WHERE inode NOT IN (SELECT id FROM inodes);
  )");
  // These rows stay: they can be served again once the label is readable.
  for (auto row = db_.query("SELECT filesystem, count(*) FROM inodes WHERE filesystem NOT IN "
                            "(SELECT number FROM filesystems UNION SELECT filesystem FROM dropped) GROUP BY 1");
       row.next();)
    problems.push_back(
        {fmt::format("#{}", row.integer(0)), fmt::format("{} files belong to no known file system", row.integer(1))});
  return problems;
}

}  // namespace sd::nfs
