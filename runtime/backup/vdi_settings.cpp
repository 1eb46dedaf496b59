#include "runtime/backup/vdi_settings.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <nlohmann/json.hpp>

#include "core/api/printable_text.hpp"
#include "core/base/node_labels.hpp"
#include "core/base/shell_command.hpp"
#include "core/cluster/min_copies.hpp"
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

// During a conversion, the new one.
Redundancy final_redundancy(VdiClient& client, const std::string& name) {
  const client::VdiEntry vdi = find_vdi(client, name);
  const std::uint8_t policy = vdi.next_copies != 0 ? vdi.next_policy : vdi.policy;
  if (policy != 0) return Redundancy::of_policy(policy);
  return Redundancy::copies(vdi.next_copies != 0 ? vdi.next_copies : vdi.copies);
}

std::uint8_t own_min_copies(VdiClient& client, const std::string& name) try {
  const auto floor = client.report_until_done<client::MinCopiesReport>(client::GetMinCopies{name});
  return floor.own ? static_cast<std::uint8_t>(floor.replicas - final_redundancy(client, name).data + 1) : 0;
} catch (const CommandError& error) {
  if (error.code == exit_code::system || error.code == exit_code::not_now) throw;
  return 0;  // the VDI is gone, or release 0.2.0 does not tell a client key
}
}  // namespace

void add_settings(nlohmann::ordered_json& out, const VdiSettings& settings) {
  if (settings.pool != cluster::default_pool_name) out["pool"] = settings.pool;
  each_saved_limit(settings.limits, [&](const char* key, std::uint64_t value) {
    if (value != 0) out["limits"][key] = value;
  });
  if (settings.min_copies != 0) out["min_copies"] = settings.min_copies;
  if (settings.is_protected) out["protected"] = true;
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
  const nlohmann::json floor = in.value("min_copies", nlohmann::json(0u));
  if (!valid || !floor.is_number_unsigned() || floor.get<std::uint64_t>() > limits::max_copies) return std::nullopt;
  floor.get_to(settings.min_copies);
  settings.is_protected = in.contains("protected");
  return settings;
}

VdiSettings settings_of(VdiClient& client, const std::string& name) try {
  for (const std::string& each : {name.substr(0, name.find('@')), name})
    if (const auto page = client.report_until_done<client::VdiDetailsPage>(client::VdiDetails{each});
        !page.entries.empty())
      return {page.entries.front().pool, page.entries.front().limits, own_min_copies(client, each),
              page.entries.front().is_protected};
  return {};
} catch (const NotSupported&) {
  return {};
}

void restore_settings(const Context& context, VdiClient& client, const std::string& vdi,
                      const VdiSettings& settings) try {
  if (settings.limits != cluster::IoLimits{}) client.call_until_done(client::VdiSet{vdi, {.limits = settings.limits}});
  if (settings.min_copies == 0) return;
  const auto spare = static_cast<std::uint8_t>(settings.min_copies - 1);
  client.call_until_done(client::SetMinCopies{vdi, cluster::min_replicas(final_redundancy(client, vdi), spare)});
} catch (const NotSupported& error) {
  context.warn(fmt::format("min-copies and the I/O limits were not restored: {}", error.what()));
}

void warn_if_protected(const Context& context, const std::string& vdi, const VdiSettings& settings) {
  if (settings.is_protected)
    context.warn(fmt::format("the original of '{}' was protected. To protect it too: {}", client::printable(vdi),
                             shell_command("dog vdi protect", {vdi})));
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
