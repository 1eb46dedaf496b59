#include "sim/checkers/flushed_data.hpp"

#include <algorithm>

#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {

// 0: a fault may have taken the bytes, or only parity has them.
std::uint32_t nodes_with_flushed_bytes(const World& world) {
  constexpr FaultSet destroy_copies =
      damaging_faults | bits(FaultClass::disk_loss, FaultClass::wipe, FaultClass::old_image, FaultClass::lose_majority);
  const bool is_coded =
      std::ranges::any_of(world.newest_state().vdis, [](const auto& each) { return each.second.policy != 0; });
  if (world.evil || world.config.break_plan || (world.circumstances.struck & destroy_copies) != 0) return 0;
  const bool is_whole = (world.circumstances.struck & bits(FaultClass::full, FaultClass::tight)) == 0 &&
                        world.all_up() && world.newest_state().epochs.size() == 1 && !world.has_absent_share();
  if (is_coded || world.config.data_strips > 1) return is_whole ? 1 : 0;
  return is_whole ? 1 + world.spare_copies() : 1;
}

}  // namespace

std::string check_flushed_data(const World& world, const DeviceModel& model, OpId promise) {
  const std::vector<DeviceModel::Stamp> stamps = model.promised_by(promise);
  const std::uint32_t wanted = stamps.empty() ? 0 : nodes_with_flushed_bytes(world);
  if (wanted == 0) return "";
  for (const DeviceModel::Stamp& stamp : stamps) {
    const auto holds = [&](const auto& machine) { return machine->disk.has_synced(stamp); };
    if (const auto nodes = std::ranges::count_if(world.nodes, holds); nodes < wanted)
      return "operation " + std::to_string(promise) + " has promised sector " + std::to_string(stamp.second) +
             " of write " + std::to_string(static_cast<OpId>(stamp.first)) + ", but it is synced on " +
             std::to_string(nodes) + " of " + std::to_string(wanted) + " nodes";
  }
  return "";
}

}  // namespace sd::sim
