#include "core/cluster/min_copies.hpp"
#include "sim/cluster_log/proposer.hpp"

namespace sd::sim::cluster_log {

using namespace cluster;

LabelOptions Proposer::some_labels() {
  return {
      {one_of({"", "", "n1", "n2", "n3"}), one_of({"", "", "ssd", "hdd"}), one_of({"rack=r1", "rack=r2", "rack=r3"})},
      one_of({"", "host"})};
}

Join Proposer::new_node() {
  Member member;
  member.id = ++last_node_;
  member.incarnation = incarnation_of(1, context_.random.next());
  // Some take the address of an earlier node.
  const NodeId host = state_.formatted && one_in(3) ? 1 + below(last_node_) : last_node_;
  member.address = Endpoint::v4(10, 0, 0, static_cast<std::uint8_t>(host), 7000);
  member.zone = 1 + static_cast<std::uint32_t>(last_node_ % zones_);
  member.vnodes = last_node_ > 3 && one_in(5) ? 0 : 4;
  member.newest = context_.plan.old_level ? tagged_level : newest_level;
  return {member, 0, context_.plan.pools && state_.formatted ? std::optional(some_labels()) : std::nullopt};
}

Join Proposer::restart(const Member& member) {
  const std::uint64_t drawn = one_in(2) ? member.incarnation + 1 : context_.random.next();
  Member again{member.id, one_in(3) ? member.incarnation : incarnation_of(starts_of(member.incarnation) + 1, drawn),
               member.address, member.zone, member.vnodes};
  again.newest = newest_level;
  return {again, member.incarnation};
}

void Proposer::change_members(const Member& member) {
  if (!member.up && one_in(2)) return propose(restart(member));
  if (member.draining && one_in(2))
    return member.up ? propose(Remove{member.id, member.incarnation}) : propose(Forget{member.id, member.incarnation});
  const Member& other = any_of(state_.members).second;
  switch (below(14)) {
    case 0: return state_.members.size() < 8 ? propose(new_node()) : void();
    case 1: return propose(restart(member));
    case 2: return propose(Remove{member.id, member.incarnation, false, {{other.id, other.incarnation}}});
    case 3: return propose(Expel{member.id, member.incarnation});
    case 4: return propose(Drain{member.id, !member.draining, one_in(3)});
    case 5: return propose(SetWeights{{{member.id, static_cast<std::uint16_t>(2 + below(4))}}});
    case 6: return propose(ReportDrives{member.id, member.incarnation, !member.lacks_drives && one_in(2)});
    case 7: return propose(RaiseLevel{newest_level});
    case 8: return propose(SetMinCopies{{}, static_cast<std::uint8_t>(one_in(3) ? auto_min_copies : below(4))});
    case 9: return propose(Reserve{{member.id}, static_cast<Reservation::Kind>(below(4)), 1 + below(20)});
    case 10: return propose(Unreserve{{member.id}});
    default: break;
  }
  if (member.up) return propose(Remove{member.id, member.incarnation, one_in(3)});
  propose(Forget{member.id, member.incarnation});
}

// The operator does not wait for the members that are down.
void Proposer::upgrade(const Member& member) {
  if (member.up && member.newest < newest_level && one_in(5)) return propose(Remove{member.id, member.incarnation});
  for (const auto& [id, other] : state_.members)
    if (other.up && other.newest < newest_level) return propose(restart(other));
  propose(RaiseLevel{newest_level});
}

void Proposer::sideline(const Member& member) {
  const Epoch epoch = state_.epoch();
  if (one_in(state_.sidelining_off ? 2 : 30)) return propose(SwitchSidelining{state_.sidelining_off});
  if (one_in(6)) return propose(restart(member));
  if (one_in(6)) {  // until recovery ends, few members vouch for the writes before these restarts
    for (const auto& [id, other] : state_.members)
      if (!one_in(8)) propose(restart(other));
    return;
  }
  if (!member.sidelined) return propose(Sideline{member.id, epoch, any_of(state_.members).first});
  switch (below(8)) {
    case 0: return propose(ReassignShare{member.id, epoch});
    case 1: return propose(Evacuate{member.id, epoch, any_of(state_.members).first});
    case 2: return propose(EndProbation{member.id, epoch});
    default: return propose(EndSideline{member.id, epoch});
  }
}

void Proposer::change_pools(const Member& member) {
  if (one_in(3)) return propose(SetLabels{member.id, member.incarnation, some_labels()});
  if (one_in(8)) return state_.members.size() < 8 ? propose(new_node()) : void();
  const std::string name = one_of({"default", "p", "q"});
  if (one_in(8)) return propose(DeletePool{name});
  SetPool set{name, !find_pool(state_, name), one_of({"", "", "", "any", "ssd"}),
              one_of({"", "", "node", "zone", "rack"})};
  set.copies = static_cast<std::uint8_t>(below(3));
  if (one_in(3)) set.quota = one_in(3) ? SetPool::no_quota : 2 * some_size();
  if (const Vdi* vdi = one_in(6) ? state_.find(some_name()) : nullptr) return propose(exact_quota(state_, vdi->pool));
  propose(set);
}

void Proposer::meet_disaster(const Member& member) {
  if (!member.up) return one_in(4) ? propose(GiveUp{}) : propose(DeclareLoss{{member.id}});
  if (!context_.plan.mirror && one_in(20)) return propose(Format{state_.uuid + 2, 0, true});
  if (one_in(2)) return propose(LoseDisk{member.id, member.incarnation});
  if (one_in(2)) return propose(OutwaitAbsent{state_.epoch()});
  Founding founding{.founder = member.id, .old_group = 1, .old_end = {1, state_.applied}};
  founding.others_may_have_served = !one_in(3);
  for (const auto& [id, other] : state_.members)
    if (id != member.id && !one_in(3)) (one_in(3) ? founding.needed : founding.survivors).push_back(id);
  log_.found_anew(founding);
  log_.apply_now(restart(member));
}

void Proposer::recover() {
  if (one_in(2)) return propose(MarkClean{state_.epoch()});
  const Vid vid = any_of(state_.live_disks()).second;
  propose(
      MarkRangesClean{state_.epoch(), state_.find(vid)->pool, {one_in(2) ? ObjectRange::all() : ObjectRange::of(vid)}});
}

}  // namespace sd::sim::cluster_log
