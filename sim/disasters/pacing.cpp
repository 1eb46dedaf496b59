#include "sim/disasters/pacing.hpp"

#include <algorithm>
#include <utility>

namespace sd::sim::disasters {

void await_rest(Stage& stage) {
  std::uint64_t applied = UINT64_MAX;
  stage.until([&] { return std::exchange(applied, stage.main().state().applied) == stage.main().state().applied; },
              seconds(2), milliseconds(120));
}

void await_membership(Stage& stage) {
  const Datacenter& site = stage.main();
  const auto is_known = [&] {
    const auto running = std::ranges::count_if(site.world.nodes, &NodeMachine::running);
    const auto up = std::ranges::count_if(site.state().members, [](const auto& each) { return each.second.up; });
    return running == up && running == std::ssize(site.serving());
  };
  stage.until(is_known, seconds(3));
  await_rest(stage);
}

void await_remedies(Stage& stage, Operator& admin) {
  const Time end = stage.now + seconds(10);
  for (Time acted_at = stage.now; stage.now < end && !stage.failed(); await_rest(stage)) {
    if (admin.act()) acted_at = stage.now;
    const cluster::State& state = stage.main().state();
    const auto is_due = [&](const auto& each) {
      return loss_of(state, each.first) && is_audit_due(state, *state.find(each.first), each.second);
    };
    const bool is_done =
        state.epochs.size() == 1 && std::ranges::none_of(state.losses, is_due) && !stage.main().serving().empty();
    if (stage.now > acted_at + (is_done || admin.pauses_recovery ? 0 : milliseconds(1500))) return;
  }
}

}  // namespace sd::sim::disasters
