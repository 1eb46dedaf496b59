#include "sim/io_path/leader.hpp"

#include <algorithm>

#include "core/cluster/min_copies.hpp"

namespace sd::sim::io_path {

Leader::Leader(Context& context, Cluster& cluster) : context_(context), cluster_(cluster) {
  const Plan& plan = context.plan;
  for (const Host& at : cluster.hosts) join(at);
  cluster.commit(cluster::Format{1, plan.redundancy.size(), false, plan.redundancy.policy()});
  cluster.commit(cluster::SwitchSidelining{plan.sidelines});
  if (plan.expels && context.one_in(2)) cluster.commit(cluster::SetGrace{0});
  // Objects then move while a retry is held.
  if (plan.retries && plan.converts() && !context.one_in(4)) cluster.commit(cluster::SetThrottle{{.busy = 0}});
  cluster.commit(cluster::SetMinCopies{{}, plan.min_copies ? std::uint8_t{2} : std::uint8_t{0}});
}

void Leader::tick() {
  for (Host& at : cluster_.hosts)
    if (context_.one_in(slowness_)) watch(at);
  if (state_.level < ranges_level && state_.epochs.size() > 1) mark_clean();
  purge();
}

void Leader::watch(Host& at) {
  const cluster::Member& known = *state_.member(at.id);
  const bool reachable = at.alive() && !at.is_cut();
  if (reachable && !state_.is_up(at.id, at.incarnation)) {
    if (!at.in_cluster() && at.state.applied == state_.applied) join(at);
  } else if (at.leased != reachable) {
    at.leased = reachable;
    at.refresh_serving();
    cluster_.settle(at);
  } else if (reachable && known.sidelined) {
    if (context_.one_in(8)) cluster_.commit(cluster::EndSideline{at.id, state_.epoch()});
  } else if (!reachable && known.up) {
    remove(known);
  } else if (!reachable && known.placed && context_.plan.expels && context_.one_in(4)) {
    cluster_.commit(cluster::Expel{at.id, known.incarnation});
  }
}

void Leader::join(const Host& at) {
  const cluster::Member* known = state_.member(at.id);
  cluster::Join join;
  join.member.id = at.id;
  join.member.incarnation = at.incarnation;
  join.member.address = Endpoint::v4(10, 0, 0, static_cast<std::uint8_t>(at.id), 7000);
  join.member.zone = static_cast<std::uint32_t>(at.id);
  join.member.vnodes = known ? known->vnodes : static_cast<std::uint16_t>(at.stores() ? 2 + context_.below(8) : 0);
  join.member.newest = context_.plan.level;
  join.follows = known ? known->incarnation : 0;
  context_.trace(at.name(), [] { return "joins"; });
  cluster_.commit(std::move(join));
}

void Leader::remove(const cluster::Member& member) {
  cluster::Remove remove{member.id, member.incarnation};
  for (const Host& other : cluster_.hosts) {
    if ((other.alive() && !other.is_cut()) || other.leased || !state_.is_up(other.id)) continue;
    if (other.id != member.id && context_.one_in(2)) continue;
    if (other.id != member.id) remove.with.emplace_back(other.id, state_.member(other.id)->incarnation);
    context_.trace(other.name(), [] { return "is removed"; });
  }
  cluster_.commit(std::move(remove));
}

void Leader::mark_clean() {
  for (const auto& [vid, vdi] : state_.vdis)
    if (!vdi.deleting && vdi.owner != 0 &&
        (!state_.is_up(vdi.owner) || cluster_.host(vdi.owner).recovered < state_.generation(vid)))
      return;
  cluster_.propose(state_, cluster::MarkClean{state_.epoch()});
}

void Leader::purge() {
  for (const auto& entry : state_.vdis) {
    const cluster::Vdi& vdi = entry.second;
    const auto has_purged = [&](const Host& at) {
      return !state_.is_up(at.id) || (at.purge.done(vdi.vid) && at.purge.as_of() >= vdi.created_index);
    };
    if (vdi.deleting && std::ranges::all_of(cluster_.hosts, has_purged))
      cluster_.propose(state_, cluster::PurgeVdi{vdi.disk()});
  }
}

}  // namespace sd::sim::io_path
