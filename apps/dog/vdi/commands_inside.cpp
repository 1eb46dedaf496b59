// What is inside of disks, and what happens to them: dog vdi du, object, track, stat, clients; dog top.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <thread>

#include "apps/dog/cluster/space.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/output/table.hpp"
#include "apps/dog/security/client_keys.hpp"
#include "apps/dog/vdi/limits_text.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/base/codec.hpp"
#include "core/base/redundancy.hpp"
#include "core/base/shell_command.hpp"

namespace sd::dog {

namespace {

using client::format_size;
struct InsideArguments {
  std::string name;
  std::string second;  // in `object map NAME` and `object location NAME`
  std::uint64_t object = 0;
  bool all = false;
  unsigned interval_s = 0, count = 0;
};

// --- Objects

// The objects that exist, with their numbers in ascending order.
std::vector<std::uint64_t> objects_of(Client& client, const client::VdiEntry& vdi) {
  const std::uint64_t end = (vdi.size + limits::object_size - 1) / limits::object_size;
  std::vector<std::uint64_t> found;
  for (std::uint64_t first = 0; first < end; first += client::max_mapped_objects) {
    const auto count = static_cast<std::uint32_t>(std::min<std::uint64_t>(end - first, client::max_mapped_objects));
    const std::string bits = client.bytes(client.call_until_done(client::VdiMap{vdi.name, first, count}));
    for (std::uint64_t i = 0; i < count && i / 8 < bits.size(); ++i)
      if ((static_cast<unsigned char>(bits[i / 8]) >> (i % 8) & 1) != 0) found.push_back(first + i);
  }
  return found;
}

// `only`: no other object than this one.
void list_objects(const Options& options, Client& client, const InsideArguments& arguments,
                  std::optional<std::uint64_t> only) {
  const client::VdiEntry vdi = find_vdi(client, arguments.name);
  const std::string redundancy = to_string(redundancy_of(vdi.copies, vdi.policy));
  auto objects = objects_of(client, vdi);
  if (only) std::erase_if(objects, [&](std::uint64_t object) { return object != *only; });
  // Runs of numbers that follow each other.
  struct Run {
    std::uint64_t first = 0, count = 0;
  };
  std::vector<Run> runs;
  for (const std::uint64_t object : objects)
    if (!runs.empty() && runs.back().first + runs.back().count == object)
      ++runs.back().count;
    else
      runs.push_back({object, 1});
  if (options.json) {
    json out = {
        {"name", arguments.name}, {"redundancy", redundancy}, {"objects", objects.size()}, {"runs", json::array()}};
    for (const Run& run : runs) out["runs"].push_back({{"first", run.first}, {"count", run.count}});
    fmt::print("{}\n", out.dump(2));
    return;
  }
  using Align = Table::Align;
  Table table({{"OBJECTS"}, {"COUNT", Align::right}, {unless_plain(options, "OFFSET", "AT"), Align::right}});
  for (const Run& run : runs)
    table.add(
        {{run.count == 1 ? std::to_string(run.first) : fmt::format("{}-{}", run.first, run.first + run.count - 1)},
         {std::to_string(run.count)},
         {format_size(run.first * limits::object_size)}});
  if (!runs.empty()) fmt::print("{}", table.text());
  fmt::print("{} of {} each may hold data ({}). {}: {}\n", counted(objects.size(), "object", "objects"),
             format_size(limits::object_size), redundancy, unless_plain(options, "To locate one", "Who holds one"),
             shell_command("dog vdi track", {arguments.name, "NUMBER"}));
}

struct Tracked {
  client::ObjectPlaces places;
  std::string ancestor;  // whose object it is; empty: the disk's own
};

Tracked find_object(const Options& options, Client& client, const std::string& name, std::uint64_t object) {
  const Tracked own{client.report<client::ObjectPlaces>(client::VdiTrack{name, object}), {}};
  const Options briefly = impatient(options);
  Client asked(briefly);
  try {
    const auto tree = vdi_tree(asked);
    const auto disk = std::ranges::find(tree, name, &client::VdiTreeNode::name);
    if (disk == tree.end() || disk->parent == 0) return own;
    const auto holder = std::ranges::find(tree, sources_of(asked, name, object, 1).front(), &client::VdiTreeNode::vid);
    if (holder == tree.end() || holder == disk) return own;
    return {asked.report<client::ObjectPlaces>(client::EntryTrack{holder->vid, object}), entry_name(*holder)};
  } catch (const CommandError& error) {
    fmt::print(stderr, "warning: the object may belong to an ancestor and be stored elsewhere: {}\n",
               client::printable(error.what()));
    return own;
  }
}

void track(const Options& options, Client& client, const InsideArguments& arguments) {
  const auto [places, ancestor] = find_object(options, client, arguments.name, arguments.object);
  if (options.json) {
    json out = {{"name", arguments.name},
                {"object", arguments.object},
                {"oid", places.oid},
                {"inherited_from", ancestor.empty() ? json() : json(ancestor)},
                {"epochs", json::array()}};
    for (const auto& epoch : places.epochs)
      out["epochs"].push_back({{"epoch", epoch.epoch}, {"nodes", epoch.nodes}, {"away", epoch.away}});
    fmt::print("{}\n", out.dump(2));
    return;
  }
  Table table({{"EPOCH"}, {"NODES"}});
  for (const auto& epoch : places.epochs) {
    std::string nodes;
    for (const auto& node : epoch.nodes) {
      const bool away = std::ranges::find(epoch.away, node) != epoch.away.end();
      nodes += (nodes.empty() ? "" : ", ") + client.names().text(node) + (away ? " (down)" : "");
    }
    table.add({{std::to_string(epoch.epoch)}, {nodes.empty() ? unless_plain(options, "none", "nobody") : nodes}});
  }
  fmt::print("Object {} of VDI '{}' is {}{}\n{}", arguments.object, client::printable(arguments.name), places.oid,
             ancestor.empty() ? "" : ", inherited from " + client::printable(ancestor), table.text());
  if (places.epochs.size() > 1) fmt::print("Earlier epochs are listed because recovery has not finished since then.\n");
}

// Also as the original writes it: `object map NAME`, `object location NAME -i N`.
void show_objects(const Options& options, Client& client, InsideArguments arguments, bool indexed) {
  const std::string what = arguments.second.empty() ? "" : std::exchange(arguments.name, arguments.second);
  if (what == "map" || (what.empty() && !indexed))
    return list_objects(options, client, arguments, indexed ? std::optional(arguments.object) : std::nullopt);
  if (!indexed || (!what.empty() && what != "location"))
    throw CommandError(exit_code::usage,
                       "expected: dog vdi object [map] NAME, or dog vdi object location NAME -i OBJECT");
  track(options, client, arguments);
}

// --- Traffic

using Traffic = std::map<std::string, client::Traffic>;  // by disk, over all nodes

Traffic traffic_now(const Options& options, const client::ClusterReport& cluster) {
  Traffic sum;
  for (const auto& answer : ask_all_nodes<client::TrafficReport>(options, cluster, client::DiskTraffic{})) {
    if (!answer.report) continue;
    for (const auto& disk : answer.report->disks)
      client::Traffic::fields(sum[disk.disk], [&](auto&... to) {
        client::Traffic::fields(disk.traffic, [&](const auto&... from) { ((to += from), ...); });
      });
  }
  return sum;
}

// What came since then; all, if a node has started anew meanwhile.
client::Traffic since(const client::Traffic& now, const client::Traffic& before) {
  client::Traffic change = now;
  if (now.reads < before.reads || now.writes < before.writes) return change;
  client::Traffic::fields(change, [&](auto&... to) {
    client::Traffic::fields(before, [&](const auto&... from) { ((to -= std::min(to, from)), ...); });
  });
  return change;
}

json as_json(const std::string& disk, const client::Traffic& t, double seconds) {
  const auto mean = [](std::uint64_t sum, std::uint64_t n) { return n == 0 ? json() : json(sum / n); };
  return {{"name", disk},
          {"seconds", seconds},
          {"reads", t.reads},
          {"writes", t.writes},
          {"flushes", t.flushes},
          {"trims", t.trims},
          {"errors", t.errors},
          {"read_bytes", t.read_bytes},
          {"write_bytes", t.write_bytes},
          {"read_us", mean(t.read_us, t.reads)},
          {"write_us", mean(t.write_us, t.writes)},
          {"flush_us", mean(t.flush_us, t.flushes)}};
}

std::string rate(std::uint64_t n, double seconds) {
  return fmt::format("{:.0f}", static_cast<double>(n) / std::max(seconds, 0.001));
}
std::string latency(std::uint64_t sum_us, std::uint64_t n) {
  if (n == 0) return "-";
  const double ms = static_cast<double>(sum_us) / static_cast<double>(n) / 1000;
  return ms < 10 ? fmt::format("{:.2f} ms", ms) : fmt::format("{:.0f} ms", ms);
}

using DetailsByName = std::map<std::string, client::VdiDetailsEntry>;

// Empty if the cluster does not reply soon: traffic is also shown without a majority.
DetailsByName details_by_name(const Options& options, const client::ClusterReport& cluster) try {
  if (cluster.leader == 0) return {};
  const Options briefly = impatient(options);
  Client client(briefly);
  DetailsByName all;
  for (const client::VdiEntry& vdi : list_vdis(client).vdis) all[vdi.name] = vdi.status.details;
  return all;
} catch (const CommandError&) {
  return {};
}

std::string traffic_table(const Options& options, const std::vector<std::pair<std::string, client::Traffic>>& rows,
                          double seconds, DetailsByName details) {
  using Align = Table::Align;
  std::vector<Table::Column> columns({{"NAME"},
                                      {"READS/S", Align::right},
                                      {unless_plain(options, "READ BYTES/S", "READ/S"), Align::right},
                                      {unless_plain(options, "READ LAT", "TAKES"), Align::right},
                                      {"WRITES/S", Align::right},
                                      {unless_plain(options, "WRITE BYTES/S", "WRITTEN/S"), Align::right},
                                      {unless_plain(options, "WRITE LAT", "TAKES"), Align::right},
                                      {"FLUSHES/S", Align::right},
                                      {unless_plain(options, "FLUSH LAT", "TAKES"), Align::right},
                                      {"ERRORS", Align::right}});
  if (options.output != "plain") columns.insert(columns.end(), {{"POOL"}, {"LIMITS"}});
  Table table(columns);
  const auto bytes = [&](std::uint64_t n) {
    return format_size(static_cast<std::uint64_t>(static_cast<double>(n) / std::max(seconds, 0.001)));
  };
  for (const auto& [disk, t] : rows) {
    std::vector<Table::Cell> row({{disk},
                                  {rate(t.reads, seconds)},
                                  {bytes(t.read_bytes)},
                                  {latency(t.read_us, t.reads)},
                                  {rate(t.writes, seconds)},
                                  {bytes(t.write_bytes)},
                                  {latency(t.write_us, t.writes)},
                                  {rate(t.flushes, seconds)},
                                  {latency(t.flush_us, t.flushes)},
                                  {std::to_string(t.errors), t.errors > 0 ? Tone::bad : Tone::plain}});
    if (options.output != "plain")
      row.insert(row.end(), {text_cell(details[disk].pool), text_cell(short_limits_text(details[disk].limits))});
    table.add(std::move(row));
  }
  return table.text();
}

// Looks again and again, `count` times or until it is interrupted. `screen`: each table takes the place of the last.
void watch_traffic(const Options& options, Client& client, const InsideArguments& arguments, bool screen) {
  if (!arguments.name.empty()) find_vdi(client, arguments.name);
  Traffic before = traffic_now(options, cluster_report(client));
  auto looked = Clock::now();
  for (unsigned i = 0; arguments.count == 0 || i < arguments.count; ++i) {
    std::this_thread::sleep_for(std::chrono::seconds(std::max(arguments.interval_s, 1u)));
    const auto cluster = cluster_report(client);
    Traffic now = traffic_now(options, cluster);
    const double seconds = std::chrono::duration<double>(Clock::now() - looked).count();
    looked = Clock::now();
    std::vector<std::pair<std::string, client::Traffic>> rows;
    for (const auto& [disk, traffic] : now)
      if (arguments.name.empty() || disk == arguments.name) rows.emplace_back(disk, since(traffic, before[disk]));
    if (!arguments.name.empty() && rows.empty()) rows.emplace_back(arguments.name, client::Traffic{});
    std::ranges::stable_sort(rows, std::greater(),
                             [](const auto& row) { return row.second.reads + row.second.writes + row.second.flushes; });
    before = std::move(now);
    DetailsByName details = details_by_name(options, cluster);
    if (options.json) {
      for (const auto& [disk, traffic] : rows) {
        json out = as_json(disk, traffic, seconds);
        out["limits"] = details.contains(disk) ? limits_json(details[disk].limits) : json();
        out["pool"] = text_or_null(details[disk].pool);
        fmt::print("{}\n", out.dump());
      }
    } else {
      if (screen && isatty(STDOUT_FILENO) == 1) {
        if (rows.size() > 40) rows.resize(40);
        fmt::print("\x1b[H\x1b[2J{} of {} up, leader {}\n\n",
                   std::ranges::count_if(cluster.nodes, [](const auto& node) { return node.up; }),
                   counted(cluster.nodes.size(), "node", "nodes"), cluster.leader ? "known" : "unknown");
      }
      fmt::print("{}", traffic_table(options, rows, seconds, std::move(details)));
    }
    std::fflush(stdout);
  }
}

// Nothing if the disk's owner has no cache, or nobody has read the disk there.
std::optional<client::CacheHits> cache_hits(const Options& options, const client::ClusterReport& cluster,
                                            const std::string& disk) {
  for (const auto& answer : ask_all_nodes<client::CacheHitList>(options, cluster, client::DiskCacheHits{})) {
    if (!answer.report) continue;
    const auto at = std::ranges::find(answer.report->disks, disk, &client::CacheHits::disk);
    if (at != answer.report->disks.end() && at->read > 0) return *at;
  }
  return {};
}

// Without an interval: all since the nodes have started.
void stat(const Options& options, Client& client, const InsideArguments& arguments) {
  if (arguments.interval_s > 0) return watch_traffic(options, client, arguments, false);
  find_vdi(client, arguments.name);
  const client::ClusterReport cluster = cluster_report(client);
  const Traffic now = traffic_now(options, cluster);
  const auto cache = cache_hits(options, cluster, arguments.name);
  const auto at = now.find(arguments.name);
  const client::Traffic t = at == now.end() ? client::Traffic{} : at->second;
  if (options.json) {
    json out = as_json(arguments.name, t, 0);
    out["seconds"] = nullptr;
    out["cache_hit_bytes"] = cache ? json(cache->hit) : json();
    out["cache_missed_bytes"] = cache ? json(cache->read - cache->hit) : json();
    fmt::print("{}\n", out.dump(2));
    return;
  }
  fmt::print("Client I/O on VDI '{}' since the nodes started:\n", client::printable(arguments.name));
  fmt::print("  {}, {}, {} each\n", counted(t.reads, "read", "reads"), format_size(t.read_bytes),
             latency(t.read_us, t.reads));
  fmt::print("  {}, {}, {} each\n", counted(t.writes, "write", "writes"), format_size(t.write_bytes),
             latency(t.write_us, t.writes));
  fmt::print("  {}, {} each; {}; {}\n", counted(t.flushes, "flush", "flushes"), latency(t.flush_us, t.flushes),
             counted(t.trims, "trim", "trims"), counted(t.errors, "error", "errors"));
  if (cache)
    fmt::print("Read cache hit rate on the serving node: {} % of the last {}\n", cache->hit * 100 / cache->read,
               format_size(cache->read));
}

void clients(const Options& options, Client& client, const InsideArguments& arguments) {
  if (!arguments.name.empty()) find_vdi(client, arguments.name);
  const auto found = users_of_disks(options, client, arguments.name);
  const ClientKeys keys(options, client);
  if (options.json) {
    json out = json::array();
    for (const auto& [node, user, node_text] : found.users) {
      const auto key = keys.of({node, user});
      out.push_back({{"disk", user.disk},
                     {"address", user.address.empty() ? json() : json(user.address)},
                     {"node", node},
                     {"node_name", client.names().as_json(node)},
                     {"client", user.id},
                     {"exclusive", user.exclusive},
                     {"seconds", user.seconds},
                     {"has_key", key ? json(!key->empty()) : json()},
                     {"key", key && !key->empty() ? json(*key) : json()}});
    }
    fmt::print("{}\n", out.dump(2));
    return;
  }
  Table table({{"NAME"}, {"CLIENT"}, {"NODE"}, {"EXCLUSIVE"}, {"AGE", Table::Align::right}, {"KEY"}});
  for (const auto& [node, user, node_text] : found.users) {
    const std::string key = keys.of({node, user}).value_or("unknown");
    table.add({{user.disk},
               {user.address.empty() ? unless_plain(options, "local socket", "on the node's machine") : user.address},
               {node_text},
               {user.exclusive ? "yes" : "no"},
               {duration_text(user.seconds), Tone::plain, std::to_string(user.seconds)},
               {key.empty() ? "none" : key}});
  }
  if (found.users.empty() && options.output != "plain")
    fmt::print("No clients are connected.\n");
  else
    print(options, table);
  for (const auto& node : found.silent)
    fmt::print(stderr, "dog: node {} does not reply; its clients are unknown\n", node);
}

}  // namespace

std::string duration_text(std::uint64_t seconds) {
  if (seconds < 120) return fmt::format("{} s", seconds);
  if (seconds < 2 * 3600) return fmt::format("{} min", seconds / 60);
  if (seconds < 48 * 3600) return fmt::format("{} h", seconds / 3600);
  return fmt::format("{} days", seconds / 86400);
}

Options impatient(Options options) {
  options.timeout_s = std::min(options.timeout_s, 3);
  return options;
}

std::vector<Vid> sources_of(Client& client, const std::string& name, std::uint64_t first, std::uint32_t count) {
  const std::string bytes = client.bytes(client.call(client::VdiSources{name, first, count}));
  Reader reader(bytes);
  std::vector<Vid> sources(count);
  for (Vid& source : sources) source = reader.u32();
  return sources;
}

void add_inside_commands(CLI::App& app, const Options& options, Client& client) {
  auto* vdi = app.get_subcommand("vdi");
  auto arguments = std::make_shared<InsideArguments>();
  const auto command = [&](const char* name, const char* what, bool required = true) {
    return add_vdi_command(*vdi, name, what, arguments->name, required);
  };
  const auto interval = [&](CLI::App* sub) {
    sub->add_option("interval", arguments->interval_s, "Repeat at this interval")
        ->check(CLI::Range(1, 86400))
        ->type_name("SECONDS");
    sub->add_option("count", arguments->count, "Number of samples; default: until interrupted")->type_name("COUNT");
  };

  auto* sub = command("du", "Show the space used by VDIs", false);
  sub->footer(examples({{"dog vdi du", "allocated data, shared data, and raw space including redundancy"},
                        {"dog vdi du vm1", "one VDI"}}));
  sub->add_flag("-A,--all", arguments->all, "Include hidden VDIs, whose names begin with a dot");
  sub->callback([&options, &client, arguments] { show_space(options, client, arguments->name, arguments->all); });

  sub = command("object", "List the allocated objects of a VDI");
  sub->footer(examples({{"dog vdi object vm1", "objects are 4 MiB each, numbered from 0"},
                        {"dog vdi object map vm1", "same as above"},
                        {"dog vdi object location vm1 -i 17", "same as: dog vdi track vm1 17"}}));
  sub->add_option("vdi", arguments->second, "Name of the VDI, if the first word is map or location")->type_name("NAME");
  const CLI::Option* index =
      sub->add_option("-i,--index", arguments->object, "Show only this object")->type_name("OBJECT");
  sub->callback(
      [&options, &client, arguments, index] { show_objects(options, client, *arguments, index->count() > 0); });

  sub = command("track", "Show which nodes store an object, by epoch");
  sub->footer(examples({{"dog vdi track vm1 17", "every epoch since the last complete recovery"}}));
  sub->add_option("object,-i,--index", arguments->object, "Object number: the offset divided by 4 MiB")
      ->required()
      ->type_name("OBJECT");
  sub->callback([&options, &client, arguments] { track(options, client, *arguments); });

  sub = command("stat", "Show the I/O rates and latencies of a VDI");
  sub->footer(examples({{"dog vdi stat vm1", "totals since the nodes started"},
                        {"dog vdi stat vm1 1", "every second"},
                        {"dog vdi stat vm1 5 12", "every 5 seconds for a minute"}}));
  interval(sub);
  sub->callback([&options, &client, arguments] { stat(options, client, *arguments); });

  sub = command("clients", "List the NBD clients attached to VDIs", false);
  sub->footer(examples({{"dog vdi clients", "all VDIs"}, {"dog vdi clients vm1", "one VDI"}}));
  sub->callback([&options, &client, arguments] { clients(options, client, *arguments); });

  sub = app.add_subcommand("top", "Show the busiest VDIs, updated continuously");
  sub->footer(
      examples({{"dog top", "until interrupted"}, {"dog --json top 10 6", "six samples, one JSON line per VDI"}}));
  interval(sub);
  sub->callback([&options, &client, arguments] {
    if (arguments->interval_s == 0) arguments->interval_s = 2;
    watch_traffic(options, client, *arguments, true);
  });
}

}  // namespace sd::dog
