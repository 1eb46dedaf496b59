#include "core/cluster/voters.hpp"

#include <algorithm>
#include <map>
#include <utility>

namespace sd::cluster {

namespace {

bool fit(const VoterCandidate& m) { return m.up && !m.draining; }

// How many voters each zone has that are to stay.
std::size_t voters_in(std::span<const VoterCandidate> members, std::uint32_t zone) {
  return static_cast<std::size_t>(std::ranges::count_if(
      members, [&](const auto& m) { return m.voter && m.zone == zone && !m.gone && !m.draining; }));
}

// How badly pools hold too many of `seats` votes, now or after a change.
class PoolRisk {
 public:
  PoolRisk(std::span<const VoterCandidate> members, std::span<const PoolStake> pools, std::size_t seats)
      : pools_(pools), safe_((std::max<std::size_t>(seats, 1) - 1) / 2) {
    for (const PoolStake& pool : pools)
      votes_.push_back(static_cast<std::size_t>(
          std::ranges::count_if(members, [&](const auto& m) { return m.voter && pool.has(m.id); })));
  }
  std::size_t after(const VoterCandidate* promoted, const VoterCandidate* put_out) const {
    std::size_t risk = 0;
    for (std::size_t i = 0; i < pools_.size(); ++i) {
      const PoolStake& pool = pools_[i];
      const std::size_t votes = votes_[i] + (promoted && pool.has(promoted->id)) - (put_out && pool.has(put_out->id));
      if (votes > safe_) risk += (votes - safe_) * pool.bystanders;
    }
    return risk;
  }

 private:
  std::span<const PoolStake> pools_;
  std::size_t safe_;
  std::vector<std::size_t> votes_;
};

const VoterCandidate* best_learner(std::span<const VoterCandidate> members, const PoolRisk& risk) {
  const auto cost = [&](const VoterCandidate* m) {
    return std::pair(voters_in(members, m->zone), risk.after(m, nullptr));
  };
  const VoterCandidate* best = nullptr;
  for (const VoterCandidate& m : members)
    if (!m.voter && fit(m) && m.ready && (!best || cost(&m) < cost(best))) best = &m;
  return best;
}

template <typename F>
const VoterCandidate* first_voter(std::span<const VoterCandidate> members, F matches) {
  const auto at = std::ranges::find_if(members, [&](const auto& m) { return m.voter && !m.leads && matches(m); });
  return at == members.end() ? nullptr : &*at;
}

// One of the zone that has the most.
const VoterCandidate* crowded_voter(std::span<const VoterCandidate> members, const PoolRisk& risk) {
  const auto gain = [&](const VoterCandidate* m) {
    return std::pair(voters_in(members, m->zone), SIZE_MAX - risk.after(nullptr, m));
  };
  const VoterCandidate* found = nullptr;
  for (const VoterCandidate& m : members)
    if (m.voter && !m.leads && (!found || gain(&m) >= gain(found))) found = &m;
  return found;
}

// A voter and a learner whose exchange is better for the pools, and no worse for the zones. After its first half the
// other rules choose a second half that is at least as good, so votes do not go round in circles.
std::pair<const VoterCandidate*, const VoterCandidate*> exchange_for_pools(std::span<const VoterCandidate> members,
                                                                           const PoolRisk& risk) {
  const std::size_t now = risk.after(nullptr, nullptr);
  for (const VoterCandidate& voter : members) {
    if (now == 0 || !voter.voter || voter.leads) continue;
    for (const VoterCandidate& learner : members)
      if (!learner.voter && fit(learner) && learner.ready && risk.after(&learner, &voter) < now &&
          (learner.zone == voter.zone || voters_in(members, learner.zone) < voters_in(members, voter.zone)))
        return {&voter, &learner};
  }
  return {};
}

VoterChange promote(const VoterCandidate* m) { return {m->id, true}; }
VoterChange put_out(const VoterCandidate* m) { return {m->id, false}; }

// What would be best; it may ask for too much.
std::optional<VoterChange> best_change(std::span<const VoterCandidate> members, std::size_t most,
                                       std::span<const PoolStake> pools) {
  const auto voters = static_cast<std::size_t>(std::ranges::count_if(members, &VoterCandidate::voter));
  const auto live =
      static_cast<std::size_t>(std::ranges::count_if(members, [](const auto& m) { return m.voter && m.up; }));
  std::size_t wanted = std::min(static_cast<std::size_t>(std::ranges::count_if(members, fit)), most);
  if (wanted > 2 && wanted % 2 == 0) --wanted;
  const PoolRisk risk(members, pools, wanted);
  const VoterCandidate* learner = best_learner(members, risk);
  const VoterCandidate* gone = first_voter(members, [](const auto& m) { return m.gone; });
  const VoterCandidate* draining = first_voter(members, [](const auto& m) { return m.draining; });
  // One that works may go only if the others are a majority without it.
  const bool can_spare = live >= (voters - 1) / 2 + 2;
  // With room, the successor first: no moment with one voter fewer.
  const auto replace = [&](const VoterCandidate* m) -> std::optional<VoterChange> {
    if (voters < most_voters) return promote(learner);
    if (can_spare || !m->up) return put_out(m);
    return {};
  };

  if (learner && voters < wanted) return promote(learner);
  if (gone && learner) {
    const bool room = voters >= 3 && voters == wanted && voters < most_voters;
    return room ? promote(learner) : put_out(gone);
  }
  if (draining && learner && voters <= std::max<std::size_t>(wanted, 2)) return replace(draining);
  if (gone && voters > 3 && live <= voters / 2 + 1) return put_out(gone);
  // Until it has lost its vote, it cannot leave the node list.
  if (const VoterCandidate* retired = first_voter(members, [](const auto& m) { return m.gone && m.draining; });
      retired && (voters > 3 || (retired->drained && live == voters - 1)))
    return put_out(retired);
  if (voters % 2 == 0 && voters > wanted) {
    if (gone && voters > 2) return put_out(gone);
    if (draining && (can_spare || !draining->up)) return put_out(draining);
    if (voters == 2) return {};
    const VoterCandidate* down = first_voter(members, [](const auto& m) { return !m.up; });
    const VoterCandidate* one = down ? down : crowded_voter(members, risk);
    if (one && (can_spare || !one->up)) return put_out(one);
    return {};
  }
  if (most < most_voters && voters > most && can_spare)
    return put_out(gone ? gone : draining ? draining : crowded_voter(members, risk));
  // All is well but for the spread.
  if (learner && voters == wanted && live == voters && !draining) {
    const VoterCandidate* crowded = crowded_voter(members, risk);
    if (crowded && voters_in(members, crowded->zone) >= voters_in(members, learner->zone) + 2) return replace(crowded);
    if (const auto [out, in] = exchange_for_pools(members, risk); out && voters > 2)
      return voters < most_voters ? promote(in) : put_out(out);
  }
  return {};
}

// The promotion that is due if the voters are a majority only until some of them stop.
std::optional<VoterChange> promotion_before_stop(std::span<const VoterCandidate> members,
                                                 std::span<const PoolStake> pools) {
  std::size_t voters = 0, live = 0, stopping = 0;
  for (const VoterCandidate& m : members) {
    voters += m.voter ? 1 : 0;
    live += m.voter && m.up ? 1 : 0;
    stopping += m.voter && m.stopping ? 1 : 0;
  }
  if (live > voters / 2 || live + stopping <= voters / 2 || voters >= most_voters) return {};
  const VoterCandidate* learner = best_learner(members, PoolRisk(members, pools, voters + 1));
  return learner ? std::optional(promote(learner)) : std::nullopt;
}

}  // namespace

std::size_t voters_that_survive_a_zone(std::span<const VoterCandidate> members) {
  std::map<std::uint32_t, std::size_t> zones;
  std::size_t safe_seats = 0;
  for (const VoterCandidate& m : members)
    if ((m.up || m.voter) && !m.gone && !m.draining && ++zones[m.zone] <= most_voters / 2) ++safe_seats;
  return zones.size() >= 3 && safe_seats < most_voters ? 3 : most_voters;
}

std::size_t voters_that_survive_a_pool(std::span<const VoterCandidate> members, std::span<const PoolStake> pools) {
  // Whether so many members can vote without a majority in any pool.
  const auto fills = [&](std::size_t seats) {
    std::vector<const VoterCandidate*> seated;
    for (const VoterCandidate& m : members) {
      const auto is_full = [&](const PoolStake& pool) {
        return pool.has(m.id) &&
               std::cmp_greater_equal(std::ranges::count_if(seated, [&](auto* v) { return pool.has(v->id); }),
                                      seats / 2);
      };
      if ((m.up || m.voter) && !m.gone && !m.draining && std::ranges::none_of(pools, is_full)) seated.push_back(&m);
      if (seated.size() == seats) return true;
    }
    return false;
  };
  return !pools.empty() && !fills(most_voters) && fills(3) ? 3 : most_voters;
}

std::optional<VoterChange> next_voter_change(std::span<const VoterCandidate> members, std::size_t most,
                                             std::span<const PoolStake> pools) {
  if (const auto promotion = promotion_before_stop(members, pools)) return promotion;
  const auto change = best_change(members, most, pools);
  if (!change) return {};
  std::size_t voters = 0, live = 0;
  for (const VoterCandidate& m : members) {
    if (m.id == change->id ? !change->promote : !m.voter) continue;
    ++voters;
    live += m.up;
  }
  return live > voters / 2 ? change : std::nullopt;
}

}  // namespace sd::cluster
