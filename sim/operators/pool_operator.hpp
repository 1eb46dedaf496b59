// An operator who labels the nodes and works with pools while faults occur (Config::pools). It creates, changes and
// deletes pools, sets quotas, and moves any VDI. It also creates, clones, grows, snapshots, rolls back, deletes and
// restores VDIs of its own, which no guest uses.
//
// It does not ask whether a command is possible: the cluster must refuse what would break a rule (pool_checker.hpp).
// Every redundancy that it asks for survives as many losses as the fault plan assumes.
#pragma once
#include <string>

#include "core/cluster/state.hpp"
#include "sim/config.hpp"

namespace sd::sim {

class World;

class PoolOperator {
 public:
  // Adds Config::pool_nodes to a configuration with pools, and removes the faults that need pools from any other.
  static Config fit(Config config);

  explicit PoolOperator(World& world);  // labels the nodes, before they start
  void poll();                          // every 20 ms or so, once the cluster is ready
  void relabel(MachineId node);         // from its next start on
  // True if the node has stopped because it is no member and its name is taken. It then gets another, as advised.
  bool renames_refused(MachineId node);
  std::string any_pool();

 private:
  std::uint32_t choose(std::size_t bound);
  std::string any_location(std::uint32_t rack);
  std::string any_domain();
  void draw_redundancy(std::uint8_t& copies, std::uint8_t& policy);
  const cluster::Vdi* any_vdi(const std::map<std::string, Vid, std::less<>>& names, const std::string& prefix);
  const cluster::State& state() const;
  void order(cluster::CommandBody command);

  void create_pool(const std::string& name, const std::string& node_class);
  void change_pool();
  void move_vdi();
  void use_own_vdi();
  void clean_up();

  World& world_;
  std::uint32_t racks_ = 0;
  std::uint32_t names_ = 0;
  bool prefers_racks_;  // most pools then survive the loss of a rack
  bool begun_ = false;
  Time next_ = 0;
};

}  // namespace sd::sim
