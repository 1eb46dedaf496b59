#include "scale.hpp"

#include <fmt/format.h>

#include <cstdio>
#include <ctime>

#include "sim/scale/measured_cluster.hpp"

namespace sd::sim {

namespace {

Time thread_cpu_time() {
  timespec now{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return seconds(static_cast<std::uint64_t>(now.tv_sec)) + static_cast<Time>(now.tv_nsec);
}

void print_costs(std::string_view event, const Costs& costs) {
  constexpr double ms = 1e6;
  fmt::print("| {} | {} | {} | {} | {} | {} | {:.1f} | {:.2f} | {:.1f} |\n", event, costs.messages,
             costs.recovery_messages, costs.bytes >> 10, costs.syncs, costs.log_entries,
             static_cast<double>(costs.cpu) / ms, static_cast<double>(costs.longest_step) / ms,
             static_cast<double>(costs.took) / (1000 * ms));
}

bool measure_size(const Size& size) {
  MeasuredCluster cluster(size, thread_cpu_time);
  fmt::print("\n{} nodes, {} VDIs with {} snapshots each, {} objects more: {} KB of memory per node, {} machines\n\n",
             size.nodes, size.vdis, size.snapshots, size.objects, cluster.memory_per_node() >> 10, cluster.volumes());
  fmt::print("| event | messages | of recovery or I/O | KB | syncs | log entries | CPU, ms | longest step, ms | s |\n");
  fmt::print("|---|--:|--:|--:|--:|--:|--:|--:|--:|\n");
  print_costs("idle", cluster.idle(seconds(10)));
  print_costs("one request", cluster.request());
  print_costs("vdi list", cluster.list_vdis());
  print_costs("metrics", cluster.scrape_metrics());
  print_costs("restart", cluster.restart());
  print_costs("lost drive", cluster.lose_drive());
  print_costs("new node", cluster.add_node());
  print_costs("deletion", cluster.delete_vdi());
  std::fflush(stdout);
  if (!cluster.trouble().empty()) fmt::print(stderr, "{}\n", cluster.trouble());
  return cluster.trouble().empty();
}

}  // namespace

int measure_scale(std::uint32_t most) {
  constexpr std::uint32_t design_nodes = 100;
  const Size base{.nodes = 3};
  bool ok = measure_size(base);
  for (std::uint32_t factor = 10; factor <= most; factor *= 10) {
    if (base.nodes * factor > design_nodes) ok = measure_size({.nodes = design_nodes}) && ok;
    for (const auto dimension : {&Size::vdis, &Size::snapshots, &Size::objects, &Size::nodes}) {
      Size size = base;
      size.*dimension *= factor;
      ok = measure_size(size) && ok;
    }
  }
  return ok ? 0 : 1;
}

}  // namespace sd::sim
