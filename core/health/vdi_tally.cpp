#include "core/health/vdi_tally.hpp"

#include <algorithm>

#include "core/cluster/copy_limit.hpp"
#include "core/cluster/min_copies.hpp"
#include "core/cluster/pools.hpp"

namespace sd::client {

void DegradedGroup::add(const cluster::Vdi& vdi, const cluster::Shortfall& shortfall) {
  ++count_;
  if (shortfall.wanted.size() > widest_.size()) widest_ = shortfall.wanted;
  const Rank rank(shortfall.available - shortfall.wanted.data, !vdi.is_disk() || cluster::is_in_trash(vdi.name));
  if (worst_.size() == NameList::usual_most && rank >= worst_.back().first) return;
  worst_.emplace(std::ranges::upper_bound(worst_, rank, {}, &std::pair<Rank, std::string>::first), rank,
                 "'" + vdi.full_name() + "' (" + to_string(shortfall) + ")");
  if (worst_.size() > NameList::usual_most) worst_.pop_back();
}

NameList DegradedGroup::names() const {
  NameList list;
  for (const auto& [rank, name] : worst_) list.add(name);
  list.add_unnamed(count_ - worst_.size());
  return list;
}

const PoolTally& VdiTally::of(cluster::PoolId pool) const {
  static const PoolTally nothing;
  const auto at = pools.find(pool);
  return at == pools.end() ? nothing : at->second;
}

TallyPass::TallyPass(const cluster::State& state)
    : state_(state),
      lasting_(shortfall_finder(state, cluster::Horizon::after_recovery)),
      now_(shortfall_finder(state, cluster::Horizon::now)),
      weakness_(weakness_finder(state)),
      waits_(state) {
  may_lack_spare_ = std::ranges::any_of(state.kinds(), [&](const auto* vdi) { return has_no_spare(*vdi); });
  may_be_below_default_ = std::ranges::any_of(state.kinds(), [&](const auto* vdi) { return is_below_default(*vdi); });
}

bool TallyPass::is_below_default(const cluster::Vdi& vdi) const {
  return requested_redundancy(vdi).parity < default_redundancy(state_, state_.pools.at(vdi.pool)).parity;
}

bool TallyPass::has_no_spare(const cluster::Vdi& vdi) {
  if (spare_replicas(state_, vdi) == 0) return false;
  const auto [domains, is_new] = storage_domains_.try_emplace(vdi.pool);
  if (is_new) domains->second = storage_domains(state_, vdi.pool);
  return leaves_no_spare(state_, vdi, domains->second);
}

void TallyPass::count_waits(const cluster::Vdi& vdi) {
  PoolTally& pool = tally_.pools[vdi.pool];
  if (Awaited awaited = waits_.missing_data(vdi)) {
    const bool is_live = vdi.is_disk() && !cluster::is_in_trash(vdi.name);
    (is_live ? pool.waiting_vdis : pool.waiting_snapshots).add(cluster::in_quotes(vdi.full_name()));
    pool.awaited.merge(*awaited);
    if (vdi.copies > pool.widest_waiting.size()) pool.widest_waiting = requested_redundancy(vdi);
  }
  const cluster::Vdi* entry = vdi.is_disk() ? waits_.below_minimum(vdi) : nullptr;
  if (!entry) return;
  const auto [writers, is_new] = writers_.try_emplace({entry->pool, entry->copies});
  if (is_new) writers->second = fewest_writers(pool_view(state_.epochs.back(), entry->pool), entry->copies);
  pool.below_floor.add(cluster::in_quotes(vdi.name) + " (" + std::to_string(writers->second) + " of " +
                       std::to_string(min_replicas(state_, *entry)) + ")");
  if (entry->copies > pool.widest_below_floor.second.size())
    pool.widest_below_floor = {entry->pool, requested_redundancy(*entry)};
}

void TallyPass::count_degradation(const cluster::Vdi& vdi) {
  const auto unexpected = [&](const cluster::ShortfallFinder& finder) {
    const auto found = finder ? finder(vdi) : std::nullopt;
    return found && found->available < expected_redundancy(state_, found->pool, found->wanted).size() ? found
                                                                                                      : std::nullopt;
  };
  const auto lasting = unexpected(lasting_), now = unexpected(now_);
  if (now)
    tally_.least_spare =
        std::min(tally_.least_spare, now->available - cluster::min_replicas(now->wanted, spare_replicas(state_, vdi)));
  PoolTally& pool = tally_.pools[vdi.pool];
  pool.degraded_now += now ? 1 : 0;
  if (now && now != lasting) {
    pool.until_recovered.add(vdi, *now);
    tally_.until_recovered.add(vdi, *now);
  }
  if (!lasting || !state_.pools.contains(lasting->pool)) return;
  const auto [zones, is_new] = zones_.try_emplace(lasting->pool);
  if (is_new) zones->second = usable_zones(state_, state_.pools.at(lasting->pool));
  PoolTally& of_data = tally_.pools[lasting->pool];
  // The count is a lower bound only if it includes what recovery has yet to restore.
  cluster::Shortfall shown = *lasting;
  const int spare = now ? now->available - now->wanted.data : shown.wanted.parity;
  shown.available = static_cast<std::uint8_t>(std::clamp<int>(shown.wanted.data + spare, 0, shown.available));
  (shown.wanted.size() > zones->second ? of_data.every_object : of_data.some_objects).add(vdi, shown);
  if (shown.pool != vdi.pool) pool.in_other_pool.add(vdi, shown);
}

void TallyPass::count(const cluster::Vdi& vdi) {
  count_degradation(vdi);
  count_waits(vdi);
  PoolTally& pool = tally_.pools[vdi.pool];
  const auto with_note = [&](const std::string& note) { return "'" + vdi.full_name() + "' (" + note + ")"; };
  if (const auto weak = weakness_ ? weakness_(vdi) : std::nullopt)
    (vdi.is_disk() ? pool.weak_vdis : pool.weak_snapshots)
        .add(with_note(to_string(*weak) + " instead of " + to_string(requested_redundancy(vdi))));
  if (!vdi.is_disk()) return;
  if (const cluster::Pool* other = shared_pool(state_, vdi);
      other && vdi.successor == 0 && !cluster::is_in_trash(vdi.name))
    pool.shares_other_pool.add(with_note(other->name));
  if (const cluster::Vdi& last = final_entry(state_, vdi); may_lack_spare_ && vdi.takes_writes() && has_no_spare(last))
    pool.no_spare.add(with_note("needs " + std::to_string(min_replicas(state_, last))));
  if (may_be_below_default_ && vdi.takes_writes() && vdi.successor == 0 && is_below_default(vdi))
    pool.below_default.add(with_note(to_string(requested_redundancy(vdi))));
}

bool TallyPass::step(std::size_t entries) {
  constexpr std::size_t objects_per_entry = 64;  // these cost about the same
  if (!lasting_ && !now_ && !weakness_ && !may_lack_spare_ && !may_be_below_default_ && waits_.finds_nothing() &&
      state_.pools.size() == 1)
    return true;
  auto at = state_.vdis.lower_bound(next_);
  const std::size_t work_before = waits_.work();
  for (; at != state_.vdis.end() && entries > (waits_.work() - work_before) / objects_per_entry; ++at, --entries)
    if (at->second.is_disk() || at->second.is_snapshot()) count(at->second);
  if (at == state_.vdis.end()) return true;
  next_ = at->first;
  return false;
}

VdiTally tally_at_once(const cluster::State& state) {
  TallyPass pass(state);
  pass.step(SIZE_MAX);
  return pass.take();
}

bool VdiTallies::reaches(const cluster::State& state, std::uint64_t index) {
  if (latest_index_ >= index && (took_steps_ || state.vdis.size() > entries_per_step)) return true;
  if (pass_) return false;
  pass_.emplace(state);
  pass_index_ = state.applied;
  step();
  took_steps_ = pass_.has_value();
  return !pass_;
}

void VdiTallies::step() {
  if (!pass_ || !pass_->step(entries_per_step)) return;
  latest_ = pass_->take();
  latest_index_ = pass_index_;
  pass_.reset();
}

}  // namespace sd::client
