#include "core/api/error.hpp"

#include <iterator>

namespace sd::client {

std::string_view to_string(SdError error) {
  static constexpr std::string_view names[] = {"unknown error",
                                               "no such object",
                                               "input/output error",
                                               "the VDI already exists",
                                               "invalid parameters",
                                               "system error",
                                               "the VDI is locked",
                                               "no such VDI",
                                               "no such base VDI",
                                               "cannot read the VDI",
                                               "cannot write the VDI",
                                               "cannot read the base VDI",
                                               "cannot write the base VDI",
                                               "no such snapshot tag",
                                               "the daemon is starting",
                                               "the VDI is not locked",
                                               "the cluster is shut down",
                                               "out of memory",
                                               "no VDI number is free",
                                               "protocol versions differ",
                                               "no space left",
                                               "the cluster is not formatted",
                                               "waiting for other nodes to join",
                                               "joining failed",
                                               "halted: too few nodes",
                                               "read-only",
                                               "incomplete",
                                               "collecting cluster information",
                                               "the inode is outdated",
                                               "the epoch is outdated",
                                               "the epoch is ahead",
                                               "not formatted",
                                               "invalid creation time",
                                               "invalid epoch",
                                               "network error",
                                               "not in the cache",
                                               "buffer too small",
                                               "recovery is forced",
                                               "no such store",
                                               "not supported",
                                               "the node is recovering",
                                               "killed",
                                               "the object already exists",
                                               "try again",
                                               "the object is outdated",
                                               "cluster error",
                                               "the VDI is not empty",
                                               "not found"};
  static_assert(std::size(names) == static_cast<std::size_t>(SdError::count_));
  const auto index = static_cast<std::size_t>(error);
  return index < std::size(names) ? names[index] : "unknown error";
}

SdError to_error(Status status) {
  switch (status) {
    case Status::ok: break;
    case Status::io_error: return SdError::eio;
    case Status::no_space: return SdError::no_space;
    case Status::not_found: return SdError::no_vdi;
    case Status::exists: return SdError::vdi_exist;
    case Status::invalid: return SdError::invalid_parms;
    case Status::not_formatted: return SdError::wait_for_format;
    case Status::not_enough_nodes: return SdError::halt;
    case Status::stale: return SdError::again;
    case Status::behind: return SdError::again;
    case Status::unavailable: return SdError::again;
    case Status::damaged: return SdError::eio;
    case Status::away:
    case Status::lost_writes: return SdError::eio;
    case Status::busy: return SdError::again;
    case Status::shutting_down: return SdError::shutdown;
    case Status::not_supported: return SdError::no_support;
    case Status::read_only: return SdError::read_only;
    case Status::forbidden: return SdError::invalid_parms;
    case Status::locked: return SdError::vdi_locked;
    case Status::undecided: return SdError::network_error;
  }
  return SdError::unknown;
}

}  // namespace sd::client
