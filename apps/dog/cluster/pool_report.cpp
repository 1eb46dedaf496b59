#include "apps/dog/cluster/pool_report.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "core/api/size_text.hpp"
#include "core/base/node_labels.hpp"

namespace sd::dog {

namespace {

std::size_t pool_nodes_up(const client::PoolEntry& pool) {
  return static_cast<std::size_t>(std::ranges::count_if(pool.nodes, &client::PoolNode::up));
}

json pool_json(const PoolFigures& figures) {
  const auto& [pool, space, used] = figures;
  json out = pool_settings_json(pool);
  out.update({{"provisioned", pool.provisioned},
              {"vdis", pool.vdis},
              {"nodes", pool.nodes.size()},
              {"nodes_up", pool_nodes_up(pool)},
              {"domains_up", domains_up(pool)},
              {"size", space.raw_total},
              {"free", space.raw_free},
              {"writable", space.writable}});
  add_used(out, used);
  out["used_on_nodes"] = used.complete ? json(used.stored) : json();
  return out;
}

client::ClusterReport formatted_cluster(Client& client) {
  auto cluster = cluster_report(client);
  if (!cluster.formatted)
    throw CommandError(exit_code::unformatted, "the cluster is not formatted; run `dog cluster format`");
  return cluster;
}

void print_pool_summary(const PoolFigures& figures) {
  using client::format_size;
  const auto& [pool, space, used] = figures;
  const auto line = [](std::string_view title, const std::string& value, Tone tone = Tone::plain) {
    fmt::print("{:<16}{}\n", title, toned(tone, value));
  };
  line("Name:", pool.name);
  line("Class:", pool.node_class.empty() ? "not set" : pool.node_class);
  line("Failure domain:", fmt::format("{} ({} up)", pool.domain, domains_up(pool)));
  line("Redundancy:", to_string(usual_redundancy(pool)) + " for new VDIs");
  line("VDIs:", fmt::format("{} ({} provisioned)", pool.vdis, format_size(pool.provisioned)));
  line("Quota:", pool.quota == 0 ? "none"
                                 : fmt::format("{}, {} left", format_size(pool.quota),
                                               format_size(pool.quota - std::min(pool.quota, pool.provisioned))));
  line("Durable writes:", pool.durable_writes ? "on" : "off");
  line("Used:", used_text(used));
  line("Writable:", fmt::format("about {}; the nodes have {} free of {}", format_size(space.writable),
                                format_size(space.raw_free), format_size(space.raw_total)));
  if (pool.degraded > 0)
    line("Degraded:",
         fmt::format("{}; see `dog cluster check --pool {}`",
                     counted(pool.degraded, "VDI or snapshot", "VDIs or snapshots"), pool.name),
         Tone::warning);
  fmt::print("\n");
}

}  // namespace

std::vector<PoolFigures> pool_figures(Client& client, const client::NodeSpaces& nodes, const ClusterSpace& space) {
  std::vector<PoolFigures> all;
  for (const client::PoolEntry& pool : pools_of(client))
    all.push_back({pool, client::pool_space(pool, nodes, usual_redundancy(pool)), space.used()});
  if (all.size() == 1) return all;
  for (PoolFigures& figures : all) figures.used = space.used_in(figures.pool);
  return all;
}

json pool_settings_json(const client::PoolEntry& pool) {
  return {{"name", pool.name},
          {"class", text_or_null(pool.node_class)},
          {"failure_domain", pool.domain},
          {"copies", pool.copies},
          {"policy", policy_json(pool.policy)},
          {"quota", pool.quota == 0 ? json() : json(pool.quota)},
          {"durable_writes", pool.durable_writes}};
}

json pools_json(const std::vector<PoolFigures>& pools) {
  json out = json::array();
  for (const PoolFigures& figures : pools) out.push_back(pool_json(figures));
  return out;
}

void print_pools(const Options& options, const std::vector<PoolFigures>& pools) {
  std::vector<Table::Column> columns{{"POOL"}, {"CLASS"}, {"DOMAIN"}, {"REDUNDANCY"}};
  for (const char* title : {"NODES UP", "VDIS", "PROVISIONED", "QUOTA", "USED", "WRITABLE"})
    columns.push_back({title, Table::Align::right});
  const bool any_durable = options.output != "plain" &&
                           std::ranges::any_of(pools, [](const auto& each) { return each.pool.durable_writes; });
  if (any_durable) columns.push_back({"DURABLE WRITES"});
  Table table(columns);
  std::set<NodeId> seen;
  bool shared = false;
  for (const auto& [pool, space, used] : pools) {
    for (const client::PoolNode& node : pool.nodes) shared |= !seen.insert(node.id).second;
    const std::size_t up = pool_nodes_up(pool);
    std::vector<Table::Cell> row{
        {pool.name},
        text_cell(pool.node_class),
        {pool.domain},
        {to_string(usual_redundancy(pool))},
        {fmt::format("{}/{}", up, pool.nodes.size()), up < pool.nodes.size() ? Tone::bad : Tone::plain},
        {std::to_string(pool.vdis)},
        size_cell(pool.provisioned),
        pool.quota == 0 ? Table::Cell{"-"} : size_cell(pool.quota),
        used_cell(used),
        size_cell(space.writable)};
    if (any_durable) row.push_back({pool.durable_writes ? "on" : "off"});
    table.add(std::move(row));
  }
  print(options, table);
  if (shared && options.output != "plain") fmt::print("Pools that share nodes also share their writable space.\n");
}

void list_pools(const Options& options, Client& client) {
  const auto cluster = formatted_cluster(client);
  const auto pools = pool_figures(client, node_spaces(options, cluster), ClusterSpace(options, client, cluster));
  if (options.json) return fmt::print("{}\n", pools_json(pools).dump(2));
  print_pools(options, pools);
}

void show_pool(const Options& options, Client& client, const std::string& name) {
  const auto cluster = formatted_cluster(client);
  const auto pool = pool_named(client, name);
  const auto spaces = node_spaces(options, cluster);
  const PoolFigures figures{pool, client::pool_space(pool, spaces, usual_redundancy(pool)),
                            ClusterSpace(options, client, cluster).used_in(pool)};
  json out = pool_json(figures);
  out["members"] = json::array();
  using Align = Table::Align;
  Table table(
      {{"NODE"}, {"DOMAIN"}, {"STATE"}, {"VNODES", Align::right}, {"SIZE", Align::right}, {"FREE", Align::right}});
  for (const client::NodeEntry& node : cluster.nodes) {
    const auto member = std::ranges::find(pool.nodes, node.id, &client::PoolNode::id);
    if (member == pool.nodes.end()) continue;
    out["members"].push_back({{"id", id_text(node.id)},
                              {"name", client.names().as_json(node)},
                              {"address", node.address},
                              {"domain", member->domain},
                              {"up", node.up}});
    const bool replied = spaces.contains(node.id);
    table.add({{client.names().text(node)},
               {pool.domain == zone_domain ? zone_text(node) : member->domain, Tone::plain, member->domain},
               {state_text(node), node.up ? Tone::good : Tone::bad},
               {std::to_string(node.vnodes)},
               replied ? size_cell(spaces.at(node.id).total) : Table::Cell{"-"},
               replied ? size_cell(spaces.at(node.id).free) : Table::Cell{"-"}});
  }
  if (options.json) return fmt::print("{}\n", out.dump(2));
  print_pool_summary(figures);
  print(options, table);
}

}  // namespace sd::dog
