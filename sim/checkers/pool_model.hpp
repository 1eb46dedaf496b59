// The simulator's own record of each node's labels, each pool, and the pool of each VDI entry. It is built from the
// commands that the log has accepted, by the rules of docs/pools.md. It never reads a pool or a label from the cluster
// state, and uses neither the ring nor the pool functions of core/.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "sim/checkers/log_follower.hpp"

namespace sd::sim {

class PoolModel {
 public:
  struct Machine {
    Endpoint address{};
    std::uint32_t zone = 0;
    bool stores = false;
    NodeId id = 0;  // 0: it has never joined
    bool drained = false;
    bool in_default = true;  // while that pool has no class
    NodeLabels labels{};     // without a default name
    std::string located(const std::string& key) const;
  };
  struct Pool {
    std::string node_class{}, domain = "zone";
    Redundancy redundancy{};
    std::uint64_t quota = 0;
  };
  struct Entry {
    std::string pool;
    Redundancy redundancy;
  };

  explicit PoolModel(const World& world);
  void follow(const Transition& change);
  // `state`: the one before the change.
  void relabel(const cluster::State& state, MachineId node, const NodeLabels& given, bool is_new);

  MachineId machine_of(const cluster::Member& member) const;
  // Empty if the node is not in the pool.
  std::string domain(const std::string& pool, MachineId node) const;
  // Of these nodes, by bit, without the drained ones.
  std::size_t domains(const std::string& pool, std::uint32_t nodes = UINT32_MAX) const;
  // By the pool's default redundancy and its entries.
  std::size_t domains_needed(const std::string& pool) const;
  // Whether every entry keeps enough copies or strips without these nodes, by bit.
  bool survives(std::uint32_t nodes) const;
  std::uint64_t provisioned(const cluster::State& state, const std::string& pool) const;

  std::vector<Machine> machines;
  std::map<std::string, Pool> pools{{"default", {}}};
  std::map<Vid, Entry> entries;  // without those that are being deleted

 private:
  void follow_nodes(const Transition& change);
  void set_pool(const cluster::SetPool& set);
  void convert(const Transition& change, const cluster::AlterVdi& alter, const std::string& pool);
  Entry new_entry(const Transition& change, const cluster::Vdi& vdi) const;
  Entry in_pool(const Entry& source, const std::string& pool, std::uint8_t copies = 0, std::uint8_t policy = 0) const;
};

}  // namespace sd::sim
