#include "core/cluster/mutes.hpp"

#include "core/cluster/perform.hpp"

namespace sd::cluster {

Result perform(State& state, std::uint64_t /*index*/, const SetMute& set) {
  if (state.level < operations_level) return {Status::not_supported};
  const bool was_muted = std::erase_if(state.mutes, [&](const Mute& mute) { return mute.which == set.which; }) > 0;
  if (set.span_s == 0) return {was_muted ? Status::ok : Status::not_found};
  if (state.mutes.size() >= Mute::max_count) return {Status::no_space};
  state.mutes.push_back({set.which, state.clock.uptime_after(set.span_s)});
  return {};
}

}  // namespace sd::cluster
