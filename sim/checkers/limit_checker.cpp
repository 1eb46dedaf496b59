#include "sim/checkers/limit_checker.hpp"

#include <algorithm>
#include <ranges>

#include "core/cluster/target.hpp"
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

namespace {

// What docs/limits.md allows in this time, besides one request.
std::uint64_t allowed_by_limit(std::uint64_t rate, std::uint64_t burst_rate, std::uint32_t burst_s, Time length) {
  if (rate == 0) return UINT64_MAX;
  const std::uint64_t ms = length / milliseconds(1) + 126;
  if (burst_rate == 0) return rate * ms / 1000;
  return std::min(burst_rate * ms / 1000, rate * ms / 1000 + (burst_rate - rate) * burst_s);
}

Time on_fastest_clock(const Config& config, Time length) {
  const std::uint64_t jumps = (config.faults & bit(FaultClass::clock_jump)) != 0 ? length / config.lease + 1 : 0;
  return length + length / 1'000'000 * config.drift_ppm + jumps * config.lease_margin / 2;
}

}  // namespace

std::uint64_t LimitChecker::choose(std::uint64_t bound) { return world_.decisions.choose(Site::io_limits, bound); }

// Mostly below what the guests ask for.
cluster::IoLimits LimitChecker::draw() {
  const Config& config = world_.config;
  const std::uint64_t offered =
      seconds(config.workload.ops) * config.guests_per_vdi / std::max(config.chaos, seconds(1));
  const std::uint64_t rate = 8 + offered / (1 + choose(8)), kind = choose(3);
  cluster::IoLimits limits{.iops = kind == 0 ? 0 : rate, .bandwidth = kind == 1 ? 0 : rate * 4096};
  if (choose(2) == 0) {
    limits.burst_iops = 2 * limits.iops;
    limits.burst_bandwidth = 2 * limits.bandwidth;
    limits.burst_s = 1;
  }
  return limits;
}

void LimitChecker::poll() {
  if (vdis_.empty())
    for (std::uint32_t i = 0; i < world_.config.vdis; ++i) vdis_["vol" + std::to_string(i)].limits = draw();
  const bool orders = world_.now >= next_order_;
  if (orders) next_order_ = world_.now + milliseconds(500);
  if (world_.healed()) {
    if (orders) remove_limits();
    return;
  }
  for (auto& [name, vdi] : vdis_) {
    follow(name, vdi);
    for (const Done& done : std::exchange(vdi.unchecked, {}))
      if (done.began >= vdi.since) check(name, vdi, done);
    if (orders && (vdi.since == never || choose(4) == 0)) order(name, vdi);
  }
}

void LimitChecker::order(const std::string& name, const Watched& vdi) {
  NodeMachine& machine = *world_.nodes[choose(world_.nodes.size())];
  const cluster::Vdi* entry = machine.responds() ? machine.node()->state().find(name) : nullptr;
  if (!entry) return;
  cluster::IoLimits limits = vdi.limits;
  if (vdi.since != never && choose(3) == 0) limits = {.iops = limits.iops / 2, .bandwidth = limits.bandwidth / 2};
  if (world_.tracing())
    world_.trace("limits", name + ": " + std::to_string(limits.iops) + " IOPS, " + std::to_string(limits.bandwidth) +
                               " bytes/s, burst " + std::to_string(limits.burst_s) + " s");
  machine.order(cluster::SetVdi{cluster::target_of(machine.node()->state(), *entry), {.limits = limits}});
}

void LimitChecker::remove_limits() {
  NodeMachine& machine = *world_.nodes[choose(world_.nodes.size())];
  if (!machine.responds()) return;
  const cluster::State& state = machine.node()->state();
  std::vector<cluster::DiskId> limited;
  for (const auto& [vid, vdi] : state.vdis)
    if (vdi.is_disk() && vdis_.contains(vdi.name) && state.io_limits.contains(vdi.known_as))
      limited.push_back(cluster::target_of(state, vdi));
  for (const cluster::DiskId& vdi : limited)
    if (machine.running()) machine.order(cluster::SetVdi{vdi, {.limits = cluster::IoLimits{}}});
}

// After a rollback the name means another VDI, and the check begins again.
void LimitChecker::follow(const std::string& name, Watched& vdi) const {
  bool known_to_all = true, known = false;
  for (const auto& machine : world_.nodes) {
    if (!machine->running()) continue;
    const cluster::State& state = machine->node()->state();
    const cluster::Vdi* entry = state.find(name);
    if (entry && entry->known_as > vdi.known_as) {
      vdi = {vdi.limits, entry->known_as, never, {}, {}};
      return;
    }
    known = entry && entry->known_as == vdi.known_as && state.io_limits.contains(vdi.known_as);
    known_to_all = known_to_all && known;
    if (vdi.since == never)  // a worker applies the log a little later
      for (const NodeMachine::Serving& each : machine->serving_shards())
        known_to_all = known_to_all && each.state.io_limits.contains(vdi.known_as);
  }
  if (known && known_to_all) vdi.since = std::min(vdi.since, world_.now);
}

void LimitChecker::on_done(const std::string& export_name, OpClass kind, std::uint32_t sectors, Time began) {
  if (world_.healed() || kind == OpClass::flush || kind == OpClass::status || kind == OpClass::cache) return;
  const auto vdi = vdis_.find(export_name.substr(0, export_name.find('?')));
  const bool moves_data =
      kind == OpClass::read || kind == OpClass::write || kind == OpClass::fua || kind == OpClass::full_zeroes;
  if (vdi != vdis_.end())
    vdi->second.unchecked.push_back({began, world_.now, moves_data ? std::uint64_t{sectors} * limits::sector_size : 0});
}

// Of every interval that ends with this reply.
void LimitChecker::check(const std::string& name, Watched& vdi, const Done& last) {
  vdi.checked.insert(std::ranges::upper_bound(vdi.checked, last.began, {}, &Done::began), last);
  const cluster::IoLimits& limits = vdi.limits;
  std::uint64_t requests = 0, bytes = 0, largest = 0;
  for (const Done& first : std::views::reverse(vdi.checked)) {
    ++requests;
    bytes += first.bytes;
    largest = std::max(largest, first.bytes);
    const Time length = last.ended - first.began, on_fast_clock = on_fastest_clock(world_.config, length);
    if (requests - 1 <= allowed_by_limit(limits.iops, limits.burst_iops, limits.burst_s, on_fast_clock) &&
        bytes - largest <= allowed_by_limit(limits.bandwidth, limits.burst_bandwidth, limits.burst_s, on_fast_clock))
      continue;
    return world_.fail(Violation::Class::safety, name + " exceeds its limit: " + std::to_string(requests) +
                                                     " requests and " + std::to_string(bytes) + " bytes in " +
                                                     std::to_string(length / milliseconds(1)) + " ms");
  }
}

}  // namespace sd::sim
