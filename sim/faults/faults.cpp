#include "sim/faults/faults.hpp"

#include <algorithm>

#include "sim/faults/families.hpp"
#include "sim/operators/admin.hpp"

namespace sd::sim {

namespace {
// Event::a. Lower numbers are active faults. An aimed fault has its node in Event::c.
enum FaultTimer : std::uint32_t { aimed_fault = UINT32_MAX - 2, next_retry, next_fault };
}  // namespace

Faults::Faults(World& world) : world_(world), injector_(std::make_unique<Injector>(world)) {
  using namespace faults;
  for (const Family family :
       {of_network(), of_processes(), of_drives(), of_lost_state(), of_membership(), of_sequences()})
    for (const Recipe& recipe : family)
      if ((world.config.faults & bit(recipe.kind)) != 0) recipes_.push_back(&recipe);
}

Faults::~Faults() = default;

Time Faults::end() const { return injector_->until; }
std::uint32_t Faults::bad_disk() const { return injector_->bad_node; }
bool Faults::exceeded_plan() const { return injector_->exceeded_plan; }
FaultSet Faults::struck() const { return injector_->struck; }
void Faults::all_lose_power(Time longest_outage) { faults::all_lose_power(*injector_, longest_outage); }
void Faults::acknowledge_doubts() { faults::acknowledge_doubts(*injector_); }

bool Faults::was_active_since(Time time) const {
  return injector_->active_at >= time || injector_->any_active(~FaultSet{0});
}

bool Faults::on_timer(MachineId machine) {
  const auto admin = std::ranges::find(injector_->admins, machine, &Admin::id);
  if (admin == injector_->admins.end()) return false;
  (*admin)->on_timer();
  return true;
}

void Faults::begin(Time until) {
  random_until_ = injector_->until = until;
  for (const auto& admin : injector_->admins) admin->join();
  if (!recipes_.empty()) schedule_next();
  if (world_.config.forced_faults != 0)
    world_.events.push({world_.now + (until - world_.now) / 3, next_retry, 0, 0, EventKind::fault, 0});
}

// Faults come in clusters: the second one before the first is dealt with.
void Faults::schedule_next() {
  const Time longest = injector_->choose(3) == 0 ? world_.config.fault_gap / 5 : 2 * world_.config.fault_gap;
  const Time at = world_.now + 1 + injector_->choose(longest);
  if (at < random_until_) world_.events.push({at, next_fault, 0, 0, EventKind::fault, 0});
}

void Faults::on_event(const Event& event) {
  if (event.a == next_retry) return retry_forced();
  if (event.a < aimed_fault) return injector_->end(event.a);
  if (world_.healed() || world_.now >= random_until_) return;
  if (event.a == next_fault) return on_due();
  // A node or a link that returns at the wrong moment is a fault too.
  constexpr FaultSet may_end_early = bits(FaultClass::partition, FaultClass::one_way, FaultClass::bridge,
                                          FaultClass::clog, FaultClass::kill, FaultClass::power);
  if (injector_->choose(5) == 0 && injector_->end_one_of(may_end_early)) return;
  injector_->aimed_at = event.c;
  // Often the next one is aimed at what this one causes.
  if (!strike_any() || injector_->choose(3) == 0) await_moment();
  injector_->aimed_at.reset();
}

// Some events follow only a fault, so one strikes unaimed if the awaited event is late.
void Faults::on_due() {
  if (world_.config.aims == 0 || (awaited_ != Moment::count && injector_->choose(2) == 0)) strike_any();
  await_moment();
  schedule_next();
}

void Faults::await_moment() {
  if (world_.config.aims == 0) return;
  Decisions& decisions = world_.decisions;
  do awaited_ = static_cast<Moment>(decisions.choose(Site::moments, std::size(moment_names)));
  while ((world_.config.aims & bit(awaited_)) == 0);
  const bool is_frequent = awaited_ <= Moment::shard_message;
  moments_to_skip_ = decisions.choose(Site::moments, is_frequent ? 1u << decisions.choose(Site::moments, 5) : 1);
}

// Half of the faults strike before any other step. The others hit the work that the event has started.
void Faults::aim_at(MachineId node) {
  if (recipes_.empty()) return;
  if (awaited_ != Moment::count)
    injector_->trace("aims at: " + std::string(moment_names[static_cast<std::size_t>(awaited_)]));
  awaited_ = Moment::count;
  Decisions& decisions = world_.decisions;
  const Time span = world_.config.network.path.latency_max << decisions.choose(Site::moments, 7);
  const Time delay = decisions.chance(Site::moments, 1, 2) ? 0 : decisions.choose(Site::moments, span);
  world_.events.push({world_.now + delay, aimed_fault, 0, 0, EventKind::fault, static_cast<std::uint8_t>(node)});
}

void Faults::on_state(const NodeMachine& machine) { injector_->on_state(machine); }

bool Faults::strike_any() { return strike(*recipes_[injector_->choose(recipes_.size())]); }

bool Faults::strike(const faults::Recipe& recipe) {
  Injector& in = *injector_;
  if (recipe.rule == faults::Recipe::one_at_a_time && in.any_active(bit(recipe.kind))) return false;
  if ((in.begun & bit(FaultClass::lone_rot)) != 0) return false;  // it leaves some blocks with one good copy
  if (!recipe.strike(in, recipe.kind)) return false;
  ++count_;
  in.active_at = world_.now;
  in.begun |= bit(recipe.kind);
  if (recipe.rule != faults::Recipe::may_fizzle) in.struck |= bit(recipe.kind);
  world_.circumstances.struck |= bit(recipe.kind);
  world_.hash.fold(0xfa17ull << 8 | static_cast<std::uint64_t>(recipe.kind));
  world_.stir_guests();
  return true;
}

void Faults::retry_forced() {
  const auto is_overdue = [&](const faults::Recipe* recipe) {
    return (world_.config.forced_faults & ~struck() & bit(recipe->kind)) != 0;
  };
  // Scripted runs have no phases, and end their faults on time.
  const Time overtime = world_.in_chaos() ? seconds(30) : 0;
  if (world_.now >= random_until_ + overtime || std::ranges::none_of(recipes_, is_overdue)) return;
  if (world_.in_chaos()) injector_->until = std::max(end(), world_.now + seconds(5));
  for (const faults::Recipe* recipe : recipes_)
    if (is_overdue(recipe)) strike(*recipe);
  world_.events.push({world_.now + milliseconds(50), next_retry, 0, 0, EventKind::fault, 0});
}

void Faults::heal_all() {
  for (unsigned stage = 0; stage < 3; ++stage) injector_->end_all();  // an old image has three
  // New nodes wait until the operator has forced the recovery.
  const NodeSet lost = injector_->nodes_hit_by(bit(FaultClass::lose_majority));
  for (const auto& machine : world_.nodes)
    if (lost == 0 || (lost >> machine->id() & 1) == 0) machine->start();
}

}  // namespace sd::sim
