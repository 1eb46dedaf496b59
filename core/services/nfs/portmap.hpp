// The port lookups of rpcbind (RFC 1833, versions 2 to 4), for a machine that runs none. No mount option gives the port
// of the lock manager, so clients always look it up.
#pragma once
#include "core/base/ids.hpp"
#include "core/services/nfs/rpc.hpp"

namespace sd::nfs {

inline constexpr std::uint32_t portmap_program = 100000;
inline constexpr std::uint16_t portmap_port = 111;

// The end of a universal address: ".HIGH.LOW".
std::string port_suffix(std::uint16_t port);

// The whole reply. NFS, MOUNT and NLM are all at `server`, over TCP.
std::string answer_portmap(const Call& call, std::span<const std::byte> record, const Endpoint& server);

}  // namespace sd::nfs
