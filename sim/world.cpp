#include "sim/world.hpp"

#include <algorithm>
#include <span>

#include "core/base/sim_probe.hpp"
#include "sim/branching.hpp"
#include "sim/checkers/checkers.hpp"
#include "sim/checkers/findings_check.hpp"
#include "sim/checkers/limit_checker.hpp"
#include "sim/checkers/pool_checker.hpp"
#include "sim/checkers/usage_checker.hpp"
#include "sim/faults/endurance.hpp"
#include "sim/faults/evil.hpp"
#include "sim/faults/faults.hpp"
#include "sim/guests/guest.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/operators/admin.hpp"
#include "sim/operators/canceller.hpp"
#include "sim/operators/ha_manager.hpp"
#include "sim/operators/operator.hpp"
#include "sim/operators/pool_operator.hpp"
#include "sim/operators/snapshots.hpp"
#include "sim/operators/upgrade.hpp"
#include "sim/operators/vdi_mover.hpp"
#include "sim/words.hpp"

namespace sd::sim {

namespace {

const World* latest_world = nullptr;

constexpr Time poll = milliseconds(20);
// Bounds of simulated time within which a healed cluster has to do things.
constexpr Time setup_limit = seconds(60);
constexpr Time read_back_limit = seconds(90);
constexpr Time endurance_limit = seconds(180);
// How long a run waits for a forced upgrade. Faults that have not ended may prevent it, so this is no bound.
constexpr Time upgrade_limit = seconds(60);

// For four copies of each object that guests use, holes too. On the slowest paths one takes ten seconds.
Time copying_time(const Config& config) { return 4 * config.vdis * config.workload.regions.size() * seconds(10); }

// An operator's changes of redundancy and flattenings have to end.
Time drain_limit(const Config& config) {
  const bool copies = config.operates || config.chains || config.pools;
  return seconds(90) + (copies && config.network.window <= 4096 ? copying_time(config) : 0);
}

// The heirs of deleted snapshots copy what they shared.
// A node that has flapped for long stays out of the write path for up to 128 leases.
Time redundancy_limit(const Config& config) {
  const Time backoff = 128 * config.lease;  // the longest; only a node that has flapped for about as long reaches it
  return seconds(180) + (config.snapshots ? copying_time(config) : 0) +
         (config.persists || config.chaos > backoff ? backoff : 0);
}

// An object that is used is made whole, whatever the sweep does. So in some runs nobody touches the disks once the
// faults are over, and the copies are compared as recovery alone has left them.
bool leaves_it_to_recovery(const Config& config) {
  return config.baselines && !config.final_power_loss && !config.break_plan &&
         (config.faults & (damaging_faults | bit(FaultClass::evil))) == 0;
}

// Disks fail whatever the others hold. The operator lets nodes go on without them; some then wait for good.
bool loses_only_copies(const Config& config) {
  return config.break_plan && (config.faults & bit(FaultClass::disk_loss)) != 0;
}

// A node that returns with an empty drive may join before its old identity is removed, which then keeps its share for
// the grace time. A run that needs all copies cannot wait for long.
std::uint32_t grace_of(const Config& config) {
  constexpr FaultSet new_identities =
      bit(FaultClass::wipe) | bit(FaultClass::old_image) | bit(FaultClass::replace) | bit(FaultClass::evil);
  const bool needs_all_copies = config.persists || config.min_copies > 0;
  return needs_all_copies && (config.faults & new_identities) != 0 ? std::min(config.grace_ms, 4000u) : config.grace_ms;
}

// Rot is found by the scrub, unless somebody checks the disks. Checks skip snapshots, which `block_rot` may damage on
// any node.
bool scrubs_often(const Config& config) {
  return (config.faults & bit(FaultClass::block_rot)) != 0 ||
         ((config.faults & (bit(FaultClass::rot) | bit(FaultClass::lone_rot))) != 0 && !config.checks);
}

NodeOptions options_of(const Config& config, MachineId id) {
  NodeOptions options;
  options.directory = NodeMachine::drive_path(0);
  options.address = NodeMachine::address_of(id);
  if (config.datagrams) options.data_address = {options.address.address, NodeMachine::data_port};
  // The first node starts the cluster; the others find it, or each other.
  if (id != 0)
    for (MachineId other = 0; other < config.nodes; ++other)
      if (other != id) options.seeds.push_back(NodeMachine::address_of(other));
  options.zone = id % config.zones;
  options.vnodes = id >= config.nodes - config.gateways ? 0 : config.uneven ? 8u << id % 3 : 16;
  options.witness = id >= config.nodes - config.witnesses;
  options.voter_patience = config.lease / 2;
  options.default_copies = static_cast<std::uint8_t>(config.copies);
  options.lease = config.lease;
  options.lease_margin = config.lease_margin;
  options.raft_heartbeat = config.heartbeat;
  options.election_timeout_min = config.heartbeat * 4;
  options.election_timeout_max = config.heartbeat * 8;
  options.journal_bytes = config.journal_bytes;
  // Below level 4 a large trim writes a whole strip, which needs the smallest journal that `sheep` accepts.
  if (config.trims && config.data_strips > 1 && config.upgrade != Config::Upgrade::none)
    options.journal_bytes = std::max<std::uint64_t>(options.journal_bytes, 32u << 20);
  options.apply_bytes = config.apply_bytes;
  options.max_dirty_bytes = config.max_dirty_bytes;
  options.replay_window_bytes = config.replay_window_bytes;
  // As in `sheep`, the search for damage must reach past the largest batch.
  if ((config.faults & bit(FaultClass::journal_rot)) != 0)
    options.replay_window_bytes = std::max(options.replay_window_bytes, options.journal_bytes / 32);
  options.store_loops = static_cast<std::uint8_t>(std::min(config.loops - 1, 128u));
  options.shards = static_cast<ShardIndex>(config.shards - (config.shards > 1 && id % 4 == 2));
  if (id % 3 == 2 || config.cache_file) options.cache_bytes = 256u << 10;
  options.cache_in_file = config.cache_file;
  // A baseline believes a disk that says it has synced; only a use or a check of the object shows a lie.
  if (config.baselines && (config.faults & (bit(FaultClass::lying_sync) | bit(FaultClass::lost_write))) == 0) {
    options.baseline_objects = 0;
    options.baseline_every = seconds(1);
  }
  if (config.trims) options.trim_delay = milliseconds(50);
  // Guests write little at once.
  options.min_placed_bytes = std::max<std::uint32_t>(static_cast<std::uint32_t>(config.apply_bytes / 64), 4096);
  options.reserve_bytes = 1u << 20;
  options.meta_cache = config.meta_cache;
  options.store_memory = config.store_memory;
  // With a small cache the census runs among the faults. Otherwise it waits until somebody asks.
  options.census_delay = config.meta_cache < 64 ? milliseconds(300) : seconds(100'000);
  options.detours = config.detours;
  options.remembered_writes = std::min<std::size_t>(config.remembered_writes, max_recent);
  options.send_ahead = config.send_ahead;
  options.limits = config.limits;
  options.security.has_keys = config.keys;
  options.security.takes_plain = !config.keys;
  options.max_streams = std::max(256u, 8 * config.nodes);
  if (config.faults & bit(FaultClass::hang)) options.disk_patience = seconds(6);
  for (std::uint32_t number = 1; number < config.disks && options.vnodes > 0; ++number)
    options.disks.push_back({NodeMachine::drive_path(number), {}});
  options.forget_disks = loses_only_copies(config);
  if (config.upgrade != Config::Upgrade::none) options.levels = {first_level, config.old_release()};
  options.follow_delay = config.moves ? seconds(1) : config.persists ? seconds(5) : config.follow_delay;
  if (config.default_timeouts) {
    const NodeOptions defaults;
    for (const auto timeout :
         {&NodeOptions::voter_patience, &NodeOptions::election_timeout_min, &NodeOptions::election_timeout_max,
          &NodeOptions::disk_patience, &NodeOptions::trim_delay, &NodeOptions::follow_delay})
      options.*timeout = defaults.*timeout;
  }
  options.scrub_rate = config.measures ? 0 : 64u << 20;
  options.scrub_every = scrubs_often(config) ? seconds(5) : seconds(3600);
  return options;
}

Outcome outcome_of(Violation::Class kind) {
  switch (kind) {
    case Violation::Class::safety: return Outcome::safety;
    case Violation::Class::durability: return Outcome::durability;
    case Violation::Class::liveness: return Outcome::liveness;
    case Violation::Class::leak: return Outcome::leak;
  }
  return Outcome::safety;
}

}  // namespace

std::string_view to_string(Outcome outcome) {
  switch (outcome) {
    case Outcome::ok: return "ok";
    case Outcome::usage: return "usage";
    case Outcome::skipped: return "skipped";
    case Outcome::assertion: return "assertion";
    case Outcome::safety: return "safety";
    case Outcome::durability: return "durability";
    case Outcome::liveness: return "liveness";
    case Outcome::leak: return "leak";
    case Outcome::nondeterminism: return "nondeterminism";
  }
  return "?";
}

World::World(Decisions& source, const Config& drawn, TraceSink* sink, bool remember_hashes)
    : decisions(source),
      config(PoolOperator::fit(drawn)),
      pool_owner_(std::make_unique<BufferPool>()),
      pool(*pool_owner_),
      network(events, decisions, hash, drawn.network),
      datagrams(events, decisions, drawn.network.path, drawn.datagrams),
      sink_(sink) {
  latest_world = this;
  if (remember_hashes) hash.remember();
  network.sink = sink;
  checkers = std::make_unique<Checkers>(*this);
  for (std::uint32_t i = 0; i < config.nodes; ++i) {
    nodes.push_back(std::make_unique<NodeMachine>(*this, network.add_machine(), options_of(config, i)));
    if (config.drift_ppm > 0)
      nodes.back()->set_drift(static_cast<std::int64_t>(decisions.choose(Site::clock, 2 * config.drift_ppm + 1)) -
                              config.drift_ppm);
  }
  for (std::uint32_t i = 0; i < config.vdis; ++i)
    models.push_back(std::make_unique<DeviceModel>(i + 1, config.workload.vdi_sectors));
  for (std::uint32_t i = 0; i < config.vdis * config.guests_per_vdi; ++i)
    guests.push_back(std::make_unique<Guest>(*this, network.add_machine(), i, i / config.guests_per_vdi,
                                             *models[i / config.guests_per_vdi]));
  admin = std::make_unique<Admin>(*this, network.add_machine());
  if (config.operates) {
    const MachineId operators = network.add_machine();
    op = std::make_unique<Operator>(*this, operators, network.add_machine());
  }
  if (config.snapshots) snapshots = std::make_unique<Snapshots>(*this, network.add_machine());
  if (config.moves) mover = std::make_unique<VdiMover>(*this);
  if (config.io_limits) limit_checker = std::make_unique<LimitChecker>(*this);
  if (config.holders) ha = std::make_unique<HaManager>(*this);
  if (config.upgrade != Config::Upgrade::none) upgrade = std::make_unique<Upgrade>(*this);
  if (config.faults & bit(FaultClass::evil)) evil = std::make_unique<Evil>(*this);
  if (config.persists) endurance = std::make_unique<Endurance>(*this);
  if (config.pools) pools = std::make_unique<PoolChecker>(*this);
  if (config.pools && !config.scripted) pool_operator = std::make_unique<PoolOperator>(*this);
  if (op || pool_operator) canceller = std::make_unique<Canceller>(*this);
  faults = std::make_unique<Faults>(*this);
}

World::~World() {
  if (latest_world == this) latest_world = nullptr;
}

std::uint64_t World::latest_hash() { return latest_world ? latest_world->hash.value() : 0; }

void World::fail(Violation::Class kind, const std::string& what) {
  if (failed()) return;
  outcome_ = outcome_of(kind);
  what_ = what;
  trace("checker", what);
}

void World::all_lost_power() {
  circumstances.too_few_until = now + seconds(1);
  for (auto& model : models) model->power_lost();
  for (auto& [model, blocks] : allocated) blocks.on_power_lost();
  if (watcher) watcher->on_all_lost_power();
}

void World::members_lost_power() {
  circumstances.too_few_until = now + seconds(1);
  for (auto& model : models) model->members_lost_power();
  for (auto& [model, blocks] : allocated) blocks.on_power_lost();
}

void World::member_died() {
  if (!config.break_plan) return;
  for (auto& model : models) model->members_lost_power();
}

bool World::clean() const {
  if (!all_up()) return false;
  for (const auto& machine : nodes) {
    // A request may outlive its guest; copies are compared at rest.
    if (!machine->running()) continue;  // a spare
    if (machine->node()->state().epochs.size() != 1 || machine->standing().requests > 0) return false;
  }
  return true;
}

// On the slowest paths the scrubs of erasure-coded disks follow each other without a pause. When that has gone on for
// long, their requests are let pass, and no others.
bool World::has_rested() const {
  if (clean()) return true;
  const bool scrubs_never_pause = config.data_strips > 1 && config.network.window <= 4096 && scrubs_often(config);
  if (!scrubs_never_pause || now < phase_began_ + seconds(90) || !all_up()) return false;
  for (const auto& machine : nodes)
    if (const NodeStatus status = machine->node()->status(machine->local_time()); status.requests > status.checks)
      return false;
  return nodes.front()->node()->state().epochs.size() == 1;
}

bool World::redundant() const { return clean() && !has_absent_share() && (!pools || pools->model().survives(0)); }

bool World::has_absent_share() const {
  return std::ranges::any_of(nodes.front()->node()->state().members,
                             [](const auto& each) { return each.second.placed && !each.second.up; });
}

bool World::all_up() const {
  // Asked after every step: what is cheap comes first, and states that are as far are equal (see checkers.hpp).
  std::span installed(nodes);
  while (installed.size() > config.nodes - config.spares && installed.back()->incarnations() == 0)
    installed = installed.first(installed.size() - 1);
  for (const auto& machine : installed)
    if (!machine->running() || machine->node()->state().applied != nodes.front()->node()->state().applied) return false;
  std::size_t up = 0;
  for (const auto& [id, member] : nodes.front()->node()->state().members) up += member.takes_writes();
  if (up != installed.size()) return false;
  for (const auto& machine : installed)
    if (!machine->standing().serving) return false;
  return true;
}

bool World::collected() {
  for (const auto& [vid, vdi] : nodes.front()->node()->state().vdis)
    if (vdi.deleting) return false;
  if (pools && !pools->pending().empty()) return false;
  const bool first = scrubs_wanted_.empty();
  if (first && config.checks) {
    checks_wanted_ = admin->passes() + 2;
    admin->check_all_of(nodes.front()->node()->state());
  }
  bool all = !config.checks || admin->passes() >= checks_wanted_;
  for (std::size_t i = 0; i < nodes.size() && (all || first); ++i) {
    const RecoveryStatus recovery = nodes[i]->node()->status(nodes[i]->local_time()).recovery;
    // A pass that is under way may have been where a block rotted since.
    if (first) scrubs_wanted_.push_back(recovery.scrub_passes + 2);
    all = all && recovery.collected && (!scrubs_often(config) || recovery.scrub_passes >= scrubs_wanted_[i]);
    // A copy that was refused in a clean range opens a new epoch, but only after a pause.
    all = all && recovery.objects_without_space == 0;
    // A damaged journal can leave damaged blocks. The first scrub repairs them, right after the recovery.
    if ((circumstances.struck & state_losses) != 0) all = all && recovery.scrub_passes > 0;
  }
  return all && census_is_over(*this);
}

std::string World::troubles() const {
  std::string text;
  if (pools && !pools->pending().empty()) text += "; " + pools->pending();
  for (const auto& machine : nodes) {
    text += "; " + machine->name();
    if (!machine->running()) {
      text += " is down";
      continue;
    }
    const NodeStatus status = machine->node()->status(machine->local_time());
    const cluster::State& state = machine->node()->state();
    text += std::string(status.serving ? " serves" : " does not serve") + (status.leader ? ", leads" : "") + ", term " +
            std::to_string(status.term) + ", applied " + std::to_string(status.applied_index) + ", epoch " +
            std::to_string(state.epoch()) + " since " +
            std::to_string(state.epochs.empty() ? 0 : state.epochs.front().epoch);
    if (!status.trouble.empty()) text += " (" + status.trouble + ")";
    if (status.recovery.sweeping) text += ", sweeps its disks";
    if (!status.recovery.collected) text += ", has yet to remove what is stored in vain";
    if (status.recovery.objects_without_space > 0) text += ", has no space for some copies";
    if (status.requests > 0) text += ", has " + std::to_string(status.requests) + " requests under way";
  }
  for (const auto& guest : guests) text += "; " + guest->waiting_for();
  if (op) text += "; " + op->waiting_for();
  if (snapshots) text += "; " + snapshots->waiting_for();
  if (ha) text += "; " + ha->waiting_for();
  return text;
}

void World::enter(Phase phase, Time limit) {
  static constexpr std::string_view names[] = {"setup", "chaos", "settle",     "drain",  "restore",    "read back",
                                               "flush", "dark",  "read again", "endure", "redundancy", "over"};
  phase_ = phase;
  phase_began_ = now;
  phase_limit_ = now + limit;
  trace("world", "phase: " + std::string(names[static_cast<std::size_t>(phase)]));
}

void World::begin_endurance() {
  enter(Phase::endure, endurance_limit);
  endurance->begin();
}

void World::on_phase() {
  events.push({now + poll, 0, 0, 0, EventKind::phase, 0});
  static constexpr std::string_view late[] = {"the cluster is not ready in time",
                                              "",
                                              "",
                                              "a healed cluster does not answer every request",
                                              "disks cannot be made anew after lies",
                                              "a healed cluster cannot be read back",
                                              "a healed cluster cannot be flushed",
                                              "",
                                              "after a loss of power the cluster cannot be read back",
                                              "guests are not served before or while a fault persists",
                                              "copies are not restored in time",
                                              ""};
  watch_circumstances();
  faults->acknowledge_doubts();
  bool all_idle = true;
  for (const auto& guest : guests) all_idle = all_idle && guest->idle();
  if (op) op->poll();
  if (snapshots) snapshots->poll();
  if (ha) ha->poll();
  if (mover && phase_ == Phase::chaos) mover->poll();
  if (limit_checker && phase_ != Phase::setup) limit_checker->poll();
  if (upgrade && phase_ != Phase::setup) upgrade->poll();
  if (pool_operator && phase_ != Phase::setup) pool_operator->poll();
  if (canceller && phase_ == Phase::chaos) canceller->poll();
  if (evil && phase_ == Phase::chaos) evil->poll();
  // The operator's work needs a majority and all data. After more losses than the plan allows it may never end.
  const bool work_excused = now >= phase_limit_ && faults->exceeded_plan();
  if (phase_ == Phase::drain && !work_excused)
    all_idle = all_idle && (!op || op->idle()) && (!snapshots || snapshots->idle()) && (!ha || ha->idle()) &&
               (!pools || pools->state().converting().empty());
  // Without a majority, or with the index gone, silence and errors are all that is left.
  if (now >= phase_limit_ && phase_ == Phase::read_back && config.break_plan) return enter(Phase::over, 0);
  if (now >= phase_limit_ && phase_ == Phase::drain && loses_only_copies(config)) return enter(Phase::over, 0);
  // Guests wait for data that nobody has declared lost, and the operator must be told so.
  if (work_excused && phase_ == Phase::drain && !all_idle && reports_waiting(*this)) return enter(Phase::over, 0);
  // Likewise if a liar has destroyed copies. The operator's remedy must work while those requests wait.
  if (evil && phase_ == Phase::drain && now >= phase_limit_ && some_node_reports_waiting(*this))
    return enter(Phase::restore, read_back_limit);
  const bool drained = phase_ == Phase::drain && work_excused && all_idle;
  if (now >= phase_limit_ && !drained && !late[static_cast<std::size_t>(phase_)].empty()) {
    std::string what(late[static_cast<std::size_t>(phase_)]);
    if (phase_ == Phase::setup) what += " (" + admin->trouble() + ")";
    return fail(Violation::Class::liveness, what + troubles());
  }
  const auto read_back = [this] {
    for (std::size_t i = 0; i < guests.size(); i += config.guests_per_vdi) guests[i]->begin_read_back();
  };
  switch (phase_) {
    case Phase::setup:
      if (!admin->done()) break;
      nodes[0]->order(cluster::SetGrace{grace_of(config)});
      nodes[0]->order(cluster::SetThrottle{{8u << 20, 64u << 20}});
      if (config.min_copies > 0)
        nodes[0]->order(cluster::SetMinCopies{{}, static_cast<std::uint8_t>(config.min_copies)});
      if (config.checks) admin->keep_checking();
      if (ha)
        ha->begin();
      else
        for (auto& guest : guests) config.vhost ? guest->boot_on_vhost() : guest->start();
      if (op) op->begin();
      if (snapshots) snapshots->begin();
      faults->begin(now + config.chaos);
      enter(Phase::chaos, config.chaos);
      break;
    case Phase::chaos:
      if (now < faults->end()) break;
      if (upgrade && upgrade->is_awaited() && now < phase_limit_ + upgrade_limit) break;
      if (evil && evil->about_log()) return enter(Phase::over, 0);
      if (leaves_it_to_recovery(config))
        for (auto& guest : guests) guest->stop_new_work();
      faults->heal_all();
      if (evil) evil->put_out();
      if (endurance && endurance->begins_unrecovered()) return begin_endurance();
      enter(Phase::settle, seconds(1));
      break;
    case Phase::endure:
      if (endurance->poll()) break;
      scrubs_wanted_.clear();
      enter(Phase::settle, seconds(1));
      break;
    case Phase::settle:
      if (now < phase_limit_) break;
      // An early fault may have lost the first order.
      if (newest_state().grace_ms != grace_of(config)) nodes[0]->order(cluster::SetGrace{grace_of(config)});
      for (auto& guest : guests) guest->stop_new_work();
      if (op) op->finish();
      if (snapshots) snapshots->finish();
      if (ha) ha->finish();
      enter(Phase::drain, drain_limit(config));
      break;
    case Phase::drain:
      if (!all_idle) break;
      if (evil) {
        enter(Phase::restore, read_back_limit);
        break;
      }
      if (!leaves_it_to_recovery(config)) read_back();
      // On the slowest paths guests read beside what the heirs of deleted snapshots copy.
      enter(Phase::read_back,
            read_back_limit + (config.snapshots && config.network.window <= 4096 ? copying_time(config) : 0));
      break;
    case Phase::restore:
      if (!evil->restore_disks() || !all_idle) break;
      read_back();
      enter(Phase::read_back, read_back_limit);
      break;
    case Phase::read_back:
      if (!all_idle) break;
      if (config.break_plan) {
        enter(Phase::over, 0);
        break;
      }
      enter(Phase::redundancy, redundancy_limit(config));
      break;
    case Phase::redundancy:
      // Shards report their work periodically, so a node may not know of the last trim yet.
      if (config.shards > 1 && now < phase_began_ + milliseconds(500)) break;
      // The share of a wiped node must not begin to move during the final checks.
      if (!has_rested() || (has_absent_share() && (endurance || grace_of(config) <= 60'000)) || !collected()) break;
      if (endurance && endurance->wanted()) {
        begin_endurance();
        break;
      }
      if (!config.final_power_loss || powered_off_) {
        enter(Phase::over, 0);
        break;
      }
      for (std::size_t i = 0; i < guests.size(); i += config.guests_per_vdi) guests[i]->begin_flush();
      enter(Phase::flush, read_back_limit);
      break;
    case Phase::flush:
      if (!all_idle) break;
      powered_off_ = true;
      scrubs_wanted_.clear();  // they count from the start of a process
      faults->all_lose_power(seconds(1));
      enter(Phase::dark, seconds(1));
      break;
    case Phase::dark:
      if (now < phase_limit_) break;
      faults->heal_all();
      read_back();
      enter(Phase::read_again, read_back_limit);
      break;
    case Phase::read_again:
      if (!all_idle) break;
      enter(Phase::redundancy, redundancy_limit(config));
      break;
    case Phase::over: break;
  }
}

void World::check_models() {
  if (evil && !evil->is_over()) return;
  for (const auto& model : models)
    if (model->violation()) fail(model->violation()->kind, model->violation()->what);
}

void World::dispatch(const Event& event) {
  switch (event.kind) {
    case EventKind::node_tick: nodes[event.a]->on_tick(event); break;
    case EventKind::loop: nodes[event.a]->on_loop(event); break;
    case EventKind::datagram: nodes[event.a]->on_datagram(event); break;
    case EventKind::disk_done: nodes[event.a]->on_disk_done(event); break;
    case EventKind::client_timer:
      if (event.a == config.nodes + guests.size())
        admin->on_timer();
      else if (second_admin && event.a == second_admin->id())
        second_admin->on_timer();
      else if ((!op || !op->on_timer(event.a)) && (!snapshots || !snapshots->on_timer(event.a)) &&
               !faults->on_timer(event.a))
        guests[event.a - config.nodes]->on_timer();
      break;
    case EventKind::fault:
      if (event.b == 1)
        nodes[event.a]->start();
      else
        faults->on_event(event);
      break;
    case EventKind::space:
      for (auto& node : nodes) node->tell_space();
      events.push({now + seconds(1), 0, 0, 0, EventKind::space, 0});
      break;
    case EventKind::phase: on_phase(); break;
    default: network.handle(event, now); break;
  }
}

void World::check_copies() {
  const cluster::State state = nodes[0]->node()->state();
  std::vector<NodeId> ids;
  for (const auto& machine : nodes) ids.push_back(machine->standing().id);
  UsageChecker usage(*this, phase_ == Phase::over);
  for (const auto& machine : nodes) machine->die(false);
  const std::string trouble = compare_copies(*this, state, ids, usage);
  if (!trouble.empty()) fail(Violation::Class::safety, trouble);
}

Report World::run() {
  begin(false);
  while (!failed() && phase_ != Phase::over) step();
  return finish(!config.break_plan && !(evil && evil->about_log()));
}

void World::begin(bool scripted) {
  for (std::uint32_t i = 0; i < config.nodes - config.spares; ++i)
    events.push({1 + (i < config.starts.size() ? config.starts[i] : 0), i, 1, 0, EventKind::fault, 0});
  admin->start();
  enter(Phase::setup, setup_limit);
  if (!scripted) events.push({poll, 0, 0, 0, EventKind::phase, 0});
  events.push({seconds(1), 0, 0, 0, EventKind::space, 0});
}

void World::stir_guests() {
  if (config.workload.burst == 0 || !in_chaos()) return;
  for (const auto& guest : guests) guest->stir();
}

void World::step() {
  if (const auto seed = Branching::on_step()) {
    trace("world", "the run branches");
    decisions.reseed(*seed);
    if (decisions.chance(Site::moments, 2, 3)) faults->aim_at(last_active);
    stir_guests();
  }
  const Event event = events.pop();
  now = event.at;
  network.set_now(now);
  dispatch(event);
  check_models();
}

Report World::finish(bool compare) {
  if (compare && !failed())
    if (const std::string wrong = check_findings(*this); !wrong.empty()) fail(Violation::Class::safety, wrong);
  if (compare && !failed()) check_copies();
  Report report;
  for (const auto& guest : guests) {
    report.operations += guest->operations();
    report.errors += guest->errors();
  }
  for (const auto& model : models) {
    report.checked_sectors += model->checked_sectors();
    report.inconclusive += model->inconclusive();
  }
  if (op && op->guest()) report.operations += op->guest()->operations();
  for (const auto& node : nodes) report.restarts += node->incarnations() - 1;
  report.faults = faults->count();
  report.struck = faults->struck();
  if (config.drift_ppm > 0) report.struck |= bit(FaultClass::drift);
  if (evil && evil->has_lied()) report.struck |= bit(FaultClass::evil);
  report.upgraded = upgrade && upgrade->has_begun();
  report.level_raised = upgrade && upgrade->is_complete();
  report.excuses = excuses_;
  report.simulated = now;
  report.steps = hash.steps();
  report.hash = hash.value();
  report.hashes = hash.after_step();

  guests.clear();
  op.reset();
  snapshots.reset();
  admin.reset();
  faults.reset();
  nodes.clear();
  network.drop_everything();
  if (pool.outstanding() != 0) {
    fail(Violation::Class::leak, std::to_string(pool.outstanding()) + " buffers were never given back");
    (void)pool_owner_.release();  // they still point into it
  }
  report.outcome = outcome_;
  report.what = what_;
  return report;
}

Report run_seed(std::uint64_t seed, const std::vector<std::string>& overrides, TraceSink* sink, bool remember_hashes) {
  Decisions decisions(seed);
  return run_decisions(decisions, overrides, sink, remember_hashes);
}

Report run_decisions(Decisions& decisions, const std::vector<std::string>& overrides, TraceSink* sink,
                     bool remember_hashes) {
  const auto config = configure(decisions, overrides);
  if (!config) {
    Report report;
    report.outcome = std::ranges::all_of(overrides, is_understood) ? Outcome::skipped : Outcome::usage;
    report.what = config.error();
    return report;
  }
#ifdef SD_SIM_BUGS
  probes_reached = 0;
#endif
  World world(decisions, *config, sink, remember_hashes);
  Report report = world.run();
#ifdef SD_SIM_BUGS
  report.probes = probes_reached;
#endif
  return report;
}

}  // namespace sd::sim
