#include "runtime/services/nfs/rpcbind.hpp"

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <optional>
#include <vector>

#include "core/services/nfs/locks.hpp"
#include "core/services/nfs/portmap.hpp"
#include "core/services/nfs/protocol.hpp"
#include "core/services/nfs/record.hpp"
#include "runtime/net/address.hpp"

namespace sd::nfs {

namespace {

constexpr sockaddr_un rpcbind_socket{AF_UNIX, "/run/rpcbind.sock"};

std::uint32_t served_version(std::uint32_t program) { return program == lock_program ? lock_version : version_3; }

auto in_slot_of(const RpcMapping& mapping) {
  return
      [&](const RpcMapping& other) { return other.program == mapping.program && other.transport == mapping.transport; };
}

bool rpcbind_socket_is_new() {
  struct stat status{};
  return ::stat(rpcbind_socket.sun_path, &status) == 0 && std::abs(std::time(nullptr) - status.st_mtime) <= 5;
}

std::vector<RpcMapping> mappings_of(const Endpoint& nfs, const Endpoint& mount) {
  std::vector<RpcMapping> mappings;
  for (const auto& [program, at] :
       {std::pair{nfs_program, nfs}, std::pair{mount_program, mount}, std::pair{lock_program, nfs}}) {
    mappings.push_back({program, at.is_v4() ? "tcp" : "tcp6", address_text(at) + port_suffix(at.port)});
    if (!at.is_v4() && runtime::is_unspecified(at))  // :: accepts IPv4 too
      mappings.push_back({program, "tcp", "0.0.0.0" + port_suffix(at.port)});
  }
  return mappings;
}

// One connection to rpcbind.
class Rpcbind {
 public:
  enum class Procedure : std::uint32_t { set = 1, unset = 2, dump = 4 };

  Rpcbind() = default;
  Rpcbind(const Rpcbind&) = delete;
  Rpcbind& operator=(const Rpcbind&) = delete;
  ~Rpcbind() {
    if (fd_ >= 0) ::close(fd_);
  }

  // Returns 0 or an errno value.
  int connect() {
    constexpr timeval timeout{3, 0};
    fd_ = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd_ < 0) return errno;
    for (const int option : {SO_SNDTIMEO, SO_RCVTIMEO}) ::setsockopt(fd_, SOL_SOCKET, option, &timeout, sizeof timeout);
    return ::connect(fd_, reinterpret_cast<const sockaddr*>(&rpcbind_socket), sizeof rpcbind_socket) == 0 ? 0 : errno;
  }

  // The entries of NFS, MOUNT and NLM; nothing if there is no valid reply.
  std::optional<std::vector<RpcMapping>> list() {
    const auto results = call(Procedure::dump, {});
    if (!results) return std::nullopt;
    XdrReader in(std::as_bytes(std::span(*results)));
    std::vector<RpcMapping> found;
    while (in.boolean() && !in.failed()) {
      const std::uint32_t program = in.u32(), version = in.u32();
      RpcMapping mapping{program, std::string(in.text(max_text)), std::string(in.text(max_text))};
      in.text(max_text);  // the owner
      if (version == served_version(program) &&
          (program == nfs_program || program == mount_program || program == lock_program))
        found.push_back(std::move(mapping));
    }
    if (in.failed()) return std::nullopt;
    return found;
  }

  // `procedure` is set or unset. False if rpcbind refuses or does not reply.
  bool change(Procedure procedure, const RpcMapping& mapping) {
    std::string arguments;
    XdrWriter out(arguments);
    out.u32(mapping.program);
    out.u32(served_version(mapping.program));
    out.opaque(mapping.transport);
    out.opaque(mapping.address);
    out.opaque("");  // rpcbind takes the owner from the socket's credentials
    const auto results = call(procedure, arguments);
    return results && XdrReader(std::as_bytes(std::span(*results))).boolean();
  }

 private:
  static constexpr std::size_t max_text = 1024, max_reply = 1u << 20;
  static constexpr int max_fragments = 1024;

  // Returns the results of a successful call (RFC 5531, section 9).
  std::optional<std::string> call(Procedure procedure, const std::string& arguments) {
    constexpr std::uint32_t is_reply = 1;
    const std::string body = call_head(++xid_, portmap_program, 3, static_cast<std::uint32_t>(procedure)) + arguments;
    const std::string record = record_mark(body.size()) + body;
    if (::send(fd_, record.data(), record.size(), MSG_NOSIGNAL) != std::ssize(record)) return std::nullopt;

    const auto reply = receive_record();
    if (!reply) return std::nullopt;
    XdrReader in(std::as_bytes(std::span(*reply)));
    if (in.u32() != xid_ || in.u32() != is_reply || in.u32() != 0) return std::nullopt;  // 0: accepted
    in.u32();  // the verifier's flavour and body
    in.opaque(max_text);
    if (in.u32() != 0 || in.failed()) return std::nullopt;  // 0: success
    return reply->substr(in.position());
  }

  std::optional<std::string> receive_record() const {
    std::string record;
    for (int i = 0; i < max_fragments; ++i) {
      std::string mark;
      if (!receive(mark, 4)) break;
      const std::uint32_t word = XdrReader(std::as_bytes(std::span(mark))).u32(), size = word & ~last_fragment;
      if (record.size() + size > max_reply || !receive(record, size)) break;
      if ((word & last_fragment) != 0) return record;
    }
    return std::nullopt;
  }

  // Appends exactly `size` bytes.
  bool receive(std::string& to, std::size_t size) const {
    to.resize(to.size() + size);
    return size == 0 || ::recv(fd_, to.data() + to.size() - size, size, MSG_WAITALL) == static_cast<ssize_t>(size);
  }

  int fd_ = -1;
  std::uint32_t xid_ = 0;
};

}  // namespace

RpcbindEntries::Outcome RpcbindEntries::ensure(bool replace_locks) {
  Rpcbind rpcbind;
  const int error = rpcbind.connect();
  if (error == ENOENT || error == ECONNREFUSED)
    return rpcbind_socket_is_new() ? Registration::starting : Registration::no_rpcbind;
  if (error != 0) return std::unexpected(fmt::format("cannot connect to it: {}", std::strerror(error)));
  const auto present = rpcbind.list();
  if (!present) return std::unexpected("it sent no valid reply");
  // An entry with our port is usually left from a run that was killed. It leads clients here, so it can stay.
  const auto leads_here = [this](const RpcMapping& entry) {
    return entry.address.ends_with(port_suffix(entry.program == mount_program ? mount_.port : nfs_.port));
  };
  for (const RpcMapping& other : *present)
    if (other.program != lock_program && !leads_here(other))
      return std::unexpected(
          fmt::format("it lists another NFS server (program {}; see `rpcinfo`). If that server is gone, run `rpcinfo "
                      "-d {} 3` and `rpcinfo -d {} 3` as root",
                      other.program, nfs_program, mount_program));
  Registration result = Registration::registered;
  for (const RpcMapping& mapping : mappings_of(nfs_, mount_)) {
    if (const auto other = std::ranges::find_if(*present, in_slot_of(mapping)); other != present->end()) {
      if (leads_here(*other)) continue;
      if (!replace_locks || !rpcbind.change(Rpcbind::Procedure::unset, *other)) {
        result = Registration::without_locks;
        continue;
      }
      std::erase_if(replaced_, in_slot_of(mapping));
      replaced_.push_back(*other);
    } else {
      std::erase_if(replaced_, in_slot_of(mapping));  // the kernel clears the slot when its lock manager stops
    }
    if (!rpcbind.change(Rpcbind::Procedure::set, mapping))
      return std::unexpected(fmt::format("it did not accept program {}", mapping.program));
  }
  return result;
}

void RpcbindEntries::remove() const {
  Rpcbind rpcbind;
  const auto present = rpcbind.connect() == 0 ? rpcbind.list() : std::nullopt;
  if (!present) return;
  // No other server can listen on an address and port that this process has bound.
  for (const RpcMapping& mapping : mappings_of(nfs_, mount_)) {
    if (std::ranges::count(*present, mapping) == 0) continue;
    if (!rpcbind.change(Rpcbind::Procedure::unset, mapping)) return;
    if (const auto other = std::ranges::find_if(replaced_, in_slot_of(mapping)); other != replaced_.end())
      rpcbind.change(Rpcbind::Procedure::set, *other);
  }
}

}  // namespace sd::nfs
