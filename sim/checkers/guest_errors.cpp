#include "sim/checkers/guest_errors.hpp"

#include <algorithm>
#include <bit>
#include <charconv>
#include <utility>

namespace sd::sim {

namespace {

bool may_allocate(OpClass kind) {
  return kind == OpClass::write || kind == OpClass::fua || kind == OpClass::full_zeroes;
}

std::optional<std::uint64_t> number_after(std::string_view line, std::string_view prefix, int base = 10) {
  const std::size_t at = line.find(prefix);
  std::uint64_t number = 0;
  if (at == line.npos || std::from_chars(line.begin() + at + prefix.size(), line.end(), number, base).ec != std::errc{})
    return std::nullopt;
  return number;
}

}  // namespace

bool changes_data(OpClass kind) {
  return kind != OpClass::read && kind != OpClass::flush && kind != OpClass::status && kind != OpClass::cache;
}

void ReportedDamage::note(std::string_view line) {
  auto block = number_after(line, "damaged blocks, the first is ");
  const bool several = block && !line.contains(": 1 damaged");
  if (!block) block = number_after(line, "cannot read block ");
  if (!block && line.ends_with(" is lost")) block = number_after(line, ": block ");
  if (!block && !line.contains("its metadata") && !line.contains("must be recovered")) return;
  const auto object = number_after(line, "object ", 16);
  if (!object) return;
  constexpr std::uint64_t per_object = limits::object_size / limits::sector_size;
  constexpr std::uint64_t per_block = limits::block_size / limits::sector_size;
  const Oid oid{*object};
  const std::uint64_t base = oid.index() * per_object;
  if (!oid.is_data())
    sectors_.emplace(0, UINT64_MAX);
  else if (!block || line.contains(to_string(oid) + '_'))
    sectors_.emplace(base, base + per_object);
  else
    sectors_.emplace(base + *block * per_block, base + (several ? per_object : (*block + 1) * per_block));
}

bool ReportedDamage::touches(std::uint64_t first, std::uint64_t count) const {
  return std::ranges::any_of(sectors_,
                             [&](const auto& range) { return range.first < first + count && first < range.second; });
}

std::uint32_t DamageRecord::nodes_near(std::uint64_t first, std::uint64_t count, const Config& config) const {
  const std::uint64_t margin = config.data_strips > 1 ? limits::chunk_size / limits::sector_size : 0;
  std::uint32_t nodes = 0;
  for (auto at = nodes_.lower_bound((first - std::min(first, margin)) / sectors_per_block);
       at != nodes_.end() && at->first * sectors_per_block < first + count + margin; ++at)
    nodes |= at->second;
  return nodes;
}

void DamageRecord::note_absent(std::uint32_t node, Time now, Time until) {
  if (std::exchange(absent_until_[node], until) < now) absent_since_[node] = now;
}

void DamageRecord::note_failed_change(std::uint64_t first, std::uint64_t count, Time began, const Config& config) {
  if (std::ranges::none_of(absent_since_, [&](const auto& each) { return each.second >= began; })) return;
  for (std::uint64_t block = first / sectors_per_block; block * sectors_per_block < first + count; ++block)
    if (lacked_good_copy(block * sectors_per_block, 1, began, config)) lost_.insert(block);
}

bool DamageRecord::may_be_lost(std::uint64_t first, std::uint64_t count) const {
  const auto block = lost_.lower_bound(first / sectors_per_block);
  return block != lost_.end() && *block * sectors_per_block < first + count;
}

bool DamageRecord::lacked_good_copy(std::uint64_t first, std::uint64_t count, Time since, const Config& config) const {
  if (may_be_lost(first, count)) return true;
  std::uint32_t absent = 0;
  for (const auto& [node, until] : absent_until_)
    if (until > since) absent |= 1u << node;
  for (std::uint64_t at = first - first % sectors_per_block; at < first + count; at += sectors_per_block)
    if (const std::uint32_t damaged = nodes_near(at, 1, config);
        damaged != 0 && absent != 0 && std::popcount(damaged | absent) >= static_cast<int>(config.copies))
      return true;
  return false;
}

static std::optional<Excuse> excuse_of_request(const GuestError& error, const Config& config,
                                               const Circumstances& seen) {
  if (error.status == Status::not_supported && error.kind == OpClass::fast_zeroes) return Excuse::not_fast;
  if (config.break_plan) return Excuse::beyond_plan;
  if (error.status == Status::no_space && config.guests_wait_for_space) return std::nullopt;
  if (error.status == Status::no_space && seen.short_of_space_until > error.began) {
    if ((seen.struck & bit(FaultClass::full)) != 0) return Excuse::full;
    // Any change of shared data may need a copy.
    const bool allocates = config.snapshots ? changes_data(error.kind) : may_allocate(error.kind) && !error.overwrite;
    if ((seen.struck & bit(FaultClass::tight)) != 0 && allocates) return Excuse::tight;
  } else if (error.status == Status::io_error) {
    const bool waited = error.ended - error.began >= long_wait || seen.long_absence_at > error.began;
    if (waited && seen.too_few_until > error.began && config.starts_below(keepers_level)) return Excuse::long_absence;
    const bool lacks_record = seen.detached_retry_at > error.began ||
                              (seen.old_retry_at > error.began && config.remembered_writes < max_recent);
    if (changes_data(error.kind) && lacks_record && config.starts_below(retries_level)) return Excuse::old_retry;
    if (config.data_strips == 1 && !config.starts_below(retries_level) && !seen.damage_without_spare)
      return seen.damage.lacked_good_copy(error.first, error.count, error.began, config)
                 ? std::optional(Excuse::no_good_copy)
                 : std::nullopt;
    // With erasure coding, zeros need the whole pieces at their ends. At an old level, every change does.
    const bool plain_write = error.kind == OpClass::write || error.kind == OpClass::fua;
    const bool copies = changes_data(error.kind) && (!plain_write || config.starts_below(retries_level));
    const std::uint64_t margin = config.snapshots && copies ? limits::piece_size / limits::sector_size : 0;
    const std::uint64_t first = error.first - std::min(error.first, margin);
    if (seen.damage.lacked_good_copy(first, error.count + 2 * margin, error.began, config)) return Excuse::no_good_copy;
    if (seen.damage_without_spare && seen.reported.touches(first, error.count + 2 * margin))
      return Excuse::no_spare_copy;
  }
  return std::nullopt;
}

std::optional<Excuse> excuse_for(const GuestError& error, const Config& config, const Circumstances& seen) {
  if (const auto excuse = excuse_of_request(error, config, seen)) return excuse;
  const bool may_be_lost =
      error.lost_writes_since && seen.lost_volatile && seen.too_few_until > *error.lost_writes_since;
  return error.status == Status::io_error && may_be_lost ? std::optional(Excuse::lost_writes) : std::nullopt;
}

}  // namespace sd::sim
