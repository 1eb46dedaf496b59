#include "core/health/vdi_tally.hpp"

#include <algorithm>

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
      weakness_(weakness_finder(state)) {
  if (state.epochs.empty()) return;
  may_be_below_floor_ = std::ranges::any_of(state.kinds(), [&](const auto* vdi) { return is_below_floor(*vdi); });
}

bool TallyPass::is_below_floor(const cluster::Vdi& vdi) {
  if (spare_replicas(state_, vdi) == 0) return false;
  const auto [writers, is_new] = writers_.try_emplace({vdi.pool, vdi.copies});
  if (is_new) writers->second = fewest_writers(pool_view(state_.epochs.back(), vdi.pool), vdi.copies);
  return writers->second < min_replicas(state_, vdi);
}

void TallyPass::count_degradation(const cluster::Vdi& vdi) {
  const auto lasting = lasting_ ? lasting_(vdi) : std::nullopt, now = now_ ? now_(vdi) : std::nullopt;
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
  (lasting->wanted.size() > zones->second ? of_data.every_object : of_data.some_objects).add(vdi, *lasting);
  if (lasting->pool != vdi.pool) pool.in_other_pool.add(vdi, *lasting);
}

void TallyPass::count(const cluster::Vdi& vdi) {
  count_degradation(vdi);
  PoolTally& pool = tally_.pools[vdi.pool];
  const auto with_note = [&](const std::string& note) { return "'" + vdi.full_name() + "' (" + note + ")"; };
  if (const auto weak = weakness_ ? weakness_(vdi) : std::nullopt)
    (vdi.is_disk() ? pool.weak_vdis : pool.weak_snapshots)
        .add(with_note(to_string(*weak) + " instead of " + to_string(requested_redundancy(vdi))));
  if (!vdi.is_disk()) return;
  if (const cluster::Pool* other = shared_pool(state_, vdi);
      other && vdi.successor == 0 && !cluster::is_in_trash(vdi.name))
    pool.shares_other_pool.add(with_note(other->name));
  if (may_be_below_floor_ && is_below_floor(vdi))
    pool.below_floor.add(with_note(std::to_string(writers_[{vdi.pool, vdi.copies}]) + " of " +
                                   std::to_string(min_replicas(state_, vdi))));
}

bool TallyPass::step(std::size_t entries) {
  if (!lasting_ && !now_ && !weakness_ && !may_be_below_floor_ && state_.pools.size() == 1) return true;
  auto at = state_.vdis.lower_bound(next_);
  for (; at != state_.vdis.end() && entries > 0; ++at, --entries)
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
  if (latest_index_ >= index && state.vdis.size() > entries_per_step) return true;
  if (pass_) return false;
  pass_.emplace(state);
  pass_index_ = state.applied;
  step();
  return !pass_;
}

void VdiTallies::step() {
  if (!pass_ || !pass_->step(entries_per_step)) return;
  latest_ = pass_->take();
  latest_index_ = pass_index_;
  pass_.reset();
}

}  // namespace sd::client
