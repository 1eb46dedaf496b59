// Files and names in the catalog, and where the contents of files are: small ones in the database itself, others in
// objects of the file system's data disk.
//
// An object belongs to one 4 MB piece of one file. The rows name only the objects in use; services::Extents derives
// the rest. Beyond the end of a file its objects may hold anything.
#pragma once
#include <algorithm>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/services/nfs/file_map.hpp"
#include "core/services/nfs/procedures.hpp"
#include "core/services/nfs/store.hpp"
#include "runtime/services/catalog/database.hpp"
#include "runtime/services/nfs/filesystems.hpp"

namespace sd::nfs {

inline constexpr std::size_t small_file = 32u << 10;  // up to this size contents are in the database
inline constexpr std::uint64_t first_object = 1;      // 0 means none to people who read the tables

struct Contents {
  std::optional<std::string> small;  // the first bytes; what is missing up to the file's size is zeros
  FileMap map;                       // not looked at while there is `small`
  bool incomplete = false;           // the rows hold less than the inode counts: a salvage has dropped some

  std::uint64_t used() const { return small ? whole_blocks(small->size()) : map.used(); }
  // By how many bytes a write of this range would raise used().
  std::uint64_t growth(std::uint64_t offset, std::uint64_t end) const {
    if (!small) return map.growth(offset, end);
    const std::uint64_t from = std::max(used(), end <= small_file ? 0 : offset / file_block * file_block);
    return std::max(whole_blocks(end), from) - from;
  }
  void truncate(std::uint64_t size) {
    if (small && small->size() > size) small->resize(size);
    map.truncate(size);
  }
};
struct Written {  // what a file became by writes
  std::uint64_t inode = 0, size = 0, used = 0;
  std::optional<FileTime> modified{};  // nothing: both times stay
  FileTime changed{};
  std::optional<std::string> small{};
  FileMap::Holes holes{};  // the changes up to `version`
  std::uint64_t version = 0;
};
struct Effects {    // of a transaction, on what the service keeps in memory
  struct Counted {  // a change of a file's `used`
    std::uint32_t filesystem = 0;
    std::uint64_t inode = 0, before = 0, after = 0;
  };
  std::vector<Counted> counted;
  std::vector<std::uint64_t> erased;
  std::vector<std::pair<Handle, services::Run>> released;  // the transaction must be durable before they are trimmed
};
struct Resize {
  Handle file;
  std::uint64_t size = 0;
};
struct Filesystem {
  Anchor anchor{};
  std::string name{};
  Label label{};
  Used used{};
};
struct Problem {
  std::string name, text;  // "NAME" or "NAME:/path"; a sentence
};
struct Walk {  // how far work on all rows of a file system has come
  static constexpr std::int64_t start = std::numeric_limits<std::int64_t>::min();
  enum Table : std::uint8_t { entries, inodes, done } table = entries;
  std::int64_t after = start;  // the key of a row
};

class DatabaseStore final : public Store {
 public:
  struct Context {                              // what the service knows and the rows do not
    std::optional<std::uint64_t> free{};        // bytes that the cluster can take for the file system of the call
    std::optional<std::uint64_t> locked{};      // if set, only this inode may be resized
    std::map<std::uint64_t, Inode> unsaved{};   // files whose size and times could not be saved
    bool removes = false;                       // the call is a REMOVE or RMDIR, which must work on a full cluster
    std::optional<std::uint64_t> pool_limit{};  // the most that the quota of its pool lets the file system use
  };

  explicit DatabaseStore(catalog::Database& db) : db_(db) {}
  void set_context(Context context) { context_ = std::move(context); }
  static void make_schema(catalog::Database& db);

  std::optional<Inode> load(std::uint64_t inode) override;
  std::uint64_t add(const Inode& inode) override;
  void save(const Inode& inode) override;
  void resize(const Inode& file, std::uint64_t size) override;
  bool may_resize(const Inode& file, std::uint64_t size) override;
  void erase(const Inode& inode) override;
  std::optional<std::uint64_t> find(std::uint64_t directory, std::string_view name) override;
  void enter(std::uint64_t directory, std::string_view name, std::uint64_t inode) override;
  void leave(std::uint64_t directory, std::string_view name) override;
  std::vector<Entry> list(std::uint64_t directory, std::uint64_t after, std::size_t most) override;
  Usage usage(std::uint32_t filesystem) override;
  std::optional<std::string> reply_to(std::uint64_t call, std::uint32_t since) override;
  void keep_reply(std::uint64_t call, std::uint32_t now, std::string_view reply) override;

  Contents contents(const Inode& file);
  void keep(const Written& written);
  // With `outgrown`, the small contents have moved to the first extent. False if the file was removed.
  bool add_extents(const Inode& file, const std::vector<Extent>& extents, bool outgrown);
  std::vector<services::Run> slots_in_use(const Anchor& filesystem);       // sorted
  std::uint64_t raise_mark(std::uint32_t filesystem, std::uint64_t mark);  // returns the stored mark
  Effects take_effects() { return std::exchange(effects_, {}); }
  const std::optional<Resize>& last_resize() const { return resize_; }  // done or deferred

  // The key of the handles, drawn by the first who asks.
  SipKey key(const SipKey& drawn);
  std::optional<SipKey> stored_key(std::string_view name);
  // Adds, changes and drops file systems as the labels say. An unreadable label changes nothing. It takes no snapshots.
  void follow(const Labels& labels, services::CatalogId catalog, FileTime now);
  std::vector<Filesystem> filesystems();  // by name

  // A snapshot is made in steps of bounded size: begin, which gives its number; copy until the walk is done; finish.
  // Until then it counts as dropped. So the origin must not change meanwhile, and nothing may be purged.
  std::uint32_t begin_snapshot();
  Walk copy_some(std::uint32_t origin, std::uint32_t snapshot, Walk walk);
  void finish_snapshot(std::uint32_t origin, const Filesystem& snapshot);
  // Deletes some rows of file systems that were dropped. False: there were none.
  bool purge_some();
  // Where the rows of a file system contradict each other, for people. Changes nothing.
  std::vector<std::string> check(const Anchor& filesystem);
  // Makes all rows consistent, and returns what was lost.
  std::vector<Problem> repair(FileTime now);

 private:
  struct Repair {
    const Filesystem& filesystem;
    FileTime now;
    std::vector<Problem>& problems;
    std::map<std::uint64_t, std::uint32_t> links{};  // of the inodes reached so far
  };

  static std::int64_t packed(FileTime time) {
    return static_cast<std::int64_t>(std::uint64_t{time.seconds} << 32 | time.nanoseconds);
  }
  static catalog::Blob blob(std::string_view text) { return std::as_bytes(std::span(text.data(), text.size())); }
  static std::string text_of(catalog::Blob bytes) {
    return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
  }
  static std::uint64_t number_in(const catalog::Query& row, int column) {
    return static_cast<std::uint64_t>(row.integer(column));
  }

  void add_filesystem(const Filesystem& filesystem, FileTime now);
  std::uint64_t add_directory(std::uint32_t filesystem, std::uint32_t mode, FileTime now);
  void drop(std::uint32_t filesystem);
  std::optional<std::int64_t> step_end(std::uint32_t filesystem, Walk& walk);
  bool set_size(std::uint64_t inode, std::uint64_t size, std::uint64_t used);
  std::vector<Extent> extents_from(std::uint64_t inode, std::uint64_t piece);
  void keep_holes(std::uint64_t inode, const FileMap::Holes& changes);
  void release(const Inode& file, std::uint64_t first_piece);
  bool resize_deferred() const { return resize_ && context_.locked && resize_->file.inode != *context_.locked; }

  // False if none of its files is left. Either way it raises the mark above all that may have been written.
  bool restore_filesystem(Filesystem& lost);
  void restore_directory(std::uint32_t filesystem, std::uint64_t inode, std::uint64_t parent, FileTime now);
  std::string path_of(const Filesystem& filesystem, std::uint64_t directory, std::string path);
  void repair_tree(Repair& state, std::uint64_t top);
  bool repair_entry(Repair& state, std::uint64_t directory, const Entry& entry);
  void adopt_orphans(Repair& state);

  catalog::Database& db_;
  Context context_;
  Effects effects_;
  std::optional<Resize> resize_;
};

}  // namespace sd::nfs
