#include "sim/feature_setup.hpp"

#include <algorithm>
#include <iterator>
#include <type_traits>

namespace sd::sim::setup {

namespace {

// A short lease and busy guests make the situation that the fault aims at likely.
void aimed_cluster(FeatureDraw& d) {
  const auto draw = [&](std::uint32_t bound) { return d.below(Site::aim, bound); };
  Config& config = d.config;
  config.faults = d.fault;
  if (draw(4) == 0) config.faults |= bit(FaultClass::reconnect);
  if (draw(4) == 0) config.faults |= bit(FaultClass::reset);
  config.nodes = config.zones = 3 + draw(3);
  config.gateways = 0;
  config.copies = 2 + draw(2);
  config.vdis = 1;
  config.lease = milliseconds(800) + milliseconds(100) * draw(8);
  config.lease_margin = config.lease / 5;
  config.chaos = seconds(10) + d.decisions.choose(Site::aim, seconds(10));
  config.fault_gap = milliseconds(500);
  config.fault_length = milliseconds(500) << draw(3);
  config.guests_per_vdi = 2 + draw(2);
  Workload& load = config.workload;
  load.readers = 1;
  load.ops = 300 + draw(500);
  load.think_max = config.chaos * 2 / load.ops;
  load.depth = 8u << draw(3);
  load.op_timeout = config.lease * (2 + draw(4)) / 2;
  load.max_sectors = 64;
  static constexpr std::uint32_t usual[] = {40, 60, 0, 0, 4, 4};
  std::ranges::copy(usual, load.weights);
}

// One small region in each of the first objects.
void aimed_regions(FeatureDraw& d) {
  constexpr std::uint64_t sectors = limits::object_size / 512;
  Workload& load = d.config.workload;
  load.regions.clear();
  const std::uint64_t regions = 2 + d.below(Site::aim, 10);
  for (std::uint64_t i = 0; i < regions && i < load.vdi_sectors / sectors; ++i) {
    const std::uint64_t first = sectors * i + 8 * d.below(Site::aim, 64);
    load.regions.push_back({first, 8u << d.below(Site::aim, 3)});
  }
}

}  // namespace

void fault_pace(FeatureDraw& d) {
  if (d.density == 0) return;
  Config& config = d.config;
  config.fault_gap = milliseconds(100) << d.below(Site::config, 5);
  config.fault_length = milliseconds(200) << d.below(Site::config, 6);
  if ((config.faults & bit(FaultClass::drift)) != 0) drift(d);
}

void drift(FeatureDraw& d) {
  Config& config = d.config;
  const std::uint64_t bound = config.lease_margin * 1'000'000 / std::max<Time>(config.lease, 1) / 2 * 9 / 10;
  config.drift_ppm = static_cast<std::uint32_t>(d.decisions.chance(Site::config, 1, 2) ? 200 : bound);
}

// A third of the runs each: data moves at once, after some time, or not within the run.
void grace_time(FeatureDraw& d) {
  const std::uint32_t kind = d.below(Site::membership, 3);
  d.config.grace_ms = kind == 0 ? 0 : kind == 1 ? 100 + d.below(Site::membership, 4000) : 600'000;
}

void witness(FeatureDraw& d) {
  ++d.config.nodes;
  d.config.gateways = d.config.witnesses = 1;
}

void lost_write(FeatureDraw& d) {
  if (d.config.copies >= 3) d.config.faults |= bit(FaultClass::kill);
}

void small_send_ahead(FeatureDraw& d) { d.config.send_ahead = 512u << d.below(Site::narrow, 8); }

void small_limits(FeatureDraw& d) {
  NodeLimits& bounds = d.config.limits;
  NodeLimits::fields(bounds, [&](std::string_view, auto& limit) {
    const std::uint64_t small = 2u << d.below(Site::sizes, 4);
    if (d.decisions.chance(Site::sizes, 1, 2)) limit = static_cast<std::remove_reference_t<decltype(limit)>>(small);
  });
  bounds.batch_records = std::max(bounds.batch_records, 4u);
  bounds.pending_updates = std::max(bounds.pending_updates, 4u);
  // With a few KB each request would wait for a tick of its own. The word `forwarded_kb=` still sets it.
  bounds.forwarded_kb = NodeLimits{}.forwarded_kb;
  bounds.kept_kb = bounds.kept_kb < 64 ? 16 * bounds.kept_kb : bounds.kept_kb;
  bounds.kept_ms = bounds.kept_ms < 64 ? 32 * bounds.kept_ms : bounds.kept_ms;
  bounds.shared_ms = bounds.shared_ms < 64 ? 128 * bounds.shared_ms : bounds.shared_ms;
}

// What only large or idle clusters would reach.
void range_limits(FeatureDraw& draw) {
  Decisions& d = draw.decisions;
  NodeLimits& limits = draw.config.limits;
  if (d.chance(Site::ranges, 1, 2)) limits.scan_copies = 2u << d.choose(Site::ranges, 4);
  if (d.chance(Site::ranges, 1, 4)) limits.history_periods = 1 + d.choose(Site::ranges, 3);
  if (d.chance(Site::ranges, 1, 3)) limits.idle_ms = limits.attached_idle_ms = 20u << d.choose(Site::ranges, 6);
  if (d.chance(Site::ranges, 1, 2)) limits.snapshot_entries = 1;
}

// Long enough for a node to stay away until peering stops waiting.
void long_absence(FeatureDraw& d) {
  Config& config = d.config;
  config.chaos = std::max(config.chaos, seconds(50));
  config.fault_gap = std::max(2 * config.fault_gap, seconds(2));
  config.operator_pace = 1;
  config.workload.think_max = config.chaos * 2 / config.workload.ops;
}

// Pending writes to strips take space in the journal.
void erasure_code(FeatureDraw& d) {
  Config& config = d.config;
  const std::uint32_t places = std::min(config.nodes - config.gateways, config.zones);
  config.data_strips = 2 + d.below(Site::code, places - config.copies);
  config.journal_bytes = std::max<std::uint64_t>(config.journal_bytes, 16u << 20);
  config.max_dirty_bytes = std::max(config.max_dirty_bytes, config.journal_bytes / 2);
}

void upgrade(FeatureDraw& d) {
  d.config.upgrade = d.below(Site::upgrade, 3) == 0 ? Config::Upgrade::back : Config::Upgrade::ahead;
  // The levels of releases 0.2.0 and 0.3.0, or the oldest one that the seed's features allow (0).
  static constexpr Level from[] = {4, 4, 4, 5, 5, 0, 0, 0};
  d.config.upgrade_from = from[d.below(Site::ranges, std::size(from))];
}

// Small stores reuse their space soon, and little memory turns deltas into bases.
void extent_sizes(FeatureDraw& d) {
  static constexpr std::uint64_t spare_mb[] = {7, 7, 16, 64, 1024};  // a copy needs 4 MB beyond the reserve
  d.config.extent_percent = d.below(Site::extents, 2) == 0 ? 100 : 50;
  d.config.extent_spare_bytes = spare_mb[d.below(Site::extents, std::size(spare_mb))] << 20;
  d.config.store_memory = std::uint64_t{1024} << 2 * d.below(Site::extents, 8);
  d.config.drives_grow = d.below(Site::extents, 3) == 0;
}

// Enough for two classes that can each hold a VDI. A single node has faults that no larger cluster survives.
void pool_nodes(FeatureDraw& d) {
  const std::uint32_t wanted = std::min(2 * d.config.strips() + d.below(Site::pools, 4), 8u);
  if (d.config.nodes > 1) d.config.pool_nodes = wanted - std::min(wanted, d.config.nodes - d.config.gateways);
}

void aimed_plan(FeatureDraw& d) {
  aimed_cluster(d);
  aimed_regions(d);
}

void lone_witness(FeatureDraw& d) {
  aimed_cluster(d);
  d.config.copies = d.config.nodes == 5 && d.below(Site::aim, 2) == 0 ? 3 : 2;
  d.config.guests_per_vdi = 1 + d.below(Site::aim, 2);
  d.config.workload.readers = 0;
  aimed_regions(d);
}

// As many members as copies: nobody replaces the member that is away, and it returns with old data. Regions are large,
// so that chunks stay partly unchanged.
void lone_rot(FeatureDraw& d) {
  aimed_plan(d);
  d.config.gateways = d.config.nodes - d.config.copies;
  d.config.workload.readers = 0;
  for (Region& region : d.config.workload.regions) region.sectors = 512;
}

void relay(FeatureDraw& d) {
  aimed_cluster(d);
  d.config.nodes = d.config.zones = 4 + d.below(Site::aim, 2);
  d.config.copies = 2;
  d.config.chaos = seconds(20);
  aimed_regions(d);
}

// More losses than the copies allow for. The models are told what may be lost; every read must still be right.
void broken_plan(FeatureDraw& d) {
  Config& config = d.config;
  config.faults = bit(FaultClass::wipe) | bit(FaultClass::power);
  if (d.below(Site::rare, 2) == 0) config.faults |= bit(FaultClass::partition);
  config.fault_gap = config.chaos / 4;
  config.fault_length = milliseconds(500);
  config.final_power_loss = false;
}

// Guests that outlast the outage, on a node that holds no copy.
void storage_power_plan(FeatureDraw& d) {
  const auto draw = [&](std::uint32_t bound) { return d.below(Site::unflushed, bound); };
  Config& config = d.config;
  config.nodes = config.zones = 3 + draw(3);
  config.gateways = 1;
  config.witnesses = 0;
  config.copies = 1 + draw(std::min(3u, config.nodes - 1));
  config.guests_per_vdi = 1 + draw(2);
  config.faults = bit(FaultClass::power_storage);
  if (draw(4) == 0) config.faults |= bit(FaultClass::reconnect);
  if (draw(4) == 0) config.faults |= bit(FaultClass::partition);
  config.chaos = seconds(8) + d.decisions.choose(Site::unflushed, seconds(8));
  config.fault_gap = milliseconds(200);
  config.fault_length = milliseconds(200) << draw(3);
  config.limits.shared_ms = 200;
  config.workload.think_max = config.chaos * 2 / config.workload.ops;
  config.workload.op_timeout = seconds(15);
  config.workload.weights[static_cast<std::size_t>(OpClass::flush)] = draw(3);
  config.workload.weights[static_cast<std::size_t>(OpClass::fua)] = 8 * draw(3);
}

void old_image_plan(FeatureDraw& d) {
  const auto draw = [&](std::uint32_t bound) { return d.below(Site::image, bound); };
  Config& config = d.config;
  config.nodes = config.zones = 3 + draw(2);
  config.copies = 2 + draw(2);
  config.gateways = config.witnesses = 0;
  config.faults = bit(FaultClass::old_image);
  if (draw(2) == 0) config.faults |= bit(FaultClass::power);
  if (draw(4) == 0) config.faults |= bit(FaultClass::partition);
  config.chaos = seconds(12) + d.decisions.choose(Site::image, seconds(8));
  config.fault_gap = milliseconds(500);
  config.fault_length = milliseconds(500) << draw(3);
  config.workload.think_max = config.chaos * 2 / config.workload.ops;
}

}  // namespace sd::sim::setup
