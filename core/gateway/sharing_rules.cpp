#include "core/gateway/sharing_rules.hpp"

#include "core/base/sim_bug.hpp"

namespace sd {

bool refuses_copy(const cluster::State& state, const cluster::Vdi& vdi, IoRequest::Kind kind) {
  if (kind == IoRequest::Kind::fill) return vdi.successor != 0 || state.level >= layers_level;
  return (kind == IoRequest::Kind::adopt || kind == IoRequest::Kind::refill) && vdi.successor != 0;
}

bool is_of_deleted_snapshot(const cluster::State& state, const IoRequest& request) {
  return request.kind != IoRequest::Kind::check && !request.of_heir && state.hidden().contains(request.vid) &&
         state.find(request.vid)->known_as == request.created_index && !SD_BUG(read_deleted_snapshot);
}

bool has_outlasted_entry(const cluster::State& state, const IoRequest& request) {
  using Kind = IoRequest::Kind;
  const bool reads = request.kind == Kind::read || request.kind == Kind::blocks || request.kind == Kind::map;
  return reads && !request.of_heir && state.hidden().contains(request.vid) &&
         state.find(request.vid)->known_as != request.created_index && !SD_BUG(read_outlasts_entry);
}

bool is_mistaken_for_child(const cluster::State& state, const IoRequest& request, Status reply) {
  return reply == Status::not_found && request.kind == IoRequest::Kind::read && state.hidden().contains(request.vid) &&
         !is_of_deleted_snapshot(state, request);
}

Status verify_sharing(const cluster::State& state, const IoRequest& request, bool of_client, std::uint64_t sent_at) {
  using Kind = IoRequest::Kind;
  if (request.fua && (request.kind == Kind::layers || request.kind == Kind::adopt)) {
    // An owner that had not applied a snapshot yet has served the request from the entry that is now frozen.
    const cluster::Vdi* entry = state.find(request.vid);
    if (!entry || entry->known_as != request.created_index) return Status::busy;
    return state.generation(request.vid) <= sent_at && sent_at <= state.applied ? Status::ok : Status::busy;
  }
  if (of_client || !state.hidden().contains(request.vid)) return Status::ok;
  const bool reads = request.kind == Kind::read || request.kind == Kind::blocks || request.kind == Kind::layers;
  if (reads && !request.of_heir && state.level >= layers_level) return Status::not_found;
  const bool sender_may_be_deleted = sent_at < state.heir_deletions.last(request.vid) && !SD_BUG(answer_deleted_heir);
  return sender_may_be_deleted && (reads || request.kind == Kind::owners) ? Status::not_found : Status::ok;
}

}  // namespace sd
