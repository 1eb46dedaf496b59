// The procedures of NFS version 3 that are about names and attributes: from the arguments of a call to its results.
// What moves contents (READ, WRITE, COMMIT) is the server's, which has the disks.
#pragma once
#include <cstdint>
#include <expected>
#include <span>
#include <string>
#include <vector>

#include "core/services/nfs/export.hpp"
#include "core/services/nfs/handle.hpp"
#include "core/services/nfs/rpc.hpp"
#include "core/services/nfs/store.hpp"

namespace sd::nfs {

struct Exports {
  SipKey key{};  // of the handles
  std::vector<Export> all;
  std::optional<SipKey> former_key{};  // until the last restore
  Error error_of_invalid(std::span<const std::byte> handle) const {
    return former_key && decode_handle(handle, *former_key) ? Error::stale : Error::badhandle;
  }
  const Export* find(std::uint32_t filesystem) const;
  const Export* find(std::string_view name) const;
};

// Whom a handle names, and as whom the caller counts there.
struct Target {
  Inode inode;
  const Export* exported = nullptr;
  Caller caller;
};

// What changes names or attributes. It must not be done twice, and is durable when it is answered.
bool is_change(Procedure procedure);
// The whole reply to any NFS call or to MNT, if nothing was done. It tells no attributes.
std::string refusal(const Call& call, Error error);

class Procedures {
 public:
  Procedures(Store& store, const Exports& exports, const Endpoint& client, FileTime now)
      : store_(store), exports_(exports), client_(client), now_(now) {}

  // The whole reply, headed as `call` asks for. A call that must not be done twice is answered from memory when it
  // comes again.
  std::string answer(const Call& call, std::span<const std::byte> record);

  // READDIRPLUS then lists names only, which works although the inodes are damaged.
  void omit_attributes() { omit_attributes_ = true; }

  // Every file that was changed, as it is now; those that are gone have no links.
  std::vector<Inode> take_changed() { return std::move(changed_); }

 private:
  bool perform(const Call& call, XdrReader& in, std::string& out);
  std::expected<Target, Error> target(std::span<const std::byte> handle, const Call& call, bool changes = false);
  void note(const std::vector<Inode>& changed);
  std::optional<Inode> now_is(const std::expected<Target, Error>& target) const;
  void put_made(XdrWriter& out, const std::expected<Inode, Error>& made,
                const std::expected<Target, Error>& directory) const;
  void put_wcc(XdrWriter& out, const std::expected<Target, Error>& target) const;

  void getattr(const Call& call, XdrReader& in, XdrWriter& out);
  void setattr(const Call& call, XdrReader& in, XdrWriter& out);
  void lookup(const Call& call, XdrReader& in, XdrWriter& out);
  void access(const Call& call, XdrReader& in, XdrWriter& out);
  void readlink(const Call& call, XdrReader& in, XdrWriter& out);
  void create(const Call& call, XdrReader& in, XdrWriter& out);
  void make_other(const Call& call, XdrReader& in, XdrWriter& out);  // MKDIR, SYMLINK, MKNOD
  void remove(const Call& call, XdrReader& in, XdrWriter& out);      // RMDIR too
  void rename(const Call& call, XdrReader& in, XdrWriter& out);
  void link(const Call& call, XdrReader& in, XdrWriter& out);
  void readdir(const Call& call, XdrReader& in, std::string& out);  // READDIRPLUS too
  void fsstat(const Call& call, XdrReader& in, XdrWriter& out);
  void fsinfo(const Call& call, XdrReader& in, XdrWriter& out);
  void pathconf(const Call& call, XdrReader& in, XdrWriter& out);

  Store& store_;
  const Exports& exports_;
  const Endpoint client_;
  const FileTime now_;
  std::vector<Inode> changed_;
  bool omit_attributes_ = false;
};

// What ACCESS answers: the bits of `wanted` that are granted.
std::uint32_t granted(const Inode& inode, const Caller& caller, bool read_only, std::uint32_t wanted);

}  // namespace sd::nfs
