// The settings of a VDI, as backups and saves carry them. Earlier releases ignore those that they do not know.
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
  std::uint8_t min_copies = 0;  // as cluster::Vdi::min_copies, so it fits any redundancy
  bool is_protected = false;
  friend bool operator==(const VdiSettings&, const VdiSettings&) = default;
};

// Adds a key to an object for each setting that does not have its default value.
void add_settings(nlohmann::ordered_json& out, const VdiSettings& settings);
// Nothing if one of these keys is invalid.
std::optional<VdiSettings> parse_settings(const nlohmann::json& in);

// For a snapshot, these are the settings of its VDI if that still exists.
VdiSettings settings_of(VdiClient& client, const std::string& name);
// Sets the limits and min-copies. Warns if the cluster cannot have them.
void restore_settings(const Context& context, VdiClient& client, const std::string& vdi, const VdiSettings& settings);
// A restored VDI is not protected, so that a trial restore can be deleted.
void warn_if_protected(const Context& context, const std::string& vdi, const VdiSettings& settings);

bool has_pool(VdiClient& client, const std::string& pool);
// Throws unless the pool exists.
void require_pool(VdiClient& client, const std::string& pool);
// `saved` if the cluster has such a pool; otherwise it warns and returns the default pool.
std::string pool_or_default(const Context& context, VdiClient& client, const std::string& saved);
// With the default pool, this also works on earlier releases.
void create_in_pool(VdiClient& client, const std::string& name, std::uint64_t size, const std::string& pool,
                    const RedundancyWish& redundancy);

}  // namespace sd::backup
