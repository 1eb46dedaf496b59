#include "core/ownership/owner_policy.hpp"

#include <algorithm>
#include <set>

#include "core/base/sim_bug.hpp"

namespace sd {

namespace {

constexpr std::size_t max_tracked_users = 4;  // of one VDI; others are ignored
constexpr Time first_pause_limit = seconds(1);

// The margin keeps one VDI that follows a client from causing a move in the other direction.
bool is_piled_up(std::size_t load, std::size_t least) { return load >= least + std::max<std::size_t>(3, least / 4); }

}  // namespace

OwnerPolicy::Effects OwnerPolicy::run_round(Time now, std::span<const Vid> attached, const Start& start) {
  // This node was not serving, and may have missed reports. That time counts neither as use nor as idleness.
  if (!is_recent(now, next_round_))
    for (auto& [key, owned] : owned_) {
      owned.last_used = now;
      for (User& user : owned.users) {
        const Time gap = now - std::max(next_round_, user.seen);
        user.since += gap;
        user.seen += gap;
      }
    }
  next_round_ = now + interval();
  ++rounds_;
  if (std::exchange(epoch_, state_.epoch()) != state_.epoch()) epoch_seen_ = now;
  Effects out;
  Loads loads = survey(now, out);
  report_use(now, attached, out);
  follow_pins(now, start);
  // A move during recovery would restart the scan of that VDI.
  if (state_.epochs.size() > 1) return out;
  follow_users(now, start);
  // After a restart, VDIs return to their clients before the others are balanced around them.
  if (now - epoch_seen_ >= 2 * delay_) rebalance(now, std::move(loads), start);
  return out;
}

void OwnerPolicy::on_use(Time now, NodeId node, Vid vid, std::uint64_t known_as) {
  if (!is_recent(now, next_round_)) return;  // see run_round
  const cluster::Vdi* vdi = state_.disk(vid, known_as);
  const auto at = vdi ? owned_.find(key_of(*vdi)) : owned_.end();
  if (at == owned_.end()) return;
  at->second.last_used = now;
  std::vector<User>& users = at->second.users;
  const auto user = std::ranges::find(users, node, &User::node);
  if (user != users.end())
    *user = {node, is_recent(now, user->seen) ? user->since : now, now};
  else if (users.size() < max_tracked_users)
    users.push_back({node, now, now});
}

// 0 if there is no pin, or its node is sidelined or cannot take the VDI now.
NodeId OwnerPolicy::pinned_node(const cluster::Vdi& vdi) const {
  const cluster::Pin* pin = cluster::pin_of(state_, vdi);
  if (!pin || state_.member(pin->node)->sidelined) return 0;
  return pin->node == vdi.owner || cluster::accepts_vdis(state_, pin->node) ? pin->node : 0;
}

// Makes owned_ agree with the cluster state.
OwnerPolicy::Loads OwnerPolicy::survey(Time now, Effects& out) {
  Loads loads;
  for (const auto& [id, member] : state_.members)
    if (member.up) loads[id] = 0;
  for (auto& [key, owned] : owned_) owned.vid = 0;
  for (const auto& [vid, vdi] : state_.vdis) {
    if (vdi.deleting || vdi.predecessor != 0) continue;
    if (const auto load = loads.find(vdi.owner); load != loads.end())
      ++load->second;
    else if (pinned_node(vdi) == self_)
      out.take.push_back(vid);
    if (vdi.owner != self_) continue;
    Owned& owned = owned_[key_of(vdi)];
    if (owned.owner_since != vdi.owner_since) {
      owned = {};
      owned.owner_since = vdi.owner_since;
      owned.last_used = now;
    }
    owned.vid = vid;
    // A user that has left counts for as long as it had stayed, up to the delay: a guest may only be rebooting.
    std::erase_if(owned.users, [&](const User& user) {
      return !is_recent(now, user.seen + std::min(user.seen - user.since, delay_));
    });
  }
  std::erase_if(owned_, [](const auto& entry) { return entry.second.vid == 0; });
  return loads;
}

// The owner of a VDI that is in use reads from the VDI's ancestors, and so uses them.
void OwnerPolicy::report_use(Time now, std::span<const Vid> attached, Effects& out) {
  std::set<Vid> reported;
  const auto report = [&](const cluster::Vdi& vdi) {
    if (!reported.insert(vdi.vid).second) return;
    if (vdi.owner == self_)
      on_use(now, self_, vdi.vid, vdi.known_as);
    else if (const cluster::Member* owner = state_.member(vdi.owner); owner && owner->up)
      out.in_use[vdi.owner].emplace_back(vdi.vid, vdi.known_as);
  };
  for (const Vid vid : attached)
    if (const cluster::Vdi* vdi = state_.find(vid)) report(*vdi);
  std::set<Vid> ancestors;
  for (const auto& [key, owned] : owned_) {
    const cluster::Vdi* vdi = state_.find(owned.vid);
    const auto is_current = [&](const User& user) { return is_recent(now, user.seen); };
    if (!vdi->is_disk() || std::ranges::none_of(owned.users, is_current)) continue;
    while ((vdi = state_.find(vdi->parent)) != nullptr && ancestors.insert(vdi->vid).second) report(*vdi);
  }
}

// An attempt that fails has made clients wait, so each next one comes later. It also allows a longer pause, since the
// drives may simply be slow.
bool OwnerPolicy::attempt(Time now, Owned& owned, NodeId to, std::string_view reason, const Start& start) {
  if (now < owned.next_attempt) return false;
  const Time pause_limit = first_pause_limit << std::min(owned.attempts, 3u);
  if (!start({*state_.find(owned.vid), to, pause_limit, reason})) return false;
  owned.next_attempt = now + (5 * interval() << std::min(owned.attempts++, 6u));
  return true;
}

void OwnerPolicy::follow_pins(Time now, const Start& start) {
  if (state_.pins.empty()) return;
  for (auto& [key, owned] : owned_) {
    const cluster::Vdi& vdi = *state_.find(owned.vid);
    const NodeId to = pinned_node(vdi);
    if (to == 0 || to == self_) continue;
    const std::uint64_t index = cluster::pin_of(state_, vdi)->index;
    if (std::exchange(owned.pin_index, index) != index) {
      owned.attempts = 0;
      owned.next_attempt = 0;
    }
    // A new pin takes effect at once. A VDI returns to a restarted node only after recovery.
    if (state_.epochs.size() == 1 || index > state_.epochs.back().log_index)
      attempt(now, owned, to, "it is pinned there", start);
  }
}

void OwnerPolicy::follow_users(Time now, const Start& start) {
  for (const bool snapshots : {false, true})  // VDIs first: only a few moves run at a time
    for (auto& [key, owned] : owned_) {
      if (key.second != snapshots || owned.users.empty()) continue;
      // Of several users, the first is as good as any. Each is better than an owner that is none of them.
      const bool used_here = std::ranges::find(owned.users, self_, &User::node) != owned.users.end();
      const User& user = SD_BUG(follow_at_once) ? owned.users.back() : owned.users.front();
      const auto has_stayed = [&](const User& each) {
        return is_recent(now, each.seen) && each.seen - each.since >= delay_;
      };
      // A sidelined owner does not wait: its link may delay reports so unevenly that no user seems to stay.
      const bool steady =
          !used_here && (state_.member(self_)->sidelined || std::ranges::all_of(owned.users, has_stayed));
      if ((steady || SD_BUG(follow_at_once)) && user.node != self_ && cluster::accepts_vdis(state_, user.node) &&
          pinned_node(*state_.find(owned.vid)) == 0)
        attempt(now, owned, user.node, "that node uses it, and this one does not", start);
    }
}

void OwnerPolicy::rebalance(Time now, Loads loads, const Start& start) {
  Loads targets;
  for (const cluster::RingMember& member : state_.epochs.back().members)
    if (member.up) targets[member.id] = loads[member.id];
  if (targets.empty()) return;
  const auto least = [&] { return std::ranges::min_element(targets, {}, &Loads::value_type::second); };
  const auto has_too_many = [&](NodeId node, std::size_t fewest) {
    return targets.contains(node) ? is_piled_up(loads[node], fewest) : loads[node] > 0;
  };
  // Nodes with too many take turns. Otherwise all of them would fill an empty node at once.
  std::vector<NodeId> givers;
  for (const std::size_t fewest = least()->second; const auto& [node, load] : loads)
    if (has_too_many(node, fewest)) givers.push_back(node);
  if (givers.empty() || givers[rounds_ % givers.size()] != self_) return;
  auto target = least();
  for (auto& [key, owned] : owned_) {
    if (now - owned.last_used < 2 * delay_ || pinned_node(*state_.find(owned.vid)) != 0) continue;
    if (target->first == self_ || !has_too_many(self_, target->second)) return;
    if (!attempt(now, owned, target->first, "it has no client, and that node serves fewer VDIs", start)) continue;
    --loads[self_];
    ++target->second;
    target = least();
  }
}

}  // namespace sd
