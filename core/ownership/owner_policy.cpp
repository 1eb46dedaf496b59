#include "core/ownership/owner_policy.hpp"

#include <algorithm>
#include <set>

#include "core/base/sim_bug.hpp"

namespace sd {

namespace {

constexpr std::size_t max_tracked_users = 4;  // of one VDI; others are ignored
constexpr std::size_t entries_per_round = 1024, pins_per_round = 1024, adoptions_per_round = 256;
constexpr std::size_t moves_tried_per_round = 64;
constexpr std::uint64_t rounds_before_following = 3;  // after a start: the node's own clients may still reconnect
constexpr Time first_pause_limit = seconds(1), vacating_interval = milliseconds(200);

// The margin keeps one VDI that follows a client from causing a move in the other direction.
bool is_piled_up(std::size_t load, std::size_t least) { return load >= least + std::max<std::size_t>(3, least / 4); }

}  // namespace

OwnerPolicy::Effects OwnerPolicy::run_round(Time now, std::span<const Vid> attached, const Start& start) {
  // This node was not serving, and may have missed reports. That time counts neither as use nor as idleness.
  if (!is_recent(now, next_round_)) {
    applied_.clear();
    for (auto& [key, owned] : owned_) {
      owned.last_used = now;
      for (User& user : owned.users) {
        const Time gap = now - std::max(next_round_, user.seen);
        user.since += gap;
        user.seen += gap;
      }
    }
  }
  applied_.emplace_back(now, state_.applied);
  while (applied_.size() > 1 && now - applied_[1].first >= 2 * delay_) applied_.pop_front();
  next_round_ = now + interval();
  ++rounds_;
  if (std::exchange(epoch_, state_.epoch()) != state_.epoch()) epoch_seen_ = now;
  Effects out;
  forget_unused(now);
  const std::vector<Vid> own = survey(out);
  report_use(now, attached, out);
  if (cluster::is_in_maintenance(state_, self_)) {
    vacate(now, own, start);
    return out;
  }
  follow_pins(now, start, out);
  for (const bool snapshots : {false, true})  // VDIs first: only a few moves run at a time
    for (auto& [key, owned] : owned_)
      if (key.second == snapshots) follow_users(now, owned, start);
  // After a restart, VDIs return to their clients before the others are balanced around them.
  if (now - epoch_seen_ >= 2 * delay_) rebalance(now, own, start);
  return out;
}

void OwnerPolicy::on_use(Time now, NodeId node, Vid vid, std::uint64_t known_as, const Start& start) {
  if (!is_recent(now, next_round_)) return;  // see run_round
  const cluster::Vdi* vdi = state_.disk(vid, known_as);
  if (vdi && vdi->owner == self_) follow_users(now, note_use(now, node, *vdi), start);
}

OwnerPolicy::Owned& OwnerPolicy::note_use(Time now, NodeId node, const cluster::Vdi& vdi) {
  Owned& owned = owned_of(vdi);
  owned.last_used = now;
  std::vector<User>& users = owned.users;
  const auto user = std::ranges::find(users, node, &User::node);
  if (user != users.end())
    *user = {node, is_recent(now, user->seen) ? user->since : now, now};
  else if (users.size() < max_tracked_users)
    users.push_back({node, now, now});
  return owned;
}

// 0 if there is no pin, or its node is sidelined or cannot take the VDI now.
NodeId OwnerPolicy::pinned_node(const cluster::Vdi& vdi) const {
  const cluster::Pin* pin = cluster::pin_of(state_, vdi);
  if (!pin || state_.member(pin->node)->sidelined) return 0;
  return pin->node == vdi.owner || cluster::accepts_vdis(state_, pin->node) ? pin->node : 0;
}

bool OwnerPolicy::is_used(const cluster::Vdi& vdi) const {
  const auto at = owned_.find(key_of(vdi));
  return at != owned_.end() && !at->second.users.empty();
}

std::vector<std::uint64_t> OwnerPolicy::used() const {
  std::vector<std::uint64_t> all;
  for (const auto& [key, owned] : owned_)
    if (!owned.users.empty()) all.push_back(key.first);
  return all;
}

OwnerPolicy::Owned& OwnerPolicy::owned_of(const cluster::Vdi& vdi) {
  Owned& owned = owned_[key_of(vdi)];
  if (owned.owner_since != vdi.owner_since) {
    owned = {};
    owned.owner_since = vdi.owner_since;
  }
  owned.vid = vdi.vid;
  return owned;
}

// Makes owned_ agree with the cluster state.
void OwnerPolicy::forget_unused(Time now) {
  for (auto& [key, owned] : owned_) {
    const cluster::Vdi* vdi = state_.disk(owned.vid, key.first);
    const bool stays = vdi && key_of(*vdi) == key && vdi->owner == self_ && vdi->owner_since == owned.owner_since;
    // A user that has left counts for as long as it had stayed, up to the delay: a guest may only be rebooting.
    std::erase_if(owned.users, [&](const User& user) {
      return !is_recent(now, user.seen + std::min(user.seen - user.since, delay_));
    });
    const bool matters = !owned.users.empty() || now < std::max(owned.last_used, owned.next_attempt) + 2 * delay_;
    owned.vid = stays && matters ? vdi->vid : 0;
  }
  std::erase_if(owned_, [](const auto& entry) { return entry.second.vid == 0; });
}

// Goes on through the VDI table, and returns the entries of this node that it has passed.
std::vector<Vid> OwnerPolicy::survey(Effects& out) {
  std::vector<Vid> own;
  auto at = state_.vdis.lower_bound(next_vid_);
  for (std::size_t looks = 0; at != state_.vdis.end() && looks < entries_per_round; ++at, ++looks) {
    const cluster::Vdi& vdi = at->second;
    if (vdi.deleting || vdi.predecessor != 0 || vdi.owner == 0) continue;
    ++counting_[vdi.owner];
    if (vdi.owner == self_) own.push_back(vdi.vid);
    const cluster::Member* owner = state_.member(vdi.owner);
    if (state_.level >= ranges_level && (!owner || (!owner->up && !owner->placed)) &&
        out.take.size() < adoptions_per_round && cluster::adopter_of(state_, vdi.vid) == self_)
      out.take.push_back(vdi.vid);
  }
  next_vid_ = at == state_.vdis.end() ? 0 : at->first;
  if (next_vid_ == 0) loads_ = std::exchange(counting_, {});
  return own;
}

// The owner of a VDI that is in use reads from the VDI's ancestors, and so uses them.
void OwnerPolicy::report_use(Time now, std::span<const Vid> attached, Effects& out) {
  // Some clients have requests but no attachment.
  for (const Vid vid : std::exchange(reported_, {}))
    if (const cluster::Vdi* vdi = state_.find(vid); vdi && vdi->owner == self_ && vdi->is_disk())
      note_use(now, self_, *vdi);
  const auto report = [&](const cluster::Vdi& vdi) {
    if (!reported_.insert(vdi.vid).second) return;
    if (vdi.owner == self_)
      note_use(now, self_, vdi);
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

void OwnerPolicy::on_refused(Vid vid) {
  const cluster::Vdi* vdi = state_.find(vid);
  const auto at = vdi ? owned_.find(key_of(*vdi)) : owned_.end();
  if (at == owned_.end() || at->second.attempts == 0) return;
  --at->second.attempts;
  at->second.next_attempt = next_round_;
}

void OwnerPolicy::follow_pins(Time now, const Start& start, Effects& out) {
  auto at = state_.pins.lower_bound(next_pin_);
  for (std::size_t looks = 0; at != state_.pins.end() && looks < pins_per_round; ++at, ++looks) {
    const cluster::Vdi* vdi = state_.known(at->first);
    const NodeId to = vdi ? pinned_node(*vdi) : 0;
    if (vdi && to == self_ && !state_.is_up(vdi->owner)) out.take.push_back(vdi->vid);
    if (to == 0 || to == self_ || vdi->owner != self_) continue;
    Owned& owned = owned_of(*vdi);
    const std::uint64_t index = at->second.index;
    if (std::exchange(owned.pin_index, index) != index) {
      owned.attempts = 0;
      owned.next_attempt = 0;
    }
    // A new pin takes effect at once. A VDI returns to a restarted node only after recovery.
    if (cluster::is_clean(state_, *vdi) || index > state_.epochs.back().log_index)
      attempt(now, owned, to, "it is pinned there", start);
  }
  next_pin_ = at == state_.pins.end() ? 0 : at->first;
}

void OwnerPolicy::follow_users(Time now, Owned& owned, const Start& start) {
  const cluster::Vdi& vdi = *state_.find(owned.vid);
  // A move during recovery would restart the scan of that VDI.
  if (owned.users.empty() || rounds_ < rounds_before_following || !cluster::is_clean(state_, vdi)) return;
  const bool used_here = reported_.contains(vdi.vid) || std::ranges::count(owned.users, self_, &User::node) > 0;
  // Of several users, the first is as good as any. Each is better than an owner that is none of them.
  const User& user = SD_BUG(follow_at_once) ? owned.users.back() : owned.users.front();
  // A sidelined owner does not wait: its link may delay reports so that no user seems to be present.
  const bool present = is_recent(now, user.seen) || state_.member(self_)->sidelined;
  if (((present && !used_here) || SD_BUG(follow_at_once)) && user.node != self_ &&
      cluster::accepts_vdis(state_, user.node) && pinned_node(vdi) == 0)
    attempt(now, owned, user.node, "that node uses it, and this one does not", start);
}

// VDIs with clients go first, and to their pin or a client's node if that is possible.
void OwnerPolicy::vacate(Time now, std::span<const Vid> own, const Start& start) {
  Loads targets;
  for (const auto& [id, member] : state_.members)
    if (member.has_share() && cluster::accepts_vdis(state_, id)) targets[id] = loads_[id];
  if (targets.empty() || (own.empty() && loads_[self_] == 0)) return;
  next_round_ = std::min(next_round_, now + vacating_interval);
  std::vector<Vid> order;
  for (const auto& [key, owned] : owned_)
    if (!owned.users.empty()) order.push_back(owned.vid);
  order.insert(order.end(), own.begin(), own.end());
  std::size_t tried = 0;
  for (const Vid vid : order) {
    const cluster::Vdi& vdi = *state_.find(vid);
    Owned& owned = owned_of(vdi);
    if (now < owned.next_attempt) continue;
    if (++tried > moves_tried_per_round) return;
    NodeId to = std::ranges::min_element(targets, {}, &Loads::value_type::second)->first;
    for (const User& user : owned.users)
      if (cluster::accepts_vdis(state_, user.node)) to = user.node;
    if (const NodeId pinned = pinned_node(vdi); pinned != 0 && pinned != self_) to = pinned;
    if (attempt(now, owned, to, "this node is in maintenance", start) && targets.contains(to)) ++targets[to];
  }
}

void OwnerPolicy::rebalance(Time now, std::span<const Vid> candidates, const Start& start) {
  if (now - applied_.front().first < 2 * delay_) return;
  Loads& loads = loads_;
  std::erase_if(loads, [&](const auto& each) { return !state_.is_up(each.first); });
  Loads targets;
  for (const cluster::RingMember& member : state_.epochs.back().members)
    if (member.up && !cluster::is_in_maintenance(state_, member.id)) targets[member.id] = loads[member.id];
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
  std::size_t tried = 0;
  for (const Vid vid : candidates) {
    const cluster::Vdi& vdi = *state_.find(vid);
    const auto known = owned_.find(key_of(vdi));
    if (vdi.owner_since > applied_.front().second || pinned_node(vdi) != 0 || !cluster::is_clean(state_, vdi) ||
        (known != owned_.end() && now - known->second.last_used < 2 * delay_))
      continue;
    if (target->first == self_ || !has_too_many(self_, target->second) || ++tried > moves_tried_per_round) return;
    if (!attempt(now, owned_of(vdi), target->first, "it has no client, and that node serves fewer VDIs", start))
      continue;
    --loads[self_];
    ++loads[target->first];
    ++target->second;
    target = least();
  }
}

}  // namespace sd
