#include "core/cluster/events.hpp"

#include <algorithm>
#include <utility>

#include "core/cluster/perform.hpp"

namespace sd::cluster {

void Events::add(Event event) {
  if (all.size() >= max_count) {
    const bool mostly_routine = std::cmp_greater(2 * std::ranges::count_if(all, &Event::is_routine), all.size());
    all.erase(std::ranges::find(all, mostly_routine, &Event::is_routine));
  }
  all.push_back(std::move(event));
}

void note_event(State& state, std::string text, bool is_routine) {
  if (state.level < operations_level) return;
  text.resize(std::min(text.size(), Origin::max_text));
  state.events.add({state.applied, {0, {}, std::move(text)}, {}, is_routine});
}

// These concern the whole cluster, or give up data.
static bool is_notable(const CommandBody& body) {
  return body.is<Format, Shutdown, SetThrottle, SetGrace, Drain, GiveUp, SwitchRecovery, AlterDefault, Secure,
                 SetWeights, RaiseLevel, SetMinCopies, EndProbation, SwitchSidelining, SetTrashRetention, SetSchedule,
                 DeleteSchedule, SetMirror, SetPool, DeletePool, SetScrubPeriod, DeclareLoss, AcknowledgeLoss, Reserve,
                 Unreserve, SetMute, Invite, RevokeInvitation, RecordEvent>();
}

void note_command(State& state, const Command& command, Status status) {
  if (state.level < operations_level) return;
  const std::uint64_t wall_s = command.origin.wall_s != 0 ? command.origin.wall_s : state.clock.wall_s;
  if (!command.origin.text.empty()) {
    const auto* record = command.body.get_if<RecordEvent>();
    std::string refusal = status == Status::ok ? "" : std::string(to_string(status));
    state.events.add({state.applied, command.origin, record ? record->refusal : refusal, !is_notable(command.body)});
  }
  for (auto at = state.events.all.rbegin(); at != state.events.all.rend() && at->index == state.applied; ++at)
    at->origin.wall_s = wall_s;
}

Result perform(State& state, std::uint64_t /*index*/, const RecordEvent& /*record*/) {
  return {state.level < operations_level ? Status::not_supported : Status::ok};
}

}  // namespace sd::cluster
