#include "runtime/backup/vdi_settings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <nlohmann/json.hpp>

#include "core/api/printable_text.hpp"
#include "core/base/node_labels.hpp"
#include "core/cluster/pools.hpp"
#include "runtime/backup/context.hpp"

namespace sd::backup {

namespace {
void each_saved_limit(auto& limits, const auto& visit) {
  visit("iops", limits.iops);
  visit("bandwidth", limits.bandwidth);
  visit("burst_iops", limits.burst_iops);
  visit("burst_bandwidth", limits.burst_bandwidth);
  visit("burst_s", limits.burst_s);
}
}  // namespace

void add_settings(nlohmann::ordered_json& out, const VdiSettings& settings) {
  if (settings.pool != cluster::default_pool_name) out["pool"] = settings.pool;
  each_saved_limit(settings.limits, [&](const char* key, std::uint64_t value) {
    if (value != 0) out["limits"][key] = value;
  });
}

std::optional<VdiSettings> parse_settings(const nlohmann::json& in) {
  VdiSettings settings;
  if (in.contains("pool")) settings.pool = in["pool"].is_string() ? in["pool"].get<std::string>() : "";
  const nlohmann::json saved = in.value("limits", nlohmann::json::object());
  bool valid = saved.is_object() && word_problem("a pool name", settings.pool).empty();
  each_saved_limit(settings.limits, [&]<typename Number>(const char* key, Number& value) {
    if (!valid || !saved.contains(key)) return;
    const nlohmann::json& number = saved[key];
    valid = number.is_number_unsigned() && number.get<std::uint64_t>() <= std::numeric_limits<Number>::max();
    if (valid) number.get_to(value);
  });
  return valid ? std::optional(settings) : std::nullopt;
}

VdiSettings settings_of(VdiClient& client, const std::string& name) try {
  for (const std::string& each : {name.substr(0, name.find('@')), name})
    if (const auto page = client.report_until_done<client::VdiDetailsPage>(client::VdiDetails{each});
        !page.entries.empty())
      return {page.entries.front().pool, page.entries.front().limits};
  return {};
} catch (const NotSupported&) {
  return {};
}

void restore_limits(const Context& context, VdiClient& client, const std::string& vdi,
                    const cluster::IoLimits& limits) try {
  if (limits != cluster::IoLimits{}) client.call_until_done(client::VdiSet{vdi, {.limits = limits}});
} catch (const NotSupported& error) {
  context.warn(fmt::format("the I/O limits were not restored: {}", error.what()));
}

bool has_pool(VdiClient& client, const std::string& pool) try {
  return pool == cluster::default_pool_name ||
         std::ranges::count(client.report_until_done<client::PoolReport>(client::PoolList{}).pools, pool,
                            &client::PoolEntry::name) > 0;
} catch (const NotSupported&) {
  return false;
}

void require_pool(VdiClient& client, const std::string& pool) {
  if (!has_pool(client, pool))
    throw CommandError(exit_code::missing,
                       fmt::format("the pool '{}' does not exist; see `dog pool list` and `dog pool create`",
                                   client::printable(pool)));
}

std::string pool_or_default(const Context& context, VdiClient& client, const std::string& saved) {
  if (has_pool(client, saved)) return saved;
  context.warn(fmt::format("this cluster has no pool '{}', so the default pool is used instead", saved));
  return std::string(cluster::default_pool_name);
}

void create_in_pool(VdiClient& client, const std::string& name, std::uint64_t size, const std::string& pool,
                    const RedundancyWish& redundancy) {
  if (pool == cluster::default_pool_name)
    client.call(client::VdiCreate{name, size, redundancy.copies, redundancy.policy});
  else
    client.call(client::VdiCreate{name, size, redundancy.copies, redundancy.policy, pool});
}

}  // namespace sd::backup
