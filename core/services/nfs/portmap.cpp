#include "core/services/nfs/portmap.hpp"

#include "core/services/nfs/locks.hpp"
#include "core/services/nfs/protocol.hpp"

namespace sd::nfs {

std::string port_suffix(std::uint16_t port) {
  return "." + std::to_string(port >> 8) + "." + std::to_string(port & 0xff);
}

std::string answer_portmap(const Call& call, std::span<const std::byte> record, const Endpoint& server) {
  constexpr std::uint32_t look_up = 3, tcp_protocol = 6, max_text = 128;  // GETPORT in version 2, then GETADDR
  if (call.program != portmap_program) return reply_head(call, Accepted::no_program);
  if (call.version < 2 || call.version > 4) return wrong_version(call.xid, 2, 4);
  if (call.procedure != look_up)
    return reply_head(call, call.procedure == 0 ? Accepted::success : Accepted::no_procedure);
  XdrReader in(record.subspan(call.arguments_at));
  const std::uint32_t program = in.u32();
  in.u32();  // the program itself rejects a wrong version
  const bool served = program == nfs_program || program == mount_program || program == lock_program;
  std::string reply = reply_head(call);
  if (call.version == 2) {
    XdrWriter(reply).u32(in.u32() == tcp_protocol && served ? server.port : 0);
  } else {
    const bool over_tcp = in.text(max_text).starts_with("tcp");
    // The caller says at which address it reached this machine; `server` may be a wildcard.
    std::string host(in.text(max_text));
    for (int i = 0; i < 2; ++i) host = host.substr(0, host.rfind('.'));
    if (host.empty()) host = address_text(server);
    XdrWriter(reply).opaque(served && over_tcp ? host + port_suffix(server.port) : "");
  }
  return in.failed() ? reply_head(call, Accepted::garbage) : reply;
}

}  // namespace sd::nfs
