// dog node: who takes part, how each is, and what can be told to one.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <thread>

#include "apps/dog/cluster/health.hpp"
#include "apps/dog/cluster/pool_report.hpp"
#include "apps/dog/cluster/space.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/node/commands_sideline.hpp"
#include "apps/dog/node/safety.hpp"
#include "apps/dog/output/table.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/health/drive_findings.hpp"

namespace sd::dog {

namespace {

using client::format_size;

std::map<std::uint64_t, client::NodeReport> details_of_all(const Options& options,
                                                           const client::ClusterReport& report) {
  std::map<std::uint64_t, client::NodeReport> details;
  for (auto& answer : ask_all_nodes<client::NodeReport>(options, report, client::NodeDetail{}))
    if (answer.report) details.emplace(answer.node.id, std::move(*answer.report));
  return details;
}

// Only a node itself knows. One that does not say so at once is left out.
std::map<std::uint64_t, std::size_t> failed_disks(Options options, const client::ClusterReport& report) {
  options.timeout_s = 1;
  std::map<std::uint64_t, std::size_t> failed;
  for (const auto& [node, check] : ask_all_nodes<client::CheckReport>(options, report, client::ClusterCheck{}))
    if (check) failed[node.id] = std::ranges::count_if(check->findings, client::is_failed_drive);
  return failed;
}

struct LabelColumn {
  const char* title;
  std::string client::NodeLabelEntry::* field;
  int position;  // at which it is inserted, after those before it
};

// Only labels that some node has get a column.
std::vector<LabelColumn> label_columns(const Options& options, const NodeNames& names,
                                       const client::ClusterReport& report) {
  if (options.output == "plain") return {};
  using Labels = client::NodeLabelEntry;
  std::vector<LabelColumn> columns{
      {"LOCATION", &Labels::location, 2}, {"CLASS", &Labels::node_class, 2}, {"NAME", &Labels::name, 1}};
  std::erase_if(columns, [&](const LabelColumn& column) {
    return std::ranges::all_of(report.nodes,
                               [&](const auto& node) { return (names.of(node.id).*column.field).empty(); });
  });
  return columns;
}

void list_nodes(const Options& options, Client& client) {
  const auto report = cluster_report(client);
  auto asked = std::async(std::launch::async, slow_nodes, options, std::cref(report));
  const auto failed = failed_disks(options, report);
  if (const std::string stale = stale_members_warning(report); !stale.empty() && !options.json)
    fmt::print(stderr, "warning: {}\n", stale);
  auto slow = asked.get();
  const NodeNames& names = client.names();
  if (options.json) {
    json nodes = json::array();
    for (const auto& node : report.nodes) {
      nodes.push_back({{"id", id_text(node.id)},
                       {"address", node.address},
                       {"up", node.up},
                       {"state", state_text(node)},
                       {"leader", node.leader},
                       {"voter", node.voter},
                       {"witness", node.witness},
                       {"zone", node.zone},
                       {"vnodes", node.vnodes},
                       {"starts", node.incarnation},
                       {"draining", node.draining},
                       {"drained", node.is_retired()},
                       {"maintenance_s", node.maintenance_s},
                       {"placed", node.placed},
                       {"awaited", node.awaited},
                       {"slow", slow[node.id].slow},
                       {"flapping", slow[node.id].flapping},
                       {"sidelined", slow[node.id].sidelined},
                       {"failed_disks", failed.contains(node.id) ? json(failed.at(node.id)) : json()}});
      names.add_to(nodes.back(), node.id);
    }
    fmt::print("{}\n", nodes.dump(2));
    return;
  }
  if (report.nodes.empty()) {
    fmt::print("No node has joined yet.\n");
    return;
  }
  using Align = Table::Align;
  std::vector<Table::Column> columns{{"ID"},    {"ADDRESS"}, {"ZONE", Align::right}, {"VNODES", Align::right},
                                     {"STATE"}, {"ROLE"}};
  const bool wide = options.output == "wide";
  if (wide)
    for (const char* title : {"SIZE", "FREE", "CLIENTS", "UDP PEERS"}) columns.push_back({title, Align::right});
  const auto details = wide ? details_of_all(options, report) : std::map<std::uint64_t, client::NodeReport>{};
  const std::size_t unlabelled = columns.size();
  const auto labels = label_columns(options, names, report);
  for (const LabelColumn& label : labels) columns.insert(columns.begin() + label.position, {label.title});
  Table table(columns);
  for (const auto& node : report.nodes) {
    std::string role = node.leader ? "leader" : node.voter ? "voter" : unless_plain(options, "member", "learner");
    if (node.vnodes == 0) role += node.witness ? ", witness" : ", gateway";
    const std::size_t disks = failed.contains(node.id) ? failed.at(node.id) : 0;
    const std::string drives =
        options.output == "plain" ? counted(disks, "disk", "disks") : counted(disks, "drive", "drives");
    const std::string trouble = options.output == "plain" ? "" : slow_text(slow[node.id]);
    const std::string state = state_text(node) + trouble + (disks > 0 ? ", " + drives + " failed" : "");
    std::vector<Table::Cell> row{{id_text(node.id)},
                                 {node.address},
                                 {zone_text(node), Tone::plain, std::to_string(node.zone)},
                                 {std::to_string(node.vnodes)},
                                 {state, !node.up                                         ? Tone::bad
                                         : node.draining || disks > 0 || !trouble.empty() ? Tone::warning
                                                                                          : Tone::good},
                                 {role}};
    if (const auto at = details.find(node.id); at != details.end()) {
      row.push_back(size_cell(at->second.space_total));
      row.push_back(size_cell(at->second.space_free));
      row.push_back({std::to_string(at->second.nbd_connections)});
      row.push_back({at->second.has_data_plane ? counted(at->second.data_plane_nodes, "node", "nodes") : "-"});
    } else if (wide) {
      row.resize(unlabelled, {"-"});
    }
    for (const LabelColumn& label : labels)
      row.insert(row.begin() + label.position, text_cell(names.of(node.id).*label.field));
    table.add(std::move(row));
  }
  print(options, table);
}

json or_null(const std::string& text) { return text.empty() || text == "-" ? json() : json(text); }

json as_json(const client::NodeReport& n) {
  return {{"id", id_text(n.id)},
          {"address", or_null(n.address)},
          {"serving", n.serving},
          {"trouble", or_null(n.trouble)},
          {"open", n.open},
          {"member", n.member},
          {"has_lease", n.has_lease},
          {"leader", n.leader},
          {"leader_id", or_null(id_text(n.leader_id))},
          {"voter", n.voter},
          {"waits_for", n.waits_for},
          {"zone", n.zone},
          {"vnodes", n.vnodes},
          {"starts", n.incarnation},
          {"term", n.term},
          {"commit_index", n.commit_index},
          {"applied_index", n.applied_index},
          {"last_index", n.last_index},
          {"epoch", n.epoch},
          {"objects", n.objects},
          {"journal_used", n.journal_used},
          {"dirty_bytes", n.dirty_bytes},
          {"space_free", n.space_free},
          {"space_total", n.space_total},
          {"full", n.full},
          {"nbd_port", n.nbd_port == 0 ? json() : json(n.nbd_port)},
          {"nbd_connections", n.nbd_connections},
          {"client_connections", n.client_connections},
          {"peer_links", n.peer_links},
          {"reads", n.reads},
          {"writes", n.writes},
          {"flushes", n.flushes},
          {"read_bytes", n.read_bytes},
          {"write_bytes", n.write_bytes},
          {"buffers", n.buffers},
          {"data_plane_nodes", n.has_data_plane ? json(n.data_plane_nodes) : json()},
          {"cache_size", n.cache_size},
          {"cache_used", n.cache_used},
          {"cache_hit_bytes", n.cache_hit},
          {"cache_missed_bytes", n.cache_missed}};
}

std::string percent(std::uint64_t part, std::uint64_t whole) {
  return whole == 0 ? "0 %" : fmt::format("{} %", part * 100 / whole);
}

void info(const Options& options, Client& client, const std::string& name) {
  client::NodeReport n;
  if (name.empty()) {
    n = client.report<client::NodeReport>(client::NodeDetail{});
  } else {
    const auto report = cluster_report(client);
    Client one = client_of(options, find_node(options, client, report, name));
    n = one.report<client::NodeReport>(client::NodeDetail{});
  }
  if (options.json) {
    json out = as_json(n);
    client.names().add_to(out, n.id);
    fmt::print("{}\n", out.dump(2));
    return;
  }
  const auto line = [](std::string_view title, const std::string& value) {
    fmt::print("{:<13}{}\n", fmt::format("{}:", title), value);
  };
  line("Node", id_text(n.id));
  const auto labels = client.names().of(n.id);
  if (!labels.name.empty()) line("Name", client::printable(labels.name));
  if (!labels.node_class.empty()) line("Class", client::printable(labels.node_class));
  if (!labels.location.empty()) line("Location", client::printable(labels.location));
  if (n.address.empty())
    line("Address", "unknown: the node has not joined yet");
  else
    line("Address", fmt::format("{}, zone {}, {}", client::printable(n.address), n.zone,
                                n.vnodes == 0 ? "gateway" : fmt::format("{} vnodes", n.vnodes)));
  line("State", n.serving ? toned(Tone::good, "serving")
                          : toned(Tone::bad, "not serving" + (n.trouble.empty() ? "" : ": " + n.trouble)));
  for (const auto& address : n.waits_for) line("Waiting for", toned(Tone::warning, client.names().text(address)));
  line("Leader", n.leader      ? "this node, " + id_text(n.id)
                 : n.leader_id ? client.names().with_id(n.leader_id)
                               : toned(Tone::bad, "none"));
  line("Log", fmt::format("term {}, applied {} of {}", n.term, n.applied_index, n.last_index));
  line("Epoch", std::to_string(n.epoch));
  line("Space", n.space_total == 0 ? "unknown"
                                   : fmt::format("{} free of {}{}", format_size(n.space_free),
                                                 format_size(n.space_total), n.full ? toned(Tone::bad, ": full") : ""));
  line("Store", fmt::format("{}, journal {}, {} to write back", counted(n.objects, "object", "objects"),
                            format_size(n.journal_used), format_size(n.dirty_bytes)));
  line("Connections", fmt::format("{} NBD, {} client, {} peer", n.nbd_connections, n.client_connections, n.peer_links));
  if (n.has_data_plane)
    line("Transport", fmt::format("UDP to {}, TCP to the others", counted(n.data_plane_nodes, "node", "nodes")));
  if (n.cache_size > 0)
    line("Cache", fmt::format("{} of {} used, hit rate {}", format_size(n.cache_used), format_size(n.cache_size),
                              percent(n.cache_hit, n.cache_hit + n.cache_missed)));
  line("Served", fmt::format("{} ({}), {} ({}), {}", counted(n.reads, "read", "reads"), format_size(n.read_bytes),
                             counted(n.writes, "write", "writes"), format_size(n.write_bytes),
                             counted(n.flushes, "flush", "flushes")));
}

// What came between two looks.
void stat(const Options& options, Client& client, unsigned interval_s, unsigned count) {
  const auto cluster = cluster_report(client);
  auto before = details_of_all(options, cluster);
  auto looked = Clock::now();
  for (unsigned i = 0; count == 0 || i < count; ++i) {
    std::this_thread::sleep_for(std::chrono::seconds(interval_s));
    auto now = details_of_all(options, cluster);
    const double seconds = std::chrono::duration<double>(Clock::now() - looked).count();
    looked = Clock::now();
    const auto rate = [&](std::uint64_t to, std::uint64_t from) {
      return static_cast<std::uint64_t>(static_cast<double>(to - std::min(to, from)) / seconds);
    };
    using Align = Table::Align;
    Table table({{"NODE"},
                 {"READS/S", Align::right},
                 {"READ BYTES/S", Align::right},
                 {"WRITES/S", Align::right},
                 {"WRITE BYTES/S", Align::right},
                 {"FLUSHES/S", Align::right},
                 {"CLIENTS", Align::right},
                 {"FREE", Align::right}});
    for (const auto& [id, n] : now) {
      const client::NodeReport& old = before[id];
      if (options.json) {
        fmt::print("{}\n", json({{"address", n.address},
                                 {"name", client.names().as_json(id)},
                                 {"seconds", seconds},
                                 {"reads_per_s", rate(n.reads, old.reads)},
                                 {"read_bytes_per_s", rate(n.read_bytes, old.read_bytes)},
                                 {"writes_per_s", rate(n.writes, old.writes)},
                                 {"write_bytes_per_s", rate(n.write_bytes, old.write_bytes)},
                                 {"flushes_per_s", rate(n.flushes, old.flushes)},
                                 {"space_free", n.space_free}})
                               .dump());
        continue;
      }
      table.add({{client.names().text(id, n.address)},
                 {std::to_string(rate(n.reads, old.reads))},
                 size_cell(rate(n.read_bytes, old.read_bytes)),
                 {std::to_string(rate(n.writes, old.writes))},
                 size_cell(rate(n.write_bytes, old.write_bytes)),
                 {std::to_string(rate(n.flushes, old.flushes))},
                 {std::to_string(n.nbd_connections)},
                 size_cell(n.space_free)});
    }
    if (!options.json) print(options, table);
    std::fflush(stdout);
    before = std::move(now);
  }
}

void kill(const Options& options, Client& client, const std::string& name, bool force) {
  const auto report = cluster_report(client);
  const auto& node = find_node(options, client, report, name);
  const std::string action = "stopping " + client.names().text(node);
  // Without a majority nothing is served, and a stop cannot make that worse.
  if (report.leader != 0 && node.up)
    expect_safe(ask_safety(options, client, {client::Intent::stop, {node.id}, stop_reservation_s, force}), action,
                force);
  client_of(options, node).call(client::NodeStop{});
  if (options.json)
    fmt::print("{}\n", json({{"id", id_text(node.id)}, {"address", node.address}, {"stopping", true}}).dump(2));
  else
    fmt::print("{} is stopping, as on SIGTERM; other nodes take over its VDIs. Its service manager may restart it.\n",
               client.names().text(node));
}

void df(const Options& options, Client& client) {
  const auto report = cluster_report(client);
  const auto details = details_of_all(options, report);
  std::uint64_t size = 0, free = 0;
  client::NodeSpaces spaces;
  json nodes = json::array();
  using Align = Table::Align;
  const ClusterSpace space(options, client, report);
  std::vector<Table::Column> columns{
      {"NODE"}, {"SIZE", Align::right}, {"USED", Align::right}, {"FREE", Align::right}, {"USE", Align::right}};
  const bool with_objects = options.output != "plain";
  if (with_objects) columns.push_back({"OBJECT DATA", Align::right});
  Table table(columns);
  const auto add_row = [&](std::vector<Table::Cell> row, std::optional<std::uint64_t> stored) {
    if (with_objects) row.push_back(known_size_cell(stored));
    table.add(std::move(row));
  };
  const auto add = [&](const std::string& name, std::uint64_t total, std::uint64_t left, bool full,
                       std::optional<std::uint64_t> stored) {
    const std::uint64_t percent = total == 0 ? 0 : (total - left) / (total / 100 + 1);
    const Tone tone = full || percent >= 95 ? Tone::bad : percent >= 80 ? Tone::warning : Tone::plain;
    add_row({{name}, size_cell(total), size_cell(total - left), size_cell(left), {fmt::format("{} %", percent), tone}},
            stored);
  };
  for (const auto& node : report.nodes) {
    if (node.vnodes == 0) continue;
    const auto at = details.find(node.id);
    if (at == details.end()) {
      nodes.push_back({{"address", node.address}, {"size", nullptr}, {"free", nullptr}, {"full", nullptr}});
      space.describe(nodes.back(), node.id);
      client.names().add_to(nodes.back(), node.id);
      add_row({{client.names().text(node)},
               {"-"},
               {"-"},
               {"-"},
               {node.up ? unless_plain(options, "no reply", "does not answer") : "down", Tone::bad}},
              std::nullopt);
      continue;
    }
    const auto& n = at->second;
    const std::uint64_t left = std::min(n.space_free, n.space_total);
    size += n.space_total;
    free += left;
    nodes.push_back({{"address", node.address}, {"size", n.space_total}, {"free", left}, {"full", n.full}});
    spaces[node.id] = client::node_space(n);
    space.describe(nodes.back(), node.id);
    client.names().add_to(nodes.back(), node.id);
    add(client.names().text(node), n.space_total, left, n.full, space.stored_on(node.id));
  }
  const auto pools = report.formatted ? pool_figures(client, spaces, space) : std::vector<PoolFigures>();
  if (options.json) {
    json out = {{"size", size},
                {"free", free},
                {"writable", report.formatted ? json(pools.front().space.writable) : json()},
                {"provisioned", report.vdi_bytes}};
    space.describe(out);
    out["nodes"] = nodes;
    out["pools"] = pools_json(pools);
    fmt::print("{}\n", out.dump(2));
    return;
  }
  if (report.nodes.size() > 1) add("all", size, free, false, space.stored());
  print(options, table);
  if (options.output == "plain" || !report.formatted) return;
  fmt::print("\n");
  print_pools(options, pools);
  fmt::print("\n");
  if (pools.size() == 1 && report.leader != 0)
    fmt::print("Clients can write about {} more with {} before the first node is full.\n",
               format_size(pools.front().space.writable), to_string(usual_redundancy(pools.front().pool)));
  space.print_summary(client, report.vdi_bytes);
}

}  // namespace

// "down" is a node in its grace time: its share of the data is kept for it. "out": others have taken its share.
std::string state_text(const client::NodeEntry& node) {
  std::string text = node.up ? "up" : node.placed ? "down (grace)" : "down (out)";
  if (node.draining) text += node.is_retired() ? ", drained" : ", draining";
  if (node.maintenance_s > 0) text += ", maintenance";
  if (node.lacks_drives) text += ", no drive";
  if (node.awaited) text += ", awaited";
  return text;
}

// Who is given no zone has one that is made of the address, which says nothing to people.
std::string zone_text(const client::NodeEntry& node) {
  const auto endpoint = runtime::parse_address(node.address, {});
  return endpoint && runtime::default_zone(*endpoint) == node.zone ? "auto" : std::to_string(node.zone);
}

void add_node_commands(CLI::App& app, const Options& options, Client& client) {
  auto* node = app.add_subcommand("node", "Manage nodes")->require_subcommand(1);
  auto* cluster = app.get_subcommand("cluster");
  auto name = std::make_shared<std::string>();
  auto number = std::make_shared<unsigned>(0), count = std::make_shared<unsigned>(0);
  const auto named = [&](CLI::App* sub, bool required = true) {
    sub->add_option("NODE", *name, "Node name, address, ID or ID prefix")->required(required);
  };

  auto* sub = node->add_subcommand("list", "List all nodes")->alias("ls");
  sub->footer(
      examples({{"dog node list", "name, location, state and role"},
                {"dog -o wide node list", "also capacity and client count"},
                {"dog --json node list | jq -r '.[] | select(.up | not) | .address'", "the nodes that are down"}}));
  sub->callback([&] { list_nodes(options, client); });

  sub = node->add_subcommand("info", "Show details of a node");
  sub->footer(examples({{"dog node info 10.0.0.2", "state, space, log, connections and counters"},
                        {"dog node info", "the contacted node"}}));
  named(sub, false);
  sub->callback([&options, &client, name] { info(options, client, *name); });

  sub = node->add_subcommand("stat", "Show the client I/O rates of each node");
  sub->footer(examples(
      {{"dog node stat", "one sample of one second"}, {"dog node stat 5", "every 5 seconds until interrupted"}}));
  sub->add_option("interval", *number, "Seconds between samples")->check(CLI::Range(1, 86400))->type_name("SECONDS");
  sub->add_option("count", *count, "Number of samples; default: until interrupted")->type_name("COUNT");
  sub->callback(
      [&options, &client, number, count] { stat(options, client, std::max(*number, 1u), *number == 0 ? 1 : *count); });

  sub = node->add_subcommand("kill", "Stop a node cleanly, if that is safe")->alias("stop");
  sub->footer(examples({{"dog node kill 10.0.0.4", "like SIGTERM, but refused if guests would have to wait"}}));
  named(sub);
  const auto force = std::make_shared<bool>(false);
  add_force_flag(sub, *force);
  sub->callback([&options, &client, name, force] { kill(options, client, *name, *force); });

  sub = cluster->add_subcommand("df", "Show the capacity and free space of the nodes and pools");
  sub->footer(examples({{"dog cluster df", "also estimates how much clients can still write"}}));
  add_pool_option(sub, *name, "Show only this pool, as `dog pool info` does");
  sub->callback([&options, &client, name] { name->empty() ? df(options, client) : show_pool(options, client, *name); });
}

}  // namespace sd::dog
