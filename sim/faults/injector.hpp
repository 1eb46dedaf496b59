// What all faults share: their random choices, the list of active faults, and the rules for what must be survivable.
//
// A node loses data only while every object can spare a copy. A power loss beyond that is told to the models. Cuts,
// pauses and slowness may come at any time, and in any combination. At most one node of a run has a bad drive.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "core/cluster/state.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

using NodeSet = std::uint32_t;  // a bit for each machine
std::string list_of(NodeSet nodes);
NodeStatus status_of(const NodeMachine& running);

constexpr FaultSet network_cuts =
    bits(FaultClass::partition, FaultClass::one_way, FaultClass::bridge, FaultClass::lone_witness,
         FaultClass::lone_owner, FaultClass::late_writes, FaultClass::leader_pair);
// While one of these is active, nodes are down, or about to be.
constexpr FaultSet node_losses =
    bits(FaultClass::kill, FaultClass::power, FaultClass::stop, FaultClass::power_all, FaultClass::zone_loss,
         FaultClass::wipe, FaultClass::old_image, FaultClass::sync_error, FaultClass::lone_rot, FaultClass::relay,
         FaultClass::lose_majority, FaultClass::hang, FaultClass::dark_takeover, FaultClass::power_storage) |
    state_losses;

class Injector {
 public:
  using Action = std::function<void()>;

  explicit Injector(World& of_world);
  ~Injector();

  // --- Choices
  std::uint64_t choose(std::uint64_t bound);
  MachineId any_node();                                       // often that of the event, if the fault is aimed
  MachineId other_than(MachineId node, std::uint32_t among);  // of the first `among`
  Time any_length();
  Time past_lease();  // long enough for a silent node to be removed

  // --- Active faults
  // The fault is active for so long, or until all faults are healed. Then `end` runs, and may keep a further stage.
  void keep(FaultClass kind, NodeSet nodes, Time length, Action end = {});
  void later(Time delay, Action action) { keep(FaultClass::count, 0, delay, std::move(action)); }  // nothing is active
  void restart_after(FaultClass kind, NodeSet nodes, Time length);
  void end(std::uint32_t id);         // its timer has fired
  bool end_one_of(FaultSet classes);  // before its time; false: none is active
  void end_all();
  bool any_active(FaultSet classes) const;
  NodeSet nodes_hit_by(FaultSet classes) const;

  // --- Rules. With break_plan they allow everything.
  bool permits(bool survivable);
  bool may_lose();    // as many nodes as the redundancy allows
  bool may_forget();  // a node with its vote, for good
  // A node with a further drive continues without the one that fails. That destroys copies, which `crash` and
  // `block_rot` exclude.
  [[nodiscard]] bool may_fail_a_drive() const {
    return config.disks == 1 || (config.faults & bits(FaultClass::crash, FaultClass::block_rot)) == 0;
  }
  // While nodes are away or recovery runs: the log shows every fault, and each object can lose one more copy.
  bool can_spare_a_copy() const;
  bool misses_a_drive() const;

  // So many nodes have lost power that unflushed writes may be gone. A surviving strip or an owner's cached index still
  // serves such a write until its node learns of the failure, so the models are told again then.
  void lose_unflushed();
  void on_state(const NodeMachine& machine);

  // --- The cluster
  NodeMachine& node(MachineId id) const { return *world.nodes[id]; }
  NodeSet all_but(NodeSet nodes) const { return ((1u << config.nodes) - 1) & ~nodes; }
  std::vector<NodeMachine*> each(NodeSet nodes) const;
  std::uint32_t storing() const { return config.nodes - config.gateways; }
  std::optional<MachineId> owner() const;  // of some VDI, as a serving node knows it
  bool order(cluster::CommandBody command);
  void block(NodeSet from, NodeSet to, bool blocked);
  void separate(FaultClass kind, NodeSet one, NodeSet other, Time length);  // in both directions
  void trace(const std::string& text) const { world.trace("faults", text); }

  World& world;
  const Config& config;
  const MachineId bad_node;                    // the one with the bad drive
  std::vector<std::unique_ptr<Admin>> admins;  // two operators, if a fault needs one
  bool admins_await_replies = false;           // so they take no other order
  std::optional<MachineId> aimed_at;           // while an aimed fault strikes: the node of the event
  Time until = 0;                              // the end of the faults
  Time active_at = 0;                          // when a fault last struck or ended
  FaultSet begun = 0;
  FaultSet struck = 0;           // those that have had their effect
  std::uint64_t lost_group = 0;  // the Raft group whose majority was lost last
  bool exceeded_plan = false;

 private:
  struct Active {
    FaultClass kind{};
    NodeSet nodes = 0;
    Action end;
  };

  std::map<std::uint32_t, Active> active_;
  std::uint32_t last_id_ = 0;
  std::map<MachineId, std::uint64_t> unaware_through_;  // the newest epoch at that loss, for each survivor
};

}  // namespace sd::sim
