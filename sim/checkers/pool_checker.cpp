#include "sim/checkers/pool_checker.hpp"

#include <algorithm>
#include <set>

#include "sim/checkers/checkers.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {

std::string check_names(const cluster::State& state) {
  std::set<std::string> names;
  for (const auto& [id, member] : state.members)
    if (!member.labels.name.empty() && !names.insert(member.labels.name).second)
      return "two nodes are named " + member.labels.name;
  return {};
}

bool loses_needed_domain(const PoolModel& before, const PoolModel& after, const std::string& pool) {
  const std::size_t left = after.domains(pool);
  return left < after.domains_needed(pool) && (!before.pools.contains(pool) || left < before.domains(pool));
}

std::string model_text(const PoolModel& model) {
  std::string text;
  for (const auto& [name, pool] : model.pools) {
    text += name + " (" + pool.node_class + ", by " + pool.domain + ") has nodes";
    for (MachineId node = 0; node < model.machines.size(); ++node)
      if (const std::string domain = model.domain(name, node); !domain.empty())
        text += " " + std::to_string(node) + ":" + domain;
    for (const auto& [vid, entry] : model.entries)
      if (entry.pool == name) text += ", entry " + std::to_string(vid) + " with " + to_string(entry.redundancy);
    text += "; ";
  }
  return text;
}

}  // namespace

PoolChecker::PoolChecker(World& world) : world_(world), model_(world) {
  log_.observers.emplace_back([this](const Transition& change) { on_change(change); });
}

void PoolChecker::on_step(const NodeMachine& machine) {
  const std::uint64_t applied = state().applied;
  log_.on_step(world_.now, machine);
  if (state().applied != applied && !world_.failed()) world_.checkers->check_write_path(state());
}

void PoolChecker::on_change(const Transition& change) {
  if (world_.failed()) return;
  world_.checkers->check_write_path(change.before);
  const PoolModel before = model_;
  model_.follow(change);
  if (world_.tracing() && model_text(before) != model_text(model_)) world_.trace("pools", model_text(model_));
  for (const std::string& wrong : {check_names(change.after), check_entries(change.after), check_quotas(change, before),
                                   check_domains(change, before)})
    if (!wrong.empty()) return world_.fail(Violation::Class::safety, wrong);
}

std::string PoolChecker::check_entries(const cluster::State& state) const {
  for (const auto& [vid, entry] : model_.entries) {
    const cluster::Vdi& vdi = state.vdis.at(vid);
    const std::string& pool = state.pools.at(vdi.pool).name;
    if (pool != entry.pool) return vdi.full_name() + " is in pool " + pool + " instead of " + entry.pool;
    if (const Redundancy has = redundancy_of(vdi.copies, vdi.policy); has != entry.redundancy)
      return vdi.full_name() + " has " + to_string(has) + " instead of " + to_string(entry.redundancy);
  }
  return {};
}

std::string PoolChecker::check_quotas(const Transition& change, const PoolModel& before) const {
  const auto* create = change.command.get_if<cluster::CreateVdi>();
  for (const auto& [name, pool] : model_.pools) {
    const std::uint64_t bytes = model_.provisioned(change.after, name),
                        most = pool.quota != 0 ? pool.quota : UINT64_MAX;
    if (bytes > most && bytes > before.provisioned(change.before, name))
      return "pool " + name + " grows past its quota";
    if (create && create->pool == name && change.refusal == Status::no_space && bytes + create->size <= most)
      return "pool " + name + " refuses a VDI that fits its quota";
  }
  return {};
}

std::string PoolChecker::check_domains(const Transition& change, const PoolModel& before) const {
  if (!change.command.is<cluster::SetPool, cluster::SetLabels>()) return {};
  for (const auto& [name, pool] : model_.pools)
    if (loses_needed_domain(before, model_, name)) return "pool " + name + " is left with too few failure domains";
  return {};
}

bool PoolChecker::awaits_labels(const NodeMachine& machine) const {
  const LabelOptions& options = machine.options().labels;
  const cluster::Member* member = state().member(machine.standing().id);
  if (!member) return true;
  for (const auto& [id, other] : state().members)
    if (other.address != member->address && !options.given.name.empty() && other.labels.name == options.given.name)
      return false;
  PoolModel after = model_;
  after.relabel(state(), machine.id(), options.given, false);
  for (const auto& [name, pool] : model_.pools)
    if (loses_needed_domain(model_, after, name)) return false;
  NodeLabels wanted = after.machines[machine.id()].labels;
  if (wanted.name.empty() && !member->labels.name.starts_with(options.host_name)) return true;
  if (wanted.name.empty()) wanted.name = member->labels.name;
  return member->labels != wanted;
}

// Votes move for the sake of their spread only while all members are up and none is drained or about to stop.
std::string PoolChecker::crowded_rack() const {
  if (std::ranges::none_of(model_.pools, [](const auto& each) { return each.second.domain == "rack"; })) return {};
  for (const auto& [id, member] : state().members)
    if (!member.up || member.draining || is_reserved(state(), id, cluster::Reservation::Kind::stop)) return {};
  std::map<std::string, std::size_t> voters;
  std::set<std::string> with_learner;
  std::set<std::pair<std::string, std::uint32_t>> racks_in_zones;
  std::size_t all = 0;
  for (const auto& machine : world_.nodes) {
    if (!machine->running()) continue;
    const std::string rack = model_.machines[machine->id()].located("rack");
    const bool votes = machine->node()->status(machine->local_time()).voter;
    voters[rack] += votes;
    all += votes;
    racks_in_zones.emplace(rack, machine->options().zone);
    if (!votes) with_learner.insert(rack);
  }
  if (voters.size() < 3) return {};
  for (const auto& [rack, count] : voters) {
    if (2 * count >= all) return "the voters have no majority without rack " + rack;
    if (racks_in_zones.size() == voters.size()) continue;  // zones are the larger domain, and votes follow them
    for (const std::string& other : with_learner)
      if (count >= voters.at(other) + 2)
        return "rack " + rack + " has " + std::to_string(count) + " voters, and rack " + other + " has " +
               std::to_string(voters.at(other));
  }
  return {};
}

std::string PoolChecker::pending() const {
  if (state().level < pools_level) return {};
  for (const auto& machine : world_.nodes)
    if (machine->running() && awaits_labels(*machine)) return "the labels of " + machine->name() + " are not recorded";
  return state().converting().empty() ? crowded_rack() : "a VDI is being converted";
}

std::string PoolChecker::misplaced(Oid oid, const std::vector<MachineId>& holders, std::size_t unknown) const {
  const auto& [pool, redundancy] = model_.entries.at(oid.vid());
  std::set<std::string> domains;
  for (const MachineId node : holders) {
    const std::string domain = model_.domain(pool, node);
    if (domain.empty() || model_.machines[node].drained)
      return world_.nodes[node]->name() + ", which is not in pool " + pool;
    if (!domains.insert(domain).second) return "two nodes of " + model_.pools.at(pool).domain + " " + domain;
  }
  // An index survives as many losses as its data, and at least one.
  const std::size_t copies = oid.is_data() ? redundancy.size() : std::max<std::size_t>(redundancy.parity + 1u, 2);
  const std::size_t wanted = std::min(copies, model_.domains(pool));
  if (holders.size() <= wanted && holders.size() + unknown >= wanted) return {};
  return std::to_string(holders.size()) + " nodes instead of " + std::to_string(wanted);
}

}  // namespace sd::sim
