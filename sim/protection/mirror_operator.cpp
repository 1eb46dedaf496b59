#include "sim/protection/mirror_operator.hpp"

#include "core/cluster/mirror_cuts.hpp"

namespace sd::sim::protection {

// An address is the number of a node.
client::MirrorSet MirrorOperator::remote_of(const Cluster& site) const {
  const Cluster& other = peer_of(site);
  client::MirrorSet set{.name = mirror_name, .remote = other.name};
  for (const auto& node : other.world.nodes) set.addresses.push_back(std::to_string(node->id()));
  return set;
}

std::string MirrorOperator::set_up() {
  if (sites_[0]->mirror()) return {};
  client::MirrorSet set = remote_of(*sites_[0]);
  set.create = true;
  set.every_s = context_.plan.mirror_every_s;
  set.max_lag_s = context_.plan.max_lag_s();
  set.rate = context_.plan.mirror_rate;
  set.verify_every_s = context_.plan.verify_every_s;
  if (context_.one_in(2))
    set.group = "vm";
  else
    set.vdis = context_.plan.mirrored;
  if (context_.plan.member_changes && !set.vdis.empty()) set.vdis.pop_back();  // it joins later
  sites_[0]->order("mirror create", set);
  return "the mirror cannot be created";
}

void MirrorOperator::begin() {
  loser_ = context_.below(2);
  context_.during_faults(milliseconds(context_.plan.dense ? 300 : 600), [this] { restore_roles(); });
  context_.repeat(seconds(1), [this] { intervene(*context_.any_of(sites_)); });
  if (context_.plan.switch_overs) context_.repeat(seconds(3), [this] { demote(*context_.any_of(sites_)); });
  if (context_.plan.member_changes) context_.repeat(seconds(1), [this] { change_members(*context_.any_of(sites_)); });
}

void MirrorOperator::intervene(Cluster& site) {
  const Plan& plan = context_.plan;
  if (!site.mirror()) return;
  if (site.mirror()->role == cluster::MirrorRole::primary) {
    if (context_.one_in(3))
      site.order("mirror sync", client::MirrorSync{mirror_name, context_.one_in(2), context_.one_in(4)});
    return;
  }
  const bool force = plan.forced_promotions && context_.one_in(plan.dense ? 2 : 3);
  if (force && context_.one_in(plan.dense ? 6 : 3)) peer_of(site).cut_power(seconds(plan.dense ? 1 : 6));
  site.order(force ? "mirror promote --force" : "mirror promote", client::MirrorPromote{mirror_name, force});
}

void MirrorOperator::demote(Cluster& site) {
  if (site.mirror() && site.mirror()->role == cluster::MirrorRole::primary)
    site.order("mirror demote", client::MirrorDemote{mirror_name});
}

// After damage since the demotion, the refusal advises force on either side.
void MirrorOperator::promote(Cluster& site) {
  site.world.trace("operator", "mirror promote");
  site.call(client::MirrorPromote{mirror_name}, [this, &site](const Reply& reply) {
    if (!error_of(reply).contains("has lost blocks")) return;
    if (site.losses.empty()) return site.fail("a promotion is refused for damage that never happened");
    sites_[1 - loser_]->order("mirror promote --force", client::MirrorPromote{mirror_name, true});
  });
}

void MirrorOperator::change_members(Cluster& site) {
  using enum cluster::EditGroup::Action;
  if (!site.mirror() || site.mirror()->role != cluster::MirrorRole::primary) return;
  Names vdis = context_.plan.mirrored;
  const bool leaves = cluster::has_member(*site.mirror(), vdis.back());
  const std::string what = (leaves ? "mirror remove " : "mirror add ") + vdis.back(), group = site.mirror()->vdis.name;
  if (!group.empty())
    return site.order(what, client::GroupEdit{static_cast<std::uint8_t>(leaves ? remove : add), group, {vdis.back()}});
  if (leaves) vdis.pop_back();
  site.order(what, client::MirrorSet{.name = mirror_name, .vdis = vdis});
}

// A former member or a restored VDI may be in the way of a new copy.
void MirrorOperator::free_name(Cluster& site) {
  for (const auto& [vdi, vid] : site.state().live_disks())
    if (peer_of(site).mirror()->error.contains("'" + vdi + "' already exists on the target"))
      site.order("rename " + vdi, client::VdiRename{vdi, "former" + std::to_string(site.state().applied)});
}

void MirrorOperator::allow_shrink(Cluster& site) {
  if (!peer_of(site).mirror()->error.contains("is protected on the target")) return;
  for (const auto& [name] : site.mirror()->vdis.members)
    if (site.state().find(name)->is_protected)
      site.order("unprotect " + name, client::VdiSet{name, {.is_protected = false}});
}

std::string MirrorOperator::restore_roles() {
  const cluster::Mirror *a = sites_[0]->mirror(), *b = sites_[1]->mirror();
  if (!b) return "the secondary does not appear: " + a->error;
  if (b->remote.name.empty()) {
    sites_[1]->order("mirror set", remote_of(*sites_[1]));
    return "the secondary takes no remote";
  }
  for (Cluster* site : sites_) {
    free_name(*site);
    allow_shrink(*site);
  }
  if (a->sends() && b->sends()) {
    if (!sites_[0]->has_finding("MIRROR_SPLIT_BRAIN") || !sites_[1]->has_finding("MIRROR_SPLIT_BRAIN"))
      return "a split brain is not reported on both sides";
    sites_[loser_]->order("mirror demote --discard", client::MirrorDemote{mirror_name, true});
    return "a split brain cannot be resolved";
  }
  if (a->role == cluster::MirrorRole::primary || b->role == cluster::MirrorRole::primary) return {};
  for (Cluster* site : sites_) {
    if (!site->mirror()->promotable) continue;
    promote(*site);
    return "a promotion fails";
  }
  if (!a->sends() && !b->sends() && (context_.plan.forced_promotions || context_.plan.damage))
    sites_[1 - loser_]->order("mirror promote --force", client::MirrorPromote{mirror_name, true});
  return "a switch-over does not finish: " + a->error + b->error;
}

// The primary goes first, because it would create the secondary again.
std::string MirrorOperator::delete_mirror() {
  for (const bool sends : {true, false})
    for (Cluster* site : sites_) {
      if (!site->mirror() || site->mirror()->sends() != sends) continue;
      site->order("mirror delete", client::MirrorDelete{mirror_name, true});
      return "the mirror cannot be deleted";
    }
  return {};
}

}  // namespace sd::sim::protection
