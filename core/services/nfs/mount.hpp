// The MOUNT protocol, version 3 (RFC 1813, appendix I): from the name of a file system to the handle of its root.
#pragma once
#include <deque>
#include <span>
#include <string>

#include "core/services/nfs/procedures.hpp"

namespace sd::nfs {

enum class MountProcedure : std::uint32_t { null, mount, dump, unmount, unmount_all, exports };

// Whole replies: to a MNT that succeeds, and to EXPORT.
std::string mount_reply(const Call& call, std::string_view handle);
std::string exports_reply(const Call& call, const std::vector<Export>& exports);

// For the file systems of one catalog.
class Mounts {
 public:
  // The whole reply, headed as `call` asks for. Clients mount /NAME, or a directory below it.
  std::string answer(const Call& call, std::span<const std::byte> record, Store& store, const Exports& exports,
                     const Endpoint& client);

 private:
  // Who said that it mounted what. It is hearsay, for people: clients that vanish say nothing.
  struct Mount {
    std::string client, path;
    friend bool operator==(const Mount&, const Mount&) = default;
  };
  std::deque<Mount> mounts_;
};

}  // namespace sd::nfs
