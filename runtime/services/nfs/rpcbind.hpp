// Registration with the local rpcbind, which tells clients the ports of NFS, MOUNT and NLM (RFC 1833, version 3).
//
// It goes through rpcbind's Unix socket, where any user may register. rpcbind keeps one entry for each program, version
// and transport, and lets root remove anybody's, so its table is read first: the entries of another NFS server are
// never replaced or removed.
#pragma once
#include <cstdint>
#include <expected>
#include <string>
#include <vector>

#include "core/base/ids.hpp"

namespace sd::nfs {

// An entry of rpcbind's table, for the version of `program` that this server has.
struct RpcMapping {
  std::uint32_t program = 0;
  std::string transport;  // the "netid": tcp, tcp6, udp, ...
  std::string address;    // the "universal address": HOST.HIGH.LOW, with the two bytes of the port
  bool operator==(const RpcMapping&) const = default;
};

enum class Registration : std::uint8_t {
  registered,
  without_locks,  // another lock manager is listed
  starting,       // rpcbind has just created its socket, but does not listen
  no_rpcbind,
};

// Its functions block.
class RpcbindEntries {
 public:
  // Both endpoints must be bound by this process.
  RpcbindEntries(const Endpoint& nfs, const Endpoint& mount) : nfs_(nfs), mount_(mount) {}

  // Adds the entries that are missing. The error says why it cannot.
  //
  // When this machine mounts with locking, its kernel registers as the lock manager, but ignores lock requests.
  // `replace_locks` takes those entries over, which rpcbind allows only to root.
  using Outcome = std::expected<Registration, std::string>;
  Outcome ensure(bool replace_locks);
  // Removes the entries that name exactly these endpoints, and restores those that they replaced.
  void remove() const;

 private:
  const Endpoint nfs_, mount_;
  std::vector<RpcMapping> replaced_;
};

}  // namespace sd::nfs
