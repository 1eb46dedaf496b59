#include "sim/guest_errors.hpp"

#include <algorithm>
#include <bit>

namespace sd::sim {

namespace {

bool may_allocate(OpClass kind) {
  return kind == OpClass::write || kind == OpClass::fua || kind == OpClass::full_zeroes;
}

bool changes_data(OpClass kind) {
  return kind != OpClass::read && kind != OpClass::flush && kind != OpClass::status && kind != OpClass::cache;
}

}  // namespace

std::uint32_t DamageRecord::nodes_near(std::uint64_t first, std::uint64_t count, const Config& config) const {
  const std::uint64_t margin = config.data_strips > 1 ? limits::chunk_size / limits::sector_size : 0;
  std::uint32_t nodes = 0;
  for (auto at = nodes_.lower_bound((first - std::min(first, margin)) / sectors_per_block);
       at != nodes_.end() && at->first * sectors_per_block < first + count + margin; ++at)
    nodes |= at->second;
  return nodes;
}

bool DamageRecord::lacked_good_copy(std::uint64_t first, std::uint64_t count, Time since, const Config& config) const {
  std::uint32_t absent = 0;
  for (const auto& [node, until] : absent_until_)
    if (until > since) absent |= 1u << node;
  for (std::uint64_t at = first - first % sectors_per_block; at < first + count; at += sectors_per_block)
    if (const std::uint32_t damaged = nodes_near(at, 1, config);
        damaged != 0 && absent != 0 && std::popcount(damaged | absent) >= static_cast<int>(config.copies))
      return true;
  return false;
}

std::optional<Excuse> excuse_for(const GuestError& error, const Config& config, const Circumstances& seen) {
  if (error.status == Status::not_supported && error.kind == OpClass::fast_zeroes) return Excuse::not_fast;
  if (config.break_plan) return Excuse::beyond_plan;
  if (error.status == Status::no_space && seen.short_of_space_until > error.began) {
    if ((seen.struck & bit(FaultClass::full)) != 0) return Excuse::full;
    // Any change of shared data may need a copy.
    const bool allocates = config.snapshots ? changes_data(error.kind) : may_allocate(error.kind) && !error.overwrite;
    if ((seen.struck & bit(FaultClass::tight)) != 0 && allocates) return Excuse::tight;
  } else if (error.status == Status::io_error) {
    const bool waited = error.ended - error.began >= long_wait || seen.long_absence_at > error.began;
    if (waited && seen.too_few_until > error.began) return Excuse::long_absence;
    if (changes_data(error.kind) && seen.old_retry_at > error.began && config.remembered_writes < max_recent &&
        config.upgrade != Config::Upgrade::none)
      return Excuse::old_retry;
    // A change of shared data may copy the pieces at its ends.
    const std::uint64_t margin =
        config.snapshots && changes_data(error.kind) ? limits::piece_size / limits::sector_size : 0;
    const std::uint64_t first = error.first - std::min(error.first, margin);
    if (seen.damage.lacked_good_copy(first, error.count + 2 * margin, error.began, config)) return Excuse::no_good_copy;
    if (seen.damage_without_spare) return Excuse::no_spare_copy;
  }
  return std::nullopt;
}

}  // namespace sd::sim
