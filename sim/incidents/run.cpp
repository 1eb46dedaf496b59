#include "sim/incidents/run.hpp"

#include <algorithm>

#include "sim/incidents/incidents.hpp"

namespace sd::sim::incidents {

struct Incident {
  const char* name;
  bool Plan::* planned;
  void (*happen)(Stage&);
};
constexpr Incident all_incidents[] = {{"slow_drive", &Plan::slow_drive, slow_drive},
                                      {"slow_drives", &Plan::slow_drives, slow_drives},
                                      {"slow_link", &Plan::slow_link, slow_link},
                                      {"cut_link", &Plan::cut_link, cut_link},
                                      {"bulk", &Plan::bulk, bulk},
                                      {"neighbour", &Plan::neighbour, neighbour},
                                      {"stops", &Plan::stops, stops},
                                      {"cold_start", &Plan::cold_start, cold_start},
                                      {"silence", &Plan::silence, silence},
                                      {"absence", &Plan::absence, absence},
                                      {"scrub", &Plan::scrub, scrub},
                                      {"journal", &Plan::journal, journal},
                                      {"image", &Plan::image, image},
                                      {"parity", &Plan::parity, parity},
                                      {"crash_loop", &Plan::crash_loop, crash_loop},
                                      {"last_copy", &Plan::last_copy, last_copy}};
constexpr Incident last_incidents[] = {{"spread", &Plan::spread, spread}, {"forced", &Plan::forced, forced}};

static NodeLimits limits_of(const Plan& plan, std::uint64_t seed) {
  NodeLimits limits;
  if (plan.gateway) limits.shared_ms = 200;
  if (plan.gateway && seed % 2 == 0) limits.known_objects = 2;
  if (plan.gateway && seed % 3 != 0) limits.snapshot_threshold = 4;
  return limits;
}

static Shape shape_of(const Plan& plan, std::uint64_t seed, TraceSink* sink) {
  return {.nodes = plan.nodes,
          .copies = plan.spare ? 3U : 2U,
          .data_strips = plan.coded ? 2U : 1U,
          .gateways = plan.gateway ? 1U : 0U,
          .disks = plan.drives ? 3U : 1U,
          .extent_bytes = plan.extents ? 32U << 20 : 0U,
          .vdis = 2,
          .objects = 6,
          .keys = plan.keys,
          .shards = plan.shards ? 3U : 1U,
          .follow_delay = plan.jobs ? seconds(1) : Shape{}.follow_delay,
          .limits = limits_of(plan, seed),
          .release = plan.release,
          .detours = plan.detours,
          .seed = seed,
          .sink = sink,
          .tune = [](Config& config) {
            config.check_every = 16;
            config.crowds_drives = false;
            if (config.gateways > 0) config.remembered_writes = 4;
            config.network.window = 32U << 10;
            config.send_ahead = 8U << 10;
            config.replay_window_bytes = 256U << 10;
          }};
}

static void prepare(Stage& s) {
  s.expect(s.order(client::GraceTime{600'000}).empty(), "the grace time cannot be set");
  Nodes owners = s.all_but(s.one_in(2) ? Nodes{} : Nodes{s.leader()});
  if (s.plan.neighbour && !s.one_in(3)) owners.assign(2, s.below(2));  // their reads meet at one drive
  if (s.plan.gateway) owners = {s.all_but({s.leader(), s.gateway()}).front(), s.gateway()};
  for (std::uint32_t vdi = 0; vdi < s.shape.vdis; ++vdi)
    s.expect(s.write(owners[vdi], 0, 8, vdi) == Answer::ok, "a new cluster refuses writes");
}

static std::vector<Incident> draw_for_gateway(Stage& s) {
  std::vector<Incident> order;
  // Both need VDIs without snapshots. With shards they would make the harmful orders of stranded changes rare.
  if (!s.plan.shards || s.one_in(4)) {
    const bool cuts = s.owner(1) == s.gateway() && !s.one_in(3);
    order.push_back(cuts ? Incident{"group_cut", nullptr, group_cut} : Incident{"emptied", nullptr, emptied});
  }
  if (s.one_in(2)) order.push_back({"absent_owner", nullptr, absent_owner});
  if (s.one_in(4)) {  // while the leader is still the first one
    order.push_back({"cancelled", nullptr, cancelled});
    return order;
  }
  if (s.one_in(2)) order.push_back({"retry_after_snapshot", nullptr, retry_after_snapshot});
  order.insert(order.end(), 2 + s.below(3), {"stranded", nullptr, stranded});
  if (!s.one_in(3)) order.push_back({"shrink", nullptr, shrink});
  if (!s.one_in(4)) order.push_back({"dark_flush", nullptr, dark_flush});
  if (s.one_in(2)) order.push_back({"dark_overwrite", nullptr, dark_overwrite});
  return order;
}

static std::vector<Incident> draw_order(Stage& s) {
  std::vector<Incident> order;
  if (s.plan.drives) {
    order = {{"rebuild", nullptr, rebuild}, {"dead_drive", nullptr, dead_drive}};
    if (s.plan.cut_link && !s.plan.detours && s.plan.release == newest_level)
      order.insert(order.begin(), {"cut_link", nullptr, cut_link});
    if (s.plan.cold_start) order.push_back({"cold_start", nullptr, cold_start});
    if (s.one_in(2)) order.push_back({"slow_removal", nullptr, slow_removal});
    return order;
  }
  if (s.plan.gateway) return draw_for_gateway(s);
  if (s.plan.jobs) {
    order = {{"deletion", nullptr, deletion}, {"lone_writes", nullptr, lone_writes}};
    if (s.one_in(2)) order.insert(order.begin(), {"visitors", nullptr, visitors});
    return order;
  }
  for (const Incident& each : all_incidents)
    if (s.plan.*each.planned) order.insert(order.begin() + s.below(order.size() + 1), each);
  // Other incidents often leave both VDIs with one owner.
  if (!s.plan.detours)
    std::ranges::stable_partition(order, [](const Incident& each) { return each.happen == cut_link; });
  for (const Incident& each : last_incidents)
    if (s.plan.*each.planned) order.push_back(each);
  return order;
}

// The cluster does not recover from these.
static std::vector<Incident> draw_endings(Stage& s) {
  std::vector<Incident> endings;
  if (s.plan.lost_block) endings.push_back({"lost_block", nullptr, lost_block});
  if (s.plan.short_log) endings.push_back({"short_log", nullptr, short_log});
  if (s.plan.drives && !s.one_in(4)) endings.push_back({"lost_copies", nullptr, lost_copies});
  return endings;
}

Report run_seed(std::uint64_t seed, const Words& words, TraceSink* sink, bool remember_hashes) {
  Report report;
  const Plan plan = plan_of(seed, words);
  const Shape shape = shape_of(plan, seed, sink);
  Stage s(plan, shape);
  if (remember_hashes) s.world().hash.remember();
  prepare(s);
  if (plan.shards && !plan.gateway && !plan.jobs && s.one_in(2)) locks(s);
  if (plan.gateway && s.one_in(3)) blackout(s);
  if (!plan.gateway && !plan.drives && !plan.jobs && s.one_in(6)) takeover(s);
  const std::vector<Incident> order = draw_order(s);
  for (const Incident& incident : order) {
    s.write_everything();
    if (s.failed()) break;
    s.world().trace("incident", incident.name);
    incident.happen(s);
    s.restore();
  }
  for (std::uint32_t vdi = 0; vdi < shape.vdis; ++vdi)
    s.expect(s.failed() || s.read_all(s.below(shape.nodes), vdi), "the data cannot be read back");
  const std::vector<Incident> endings = draw_endings(s);
  for (const Incident& incident : endings) {
    if (s.failed()) break;
    s.world().trace("incident", incident.name);
    incident.happen(s);
  }
  const bool ends_healthy = endings.empty();
  if (ends_healthy) s.await([&] { return s.redundant() && s.world().collected(); }, seconds(180), "garbage stays");
  report = s.world().finish(ends_healthy);
  report.faults = order.size() + endings.size();
  return report;
}

}  // namespace sd::sim::incidents
