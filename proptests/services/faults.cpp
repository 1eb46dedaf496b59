#include "proptests/services/faults.hpp"

#include <algorithm>
#include <ranges>

#include "proptests/services/attachment.hpp"
#include "proptests/services/content.hpp"
#include "proptests/services/process.hpp"
#include "proptests/services/volume_device.hpp"
#include "runtime/services/catalog/copy.hpp"
#include "runtime/services/catalog/retire_ids.hpp"

namespace sd::servicesim {

std::span<const Faults::Kind> Faults::kinds() {
  static constexpr Kind all[] = {{"power cut", &Faults::cut_power},
                                 {"crash", &Faults::crash},
                                 {"restart", &Faults::restart},
                                 {"stall", &Faults::stall},
                                 {"ended locks", &Faults::end_locks},
                                 {"lost attachment", &Faults::detach},
                                 {"failing calls", &Faults::fail_calls},
                                 {"full cluster", &Faults::fill},
                                 {"quota taken", &Faults::take_quota},
                                 {"data damage", &Faults::damage_data},
                                 {"catalog damage", &Faults::damage_catalog},
                                 {"save", &Faults::save},
                                 {"freeze", &Faults::freeze}};
  return all;
}

std::vector<std::string_view> Faults::goals() {
  std::vector<std::string_view> names{"lost write",
                                      "lost trim",
                                      "change with a lost reply",
                                      "lost message",
                                      "late message",
                                      "late command",
                                      "refused for the pool's quota",
                                      "write refused for space",
                                      "damaged data read",
                                      "damaged catalog read",
                                      "full during a save",
                                      "restore"};
  for (const Kind& kind : kinds()) names.push_back(kind.name);
  return names;
}

std::string Faults::word_for(std::string_view goal) {
  std::string word(goal);
  std::ranges::replace(word, ' ', '_');
  return word;
}

runs::Words Faults::words() {
  runs::Words all;
  for (const Kind& kind : kinds()) all.push_back(word_for(kind.name));
  return all;
}

runs::Words Faults::enabled() const {
  runs::Words all;
  for (const Kind& kind : enabled_) all.push_back(word_for(kind.name));
  return all;
}

Faults::Faults(World& world, Workload& workload, const Settings& settings)
    : world_(world), sim_(world.sim), workload_(workload) {
  for (const Kind& kind : kinds()) {
    const bool drawn = sim_.one_in(kind.run == &Faults::cut_power ? 2 : 4);
    if (settings.faults ? std::ranges::count(*settings.faults, word_for(kind.name)) > 0 : drawn)
      enabled_.push_back(kind);
  }
}

void Faults::arm() {
  if (enabled_.empty()) return;
  const Kind kind = sim_.pick(enabled_);
  world_.on_change = [this, kind, left = 1 + sim_.below(20)](Attachment& at) mutable {
    if (left == 0) return;
    if (--left == 0) start(kind, at);
  };
  // The commit that follows a write of data is the worst one to be left in doubt about.
  if (kind.run == &Faults::detach && sim_.one_in(2))
    world_.on_change = [this, kind, data_changes = 0, started = false](Attachment& at) mutable {
      if (!world_.catalog_on(at.vdi->name))
        ++data_changes;
      else if (std::exchange(data_changes, 0) >= 2 && !std::exchange(started, true))
        start(kind, at);
    };
  if (enabled_.front().run == &Faults::cut_power)
    world_.invite_power_cut = [this] {
      if (!world_.attachments.empty()) start(enabled_.front(), *world_.attachments.front());
    };
}

void Faults::start(Kind kind, Attachment& at) {
  ++running_;
  sim_.spawn([this, kind, attachment = at.shared_from_this()](Fiber& fiber) {
    if (sim_.one_in(3)) sim_.sleep(fiber, sim_.below(milliseconds(10)));
    sim_.trace("FAULT {} ({}, {})", kind.name, attachment->process.name, attachment->vdi->name);
    sim_.reach(kind.name);
    (this->*kind.run)(fiber, *attachment);
    sim_.trace("FAULT {} ends", kind.name);
    --running_;
  });
}

void Faults::heal(Fiber& fiber) {
  world_.on_change = nullptr;
  world_.invite_power_cut = nullptr;
  while (running_ > 0) sim_.sleep(fiber, milliseconds(100));
  world_.await_calm(fiber);
  sim_.trace("all faults have ended");
}

void Faults::outage(Fiber& fiber, Time longest) {
  const Time duration = sim_.below(sim_.one_in(2) ? longest : longest / 10);
  world_.disturb(duration);
  sim_.sleep(fiber, duration);
}

void Faults::start_again(const Process& process) {
  if (world_.nodes[process.node] == &process) world_.start(process.node);
}

// A node without drives may keep its power.
void Faults::cut_power(Fiber& fiber, Attachment&) {
  std::vector<Process*> victims = world_.nodes;
  if (sim_.one_in(4)) std::erase(victims, sim_.pick(world_.nodes));
  for (Process* victim : victims) victim->crash();
  world_.end_attachments();
  for (const auto& [name, vdi] : world_.vdis) vdi->volume.cut_power(sim_);
  for (const Process* victim : victims) {
    outage(fiber, milliseconds(300));
    start_again(*victim);
  }
  world_.disturb();
}

void Faults::crash(Fiber& fiber, Attachment& at) {
  Process& victim = sim_.one_in(3) ? *sim_.pick(world_.nodes) : at.process;
  sim_.trace("{} crashes", victim.name);
  victim.crash();
  outage(fiber, seconds(1));
  world_.end_attachments(&victim);
  outage(fiber, seconds(2));
  start_again(victim);
}

void Faults::restart(Fiber& fiber, Attachment& at) {
  at.process.stop();
  do outage(fiber, milliseconds(500));
  while (at.process.lane.fibers > 0);
  world_.end_attachments(&at.process);
  start_again(at.process);
}

void Faults::stall(Fiber& fiber, Attachment& at) {
  at.process.lane.stalled = true;
  outage(fiber, seconds(1));
  if (!sim_.one_in(4)) world_.end_attachments(&at.process);
  outage(fiber, seconds(4));
  sim_.end_stall(at.process.lane);
}

// A stall that costs the node its lease, with a request unread. Its client has long gone on elsewhere.
void Faults::freeze(Fiber& fiber, Attachment&) {
  Process& frozen = *sim_.pick(world_.nodes);
  ++frozen.freezes;
  frozen.lane.stalled = true;
  sim_.in_parallel(fiber, 2, [&](Fiber& own, std::size_t index) {
    if (index == 0) {
      if (workload_.send_once(own, frozen)) sim_.fail("{} runs a request from before its removal", frozen.name);
      return;
    }
    outage(own, seconds(1));
    world_.end_attachments(&frozen);
    outage(own, seconds(4));
    sim_.end_stall(frozen.lane);
    outage(own, milliseconds(200));
    frozen.removed_at = frozen.now();
    --frozen.freezes;
  });
}

// Any write would tell the holder of its loss, so clients and other nodes are kept away from it.
void Faults::end_locks(Fiber& fiber, Attachment& at) {
  const Time duration = sim_.one_in(3) ? seconds(2) : milliseconds(600);
  at.process.isolated_until = sim_.now() + duration;
  world_.disturb(duration);
  sim_.after(sim_.below(milliseconds(100)), [this, &process = at.process] { world_.end_attachments(&process); });
  sim_.in_parallel(fiber, 4, [&](Fiber& client, std::size_t index) {
    sim_.sleep(client, index * milliseconds(30));
    workload_.probe_stale(client, at.process);
  });
}

void Faults::detach(Fiber&, Attachment& at) {
  world_.disturb();
  at.lose();
}

void Faults::fail_calls(Fiber& fiber, Attachment&) {
  const Time duration = sim_.below(seconds(2));
  world_.calls_fail_until = sim_.now() + duration;
  world_.disturb(duration);
  sim_.sleep(fiber, duration);
}

void Faults::fill(Fiber& fiber, Attachment&) {
  const Time duration = sim_.below(seconds(4));
  world_.full_until = std::max(world_.full_until, sim_.now() + duration);
  world_.reports_full = sim_.one_in(2);
  sim_.sleep(fiber, duration);
}

void Faults::take_quota(Fiber& fiber, Attachment&) {
  const Time duration = sim_.below(seconds(4));
  world_.quota_taken_until = std::max(world_.quota_taken_until, sim_.now() + duration);
  sim_.sleep(fiber, duration);
}

void Faults::damage_data(Fiber& fiber, Attachment&) { damage(fiber, ".data"); }

// A holder reads from its cache, so most damage shows only after a takeover.
void Faults::damage_catalog(Fiber& fiber, Attachment& at) {
  if (sim_.one_in(2)) detach(fiber, at);
  damage(fiber, ".catalog");
}

// The blocks become readable again, as when a node with a good copy returns. Nothing may have been lost by then.
void Faults::damage(Fiber& fiber, std::string_view part_of_name) {
  const Time duration = sim_.below(seconds(3));
  std::vector<std::shared_ptr<StoredVdi>> candidates;
  for (const auto& [name, vdi] : world_.vdis)
    if (name.contains(part_of_name) && vdi->volume.image().stored() > 0) candidates.push_back(vdi);
  if (candidates.empty()) return;
  const auto vdi = sim_.pick(candidates);
  const bool holds_data = !world_.catalog_on(vdi->name);
  for (std::uint64_t left = 1 + sim_.below(3); left > 0; --left) {
    const std::uint64_t block = vdi->volume.image().random_offset(sim_).value_or(0) / Volume::block * Volume::block;
    std::string bytes(Volume::block, '\0');
    vdi->volume.image().read(block, std::as_writable_bytes(std::span(bytes)));
    std::set<std::uint32_t> ids;
    for (std::size_t at = 0; holds_data && at < bytes.size(); at += 8) ids.insert(content_id({&bytes[at], 8}, 0));
    ids.erase(0);
    if (holds_data && ids.empty()) continue;  // the model could not tell whose block it is
    for (const std::uint32_t id : ids)
      world_.damaged_until[id] = std::max(world_.damaged_until[id], sim_.now() + duration);
    vdi->volume.damaged.insert(block);
    sim_.trace("{} is damaged at {:#x}", vdi->name, block);
  }
  sim_.sleep(fiber, duration);
  vdi->volume.damaged.clear();
}

// The steps of `dog catalog save`.
void Faults::save(Fiber& fiber, Attachment& at) {
  const Time begin = sim_.now();
  const CatalogId catalogs = world_.catalogs();
  std::map<CatalogId, Json> pauses;
  bool complete = true;
  for (CatalogId left = catalogs; complete && left > 0; --left) {
    const Json reply = world_.admin(fiber, left - 1, {{"do", "catalog-pause"}});
    complete = reply.contains("pause");
    if (complete) pauses[left - 1] = reply["pause"];
  }
  std::map<std::string, Volume> vdis;
  if (complete)
    for (const auto& [name, vdi] : std::map(world_.vdis)) {
      sim_.sleep(fiber, world_.latency());
      vdis.emplace(name, world_.catalog_on(name) ? Volume(vdi->volume.size()) : vdi->volume.snapshot());
    }
  if (!std::ranges::equal(std::views::keys(vdis), std::views::keys(world_.vdis)) || catalogs != world_.catalogs())
    complete = false;
  for (const auto& [catalog, pause] : pauses)
    if (world_.admin(fiber, catalog, {{"do", "catalog-resume"}, {"pause", pause}}).contains("error")) complete = false;
  for (const auto& [id, pause] : pauses) {
    if (complete) {
      const auto live = world_.vdis.at(services::catalog_vdi(world_.kind.prefix, id));
      VolumeDevice from(world_, fiber, live->volume), to(world_, fiber, vdis.at(live->name));
      const bool had_space = sim_.now() >= world_.full_until;
      if (sim_.one_in(6)) start({"full cluster", &Faults::fill}, at);
      complete = catalog::copy_catalog(from, to, catalog::CopyOf::checkpoint) == Status::ok;
      if (had_space && sim_.now() < world_.full_until) sim_.reach("full during a save");
    }
    if (world_.admin(fiber, id, {{"do", "catalog-release"}, {"pause", pause}}).contains("error")) complete = false;
  }
  if (!complete) return;
  saved_ = {begin, sim_.now()};
  saved_vdis_ = std::move(vdis);
}

std::optional<Interval> Faults::restore(Fiber& fiber) {
  if (!saved_) return std::nullopt;
  sim_.reach("restore");
  sim_.trace("restoring the save of {}", time_text(saved_->begin));
  world_.create(services::offline_vdi(world_.kind.prefix), Volume(Volume::object));
  for (const Time deadline = sim_.now() + seconds(10); !world_.attachments.empty();) {
    if (sim_.now() > deadline) sim_.fail("an offline service keeps {} attached", world_.attachments[0]->vdi->name);
    sim_.sleep(fiber, milliseconds(50));
  }
  for (auto& [name, volume] : saved_vdis_) {
    if (!world_.catalog_on(name)) continue;
    Volume staged(volume.size());
    VolumeDevice from(world_, fiber, volume), to(world_, fiber, staged);
    if (catalog::copy_catalog(from, to, catalog::CopyOf::last_commit) != Status::ok ||
        catalog::take_reserve(to) != Status::ok || catalog::retire_ids(to, wall_time_at(sim_.now())) != Status::ok)
      sim_.fail("the saved {} cannot be restored", name);
    volume = std::move(staged);
  }
  world_.vdis.clear();
  for (const auto& [name, volume] : saved_vdis_) world_.create(name, volume);
  world_.disturb();
  world_.await_calm(fiber);
  return saved_;
}

}  // namespace sd::servicesim
