#include "sim/incidents/run.hpp"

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
                                      {"parity", &Plan::parity, parity}};

static Shape shape_of(const Plan& plan, std::uint64_t seed, TraceSink* sink) {
  return {.nodes = plan.nodes,
          .copies = plan.spare ? 3U : 2U,
          .data_strips = plan.coded ? 2U : 1U,
          .gateways = plan.gateway ? 1U : 0U,
          .extent_bytes = plan.extents ? 32U << 20 : 0U,
          .vdis = 2,
          .objects = 6,
          .keys = plan.keys,
          .shards = plan.shards ? 3U : 1U,
          .limits = plan.gateway && seed % 2 == 0 ? NodeLimits{.known_objects = 2} : NodeLimits{},
          .detours = plan.detours,
          .seed = seed,
          .sink = sink,
          .tune = [](Config& config) {
            config.check_every = 16;
            if (config.gateways > 0) config.remembered_writes = 4;
            config.network.window = 32U << 10;
            config.send_ahead = 8U << 10;
            config.replay_window_bytes = 256U << 10;
          }};
}

static void prepare(Stage& s) {
  s.expect(s.order(client::GraceTime{600'000}).empty(), "the grace time cannot be set");
  Nodes owners = s.all_but(s.one_in(2) ? Nodes{} : Nodes{s.leader()});
  if (s.plan.gateway) owners = {s.all_but({s.leader(), s.gateway()}).front(), s.gateway()};
  for (std::uint32_t vdi = 0; vdi < s.shape.vdis; ++vdi)
    s.expect(s.write(owners[vdi], 0, 8, vdi) == Answer::ok, "a new cluster refuses writes");
}

static std::vector<Incident> draw_order(Stage& s) {
  std::vector<Incident> order;
  if (s.plan.gateway) return {2 + s.below(4), {"stranded", nullptr, stranded}};
  for (const Incident& each : all_incidents)
    if (s.plan.*each.planned) order.insert(order.begin() + s.below(order.size() + 1), each);
  return order;
}

Report run_seed(std::uint64_t seed, const Words& words, TraceSink* sink, bool remember_hashes) {
  Report report;
  report.what = check_words(words);
  if (!report.what.empty()) {
    report.outcome = Outcome::usage;
    return report;
  }
  const Plan plan = plan_of(seed, words);
  const Shape shape = shape_of(plan, seed, sink);
  Stage s(plan, shape);
  if (remember_hashes) s.world().hash.remember();
  prepare(s);
  if (plan.gateway && s.one_in(3)) blackout(s);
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
  if (plan.short_log && !s.failed()) short_log(s);
  if (!plan.short_log) s.await([&] { return s.redundant() && s.world().collected(); }, seconds(180), "garbage stays");
  report = s.world().finish(!plan.short_log);
  report.faults = order.size() + (plan.short_log ? 1 : 0);
  return report;
}

}  // namespace sd::sim::incidents
