// The fault `block_rot`: blocks of guests' data are damaged on any node, also while other faults take nodes away. Each
// block keeps a good copy, and the record of the damage decides which errors are excused (guest_errors.hpp).
#include <algorithm>
#include <bit>

#include "sim/faults/families.hpp"

namespace sd::sim::faults {

bool rot_blocks(Injector& in, FaultClass) {
  if (!in.world.redundant()) return false;
  const Config& config = in.config;
  DamageRecord& record = in.world.circumstances.damage;
  std::vector<std::vector<SimDisk::GuestPage>> pages;
  for (const auto& machine : in.world.nodes) pages.push_back(machine->disk.guest_pages());
  bool struck = false;
  for (std::uint64_t tries = 1 + in.choose(8); tries > 0; --tries) {
    const std::uint32_t node = in.any_node();
    if (pages[node].empty()) continue;
    const SimDisk::GuestPage& page = pages[node][in.choose(pages[node].size())];
    const std::uint32_t damaged = record.nodes_near(page.sector, 1, config) | 1u << node;
    // The good copy must be durable, or a power loss could take it. Strips are written back only when all are durable.
    bool has_twin = config.data_strips > 1;
    for (std::uint32_t other = 0; other < config.nodes && !has_twin; ++other)
      has_twin =
          (damaged >> other & 1) == 0 && std::ranges::count(pages[other], page.crc, &SimDisk::GuestPage::crc) > 0;
    if (!has_twin || std::popcount(damaged) > static_cast<int>(in.world.spare_copies())) continue;
    in.trace("the block with sector " + std::to_string(page.sector) + " rots at node " + std::to_string(node));
    record.add(page.sector, node);
    in.world.nodes[node]->disk.damage(page, in.choose(3) == 0);
    struck = true;
  }
  return struck;
}

}  // namespace sd::sim::faults
