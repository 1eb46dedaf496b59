#include "sim/faults/endurance.hpp"

#include <algorithm>
#include <set>

#include "core/cluster/redundancy.hpp"
#include "core/cluster/target.hpp"
#include "sim/guests/guest.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace endurance {

constexpr Time baseline_time = seconds(4), detection_time = seconds(30), measurement_time = seconds(12);
constexpr Time guest_timeout = seconds(60);  // above any latency that is allowed
constexpr std::uint32_t tolerated_returns = 2;
constexpr Time probe_pause = milliseconds(40);
// After these the nodes that are left may be too few, or lack data, for reasons that the cluster state does not show.
constexpr FaultSet hidden_losses = damaging_faults | bit(FaultClass::wipe) | bit(FaultClass::old_image) |
                                   bit(FaultClass::lose_majority) | bit(FaultClass::replace) |
                                   bit(FaultClass::disk_loss) | bit(FaultClass::full);

std::string in_ms(Time time) { return std::to_string(time / milliseconds(1)) + " ms"; }

}  // namespace endurance

Endurance::Endurance(World& world)
    : world_(world),
      unrecovered_(!world.config.operates && !world.config.snapshots && !world.config.pools && !world.config.holders &&
                   world.config.min_copies == 0 && (world.config.faults & endurance::hidden_losses) == 0 &&
                   world.decisions.chance(Site::persist, 1, 4)) {}

void Endurance::make_room(Config& config) {
  config.break_plan = config.pools = false;
  config.upgrade = Config::Upgrade::none;
  config.copies = std::max(config.copies, 2u);
  config.nodes = std::max({config.nodes, config.gateways + config.copies, 3u});
  config.zones = std::max(config.zones, config.copies);
  // With fewer, every write would wait for a whole checkpoint, which latency_limit() does not allow for.
  config.limits.dirty_objects = std::max(config.limits.dirty_objects, 64u);
  config.store_memory = std::max<std::uint64_t>(config.store_memory, 4u << 20);  // which bounds them too
}

void Endurance::begin() {
  probes_.assign(world_.guests.size(), {});
  draw_victims();
  std::vector<MachineId> gateways;
  for (MachineId node = 0; node < world_.gateways(); ++node)
    if (!is_victim(node)) gateways.push_back(node);
  for (const auto& guest : world_.guests) {
    guest->stop_new_work();
    guest->set_timeout(endurance::guest_timeout);
    guest->pin(gateways[world_.decisions.choose(Site::persist, gateways.size())]);
  }
  if (unrecovered_) return impair();
  enter(Stage::baseline, endurance::baseline_time);
}

void Endurance::enter(Stage stage, Time length) {
  stage_ = stage;
  stage_ends_ = world_.now + length;
}

void Endurance::draw_victims() {
  const std::uint32_t storing = world_.config.nodes - world_.config.gateways;
  victims_ = {static_cast<MachineId>(world_.decisions.choose(Site::persist, storing))};
  if (unrecovered_ || world_.config.min_copies > 0 || parity() < 2 || other_voters() < 4 ||
      !world_.decisions.chance(Site::persist, 1, 4))
    return;
  victims_.push_back((victims_.front() + 2) % storing);
}

void Endurance::impair() {
  using Kind = Impairment::Kind;
  if (!baseline_.empty()) {
    std::ranges::sort(baseline_);
    usual_ = baseline_[baseline_.size() * 9 / 10];
  }
  // An owner that keeps unloading its VDIs may meet the node only in queries, which count as slow from 250 ms on.
  const bool reloads = world_.config.limits.attached_idle_ms < 1000;
  delay_ = std::clamp(20 * usual_, milliseconds(reloads ? 600 : 200), seconds(2));
  const std::uint32_t spare = unrecovered_ ? world_.config.copies - 1 : parity();
  const bool absences_only = unrecovered_ || victims_.size() > 1;
  for (const MachineId node : victims_) {
    const Kind bound = absences_only ? Kind::full : spare >= 2 ? Kind::count : Kind::broken_link;
    auto kind = static_cast<Kind>(world_.decisions.choose(Site::persist, static_cast<std::uint64_t>(bound)));
    if (kind == Kind::hung_drive && spare < 2) kind = Kind::broken_link;
    if (spare == 0) kind = Kind::full;  // an operator has converted a VDI to one copy
    // Writes must wait for a node that --min-copies cannot do without.
    const bool is_needed = spare < world_.config.min_copies;
    if (is_needed) kind = Kind::broken_link;
    if (kind == Kind::slow_link || kind == Kind::narrow_link) unpin_from(node);
    impairments_.emplace_back(world_, kind, node, delay_);
    expects_speed_ = usual_ != 0 && !is_needed && has_one_class() && (spare >= 2 || kind <= Kind::full);
  }
  enter(Stage::detection, endurance::detection_time);
}

// A slow node is compared only with those of its own class.
bool Endurance::has_one_class() const {
  const auto& members = world_.newest_state().members;
  return std::ranges::all_of(members, [&](const auto& each) {
    return each.second.labels.node_class == members.begin()->second.labels.node_class;
  });
}

// A pin orders that all requests cross that node's link, as if the guests were attached there.
void Endurance::unpin_from(MachineId node) {
  const cluster::State& state = world_.newest_state();
  std::vector<cluster::SetVdi> commands;
  for (const auto& [vid, vdi] : state.vdis)
    if (const cluster::Pin* pin = cluster::pin_of(state, vdi); pin && pin->node == world_.nodes[node]->standing().id)
      commands.push_back({cluster::target_of(state, vdi), {.pin = 0}});
  for (const cluster::SetVdi& command : commands) world_.nodes[far_end()]->order(command);
}

bool Endurance::poll() {
  for (Impairment& impairment : impairments_) impairment.poll();
  bool idle = true;
  for (std::size_t i = 0; i < probes_.size(); ++i) idle = poll_probe(i) && idle;
  if (unrecovered_ && history_needs_victims()) return end(false);
  if (stage_ != Stage::baseline) note_rejoin();
  if (world_.now < stage_ends_) return true;
  switch (stage_) {
    case Stage::baseline:
      // Each guest has written all its probe blocks, so that its later writes need no space.
      if (!idle) return true;
      if (other_voters() < 2) return end(true);
      impair();
      return true;
    case Stage::detection:
      if (unrecovered_ && other_voters() < 2) return end(false);
      enter(Stage::measurement, endurance::measurement_time);
      return true;
    case Stage::measurement:
      if (!idle) return true;
      if (expects_speed_ && slow_time_ > endurance::measurement_time * probes_.size() / 4)
        fail("guests spend " + endurance::in_ms(slow_time_ / probes_.size()) + " of " +
             endurance::in_ms(endurance::measurement_time) + " in requests that take over three times the usual " +
             endurance::in_ms(usual_));
      return end(true);
  }
  return true;
}

// A node counts as flapping from its third return on. Until then each return has to be detected as a new fault.
void Endurance::note_rejoin() {
  const bool writes = std::ranges::any_of(world_.newest_state().members, [&](const auto& each) {
    return each.second.address == NodeMachine::address_of(victims_.front()) && each.second.takes_writes();
  });
  const bool returned = writes && !victim_writes_;
  victim_writes_ = writes;
  if (!returned || ++returns_ > endurance::tolerated_returns) return;
  slow_time_ = 0;
  enter(Stage::detection, endurance::detection_time);
}

bool Endurance::end(bool measured) {
  for (Impairment& impairment : impairments_) impairment.lift();
  impairments_.clear();
  unrecovered_ = false;
  measured_ = measured;
  return false;
}

// A guest goes round the regions: it writes 4 KB, flushes, and reads them. True if it has nothing in flight.
bool Endurance::poll_probe(std::size_t index) {
  if (world_.config.holders && index % world_.config.guests_per_vdi != 0) return true;  // it is switched off
  Probe& probe = probes_[index];
  Guest& guest = *world_.guests[index];
  const std::vector<Region>& regions = world_.config.workload.regions;
  if (probe.began != never) {
    const Guest::Answer answer = guest.answer(probe.ask);
    const Time unserved = world_.now - std::max(probe.served, stage_ends_ - endurance::measurement_time);
    if (stage_ == Stage::measurement && unserved > latency_limit())
      fail(guest.name() + " is not served within " + endurance::in_ms(latency_limit()));
    if (answer == Guest::Answer::pending) return false;
    on_answer(index, answer == Guest::Answer::ok);
  }
  const bool must_write_all = stage_ == Stage::baseline && probe.count < 3 * regions.size();
  const bool must_succeed = stage_ == Stage::measurement && probe.served + endurance::probe_pause < probe.next;
  if (world_.now >= stage_ends_ && !must_write_all && !must_succeed) return true;
  if (world_.now < probe.next) return false;
  static constexpr OpClass round[] = {OpClass::write, OpClass::flush, OpClass::read};
  const OpClass kind = round[probe.count % 3];
  const bool flush = kind == OpClass::flush;
  probe.ask = guest.ask(kind, flush ? 0 : regions[probe.count / 3 % regions.size()].first, flush ? 0 : 8);
  probe.began = world_.now;
  return false;
}

void Endurance::on_answer(std::size_t index, bool ok) {
  Probe& probe = probes_[index];
  const Guest& guest = *world_.guests[index];
  const Time began = std::exchange(probe.began, never), latency = guest.answered_at() - began;
  probe.next = world_.now + endurance::probe_pause;
  const bool excused = world_.circumstances.damage_without_spare;
  if (ok || excused) ++probe.count;
  if (ok) probe.served = world_.now;
  if (stage_ == Stage::baseline && ok) baseline_.push_back(latency);
  if (stage_ != Stage::measurement || began + endurance::measurement_time < stage_ends_) return;
  if (!ok && !excused) fail("a request of " + guest.name() + " fails after " + endurance::in_ms(latency));
  if (!ok || latency > 3 * usual_) slow_time_ += latency;
}

// A failover, and a few round trips to a slow node that cannot be spared.
Time Endurance::latency_limit() const {
  const Config& config = world_.config;
  return config.lease + config.lease_margin + 16 * config.heartbeat + seconds(3) + (expects_speed_ ? 0 : 10 * delay_);
}

// Of a broken link.
MachineId Endurance::far_end() const { return (victims_.front() + 1) % world_.config.nodes; }

bool Endurance::is_victim(MachineId node) const { return std::ranges::find(victims_, node) != victims_.end(); }

// How many losses the weakest of the guests' VDIs survives.
std::uint32_t Endurance::parity() const {
  const cluster::State& state = world_.newest_state();
  std::uint32_t least = world_.config.copies - 1;
  for (std::uint32_t i = 0; i < world_.config.vdis; ++i)
    if (const cluster::Vdi* vdi = state.find("vol" + std::to_string(i)))
      least = std::min<std::uint32_t>(least, cluster::effective_redundancy(state, *vdi).parity);
  return least;
}

std::uint32_t Endurance::other_voters() const {
  return static_cast<std::uint32_t>(std::ranges::count_if(world_.nodes, [&](const auto& machine) {
    return !is_victim(machine->id()) && machine->running() && machine->node()->status(machine->local_time()).voter;
  }));
}

// In some epoch that still counts, too few replicas were on nodes that are available now and have not restarted since.
bool Endurance::history_needs_victims() const {
  const cluster::State& state = world_.newest_state();
  return std::ranges::any_of(state.epochs, [&](const cluster::EpochRecord& epoch) {
    std::set<std::uint32_t> zones, lacking;
    for (const cluster::RingMember& member : epoch.members) {
      zones.insert(member.zone);
      const cluster::Member* now = state.member(member.id);
      if (!member.up || !now || now->incarnation != member.incarnation ||
          now->address == NodeMachine::address_of(victims_.front()))
        lacking.insert(member.zone);
    }
    return std::min<std::size_t>(zones.size(), world_.config.strips()) < lacking.size() + world_.config.data_strips;
  });
}

void Endurance::fail(const std::string& what) {
  std::string faults;
  for (const Impairment& each : impairments_)
    faults += (faults.empty() ? "while node" : " and node") + std::to_string(each.node()) + " " +
              std::string(Impairment::name_of(each.kind()));
  world_.fail(Violation::Class::liveness, faults + ", " + what + world_.troubles());
}

}  // namespace sd::sim
