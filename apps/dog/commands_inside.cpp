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

#include "apps/dog/commands.hpp"
#include "apps/dog/table.hpp"
#include "core/base/redundancy.hpp"
#include "core/client/printable_text.hpp"
#include "core/client/size_text.hpp"

namespace sd::dog {

namespace {

using client::format_size;
struct InsideArguments {
  std::string name;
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

void list_objects(const Options& options, Client& client, const InsideArguments& arguments) {
  const auto objects = objects_of(client, find_vdi(client, arguments.name));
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
    json out = {{"name", arguments.name}, {"objects", objects.size()}, {"runs", json::array()}};
    for (const Run& run : runs) out["runs"].push_back({{"first", run.first}, {"count", run.count}});
    fmt::print("{}\n", out.dump(2));
    return;
  }
  using Align = Table::Align;
  Table table({{"OBJECTS"}, {"COUNT", Align::right}, {"AT", Align::right}});
  for (const Run& run : runs)
    table.add(
        {{run.count == 1 ? std::to_string(run.first) : fmt::format("{}-{}", run.first, run.first + run.count - 1)},
         {std::to_string(run.count)},
         {format_size(run.first * limits::object_size)}});
  if (!runs.empty()) fmt::print("{}", table.text());
  fmt::print("{} of {} each may hold data. Who holds one: dog vdi track {} NUMBER\n",
             counted(objects.size(), "object", "objects"), format_size(limits::object_size),
             client::printable(arguments.name));
}

void track(const Options& options, Client& client, const InsideArguments& arguments) {
  const auto places = client.report<client::ObjectPlaces>(client::VdiTrack{arguments.name, arguments.object});
  if (options.json) {
    json out = {{"name", arguments.name}, {"object", arguments.object}, {"oid", places.oid}, {"epochs", json::array()}};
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
      nodes += (nodes.empty() ? "" : ", ") + node + (away ? " (down)" : "");
    }
    table.add({{std::to_string(epoch.epoch)}, {nodes.empty() ? "nobody" : nodes}});
  }
  fmt::print("Object {} of VDI '{}' is {}\n{}", arguments.object, client::printable(arguments.name), places.oid,
             table.text());
  if (places.epochs.size() > 1)
    fmt::print("The earlier epochs still matter: not every object has all its copies since then.\n");
}

// --- Space

void usage(const Options& options, Client& client, const InsideArguments& arguments) {
  auto vdis = arguments.name.empty() ? all_vdis(client, arguments.all)
                                     : std::vector<client::VdiEntry>{find_vdi(client, arguments.name)};
  const auto used = used_space(options, client);
  json out = json::array();
  using Align = Table::Align;
  Table table({{"NAME"}, {"SIZE", Align::right}, {"USED", Align::right}, {"ON NODES", Align::right}});
  std::uint64_t size = 0, data = 0, raw = 0;
  for (const auto& vdi : vdis) {
    const UsedSpace space = used.of(vdi);
    size += vdi.size;
    data += space.data;
    raw += space.raw;
    out.push_back({{"name", vdi.name}, {"size", vdi.size}, {"used", space.data}, {"used_on_nodes", space.raw}});
    table.add({{vdi.name}, {format_size(vdi.size)}, {format_size(space.data)}, {format_size(space.raw)}});
  }
  if (options.json) {
    fmt::print("{}\n", out.dump(2));
    return;
  }
  if (vdis.size() > 1) table.add({{"all"}, {format_size(size)}, {format_size(data)}, {format_size(raw)}});
  fmt::print("{}", table.text());
  for (const auto& node : used.silent)
    fmt::print(stderr, "dog: node {} does not answer; its part is not counted\n", node);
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

std::string traffic_table(const std::vector<std::pair<std::string, client::Traffic>>& rows, double seconds) {
  using Align = Table::Align;
  Table table({{"NAME"},
               {"READS/S", Align::right},
               {"READ/S", Align::right},
               {"TAKES", Align::right},
               {"WRITES/S", Align::right},
               {"WRITTEN/S", Align::right},
               {"TAKES", Align::right},
               {"FLUSHES/S", Align::right},
               {"TAKES", Align::right},
               {"ERRORS", Align::right}});
  const auto bytes = [&](std::uint64_t n) {
    return format_size(static_cast<std::uint64_t>(static_cast<double>(n) / std::max(seconds, 0.001)));
  };
  for (const auto& [disk, t] : rows)
    table.add({{disk},
               {rate(t.reads, seconds)},
               {bytes(t.read_bytes)},
               {latency(t.read_us, t.reads)},
               {rate(t.writes, seconds)},
               {bytes(t.write_bytes)},
               {latency(t.write_us, t.writes)},
               {rate(t.flushes, seconds)},
               {latency(t.flush_us, t.flushes)},
               {std::to_string(t.errors), t.errors > 0 ? Tone::bad : Tone::plain}});
  return table.text();
}

// Looks again and again, `count` times or until it is interrupted. `screen`: each table takes the place of the last.
void watch_traffic(const Options& options, Client& client, const InsideArguments& arguments, bool screen) {
  using Clock = std::chrono::steady_clock;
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
    if (options.json) {
      for (const auto& [disk, traffic] : rows) fmt::print("{}\n", as_json(disk, traffic, seconds).dump());
    } else {
      if (screen && isatty(STDOUT_FILENO) == 1) {
        if (rows.size() > 40) rows.resize(40);
        fmt::print("\x1b[H\x1b[2J{} of {} up, leader {}\n\n",
                   std::ranges::count_if(cluster.nodes, [](const auto& node) { return node.up; }),
                   counted(cluster.nodes.size(), "node", "nodes"), cluster.leader ? "known" : "unknown");
      }
      fmt::print("{}", traffic_table(rows, seconds));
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
  fmt::print("Since its nodes have started, clients of VDI '{}' have made\n", client::printable(arguments.name));
  fmt::print("  {}, {}, {} each\n", counted(t.reads, "read", "reads"), format_size(t.read_bytes),
             latency(t.read_us, t.reads));
  fmt::print("  {}, {}, {} each\n", counted(t.writes, "write", "writes"), format_size(t.write_bytes),
             latency(t.write_us, t.writes));
  fmt::print("  {}, {} each; {}; {}\n", counted(t.flushes, "flush", "flushes"), latency(t.flush_us, t.flushes),
             counted(t.trims, "trim", "trims"), counted(t.errors, "error", "errors"));
  if (cache)
    fmt::print("The cache of its owner had {} % of the last {} that were read\n", cache->hit * 100 / cache->read,
               format_size(cache->read));
}

void clients(const Options& options, Client& client, const InsideArguments& arguments) {
  if (!arguments.name.empty()) find_vdi(client, arguments.name);
  const auto found = users_of_disks(options, client, arguments.name);
  if (options.json) {
    json out = json::array();
    for (const auto& [node, user] : found.users)
      out.push_back({{"disk", user.disk},
                     {"address", user.address.empty() ? json() : json(user.address)},
                     {"node", node},
                     {"client", user.id},
                     {"exclusive", user.exclusive},
                     {"seconds", user.seconds}});
    fmt::print("{}\n", out.dump(2));
    return;
  }
  Table table({{"NAME"}, {"CLIENT"}, {"NODE"}, {"EXCLUSIVE"}, {"SINCE", Table::Align::right}});
  for (const auto& [node, user] : found.users)
    table.add({{user.disk},
               {user.address.empty() ? "on the node's machine" : user.address},
               {node},
               {user.exclusive ? "yes" : "no"},
               {duration_text(user.seconds)}});
  if (found.users.empty())
    fmt::print("Nobody is connected.\n");
  else
    fmt::print("{}", table.text());
  for (const auto& node : found.silent)
    fmt::print(stderr, "dog: node {} does not answer; its clients are not known\n", node);
}

}  // namespace

std::string duration_text(std::uint64_t seconds) {
  if (seconds < 120) return fmt::format("{} s", seconds);
  if (seconds < 2 * 3600) return fmt::format("{} min", seconds / 60);
  if (seconds < 48 * 3600) return fmt::format("{} h", seconds / 3600);
  return fmt::format("{} days", seconds / 86400);
}

SpaceUse used_space(const Options& options, Client& client) {
  SpaceUse use;
  for (auto& answer : ask_all_nodes<client::UsageReport>(options, cluster_report(client), client::StoredObjects{})) {
    if (!answer.report) {
      use.silent.push_back(answer.node.address);
      continue;
    }
    for (const auto& disk : answer.report->disks) use.objects[disk.vid] += disk.objects;
  }
  // What a deleted snapshot holds belongs to the first of those who share it.
  std::map<std::uint32_t, const client::VdiTreeNode*> by_vid;
  const auto tree = vdi_tree(client);
  for (const auto& node : tree) by_vid[node.vid] = &node;
  for (const auto& node : tree) {
    if (node.name.empty()) continue;
    for (auto up = by_vid.find(node.parent); up != by_vid.end() && up->second->name.empty();
         up = by_vid.find(up->second->parent))
      if (const auto hidden = use.objects.find(up->first); hidden != use.objects.end())
        use.objects[node.vid] += std::exchange(hidden->second, 0);
  }
  return use;
}

UsedSpace SpaceUse::of(const client::VdiEntry& vdi) const {
  const auto at = objects.find(vdi.vid);
  if (at == objects.end()) return {};
  const Redundancy redundancy = redundancy_of(vdi.copies, vdi.policy);
  const std::uint64_t whole = (at->second + redundancy.size() - 1) / redundancy.size() * limits::object_size;
  return {std::min(whole, vdi.size), at->second * limits::object_size / redundancy.data};
}

void add_inside_commands(CLI::App& app, const Options& options, Client& client) {
  auto* vdi = app.get_subcommand("vdi");
  auto arguments = std::make_shared<InsideArguments>();
  const auto command = [&](const char* name, const char* what, bool required = true) {
    return add_vdi_command(*vdi, name, what, arguments->name, required);
  };
  const auto interval = [&](CLI::App* sub) {
    sub->add_option("interval", arguments->interval_s, "Look again and again, every so many seconds")
        ->check(CLI::Range(1, 86400))
        ->type_name("SECONDS");
    sub->add_option("count", arguments->count, "... so many times; default: until it is interrupted")
        ->type_name("COUNT");
  };

  auto* sub = command("du", "Space that VDIs take", false);
  sub->footer(
      examples({{"dog vdi du", "of all: what guests have written, in objects of 4 MB, and what it takes with copies"},
                {"dog vdi du disk", "of one"}}));
  sub->add_flag("-A,--all", arguments->all, "Also those that belong to the system");
  sub->callback([&options, &client, arguments] { usage(options, client, *arguments); });

  sub = command("object", "Which objects of a VDI hold data");
  sub->footer(examples({{"dog vdi object disk", "objects are 4 MB each, counted from 0"}}));
  sub->callback([&options, &client, arguments] { list_objects(options, client, *arguments); });

  sub = command("track", "Who holds an object, and who did before");
  sub->footer(examples({{"dog vdi track disk 17", "in each epoch since every object had all its copies"}}));
  sub->add_option("object", arguments->object, "Its number: offset / 4 MB")->required()->type_name("OBJECT");
  sub->callback([&options, &client, arguments] { track(options, client, *arguments); });

  sub = command("stat", "What clients do to a VDI: rates and latencies");
  sub->footer(examples({{"dog vdi stat disk", "sums since the nodes have started"},
                        {"dog vdi stat disk 1", "each second"},
                        {"dog vdi stat disk 5 12", "a minute long, every 5 seconds"}}));
  interval(sub);
  sub->callback([&options, &client, arguments] { stat(options, client, *arguments); });

  sub = command("clients", "Who has attached VDIs", false);
  sub->footer(examples({{"dog vdi clients", "of all"}, {"dog vdi clients disk", "of one"}}));
  sub->callback([&options, &client, arguments] { clients(options, client, *arguments); });

  sub = app.add_subcommand("top", "Which VDIs work most, all the time");
  sub->footer(
      examples({{"dog top", "until it is interrupted"}, {"dog --json top 10 6", "six looks, a line for each VDI"}}));
  interval(sub);
  sub->callback([&options, &client, arguments] {
    if (arguments->interval_s == 0) arguments->interval_s = 2;
    watch_traffic(options, client, *arguments, true);
  });
}

}  // namespace sd::dog
