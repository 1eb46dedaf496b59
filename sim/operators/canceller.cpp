#include "sim/operators/canceller.hpp"

#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

Canceller::Canceller(World& world) : world_(world), active_(choose(2) == 0) {}

std::uint64_t Canceller::choose(std::uint64_t bound) { return world_.decisions.choose(Site::cancels, bound); }

void Canceller::poll() {
  if (!active_ || world_.now < next_) return;
  next_ = world_.now + choose(world_.operator_pause(seconds(3)));
  NodeMachine& machine = *world_.nodes[choose(world_.nodes.size())];
  if (!machine.responds()) return;
  const cluster::State& state = machine.node()->state();
  if (state.level < cancel_level || state.converting().empty()) return;
  const auto position = static_cast<long>(choose(state.converting().size()));
  const cluster::Vdi& vdi = *state.find(*std::next(state.converting().begin(), position));
  if (vdi.moved == 0 && choose(4) != 0) return;  // there is more to go wrong later
  if (world_.tracing()) world_.trace("operator", "cancels the conversion of " + vdi.name);
  machine.order(cluster::AlterVdi{.disk = vdi.disk(), .cancel = true});
}

}  // namespace sd::sim
