#include <map>
#include <string>
#include <vector>

#include "core/base/ids.hpp"
#include "core/base/node_labels.hpp"
#include "core/services/monitor/pool_status.hpp"
#include "core/services/monitor/view_json.hpp"
#include "core/services/monitor/views.hpp"
#include "core/space/fullness.hpp"

namespace sd::monitor {

namespace {

struct PoolHealth {
  std::string_view tone, text;
};

// The worst that applies.
PoolHealth pool_health(const Look& look, const PoolStatus& status) {
  const client::PoolEntry& pool = status.entry;
  const Redundancy redundancy = redundancy_of(pool.copies, pool.policy);
  if (pool.nodes.empty() && pool.provisioned == 0) return {"note", "no nodes"};
  if (status.domains_up < redundancy.data) return {"error", "too few domains"};
  if (status.space.writable == 0 && status.space.capacity > 0) return {"error", "full"};
  if (pool.degraded > 0) return {"warning", "degraded"};
  if (status.domains_up < redundancy.size()) return {"warning", "too few domains"};
  if (!look.health_known) return {"note", "unknown"};
  if (status.nodes_counted < pool.nodes.size()) return {"warning", "nodes are down"};
  if (fullness(status.space.writable, status.space.capacity, 0) != Fullness::roomy) return {"warning", "nearly full"};
  if (pool.quota != 0 && pool.provisioned >= pool.quota) return {"warning", "quota reached"};
  return {"good", "healthy"};
}

json pool_row(const Look& look, const PoolStatus& status, const PoolUsage& usage) {
  const client::PoolEntry& pool = status.entry;
  const PoolHealth health = pool_health(look, status);
  return {{"name", pool.name},
          {"class", pool.node_class},
          {"failure_domain", pool.domain},
          {"redundancy", to_string(redundancy_of(pool.copies, pool.policy))},
          {"domains", status.domains},
          {"domains_up", status.domains_up},
          {"nodes", pool.nodes.size()},
          {"nodes_counted", status.nodes_counted},
          {"quota", pool.quota},
          {"provisioned", pool.provisioned},
          {"size", if_known(status.space_known(), status.space.raw_total)},
          {"free", if_known(status.space_known(), status.space.raw_free)},
          {"writable", if_known(status.space_known(), status.space.writable)},
          {"used", usage.contains(pool.name) ? json(usage.at(pool.name)) : json()},
          {"vdis", pool.vdis},
          {"health", health.text},
          {"tone", health.tone}};
}

json domain_rows(const Look& look, const client::PoolEntry& pool) {
  std::map<std::string, std::vector<const Look::Node*>> domains;
  for (const client::PoolNode& member : pool.nodes)
    if (const Look::Node* node = look.find_node(member.id)) domains[member.domain].push_back(node);
  json rows = json::array();
  for (const auto& [domain, nodes] : domains) {
    json ids = json::array();
    for (const Look::Node* node : nodes) ids.push_back(id_text(node->entry.id));
    std::string title = domain;
    if (pool.domain == node_domain) title = nodes.front()->name();
    if (pool.domain == zone_domain && nodes.front()->default_zone) title = "auto";
    rows.push_back({{"domain", title}, {"nodes", ids}});
  }
  return rows;
}

}  // namespace

json pools_view(const Look& look) {
  if (!look.pools) return {};
  json rows = json::array();
  const PoolUsage usage = pool_usage(look);
  for (const PoolStatus& status : pool_statuses(look)) rows.push_back(pool_row(look, status, usage));
  return rows;
}

json pool_view(const Look& look, std::string_view name) {
  for (const PoolStatus& status : pool_statuses(look)) {
    if (status.entry.name != name) continue;
    json out = pool_row(look, status, pool_usage(look));
    out["members"] = domain_rows(look, status.entry);
    return out;
  }
  return {};
}

}  // namespace sd::monitor
