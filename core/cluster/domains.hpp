// Which nodes a pool has, and in which failure domains they are.
#pragma once
#include <functional>
#include <map>
#include <string>

#include "core/cluster/state.hpp"

namespace sd::cluster {

using Members = std::map<NodeId, Member>;

inline bool is_kept(const Member& member) { return member.up && !member.draining; }
// Up or down, it is meant to store data: it is neither being drained nor replaced.
bool is_storage_node(const State& state, const Member& member);

// The default pool as a format leaves it.
inline Pool all_nodes_by_zone() { return {.node_class = std::string(any_class)}; }

// --- By the labels that nodes have now

bool has_class_of(const Pool& pool, const Member& member);  // false for gateways and witnesses
// The member's failure domain, such as "r1". Empty if it is not in the pool.
std::string domain_of(const Pool& pool, const Member& member);
inline bool is_in_pool(const Pool& pool, const Member& member) { return !domain_of(pool, member).empty(); }
// It would be in the pool if its location had the pool's key.
inline bool lacks_domain(const Pool& pool, const Member& member) {
  return has_class_of(pool, member) && !is_in_pool(pool, member);
}
std::size_t count_domains(const Members& members, const Pool& pool, const std::function<bool(const Member&)>& counts);

// Numbers domains from 1, in the order in which they are first seen. The empty name is 0.
class DomainNumbers {
 public:
  std::uint16_t operator()(const std::string& name) {
    return numbers_.try_emplace(name, static_cast<std::uint16_t>(numbers_.size())).first->second;
  }

 private:
  std::map<std::string, std::uint16_t> numbers_{{"", 0}};
};

// The pool's entry with the most copies or strips; null if it has none.
const Vdi* widest_entry(const State& state, PoolId pool);
// For its VDIs and its default redundancy.
std::size_t domains_needed(const State& state, const Pool& pool);

// Existing data may be sent to a pool only while all these copies or strips have a running node.
Objection outage_objection(const State& state, const Pool& pool, std::size_t copies);

// The domains over which voters are spread, so that losing one leaves a majority: of the location keys that pools use,
// the one with the fewest values, but at least three; or the zones, if these are coarser still.
// Empty without such a key.
std::map<NodeId, std::uint32_t> voter_domains(const State& state);

// --- In an epoch

PoolLayout layout_of(const State& state, const Pool& pool, const EpochRecord& epoch);
std::map<PoolId, PoolLayout> layouts_of(const State& state, const EpochRecord& epoch);
// The epoch as the pool sees it: only its members, with their failure domain as RingMember::zone, and the log index of
// its period.
EpochRecord pool_view(const EpochRecord& epoch, PoolId pool);

// --- For messages

std::string domains_text(const Pool& pool, std::size_t count);  // "1 zone", "3 racks"
std::string how_to_add_domain(const Pool& pool);                // "add a storage node in a new rack"
// " in pool 'fast'"; empty while the default pool is the only one.
std::string in_pool_text(const State& state, const Pool& pool);

}  // namespace sd::cluster
