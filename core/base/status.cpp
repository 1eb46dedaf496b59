#include "core/base/status.hpp"

namespace sd {

std::string_view to_string(Status status) {
  switch (status) {
    case Status::ok: return "ok";
    case Status::io_error: return "input/output error";
    case Status::no_space: return "no space left on a node; add a node or free some space";
    case Status::not_found: return "not found";
    case Status::exists: return "already exists";
    case Status::invalid: return "invalid argument";
    case Status::not_formatted: return "the cluster is not formatted; run `dog cluster format`";
    case Status::not_enough_nodes:
      return "more copies than zones with storage nodes; add a zone or request fewer copies";
    case Status::stale: return "superseded by a newer configuration";
    case Status::behind: return "the node has not caught up with the cluster yet";
    case Status::unavailable: return "unavailable; a node is down, busy or not ready";
    case Status::damaged: return "stored data is damaged";
    case Status::busy: return "too many requests at once; try again";
    case Status::shutting_down: return "the cluster is shutting down";
    case Status::not_supported: return "not supported";
    case Status::read_only: return "read-only";
    case Status::forbidden: return "this key has no access to a VDI of that name";
    case Status::locked: return "another client has attached the VDI exclusively; see `dog vdi lock list`";
    case Status::undecided: return "not committed yet; it may still take effect when a majority can be reached";
    case Status::away: return "the nodes that have the data are down";
    case Status::lost_writes: return "unflushed writes may have been lost in a power failure";
  }
  return "unknown status";
}

}  // namespace sd
