#include "sim/disasters/targets.hpp"

#include <algorithm>

#include "core/node/node_invariants.hpp"

namespace sd::sim::disasters {

Oid draw_target(Stage& stage, const Image& image) {
  const cluster::Vdi* vdi = stage.main().state().find(image.name);
  if (!vdi) return {};
  const Vid vid = vdi->parent != 0 && stage.one_in(stage.plan.indexes ? 8 : 2) ? vdi->parent : vdi->vid;
  return stage.plan.indexes ? Oid::index_object(vid, 0) : Oid::data(vid, stage.plan.objects - 1);
}

std::vector<Drive> holders_of(Stage& stage, Oid oid) {
  std::vector<Drive> keepers;
  std::vector<Drive> all;
  for (const auto& machine : stage.main().world.nodes) {
    if (!machine->running() || !status_of(*machine).open) continue;
    NodeInvariants::each_store(*machine->node(), [&](std::uint8_t number, const Store& store) {
      if (number >= machine->drives() || machine->disk.has_failed(number) || !store.ready()) return;
      if (store.holds(oid.remains()))
        keepers.emplace_back(machine->id(), number);
      else if (store.holds(oid))
        all.insert(all.begin() + stage.below(all.size() + 1), {machine->id(), number});
    });
  }
  all.insert(all.begin(), keepers.begin(), keepers.end());
  return all;
}

Drive draw_other_node(Stage& stage, const std::vector<Drive>& drives) {
  std::vector<MachineId> others;
  for (const auto& machine : stage.main().world.nodes)
    if (machine->running() && machine->options().vnodes > 0 &&
        std::ranges::count(drives, machine->id(), &Drive::first) == 0)
      others.push_back(machine->id());
  return {others.empty() ? 0 : stage.any_of(others), 0};
}

bool keeps_indexes(Stage& stage, const Image& image) {
  const cluster::State& state = stage.main().state();
  const cluster::Vdi* vdi = state.find(image.name);
  return vdi && std::ranges::none_of(entries_read_by(state, *vdi), [&](const cluster::Vdi* entry) {
           return holders_of(stage, Oid::index_object(entry->vid, 0)).empty();
         });
}

}  // namespace sd::sim::disasters
