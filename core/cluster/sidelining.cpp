#include "core/cluster/sidelining.hpp"

#include <algorithm>
#include <set>

#include "core/base/sim_bug.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/min_copies.hpp"

namespace sd::cluster {

namespace {

constexpr std::uint8_t tolerated_flaps = 2;
constexpr unsigned max_doublings = 6, max_doublings_if_needed = 2;

// The zones of a ring, and those of them in which some member cannot be counted on.
class ZoneCount {
 public:
  void add(std::uint32_t zone, bool usable) {
    all_.insert(zone);
    if (!usable) impaired_.insert(zone);
  }
  std::size_t all() const { return all_.size(); }
  std::size_t intact() const { return all_.size() - impaired_.size(); }
  // Usable copies or strips of the object that is placed worst.
  std::size_t copies_left(Redundancy redundancy) const {
    const std::size_t placed = std::min<std::size_t>(redundancy.size(), all());
    return placed - std::min(placed, impaired_.size());
  }

 private:
  std::set<std::uint32_t> all_, impaired_;
};

bool history_is_covered(const State& state, PoolId pool, NodeId spared, const std::vector<Redundancy>& in_use) {
  for (const EpochRecord& epoch : history_of(state, pool)) {
    const auto own = std::ranges::find(epoch.members, spared, &RingMember::id);
    if (own == epoch.members.end() || !own->up) continue;
    ZoneCount zones;
    for (const RingMember& then : epoch.members)
      zones.add(then.zone, then.id != spared && then.up && state.is_up(then.id, then.incarnation) &&
                               !state.member(then.id)->sidelined);
    if (std::ranges::any_of(in_use, [&](Redundancy each) { return zones.copies_left(each) < each.data; })) return false;
  }
  return true;
}

// `losses`: how many more failures new writes must survive.
bool pool_can_do_without(const State& state, const Pool& pool, const Member& member, std::uint8_t losses) {
  const bool uses_it = is_in_pool(pool, member);  // if not, it may have in an earlier epoch
  ZoneCount zones;
  DomainNumbers number;
  for (const auto& [id, stored] : state.members) {
    const Member& each = id == member.id ? member : stored;
    if (const auto domain = number(domain_of(pool, each)); domain != 0 && each.has_share())
      zones.add(domain, id != member.id && each.takes_writes());
  }
  if (uses_it && zones.intact() <= losses) return false;
  std::vector<Redundancy> in_use;
  for (const Vdi* kind : state.kinds()) {
    const Vdi& vdi = *kind;
    if (vdi.pool != pool.id) continue;
    const Redundancy redundancy = redundancy_of(vdi.copies, vdi.policy);
    const std::size_t needed = min_replicas(redundancy, std::max(spare_replicas(state, vdi), losses));
    if (uses_it && zones.copies_left(redundancy) < needed) return false;
    if (uses_it && !member.placed && zones.all() < redundancy.size()) return false;
    if (std::ranges::find(in_use, redundancy) == in_use.end()) in_use.push_back(redundancy);
  }
  return SD_BUG(sideline_over_history) || history_is_covered(state, pool.id, member.id, in_use);
}

bool can_do_without(const State& state, const Member& member, std::uint8_t losses) {
  if (!state.formatted || member.vnodes == 0) return false;
  const auto spares_it = [&](const auto& each) { return pool_can_do_without(state, each.second, member, losses); };
  return SD_BUG(sideline_last_copy) || std::ranges::all_of(state.pools, spares_it);
}

}  // namespace

bool can_spare(const State& state, const Member& member) { return can_do_without(state, member, 1); }

bool leaves_when_full(const State& state, NodeId id) {
  const Member* member = state.member(id);
  return state.level >= operations_level && state.may_sideline() && member && member->takes_writes() &&
         can_spare(state, *member) && !SD_BUG(full_journal_stays_in);
}

bool may_stay_out(const State& state, const Member& member) {
  return can_do_without(state, member, member.probation.cause == Probation::Cause::flapping ? 0 : 1);
}

// The cluster notices at once that a process has exited, so a crash costs clients far less than a silent node does.
// Crashes therefore double the delay only once.
void count_flap(Member& member, Incarnation incarnation) {
  const bool crashed = incarnation != member.incarnation && of_one_boot(incarnation, member.incarnation);
  Probation& probation = member.probation;
  if (probation.flaps < (crashed ? tolerated_flaps + 2 : UINT8_MAX)) ++probation.flaps;
  if (!is_flapping(member)) return;
  probation.cause = Probation::Cause::flapping;
  probation.drive.clear();
}

bool is_flapping(const Member& member) { return member.probation.flaps > tolerated_flaps; }

Time readmission_delay(const Probation& probation, Time lease, bool needed) {
  const unsigned flaps = probation.flaps - std::min(probation.flaps, tolerated_flaps);
  const unsigned recurrences = std::max(probation.slowdowns + flaps, 1u) - 1;
  const unsigned doublings = std::min(recurrences, needed ? max_doublings_if_needed : max_doublings);
  return 2 * lease << (SD_BUG(no_readmission_backoff) ? 0 : doublings);
}

}  // namespace sd::cluster
