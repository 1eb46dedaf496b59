#include "sim/checkers/pool_model.hpp"

#include <algorithm>
#include <set>

#include "core/cluster/target.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {

Vid newest_entry(const cluster::Vdi& vdi) { return vdi.successor != 0 ? vdi.successor : vdi.vid; }
Vid last_entry(const cluster::Vdi& vdi) { return vdi.returning ? vdi.vid : newest_entry(vdi); }

void set_if_given(std::string& value, const std::string& given) {
  if (!given.empty()) value = given;
}

}  // namespace

std::string PoolModel::Machine::located(const std::string& key) const {
  const std::size_t at = ("," + labels.location).find("," + key + "=");
  if (at == std::string::npos) return {};
  const std::string rest = labels.location.substr(at + key.size() + 1);
  return rest.substr(0, rest.find(','));
}

PoolModel::PoolModel(const World& world) {
  for (const auto& node : world.nodes)
    machines.push_back({node->options().address, node->options().zone, node->options().vnodes > 0});
}

void PoolModel::follow(const Transition& change) {
  follow_nodes(change);
  if (const auto* format = change.did<cluster::Format>())
    pools.at("default").redundancy = redundancy_of(format->copies, format->policy);
  if (const auto* set = change.did<cluster::SetPool>()) set_pool(*set);
  if (const auto* remove = change.did<cluster::DeletePool>()) pools.erase(remove->name);
  if (const auto* alter = change.did<cluster::AlterVdi>(); alter && !alter->cancel)
    convert(change, *alter, alter->pool.value_or(""));
  for (const auto& [vid, vdi] : change.after.vdis)
    if (!vdi.deleting && !entries.contains(vid)) entries.emplace(vid, new_entry(change, vdi));
  std::erase_if(entries, [&](const auto& each) { return change.after.vdis.at(each.first).deleting; });
}

void PoolModel::follow_nodes(const Transition& change) {
  for (const auto& [id, member] : change.after.members) {
    const MachineId node = machine_of(member);
    if (!change.before.member(id)) {
      const auto* join = change.did<cluster::Join>();
      relabel(change.before, node, join && join->labels ? join->labels->given : NodeLabels{}, true);
      machines[node].id = id;
    }
    if (machines[node].id != id) continue;
    machines[node].drained = member.draining;
    if (const auto* set = change.did<cluster::SetLabels>(); set && set->id == id)
      relabel(change.before, node, set->labels.given, false);
  }
}

void PoolModel::relabel(const cluster::State& state, MachineId node, const NodeLabels& given, bool is_new) {
  Machine& machine = machines[node];
  if (is_new || (!machine.in_default && !given.node_class.empty())) {
    std::set<bool> of_its_class;
    for (const Machine& other : machines)
      if (other.stores && state.member(other.id) && other.labels.node_class == given.node_class)
        of_its_class.insert(other.in_default);
    machine.in_default = given.node_class.empty() || of_its_class == std::set{true};
  }
  if (is_new) machine.labels = {};
  set_if_given(machine.labels.name, given.name);
  set_if_given(machine.labels.node_class, given.node_class);
  set_if_given(machine.labels.location, given.location);
}

void PoolModel::set_pool(const cluster::SetPool& set) {
  Pool& pool = pools[set.name];
  if (set.create) pool = {"any", pools.at("default").domain, pools.at("default").redundancy};
  set_if_given(pool.node_class, set.node_class);
  set_if_given(pool.domain, set.domain);
  if (set.copies != 0 || set.policy != 0) pool.redundancy = redundancy_of(set.copies, set.policy);
  if (set.quota != 0) pool.quota = set.quota == cluster::SetPool::no_quota ? 0 : set.quota;
}

PoolModel::Entry PoolModel::in_pool(const Entry& source, const std::string& pool, std::uint8_t copies,
                                    std::uint8_t policy) const {
  if (copies != 0 || policy != 0) return {pool, redundancy_of(copies, policy)};
  return pool == source.pool ? source : Entry{pool, pools.at(pool).redundancy};
}

void PoolModel::convert(const Transition& change, const cluster::AlterVdi& alter, const std::string& pool) {
  const cluster::Vdi& vdi = *cluster::find_target(change.before, alter.disk);
  const Entry source = entries.at(newest_entry(vdi));
  entries[newest_entry(change.after.vdis.at(vdi.vid))] =
      in_pool(source, pool.empty() ? source.pool : pool, alter.copies, alter.policy);
}

PoolModel::Entry PoolModel::new_entry(const Transition& change, const cluster::Vdi& vdi) const {
  const auto source = [&](const cluster::DiskId& id) {
    return entries.at(cluster::find_target(change.before, id)->vid);
  };
  // A VDI continues where it was after a snapshot, a clone or a rollback.
  if (const cluster::Vdi* former = change.before.find(vdi.name)) return entries.at(last_entry(*former));
  if (const auto* create = change.did<cluster::CreateVdi>())
    return in_pool({}, create->pool.value_or("default"), create->copies, create->policy);
  if (const auto* clone = change.did<cluster::CloneVdi>())
    return clone->pool ? in_pool(source(clone->source), *clone->pool) : source(clone->source);
  if (const auto* trash = change.did<cluster::TrashVdi>()) return source(trash->vdi);
  return entries.at(vdi.parent);
}

MachineId PoolModel::machine_of(const cluster::Member& member) const {
  return static_cast<MachineId>(std::ranges::find(machines, member.address, &Machine::address) - machines.begin());
}

std::string PoolModel::domain(const std::string& pool, MachineId node) const {
  const Pool& rule = pools.at(pool);
  const Machine& machine = machines[node];
  const bool wanted = rule.node_class.empty()
                          ? machine.in_default
                          : rule.node_class == "any" || rule.node_class == machine.labels.node_class;
  if (!wanted || !machine.stores || machine.id == 0) return {};
  if (rule.domain == "zone") return std::to_string(machine.zone);
  return rule.domain == "node" ? std::to_string(node) : machine.located(rule.domain);
}

std::size_t PoolModel::domains(const std::string& pool, std::uint32_t nodes) const {
  std::set<std::string> found;
  for (MachineId node = 0; node < machines.size(); ++node)
    if ((nodes >> node & 1) != 0 && !machines[node].drained) found.insert(domain(pool, node));
  return found.size() - found.count("");
}

std::size_t PoolModel::domains_needed(const std::string& pool) const {
  std::size_t needed = pools.at(pool).redundancy.size();
  for (const auto& [vid, entry] : entries)
    if (entry.pool == pool) needed = std::max<std::size_t>(needed, entry.redundancy.size());
  return needed;
}

bool PoolModel::survives(std::uint32_t nodes) const {
  return std::ranges::all_of(entries, [&](const auto& each) {
    const auto& [pool, redundancy] = each.second;
    return domains(pool) >= redundancy.size() && domains(pool, nodes) <= redundancy.parity;
  });
}

std::uint64_t PoolModel::provisioned(const cluster::State& state, const std::string& pool) const {
  std::uint64_t bytes = 0;
  for (const auto& [name, vid] : state.live_disks()) {
    const cluster::Vdi& vdi = *state.find(vid);
    const bool counts = entries.at(vid).pool == pool || entries.at(newest_entry(vdi)).pool == pool;
    if (counts && !cluster::is_in_trash(name)) bytes += vdi.size;
  }
  return bytes;
}

}  // namespace sd::sim
