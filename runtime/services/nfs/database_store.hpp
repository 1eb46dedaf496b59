// Files and names in the catalog, and where the contents of files are: small ones in the database itself, others in
// objects of the file system's data disk.
//
// An object belongs to one piece of 4 MB of one file, from when it is allocated until nothing names it any more. Then
// it is garbage until the server has trimmed it, so an allocated object reads as zeros. Behind the end of a file its
// last object may hold anything: whoever makes the file longer writes zeros there first.
#pragma once
#include <cstdint>
#include <limits>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/services/nfs/label.hpp"
#include "core/services/nfs/procedures.hpp"
#include "core/services/nfs/store.hpp"
#include "runtime/services/catalog/database.hpp"

namespace sd::nfs {

inline constexpr std::uint32_t piece_size = 4u << 20;
inline constexpr std::size_t small_file = 32u << 10;  // up to this size contents are in the database
inline constexpr std::uint64_t first_object = 1;      // 0 means none to people who read the tables

struct Extent {  // `count` pieces of a file from `piece` on, in as many objects
  std::uint64_t piece = 0, count = 0, object = 0;
};
struct Contents {
  std::optional<std::string> small;  // the first bytes; what is missing up to the file's size is zeros
  std::vector<Extent> extents;       // in order; not looked at while there is `small`
};
struct Written {  // what a file became by writes
  std::uint64_t inode = 0, size = 0;
  FileTime modified;
  std::optional<std::string> small;  // its contents, if they are in the database and have changed
  bool outgrown = false;             // they are in objects from now on
};
struct Filesystem {
  std::uint32_t number = 0;
  std::string name;
  Label label;
  Used used;
};
struct Garbage {
  std::uint64_t row = 0, object = 0, count = 0;
  std::uint32_t filesystem = 0;
};
struct Walk {  // how far work on all rows of a file system has come
  static constexpr std::int64_t start = std::numeric_limits<std::int64_t>::min();
  enum Table : std::uint8_t { entries, inodes, done } table = entries;
  std::int64_t after = start;  // the key of a row
};

class DatabaseStore final : public Store {
 public:
  DatabaseStore(catalog::Database& db, Usage cluster) : db_(db), cluster_(cluster) {}
  static void make_schema(catalog::Database& db);

  std::optional<Inode> load(std::uint64_t inode) override;
  std::uint64_t add(const Inode& inode) override;
  void save(const Inode& inode) override;
  void resize(const Inode& file, std::uint64_t size) override;
  void erase(const Inode& inode) override;
  std::optional<std::uint64_t> find(std::uint64_t directory, std::string_view name) override;
  void enter(std::uint64_t directory, std::string_view name, std::uint64_t inode) override;
  void leave(std::uint64_t directory, std::string_view name) override;
  std::vector<Entry> list(std::uint64_t directory, std::uint64_t after, std::size_t most) override;
  Usage usage(std::uint32_t filesystem) override;
  std::optional<std::string> reply_to(std::uint64_t call, std::uint32_t since) override;
  void keep_reply(std::uint64_t call, std::uint32_t now, std::string_view reply) override;

  Contents contents(std::uint64_t inode);
  void keep(const Written& written);
  // Objects for the pieces of the file that have none, among `count` from `piece` on.
  void allocate(const Inode& file, std::uint64_t piece, std::uint64_t count);
  // Files whose contents were cut off or released; what is known of them elsewhere is wrong now.
  const std::set<std::uint64_t>& cut() const { return cut_; }

  // The key of the handles, drawn by the first who asks.
  SipKey key(const SipKey& drawn);
  // Makes the database know these file systems and no others; returns them. Snapshots are kept, but not made.
  std::vector<Filesystem> know(const std::vector<Filesystem>& wanted, FileTime now);
  std::vector<Export> exports();
  std::vector<Garbage> garbage(std::size_t most);
  void recycle(const Garbage& garbage);  // it was trimmed

  // A snapshot is made in steps of bounded size: begin, which gives its number; copy until the walk is done; finish.
  // Until then it counts as dropped. So the origin must not change meanwhile, and nothing may be purged.
  std::uint32_t begin_snapshot();
  Walk copy_some(std::uint32_t origin, std::uint32_t snapshot, Walk walk);
  void finish_snapshot(std::uint32_t origin, const Filesystem& snapshot);
  // Deletes some rows of file systems that were dropped. False: there were none.
  bool purge_some();
  // Where the rows of a file system contradict each other, for people. Changes nothing.
  std::vector<std::string> check(const Filesystem& filesystem);

 private:
  void drop(std::uint32_t filesystem);
  std::optional<std::int64_t> step_end(std::uint32_t filesystem, Walk& walk);
  void set_size(std::uint64_t inode, std::uint64_t size);
  void release(std::uint64_t inode, std::uint32_t filesystem, std::uint64_t first_piece);

  catalog::Database& db_;
  const Usage cluster_;
  std::set<std::uint64_t> cut_;
};

}  // namespace sd::nfs
