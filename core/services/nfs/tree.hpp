// What may be done with files and names, and what it does to them: permissions, links, renames, times. Pure rules on a
// Store, as POSIX and RFC 1813 have them; each function is one operation, and changes nothing if it fails.
#pragma once
#include <cstdint>
#include <expected>
#include <optional>
#include <string_view>
#include <vector>

#include "core/services/nfs/rpc.hpp"
#include "core/services/nfs/store.hpp"

namespace sd::nfs {

enum Permission : std::uint32_t { may_execute = 1, may_write = 2, may_read = 4 };
// Whether `caller` has all of these. Root has, but does not execute what nobody may.
bool allowed(const Inode& inode, const Caller& caller, std::uint32_t permissions);
// The mode of a file after somebody other than root has changed its contents or its owner: what it runs as must not be
// had by that.
std::uint32_t without_powers(const Inode& file);

class Tree {
 public:
  Tree(Store& store, const Caller& caller, FileTime now) : store_(store), caller_(caller), now_(now) {}

  using Made = std::expected<Inode, Error>;

  Made lookup(const Inode& directory, std::string_view name);
  // The new file; `like` has its type, and what belongs to the type. With `wanted.size` a regular file is cut off.
  Made create(Inode directory, std::string_view name, const Inode& like, const Wanted& wanted);
  Error remove(Inode directory, std::string_view name, bool directories);  // REMOVE, or RMDIR
  Error rename(Inode from, std::string_view name, Inode to, std::string_view new_name);
  Error link(Inode file, Inode directory, std::string_view name);
  // With `guard` only if the file was last changed then.
  Error set(Inode file, const Wanted& wanted, std::optional<FileTime> guard = {});

  // Every file that was changed, as it is now; those that are gone have no links.
  const std::vector<Inode>& changed() const { return changed_; }

 private:
  static Error check_name(std::string_view name);
  Error may_change(const Inode& directory, std::string_view name) const;
  bool may_take_away(const Inode& directory, const Inode& file) const;
  bool lies_below(const Inode& directory, std::uint64_t ancestor);
  void save(Inode& inode);
  void drop_link(Inode file);
  void touch(Inode& directory);

  Store& store_;
  const Caller& caller_;
  const FileTime now_;
  std::vector<Inode> changed_;
};

}  // namespace sd::nfs
