// A pool's quota bounds its provisioned bytes: the sum of the sizes of its VDIs. Commands are refused, writes never.
#pragma once
#include <map>
#include <string_view>

#include "core/cluster/state.hpp"

namespace sd::cluster {

using PoolBytes = std::map<PoolId, std::uint64_t>;

// S3, Swift and NFS keep their data in huge sparse VDIs, which count with Vdi::charged instead of their size.
// So do the saved and staged copies of these.
bool is_service_vdi(std::string_view name);
// What the VDI counts with under this name.
std::uint64_t counted_bytes(const Vdi& vdi, std::string_view name);

// Snapshots and the trash do not count. A VDI that is being moved counts in both pools.
PoolBytes provisioned_bytes(const State& state);

// Adds to `needed` what the VDI needs to get this size.
void add_growth(const State& state, const Vdi& vdi, std::uint64_t size, PoolBytes& needed);
Objection quota_objection(const State& state, const PoolBytes& needed);
Objection rename_quota_objection(const State& state, const Vdi& vdi, std::string_view name);
Objection growth_objection(const State& state, const Vdi& vdi, std::uint64_t size);
Objection new_vdi_objection(const State& state, std::string_view name, std::uint64_t size, PoolId pool);
Objection charge_objection(const State& state, const Vdi& vdi, const Charge& charge);
// For a move into the pool.
Objection arrival_objection(const State& state, const Vdi& vdi, PoolId pool);

}  // namespace sd::cluster
