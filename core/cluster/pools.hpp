// Pools, and the commands that make and use them: docs/design/pools.md. From pools_level on; below it there is only
// the default pool.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "core/cluster/objection.hpp"
#include "core/cluster/records.hpp"

namespace sd::cluster {

class State;

inline constexpr std::string_view default_pool_name = "default";

struct Pool {
  PoolId id = default_pool;
  std::string name{default_pool_name};
  // A class or any_class. Empty only in the default pool: see Member::outside_default.
  std::string node_class = {};
  std::string domain{zone_domain};  // or node_domain, or a key of the nodes' locations
  // For new VDIs; see default_redundancy. Those of the default pool are State::copies and State::policy.
  std::uint8_t copies = 0, policy = 0;
  std::uint64_t quota = 0;      // bytes, see quota.hpp; 0: none
  bool durable_writes = false;  // of all its VDIs: see has_durable_writes
  std::uint8_t copy_limit = 0;  // see copy_limit.hpp; 0: none
  friend bool operator==(const Pool&, const Pool&) = default;
  static void fields(auto& p, auto& f) {
    f(p.id, p.copies, p.policy, p.quota);
    f.text(p.name, max_label);
    f.text(p.node_class, max_label);
    f.text(p.domain, max_label);
  }
  static void tagged_fields(auto& p, auto& f) { f.at(60)(p.durable_writes, p.copy_limit); }
};

// What is empty or 0 stays as it is. A new pool then takes any class, and the default pool's domain and redundancy.
struct SetPool {
  static constexpr std::uint64_t no_quota = UINT64_MAX;
  std::string name;
  bool create = false;
  std::string node_class = {}, domain = {};
  std::uint8_t copies = 0, policy = 0;
  std::uint64_t quota = 0;
  std::optional<bool> durable_writes = {};
  static void fields(auto& c, auto& f) {
    f(c.create, c.copies, c.policy, c.quota);
    f.text(c.name, max_label);
    f.text(c.node_class, max_label);
    f.text(c.domain, max_label);
  }
  static void tagged_fields(auto& c, auto& f) { f.at(8)(c.durable_writes); }
};

struct DeletePool {
  std::string name;
  static void fields(auto& c, auto& f) { f.text(c.name, max_label); }
};

Objection objection(const State& state, const SetPool& set);
Objection objection(const State& state, const DeletePool& remove);
// Whether stored objects would get other nodes. The command must meet no objection.
bool moves_data(const State& state, const SetPool& set);

const Pool* find_pool(const State& state, std::string_view name);
Objection no_such_pool(const State& state, std::string_view name);
Redundancy default_redundancy(const State& state, const Pool& pool);
// The nearest other pool in which an ancestor may hold data of this VDI; null if there is none.
const Pool* shared_pool(const State& state, const Vdi& vdi);

// For a format: leaves only the default pool, with all nodes. Every VDI must be deleted.
void reset_pools(State& state, std::uint64_t index);
bool pools_are_consistent(const State& state);

}  // namespace sd::cluster
