#include "apps/dog/vdi/conversion.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "apps/dog/cluster/health.hpp"
#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/cluster/space.hpp"
#include "apps/dog/output/progress.hpp"
#include "apps/dog/protection/protection.hpp"
#include "apps/dog/vdi/min_copies.hpp"
#include "core/api/size_text.hpp"

namespace sd::dog {

namespace {

// A move cannot be cancelled, so one that does not fit would fill the pool.
void expect_space_for_move(const Options& options, Client& client, const client::VdiEntry& vdi,
                           const client::PoolEntry& pool, Redundancy redundancy) {
  if (domains_up(pool) < redundancy.data) return;  // the node refuses that, and says why
  const auto space = client::pool_space(pool, node_spaces(options, cluster_report(client)), redundancy);
  if (vdi.size <= space.writable) return;
  const std::uint64_t needed = used_space(options, client, {&vdi, 1}).with_ancestors(vdi).value_or(vdi.size);
  if (needed <= space.writable) return;
  throw CommandError(
      exit_code::full,
      fmt::format(
          "VDI '{}' holds up to {}, and the nodes of pool '{}' that reply have space for about {} with {}. Add or "
          "free space, choose less redundancy, or pass --force",
          vdi.name, client::format_size(needed), pool.name, client::format_size(space.writable),
          to_string(redundancy)));
}

Redundancy final_redundancy(const client::VdiEntry& vdi) {
  return is_changing(vdi) ? redundancy_of(vdi.next_copies, vdi.next_policy) : redundancy_of(vdi.copies, vdi.policy);
}

}  // namespace

client::VdiEntry follow_conversion(const Options& options, Client& client, const std::string& name, bool wait) {
  const auto look = [&] {
    return find_changed(client, name, "the conversion has started and continues in the background");
  };
  auto vdi = look();
  warn_if_degraded(options, client, vdi);
  if (!wait || !is_changing(vdi)) return vdi;
  Progress progress("Moving", vdi.objects * limits::object_size);
  for (std::uint64_t moved = 0; is_changing(vdi); vdi = look()) {
    if (vdi.moved > moved) progress.add((vdi.moved - moved) * limits::object_size);
    moved = std::max(moved, vdi.moved);
    std::this_thread::sleep_for(std::chrono::milliseconds(250));
  }
  return vdi;
}

client::VdiEntry move_to_pool(const Options& options, Client& client, const PoolMove& move) {
  expect_pools_level(client);
  const client::VdiEntry before = find_vdi(client, move.name);
  const client::PoolEntry pool = pool_named(client, move.pool);
  const auto details = details_of(client, move.name);
  const bool arrives = details.pool != pool.name && details.next_pool != pool.name;
  const Redundancy wanted = move.wish.copies + move.wish.policy != 0 ? redundancy_of(move.wish.copies, move.wish.policy)
                            : arrives                                ? usual_redundancy(pool)
                                                                     : final_redundancy(before);
  const RedundancyWish wish{wanted.size(), wanted.policy()};
  expect_min_copies(client, move.min_copies, wish);
  if (!move.force && !is_changing(before) && (arrives || !details.shared_pool.empty()))
    expect_space_for_move(options, client, before, pool, wanted);
  client.call(client::VdiAlterCopy{move.name, wish.copies, wish.policy, move.pool});
  if (move.min_copies) set_min_copies(client, move.name, *move.min_copies);
  if (wanted.parity < final_redundancy(before).parity && !options.json)
    fmt::print(stderr, "warning: with {} instead of {}, the VDI tolerates fewer failures\n", to_string(wanted),
               to_string(final_redundancy(before)));
  client::VdiEntry vdi = follow_conversion(options, client, move.name, !move.no_wait);
  if (!is_changing(vdi) && details_of(client, move.name).pool != move.pool)
    throw CommandError(exit_code::failed,
                       fmt::format("VDI '{}' is not in pool '{}': it was recreated or moved again in the meantime",
                                   move.name, move.pool));
  return vdi;
}

void print_pool_move(const Options& options, Client& client, const client::VdiEntry& vdi, const std::string& pool) {
  std::vector<std::string> left;
  for (const client::VdiEntry& each : list_vdis(client).vdis)
    if (each.name.starts_with(vdi.name + "@") && each.status.details.pool != pool) left.push_back(each.name);
  const Redundancy redundancy = final_redundancy(vdi);
  std::string text =
      fmt::format("VDI '{}' is {} pool '{}', with {}.{}", vdi.name, is_changing(vdi) ? "moving to" : "in", pool,
                  to_string(redundancy), is_changing(vdi) ? " `dog vdi list` shows the progress." : "");
  if (!left.empty())
    text += fmt::format(" Snapshots are not moved: {} in another pool until deleted.",
                        counted(left.size(), "stays", "stay"));
  print_result(options,
               {{"name", vdi.name},
                {"pool", pool},
                {"copies", redundancy.size()},
                {"policy", policy_json(redundancy.policy())},
                {"finished", !is_changing(vdi)},
                {"snapshots_left", left}},
               text);
}

}  // namespace sd::dog
