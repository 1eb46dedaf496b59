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
#include "core/base/shell_command.hpp"

namespace sd::dog {

namespace {

constexpr auto stall_notice_after = std::chrono::seconds(60);

// Objects that the conversion has yet to look at.
std::uint64_t objects_left(const client::VdiEntry& vdi) { return vdi.returning ? vdi.moved : vdi.objects - vdi.moved; }

const std::string& final_pool(const client::VdiEntry& vdi) {
  const auto& details = vdi.status.details;
  return details.next_pool.empty() || vdi.returning ? details.pool : details.next_pool;
}

// Takes from `spaces` what the running conversions may still write. Returns how many there are.
std::size_t claim_for_conversions(const Options& options, Client& client, client::NodeSpaces& spaces) {
  auto vdis = list_vdis(client).vdis;
  std::erase_if(vdis, [](const auto& vdi) { return !is_changing(vdi); });
  if (vdis.empty()) return 0;
  const auto pools = pools_of(client);
  const auto account = used_space(options, client, vdis);
  for (const client::VdiEntry& vdi : vdis) {
    const auto pool = std::ranges::find(pools, final_pool(vdi), &client::PoolEntry::name);
    const std::uint64_t bytes =
        std::min(account.with_ancestors(vdi).value_or(vdi.size), objects_left(vdi) * limits::object_size);
    if (pool != pools.end()) client::claim_space(*pool, spaces, final_redundancy(vdi), bytes);
  }
  return vdis.size();
}

// A move that does not fit would pause half-way.
void expect_space_for_move(const Options& options, Client& client, const client::VdiEntry& vdi,
                           const client::PoolEntry& pool, Redundancy redundancy) {
  if (domains_up(pool) < redundancy.data) return;  // the node refuses that, and says why
  client::NodeSpaces spaces = node_spaces(options, cluster_report(client));
  const std::size_t running = claim_for_conversions(options, client, spaces);
  const std::uint64_t movable = client::pool_space(pool, spaces, redundancy).movable;
  if (vdi.size <= movable) return;
  const std::uint64_t needed = used_space(options, client, {&vdi, 1}).with_ancestors(vdi).value_or(vdi.size);
  if (needed <= movable) return;
  throw CommandError(
      exit_code::full,
      fmt::format("VDI '{}' holds up to {}, and the nodes of pool '{}' that reply have space for about {} with {}, "
                  "besides the reserve for client writes{}. Add or free space, choose less redundancy, or pass --force",
                  vdi.name, client::format_size(needed), pool.name, client::format_size(movable), to_string(redundancy),
                  running == 0 ? "" : " and " + counted(running, "running conversion", "running conversions")));
}

}  // namespace

client::VdiEntry follow_conversion(const Options& options, Client& client, const std::string& name, bool wait) {
  const auto look = [&] {
    return find_changed(client, name, "the conversion has started and continues in the background");
  };
  auto vdi = look();
  warn_if_degraded(options, client, vdi);
  if (!wait || !is_changing(vdi)) return vdi;
  Progress progress(vdi.returning ? "Moving back" : "Moving", objects_left(vdi) * limits::object_size);
  auto stalls_at = Clock::now() + stall_notice_after;
  for (std::uint64_t left = objects_left(vdi); is_changing(vdi); vdi = look()) {
    if (objects_left(vdi) != left) stalls_at = Clock::now() + stall_notice_after;
    if (objects_left(vdi) < left) progress.add((left - objects_left(vdi)) * limits::object_size);
    left = objects_left(vdi);
    if (Clock::now() >= stalls_at) {
      stalls_at = Clock::time_point::max();
      fmt::print(stderr, "warning: no progress for a minute; see `dog cluster check` and `dog cluster df`{}\n",
                 vdi.returning ? "" : ", or run `" + shell_command("dog vdi move", {name}, {"--cancel"}) + "`");
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(250));
  }
  return vdi;
}

void cancel_conversion(const Options& options, Client& client, const std::string& name, bool wait) {
  client.call(client::VdiAlterCopy{.name = name, .cancel = true});
  const client::VdiEntry vdi = follow_conversion(options, client, name, wait);
  print_pool_move(options, client, vdi, details_of(client, name).pool);
}

client::VdiEntry move_to_pool(const Options& options, Client& client, const PoolMove& move) {
  expect_pools_level(client);
  const client::VdiEntry before = find_vdi(client, move.name);
  const client::PoolEntry pool = pool_named(client, move.pool);
  const auto details = details_of(client, move.name);
  const bool arrives = details.pool != pool.name && details.next_pool != pool.name;
  const bool goes_back = details.pool == pool.name && !details.next_pool.empty();
  const Redundancy wanted = move.wish.copies + move.wish.policy != 0 ? redundancy_of(move.wish.copies, move.wish.policy)
                            : goes_back                              ? redundancy_of(before.copies, before.policy)
                            : arrives                                ? usual_redundancy(pool)
                                                                     : final_redundancy(before);
  const RedundancyWish wish{wanted.size(), wanted.policy()};
  expect_min_copies(client, move.min_copies, wish);
  if (!move.force && !is_changing(before) && (arrives || !details.shared_pool.empty()))
    expect_space_for_move(options, client, before, pool, wanted);
  client.call(client::VdiAlterCopy{move.name, wish.copies, wish.policy, move.pool});
  if (move.min_copies) set_min_copies(client, move.name, *move.min_copies);
  if (wanted.parity < final_redundancy(before).parity && !goes_back && !options.json)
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
      fmt::format("VDI '{}' is {} pool '{}', with {}.{}", vdi.name,
                  vdi.returning      ? "moving back to"
                  : is_changing(vdi) ? "moving to"
                                     : "in",
                  pool, to_string(redundancy), is_changing(vdi) ? " `dog vdi list` shows the progress." : "");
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
