#include "proptests/services/run.hpp"

#include <algorithm>

#include "proptests/services/attachment.hpp"
#include "proptests/services/faults.hpp"
#include "proptests/services/process.hpp"

namespace sd::servicesim {

namespace {

constexpr unsigned steps_per_client = 4, most_clients = 10;

void run_bursts(Fiber& fiber, World& world, Workload& workload, Faults& faults, unsigned bursts) {
  Scheduler& sim = world.sim;
  unsigned clients = 0;
  for (unsigned burst = 0; burst < bursts; ++burst) {
    if (world.level < services::services_level && sim.one_in(4)) {
      sim.trace("the format level rises");
      sim.reach("upgrade");
      world.level = services::services_level;
    }
    if (burst > 0 && !sim.one_in(3)) faults.arm();
    for (std::uint64_t left = 2 + sim.below(4); left > 0; --left, ++clients)
      sim.spawn([&](Fiber& client) {
        for (unsigned step = 0; step < steps_per_client; ++step) workload.step(client);
        --clients;
      });
    do sim.sleep(fiber, sim.below(sim.one_in(3) ? seconds(3) : milliseconds(500)));
    while (clients > most_clients);
  }
  while (clients > 0) sim.sleep(fiber, milliseconds(100));
}

// Waits until `problem` returns an empty text.
void eventually(Fiber& fiber, Scheduler& sim, Time timeout, const std::function<std::string()>& problem) {
  for (const Time deadline = sim.now() + timeout; !problem().empty(); sim.sleep(fiber, milliseconds(100)))
    if (sim.now() > deadline) sim.fail("{} after {} s", problem(), timeout / seconds(1));
}

std::string spread_problem(const World& world) {
  std::vector<unsigned> held(world.nodes.size());
  for (CatalogId catalog = 0; catalog < world.catalogs(); ++catalog) {
    const auto vdi = world.find(services::catalog_vdi(world.kind.prefix, catalog));
    if (!vdi->lock) return vdi->name + " has no holder";
    ++held[vdi->lock->process.node];
  }
  const auto [least, most] = std::ranges::minmax(held);
  return most - least <= 1 ? "" : fmt::format("one node holds {} catalogs and another {}", most, least);
}

std::string space_problem(const World& world) {
  for (const auto& [name, vdi] : world.vdis) {
    if (name.contains(".pool.")) return "all buckets are deleted, but " + name + " remains";
    if (vdi->charged > 0) return fmt::format("everything is deleted, but {} is charged {} bytes", name, vdi->charged);
    if (name.contains(".data") && !name.contains('@') && vdi->volume.image().stored() > 0)
      return fmt::format("everything is deleted, but {} holds {} bytes", name, vdi->volume.image().stored());
  }
  return {};
}

void check_catalogs(Fiber& fiber, World& world) {
  for (CatalogId catalog = 0; catalog < world.catalogs(); ++catalog)
    for (Json request{{"do", "check"}, {"data", true}};;) {
      const Json reply = world.must_admin(fiber, catalog, request);
      if (!reply.at("problems").empty()) world.sim.fail("the check of catalog {} reports {}", catalog, reply.dump());
      if (!reply.contains("cursor")) break;
      request["cursor"] = reply["cursor"];
    }
}

// Whatever happened before, an empty service takes exactly the quota, also across a change of holder.
void check_pool_quota(Fiber& fiber, World& world, Workload& workload) {
  constexpr std::uint32_t large = 80u << 10, small = 4096;
  Scheduler& sim = world.sim;
  world.set_quota(fiber, large + small);
  if (!workload.fits(fiber, large)) sim.fail("an empty pool refuses data within its quota");
  if (sim.one_in(2)) world.replace_holders(fiber);
  eventually(fiber, sim, seconds(15), [&] {
    const auto covers = [](const auto& each) { return each.second->charged >= large; };
    return std::ranges::any_of(world.vdis, covers) ? "" : "stored data are not charged";
  });
  if (!workload.fits(fiber, small)) sim.fail("a pool refuses the rest of its quota");
  if (workload.fits(fiber, small)) sim.fail("a pool takes more than its quota");
  sim.reach("pool filled");
}

void run_phases(Fiber& fiber, World& world, Workload& workload, Faults& faults, unsigned bursts) {
  Scheduler& sim = world.sim;
  if (sim.one_in(5)) world.level = services::services_level - 1;
  if (sim.one_in(2)) world.quota = 1ull << 30;
  sim.trace("{} nodes at format level {}", world.nodes.size(), world.level);
  for (std::size_t node = 0; node < world.nodes.size(); ++node) world.start(node);
  sim.sleep(fiber, sim.below(seconds(4)));
  workload.set_up(fiber);
  run_bursts(fiber, world, workload, faults, bursts);

  faults.heal(fiber);
  workload.verify(fiber, std::nullopt);
  check_catalogs(fiber, world);
  eventually(fiber, sim, seconds(90), [&] { return spread_problem(world); });
  if (world.catalogs() > 1) sim.reach("several catalogs");
  if (const auto saved = faults.restore(fiber)) {
    workload.verify(fiber, saved);
    check_catalogs(fiber, world);
  }
  workload.delete_all(fiber);
  eventually(fiber, sim, seconds(30), [&] { return space_problem(world); });
  if (world.level >= services::services_level && sim.one_in(8)) check_pool_quota(fiber, world, workload);
  check_catalogs(fiber, world);
  sim.trace("all nodes stop");
  for (Process* process : world.nodes) process->stop();
}

services::ServiceKind draw_kind(const Subject& subject, Scheduler& sim) {
  services::ServiceKind kind = subject.kind();
  if (sim.one_in(3)) kind.catalog.cache_bytes = 64u << 10;
  if (sim.one_in(2)) kind.catalog.checkpoint_frames = std::uint64_t{8} << sim.below(5);
  return kind;
}

// A run before its first event.
struct Stage {
  Stage(const Subject& subject, std::uint64_t seed, const Settings& settings, bool tracing)
      : sim(seed, tracing),
        world(sim, draw_kind(subject, sim)),
        workload(subject.workload(world)),
        faults(world, *workload, settings) {
    if (settings.nodes) world.nodes.resize(*settings.nodes);
  }

  Scheduler sim;
  World world;
  std::unique_ptr<Workload> workload;
  Faults faults;
};

}  // namespace

Report run_seed(const Subject& subject, std::uint64_t seed, const Settings& settings, bool tracing) {
  Stage stage(subject, seed, settings, tracing);
  World& world = stage.world;
  world.sim.spawn([&](Fiber& fiber) { run_phases(fiber, world, *stage.workload, stage.faults, settings.bursts); });
  world.sim.run();
  if (!world.attachments.empty()) world.sim.fail("a stopped node keeps {} attached", world.attachments[0]->vdi->name);
  return world.sim.report();
}

Settings settings_of(const Subject& subject, std::uint64_t seed, Settings settings) {
  const Stage stage(subject, seed, settings, false);
  settings.nodes = static_cast<unsigned>(stage.world.nodes.size());
  settings.faults = stage.faults.enabled();
  return settings;
}

std::vector<std::string_view> goals_of(const Subject& subject) {
  std::vector<std::string_view> goals = Faults::goals();
  goals.insert(goals.end(), {"upgrade", "several catalogs", "pool filled"});
  goals.insert(goals.end(), subject.goals.begin(), subject.goals.end());
  return goals;
}

}  // namespace sd::servicesim
