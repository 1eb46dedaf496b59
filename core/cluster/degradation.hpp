// Which VDIs have fewer copies or strips than requested, and why. Every message that states a cause takes it from here.
//
// A clean epoch does not mean full redundancy: recovery also ends when the ring has too few zones, and while a node
// that is down keeps its place on the ring. So the number of copies is derived from the ring.
//
// The cluster state does not say which objects exist. A count is therefore that of the worst-placed object that a VDI
// could have: exact if the VDI needs every zone, otherwise a lower bound.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/cluster/state.hpp"

namespace sd::cluster {

struct Shortfall {
  Redundancy wanted;           // of the data that is worst off, which may be shared with a snapshot
  std::uint8_t available = 0;  // of wanted.size()
  PoolId pool = default_pool;  // of that data
  friend bool operator==(const Shortfall&, const Shortfall&) = default;
};
// "2 of 3 copies", "5 of 6 strips".
std::string to_string(const Shortfall& shortfall);

enum class Horizon : std::uint8_t {
  after_recovery,  // what the current ring allows
  now,             // also counts the copies that recovery may not have restored yet
};
// Says whether a VDI or snapshot is degraded. The data of its ancestors and of a conversion in progress counts as its
// own. A finder visits each ancestor once. It is empty if no entry can be degraded.
using ShortfallFinder = std::function<std::optional<Shortfall>(const Vdi&)>;
ShortfallFinder shortfall_finder(const State& state, Horizon horizon);
// Those from `first` on, at most `most` of them.
std::map<Vid, Shortfall> degraded_vdis(const State& state, Horizon horizon, Vid first = 0, std::size_t most = SIZE_MAX);

// Failure domains with a storage node that is running and is not being drained.
std::size_t usable_zones(const State& state, const Pool& pool);

struct Cause {
  enum class Kind : std::uint8_t {
    shared_zone,
    too_few_nodes,
    nodes_down,
    out_of_write_path,
    storage_lost,
    recovery_off,
    recovering
  };
  Kind kind{};
  std::string text;    // a clause, without capital or full stop
  std::string remedy;  // likewise; may be empty
};
// Why objects with this redundancy can lack copies, the most lasting cause first; empty if they cannot. A lack of free
// space is not in the cluster state: see client::join_findings.
std::vector<Cause> causes_of_degradation(const State& state, const Pool& pool, Redundancy wanted, Horizon horizon);
// The causes and then their remedies, in at most 2,500 bytes.
std::string explain(const std::vector<Cause>& causes);

// Why an operation on the objects of a VDI has ended with Status::unavailable.
std::string why_unavailable(const State& state, const Vdi& vdi);

}  // namespace sd::cluster
