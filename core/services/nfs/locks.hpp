// The lock protocol, NLM version 4 (RFC 1813, appendix II). A lock would not survive a takeover, so none is granted.
// The protocol is served all the same, because Linux retries forever if it finds no lock manager.
#pragma once
#include "core/services/nfs/rpc.hpp"

namespace sd::nfs {

inline constexpr std::uint32_t lock_program = 100021, lock_version = 4;

// The whole reply. Applications see ENOLCK.
std::string answer_lock(const Call& call, std::span<const std::byte> record);

}  // namespace sd::nfs
