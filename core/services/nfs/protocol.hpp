// NFS version 3 (RFC 1813): the numbers and values that travel, and bounds of our own.
#pragma once
#include <array>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "core/services/nfs/xdr.hpp"

namespace sd::nfs {

inline constexpr std::uint32_t nfs_program = 100003, mount_program = 100005, version_3 = 3;

inline constexpr std::uint32_t max_transfer = 1u << 20;  // bytes of one READ or WRITE
inline constexpr std::size_t max_record = max_transfer + 4096;
inline constexpr std::size_t max_name = 255, max_path = 4096;  // of one entry; of a link's target and a mount
inline constexpr std::size_t max_handle = 64;
inline constexpr std::uint32_t max_links = 65000;
inline constexpr std::uint64_t max_file_size = 1ull << 46;  // 64 TB

enum class Procedure : std::uint32_t {
  null,
  getattr,
  setattr,
  lookup,
  access,
  readlink,
  read,
  write,
  create,
  mkdir,
  symlink,
  mknod,
  remove,
  rmdir,
  rename,
  link,
  readdir,
  readdirplus,
  fsstat,
  fsinfo,
  pathconf,
  commit,
};
inline constexpr std::array<std::string_view, 22> procedure_names{
    "null",    "getattr",     "setattr", "lookup", "access",   "readlink", "read",   "write",
    "create",  "mkdir",       "symlink", "mknod",  "remove",   "rmdir",    "rename", "link",
    "readdir", "readdirplus", "fsstat",  "fsinfo", "pathconf", "commit"};

// nfsstat3.
enum class Error : std::uint32_t {
  ok = 0,
  perm = 1,
  noent = 2,
  io = 5,
  acces = 13,
  exist = 17,
  xdev = 18,
  notdir = 20,
  isdir = 21,
  inval = 22,
  fbig = 27,
  nospc = 28,
  rofs = 30,
  mlink = 31,
  nametoolong = 63,
  notempty = 66,
  dquot = 69,
  stale = 70,
  badhandle = 10001,
  not_sync = 10002,
  bad_cookie = 10003,
  notsupp = 10004,
  toosmall = 10005,
  serverfault = 10006,
  badtype = 10007,
  jukebox = 10008,  // later
};

enum class Type : std::uint32_t { regular = 1, directory, block, character, link, socket, fifo };

struct FileTime {
  std::uint32_t seconds = 0, nanoseconds = 0;
  friend constexpr auto operator<=>(const FileTime&, const FileTime&) = default;
};

// A file, as it is kept. Numbers are never used again.
struct Inode {
  std::uint64_t id = 0;
  std::uint32_t filesystem = 0;
  Type type = Type::regular;
  std::uint32_t mode = 0;  // 07777
  std::uint32_t links = 1, uid = 0, gid = 0;
  std::uint64_t size = 0, used = 0;    // bytes; of a directory something that grows with it
  std::uint32_t major = 0, minor = 0;  // of a device
  FileTime accessed, modified, changed;
  std::uint64_t parent = 0;    // of a directory; the root's is the root
  std::uint64_t verifier = 0;  // of the exclusive CREATE that made it
  std::string target;          // of a symbolic link
  friend bool operator==(const Inode&, const Inode&) = default;
};

// What a client wants a file's attributes to be (sattr3).
struct Wanted {
  enum class Time : std::uint32_t { keep, now, given };
  std::optional<std::uint32_t> mode{}, uid{}, gid{};
  std::optional<std::uint64_t> size{};
  Time accessed = Time::keep, modified = Time::keep;
  FileTime accessed_to{}, modified_to{};
};

// The attributes that a client compares to know whether it was the only one (wcc_attr).
struct Before {
  std::uint64_t size = 0;
  FileTime modified, changed;
};

Wanted read_wanted(XdrReader& in);
FileTime read_time(XdrReader& in);
void put_time(XdrWriter& out, FileTime time);
void put_attributes(XdrWriter& out, const Inode& inode);               // fattr3
void put_optional(XdrWriter& out, const std::optional<Inode>& inode);  // post_op_attr
void put_changes(XdrWriter& out, const std::optional<Before>& before, const std::optional<Inode>& after);  // wcc_data
Before before_of(const Inode& inode);

}  // namespace sd::nfs
