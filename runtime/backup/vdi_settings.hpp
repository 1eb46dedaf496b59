// The pool and the I/O limits of a VDI, as backups and saves carry them. Earlier releases ignore both.
#pragma once
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>

#include "core/cluster/io_limits.hpp"

namespace sd::backup {

class VdiClient;
struct Context;
struct RedundancyWish;

struct VdiSettings {
  std::string pool = "default";
  cluster::IoLimits limits{};
  friend bool operator==(const VdiSettings&, const VdiSettings&) = default;
};

// Adds the keys "pool" and "limits" to an object, unless they have their default values.
void add_settings(nlohmann::ordered_json& out, const VdiSettings& settings);
// Nothing if one of these keys is invalid.
std::optional<VdiSettings> parse_settings(const nlohmann::json& in);

// For a snapshot, these are the settings of its VDI if that still exists.
VdiSettings settings_of(VdiClient& client, const std::string& name);
// Warns if the cluster cannot have these limits.
void restore_limits(const Context& context, VdiClient& client, const std::string& vdi, const cluster::IoLimits& limits);

bool has_pool(VdiClient& client, const std::string& pool);
// Throws unless the pool exists.
void require_pool(VdiClient& client, const std::string& pool);
// `saved` if the cluster has such a pool; otherwise it warns and returns the default pool.
std::string pool_or_default(const Context& context, VdiClient& client, const std::string& saved);
// With the default pool, this also works on earlier releases.
void create_in_pool(VdiClient& client, const std::string& name, std::uint64_t size, const std::string& pool,
                    const RedundancyWish& redundancy);

}  // namespace sd::backup
