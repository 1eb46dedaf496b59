#include "core/cluster/labels.hpp"

#include "core/base/sim_bug.hpp"
#include "core/cluster/domains.hpp"
#include "core/cluster/perform.hpp"

namespace sd::cluster {

namespace {

// A node that was replaced at its address, or is down and drained, gives up its name.
const Member* rival_for_name(const State& state, const Member& member, const std::string& name) {
  for (const auto& [id, other] : state.members)
    if (id != member.id && other.labels.name == name && other.address != member.address &&
        (other.up || !other.draining))
      return &other;
  return nullptr;
}

std::string free_node_name(const State& state, const Member& member, const std::string& wanted) {
  for (const std::string& name : {wanted, wanted + "-" + std::to_string(member.address.port)})
    if (!rival_for_name(state, member, name)) return name;
  return wanted + "-" + id_text(member.id);
}

bool default_pool_takes(const State& state, const Member& member) {
  if (member.labels.node_class.empty() || SD_BUG(pool_default_takes_all)) return true;
  bool known = false;
  for (const auto& [id, other] : state.members) {
    if (id == member.id || other.vnodes == 0 || other.labels.node_class != member.labels.node_class) continue;
    if (other.outside_default) return false;
    known = true;
  }
  return known;
}

Objection lost_domain_objection(const State& state, const Member& changed) {
  Members after = state.members;
  after[changed.id] = changed;
  for (const auto& [id, pool] : state.pools)
    for (const bool also_down : {true, false}) {
      const auto counts = [&](const Member& member) {
        return (member.up || also_down) && is_storage_node(state, member);
      };
      const std::size_t left = count_domains(after, pool, counts);
      if (left >= count_domains(state.members, pool, counts)) continue;
      if (const std::size_t needed = domains_needed(state, pool); left < needed)
        return {Status::not_enough_nodes,
                "pool " + in_quotes(pool.name) + " needs " + domains_text(pool, needed) +
                    ", and this class and location would leave it " + std::to_string(left) +
                    "; start or add a node of the pool first, or change it with `dog pool set`"};
    }
  return {};
}

void take_name_from_others(State& state, const Member& member) {
  for (auto& [id, other] : state.members)
    if (id != member.id && other.labels.name == member.labels.name && !SD_BUG(name_taken_twice))
      other.labels.name.clear();
}

}  // namespace

Member with_labels(const State& state, Member member, const LabelOptions& options) {
  NodeLabels& labels = member.labels;
  const NodeLabels& given = options.given;
  if (!given.name.empty()) labels.name = given.name;
  if (labels.name.empty() && !options.host_name.empty()) labels.name = free_node_name(state, member, options.host_name);
  if (!given.location.empty()) labels.location = given.location;
  if (given.node_class.empty() || given.node_class == labels.node_class) return member;
  labels.node_class = given.node_class;
  if (member.outside_default || !state.member(member.id)) member.outside_default = !default_pool_takes(state, member);
  return member;
}

Objection labels_objection(const State& state, const Member& member, const LabelOptions& options) {
  if (state.level < pools_level) return level_objection(state, pools_level);
  if (!is_canonical(options)) return {Status::invalid, "the name, class or location is malformed"};
  const Member changed = with_labels(state, member, options);
  if (changed == member) return {};
  const std::string& name = changed.labels.name;
  const Member* rival = name.empty() || SD_BUG(name_taken_twice) ? nullptr : rival_for_name(state, member, name);
  if (!rival) return lost_domain_objection(state, changed);
  return {Status::exists, "the name " + in_quotes(name) + " belongs to the node at " + to_string(rival->address) +
                              "; choose another, such as --name " +
                              free_node_name(state, member, name.substr(0, max_label)) +
                              (rival->up ? ""
                                         : ". To replace that node, join under the other name, run `dog node drain " +
                                               name + "`, then restart with --name " + name)};
}

Result join_with_labels(State& state, std::uint64_t index, const Join& join) {
  if (state.member(join.member.id)) return perform(state, index, Join{join.member, 0});
  if (const Objection no = labels_objection(state, join.member, *join.labels)) return {no.status};
  const Member member = with_labels(state, join.member, *join.labels);
  const Result result = perform(state, index, Join{member, 0});
  if (result.status == Status::ok) take_name_from_others(state, member);
  return result;
}

Result perform(State& state, std::uint64_t index, const SetLabels& set) {
  if (!state.is_up(set.id, set.incarnation)) return {Status::stale};
  Member& member = state.members.at(set.id);
  if (const Objection no = labels_objection(state, member, set.labels)) return {no.status};
  if (const Objection no = layout_change_objection(state)) return {no.status};
  member = with_labels(state, member, set.labels);
  take_name_from_others(state, member);
  begin_epoch_if_layout_changed(state, index);
  return {};
}

std::string node_text(const Member& member) {
  const std::string address = to_string(member.address);
  return member.labels.name.empty() ? address : member.labels.name + " (" + address + ")";
}

std::string short_node_text(const Member& member) {
  return member.labels.name.empty() ? to_string(member.address) : member.labels.name;
}

}  // namespace sd::cluster
