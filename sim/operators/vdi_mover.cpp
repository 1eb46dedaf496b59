#include "sim/operators/vdi_mover.hpp"

#include <iterator>

#include "core/cluster/target.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

void VdiMover::poll() {
  if (world_.now < next_) return;
  const auto choose = [&](std::uint64_t bound) { return world_.decisions.choose(Site::moves, bound); };
  const auto any_of = [&](const auto& map) -> const auto& {
    return std::next(map.begin(), static_cast<std::ptrdiff_t>(choose(map.size())))->second;
  };
  next_ = world_.now + choose(milliseconds(800));
  NodeMachine& machine = *world_.nodes[choose(world_.nodes.size())];
  if (!machine.running()) return;
  const cluster::State& state = machine.node()->state();
  if (state.level < owners_level || state.vdis.empty()) return;
  const cluster::Vdi& vdi = any_of(state.vdis);
  const NodeId node = choose(4) == 0 ? 0 : any_of(state.members).id;
  if (world_.tracing()) world_.trace("mover", "pins " + vdi.full_name() + " to node " + id_text(node));
  machine.order(cluster::SetVdi{cluster::target_of(state, vdi), {.pin = node}});
}

}  // namespace sd::sim
