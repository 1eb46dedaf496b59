// Where files and names are kept: a database in the server, maps in tests. The rules (tree.hpp) see nothing else.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/services/nfs/protocol.hpp"

namespace sd::nfs {

struct Entry {
  std::uint64_t cookie = 0;  // grows with each entry that is made, and is never used again
  std::string name;
  std::uint64_t inode = 0;
};
inline constexpr std::uint64_t first_cookie = 3;  // 1 and 2 are "." and ".."

struct Usage {
  std::uint64_t total = 0, free = 0;  // bytes; the difference is what the file system uses
  std::uint64_t files = 0;
  Error full = Error::ok;  // dquot or nospc: no file may be created
};

// All calls are about what is there, unless they say otherwise. Failures of the database itself are its owner's
// business: what was done is undone, whatever the rules made of it.
class Store {
 public:
  virtual ~Store() = default;

  virtual std::optional<Inode> load(std::uint64_t inode) = 0;
  virtual std::uint64_t add(const Inode& inode) = 0;  // returns its number
  // All but `size` and `used` of a regular file, which change by `resize` alone.
  virtual void save(const Inode& inode) = 0;
  virtual void resize(const Inode& file, std::uint64_t size) = 0;
  // Asked before an existing file is resized. False: the call is deferred, and will be run again.
  virtual bool may_resize(const Inode&, std::uint64_t /*size*/) { return true; }
  // No name leads to it any more.
  virtual void erase(const Inode& inode) = 0;

  virtual std::optional<std::uint64_t> find(std::uint64_t directory, std::string_view name) = 0;
  // A name that exists keeps its cookie.
  virtual void enter(std::uint64_t directory, std::string_view name, std::uint64_t inode) = 0;
  virtual void leave(std::uint64_t directory, std::string_view name) = 0;
  // At most `most` entries with cookies above `after`, in their order.
  virtual std::vector<Entry> list(std::uint64_t directory, std::uint64_t after, std::size_t most) = 0;
  virtual Usage usage(std::uint32_t filesystem) = 0;

  // Replies to what must not be done twice, by a fingerprint of the call. The last few thousand are kept, in the same
  // transaction as what was done. One that was given before `since` (in seconds) counts no more: clients use the
  // numbers of their calls again.
  virtual std::optional<std::string> reply_to(std::uint64_t call, std::uint32_t since) = 0;
  virtual void keep_reply(std::uint64_t call, std::uint32_t now, std::string_view reply) = 0;
};

}  // namespace sd::nfs
