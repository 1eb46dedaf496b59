#include "sim/checkers/clean_marks.hpp"

#include <algorithm>

#include "core/cluster/placement.hpp"
#include "sim/checkers/copy_reader.hpp"
#include "sim/faults/faults.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace clean_marks {

// The stores of a node after a power loss that takes all that it can.
struct DurableNode {
  DurableNode(World& world, const NodeMachine& machine) : name(machine.name()), disk(world.pool, decisions, {}) {
    disk.copy_durable(machine.disk);
    reader.emplace(world, machine, disk);
  }

  // Its version, and whether it is complete. The removal of a strip that this one has replaced need not be durable.
  std::pair<Version, bool> newest_copy(Oid oid) {
    std::pair<Version, bool> newest{};
    for (const std::uint8_t strip : reader->strips(oid)) {
      const StoreDone found = reader->query({oid, strip});
      const Version version = found.pending.empty() ? found.info.version : found.pending.back().version;
      newest = std::max(newest, {version, !found.info.incomplete});
    }
    return newest;
  }

  std::string name;
  Decisions decisions{1};  // not the run's: a check must not change it
  SimDisk disk;
  std::optional<CopyReader> reader;
};

// A node that has restarted or lost a drive since its reply is about to begin a new period.
bool is_comparable(const World& world, const cluster::State& state, const NodeMachine& machine) {
  if (!machine.running() || machine.options().vnodes == 0) return false;
  constexpr FaultSet silent = bits(FaultClass::rot, FaultClass::lying_sync, FaultClass::lost_write);
  if (machine.id() == world.faults->bad_disk() && (world.circumstances.struck & silent) != 0) return false;
  const NodeStatus status = machine.node()->status(machine.local_time());
  return state.is_up(status.id, status.incarnation) && !status.misses_disk;
}

class Comparison {
 public:
  Comparison(World& world, const cluster::State& state) : state_(state), placement_(state) {
    for (const auto& machine : world.nodes) {
      if (!is_comparable(world, state, *machine)) continue;
      const auto node = nodes_.try_emplace(machine->standing().id, world, *machine).first;
      if (!node->second.reader->ready()) nodes_.erase(node);
    }
    misses_a_node_ = std::ranges::any_of(
        state.members, [&](const auto& member) { return member.second.vnodes > 0 && !nodes_.contains(member.first); });
  }

  std::set<Oid> objects() const {
    std::set<Oid> all;
    for (const auto& [id, node] : nodes_)
      for (const Oid oid : node.reader->objects()) all.insert(oid);
    return all;
  }

  std::string difference(const cluster::Vdi& vdi, Oid oid) {
    if (oid.is_data() && !is_named(vdi, oid)) return "";
    const std::uint64_t period = cluster::current_period(state_, vdi.pool);
    std::set<std::string> distinct;
    std::string text;
    for (DurableNode* node : replicas(vdi, oid)) {
      const auto [version, complete] = node->newest_copy(oid);
      if (version.log_index() >= period) continue;
      const std::string copy = version.log_index() < vdi.created_index ? "nothing"
                               : !complete                             ? "an incomplete copy"
                                                                       : "version " + text_of(version);
      distinct.insert(copy);
      text += ", " + node->name + " has " + copy;
    }
    return distinct.size() > 1 ? "object " + to_string(oid) + " is marked clean, but durably" + text : "";
  }

 private:
  std::vector<DurableNode*> replicas(const cluster::Vdi& vdi, Oid oid) {
    std::vector<DurableNode*> found;
    for (const NodeId id : placement_.acting(vdi, oid))
      if (const auto node = nodes_.find(id); node != nodes_.end()) found.push_back(&node->second);
    return found;
  }

  // The index may still be recovering. Its newest copy is then at a former replica, which may be absent.
  bool is_named(const cluster::Vdi& vdi, Oid oid) {
    const Oid index = Oid::index_object(vdi.vid, oid.index() / limits::index_entries_per_object);
    auto holders = replicas(vdi, index);
    if (holders.empty()) return false;
    if (!is_clean(state_, vdi.pool, ObjectRange::of(index))) {
      if (misses_a_node_) return false;
      const auto known = holders.front()->newest_copy(index);
      for (auto& [id, node] : nodes_)
        if (node.newest_copy(index) > known) holders.push_back(&node);
    }
    return std::ranges::all_of(
        holders, [&](DurableNode* node) { return static_cast<Vid>(node->reader->entry_of(oid)) == vdi.vid; });
  }

  const cluster::State& state_;
  const cluster::Placement placement_;
  std::map<NodeId, DurableNode> nodes_;
  bool misses_a_node_ = false;
};

}  // namespace clean_marks

bool has_clean_mark(const cluster::State& before, const cluster::State& after) {
  if (before.epochs.empty() || before.vdis.empty()) return false;
  return after.level < ranges_level ? before.epochs.size() > 1 && after.epochs.size() == 1
                                    : before.clean != after.clean;
}

std::string check_clean_marks(World& world, const cluster::State& before, const cluster::State& after) {
  clean_marks::Comparison comparison(world, after);
  for (const Oid oid : comparison.objects()) {
    const cluster::Vdi* vdi = after.find(oid.vid());
    if (!vdi || vdi->deleting || oid.is_remains() || !before.pools.contains(vdi->pool)) continue;
    const ObjectRange range = ObjectRange::of(oid);
    if (!is_clean(after, vdi->pool, range) || is_clean(before, vdi->pool, range)) continue;
    if (std::string wrong = comparison.difference(*vdi, oid); !wrong.empty()) return wrong;
  }
  return "";
}

}  // namespace sd::sim
