#include "sim/operators/pool_operator.hpp"

#include <algorithm>
#include <numeric>

#include "core/cluster/target.hpp"
#include "sim/checkers/pool_checker.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {
constexpr const char* pool_names[] = {"fast", "bulk", "mixed"};
constexpr const char* pool_classes[] = {"ssd", "hdd", "any"};
}  // namespace

Config PoolOperator::fit(Config config) {
  if (config.pools)
    config.nodes += config.pool_nodes;
  else
    config.faults &= ~(bit(FaultClass::rack_loss) | bit(FaultClass::relabel));
  return config;
}

// Zones follow the nodes' numbers. Classes and racks follow a random order, so that each class spans many racks.
PoolOperator::PoolOperator(World& world) : world_(world), prefers_racks_(choose(3) != 0) {
  const Config& config = world.config;
  const std::uint32_t storing = config.nodes - config.gateways;
  racks_ = std::max(config.strips(), 3u) + choose(3) / 2;
  std::vector<MachineId> nodes(config.nodes);
  std::iota(nodes.begin(), nodes.end(), 0u);
  for (std::uint32_t i = 1; i < storing; ++i) std::swap(nodes[i], nodes[choose(i + 1)]);
  const std::uint32_t ssds = std::max(config.strips(), (storing + choose(2)) / 2);
  for (std::uint32_t i = 0; i < config.nodes; ++i) {
    LabelOptions labels{.host_name = "host" + std::to_string(choose(config.nodes))};
    if (choose(2) == 0) labels.given.name = "n" + std::to_string(++names_);
    if (choose(16) != 0) labels.given.node_class = pool_classes[i < ssds ? 0 : 1];
    labels.given.location = any_location(i % racks_);
    world.nodes[nodes[i]]->set_labels(labels);
  }
}

std::uint32_t PoolOperator::choose(std::size_t bound) {
  return static_cast<std::uint32_t>(world_.decisions.choose(Site::pools, bound));
}

const cluster::State& PoolOperator::state() const { return world_.pools->state(); }

void PoolOperator::order(cluster::CommandBody command) {
  NodeMachine& machine = *world_.nodes[choose(world_.nodes.size())];
  if (machine.responds() && machine.node()->state().level >= pools_level) machine.order(std::move(command));
}

std::string PoolOperator::any_location(std::uint32_t rack) {
  return *parse_location("rack=r" + std::to_string(rack) + ",host=h" + std::to_string(2 * rack + choose(2)));
}

std::string PoolOperator::any_domain() {
  static constexpr const char* domains[] = {"rack", "host", "zone", "node"};
  return domains[prefers_racks_ && choose(4) != 0 ? 0 : choose(4)];
}

std::string PoolOperator::any_pool() {
  const auto& pools = world_.pools->model().pools;
  return std::next(pools.begin(), choose(pools.size()))->first;
}

const cluster::Vdi* PoolOperator::any_vdi(const std::map<std::string, Vid, std::less<>>& names,
                                          const std::string& prefix) {
  std::vector<Vid> found;
  for (const auto& [name, vid] : names)
    if (name.starts_with(prefix)) found.push_back(vid);
  return found.empty() ? nullptr : state().find(found[choose(found.size())]);
}

// Only runs with erasure coding have journals that are large enough for it.
void PoolOperator::draw_redundancy(std::uint8_t& copies, std::uint8_t& policy) {
  const Redundancy drawn{static_cast<std::uint8_t>(1 + choose(world_.config.data_strips)),
                         static_cast<std::uint8_t>(world_.config.copies - 1 + choose(4) / 3)};
  copies = drawn.coded() ? std::uint8_t{0} : drawn.size();
  policy = drawn.policy();
}

// The labels that it leaves empty must keep their recorded values.
void PoolOperator::relabel(MachineId node) {
  LabelOptions labels{.host_name = world_.nodes[node]->options().labels.host_name};
  if (choose(4) == 0) labels.given.name = "n" + std::to_string(choose(2) == 0 ? ++names_ : 1 + choose(names_));
  if (choose(2) == 0) labels.given.node_class = pool_classes[choose(2)];
  if (choose(2) == 0) labels.given.location = choose(8) == 0 ? "host=unracked" : any_location(choose(racks_ + 1));
  world_.trace("faults", "node " + std::to_string(node) + " restarts with name '" + labels.given.name + "', class '" +
                             labels.given.node_class + "', location '" + labels.given.location + "'");
  world_.nodes[node]->set_labels(labels);
}

bool PoolOperator::renames_refused(MachineId node) {
  NodeMachine& machine = *world_.nodes[node];
  LabelOptions labels = machine.options().labels;
  const cluster::State& known = machine.node()->state();
  const auto has_name = [&](const auto& each) { return each.second.labels.name == labels.given.name; };
  if (!machine.node()->fatal().contains("belongs to the node at") || known.member(machine.standing().id) ||
      std::ranges::none_of(known.members, has_name))
    return false;
  labels.given.name = "n" + std::to_string(++names_);
  machine.set_labels(labels);
  return true;
}

void PoolOperator::create_pool(const std::string& name, const std::string& node_class) {
  cluster::SetPool set{.name = name, .create = true, .node_class = node_class};
  if (choose(8) != 0) set.domain = any_domain();
  if (choose(2) == 0) draw_redundancy(set.copies, set.policy);
  order(set);
}

void PoolOperator::change_pool() {
  if (const std::uint32_t which = choose(3); !world_.pools->model().pools.contains(pool_names[which]))
    return create_pool(pool_names[which], pool_classes[which]);
  cluster::SetPool set{.name = any_pool()};
  const std::uint64_t provisioned = world_.pools->model().provisioned(state(), set.name);
  switch (choose(6)) {
    case 0: return order(cluster::DeletePool{set.name});
    case 1: set.node_class = pool_classes[choose(3)]; break;
    case 2: set.domain = any_domain(); break;
    case 3: draw_redundancy(set.copies, set.policy); break;
    case 4: set.quota = provisioned + choose(4) * std::uint64_t{limits::object_size}; break;
    default: set.quota = choose(2) == 0 ? provisioned / 2 : cluster::SetPool::no_quota;
  }
  order(set);
}

// A move needs new blocks, and with the fault `tight` overwrites must succeed without any.
void PoolOperator::move_vdi() {
  const cluster::Vdi* vdi = any_vdi(state().live_disks(), choose(2) == 0 ? "vol" : "");
  if (!vdi || (world_.config.faults & bit(FaultClass::tight)) != 0) return;
  cluster::AlterVdi alter{cluster::target_of(state(), *vdi)};
  if (choose(4) == 0) draw_redundancy(alter.copies, alter.policy);
  alter.pool = any_pool();
  order(alter);
}

void PoolOperator::use_own_vdi() {
  const std::string name = "own" + std::to_string(choose(2));
  const std::uint64_t size = (1 + choose(3)) * std::uint64_t{limits::object_size};
  const cluster::Vdi* vdi = state().find(name);
  if (!vdi) {
    if (!state().trash.items.empty() && choose(2) == 0)
      return order(cluster::RestoreFromTrash{state().trash.items.begin()->first, {name}});
    if (const cluster::Vdi* source = any_vdi(state().snapshots(), ""))
      return order(cluster::CloneVdi{source->disk(), name, any_pool()});
    return order(cluster::CreateVdi{name, size, 0, 0, any_pool()});
  }
  const cluster::DiskId target = cluster::target_of(state(), *vdi);
  const cluster::Vdi* snapshot = state().find(name + "@s");
  switch (choose(4)) {
    case 0: return order(cluster::ResizeVdi{target, vdi->size + size});
    case 1: return order(cluster::TrashVdi{target, false, cluster::default_trash_keep_s});
    default:
      return snapshot ? order(cluster::RollbackVdi{target, snapshot->disk()})
                      : order(cluster::SnapshotVdi{target, "s"});
  }
}

// Other operators may be waiting to create a VDI.
void PoolOperator::clean_up() {
  for (const auto& [name, pool] : world_.pools->model().pools)
    if (pool.quota != 0) return order(cluster::SetPool{.name = name, .quota = cluster::SetPool::no_quota});
  if (!state().trash.items.empty()) order(cluster::PurgeFromTrash{state().trash.items.begin()->first});
}

void PoolOperator::poll() {
  if (world_.now < next_ || state().level < pools_level) return;
  next_ = world_.now + milliseconds(100 + choose(500));
  if (world_.healed()) return clean_up();
  if (!begun_) {
    const auto is_named = [](const auto& each) { return !each.second.up || !each.second.labels.name.empty(); };
    begun_ = std::ranges::all_of(state().members, is_named) || choose(4) == 0;
    if (!begun_) return;
    if (prefers_racks_) order(cluster::SetPool{.name = "default", .domain = "rack"});
    for (std::size_t which = 0; which < 2; ++which) create_pool(pool_names[which], pool_classes[which]);
    return;
  }
  const std::uint32_t kind = choose(5);
  if (kind == 0) return move_vdi();
  return kind <= 2 ? change_pool() : use_own_vdi();
}

}  // namespace sd::sim
