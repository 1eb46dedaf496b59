#include "sim/forcing.hpp"

#include <algorithm>
#include <bit>
#include <tuple>

#include "sim/faults/endurance.hpp"
#include "sim/feature_setup.hpp"

namespace sd::sim {

namespace forcing {

constexpr std::string_view shape_keys[] = {"nodes", "witnesses", "gateways", "copies", "zones"};

// The fault that is added if no cluster gives the row anything to do.
constexpr std::pair<std::string_view, std::string_view> fallbacks[] = {
    {"upgrade", "kill"}, {"late_resume", "partition"}, {"break_plan", "power"}};

struct Shape {
  std::uint32_t nodes, witnesses, gateways, copies, zones;

  static Shape of(const Config& c) { return {c.nodes, c.witnesses, c.gateways, c.copies, c.zones}; }
  void put(Config& c) const {
    std::tie(c.nodes, c.witnesses, c.gateways, c.copies, c.zones) = std::tie(nodes, witnesses, gateways, copies, zones);
  }
  std::uint32_t distance(const Shape& to) const {
    const auto apart = [](std::uint32_t a, std::uint32_t b) { return std::max(a, b) - std::min(a, b); };
    return 2 * apart(nodes, to.nodes) + apart(zones, to.zones) +
           4 * (apart(copies, to.copies) + apart(gateways, to.gateways) + apart(witnesses, to.witnesses));
  }
};

// A bit for each condition of the row that does not hold.
unsigned misfits(const Feature& row, const Config& config, bool with_needs = true) {
  return (with_needs && row.needs && !row.needs(config) ? 1u : 0u) | (row.suits && !row.suits(config) ? 2u : 0u) |
         ((config.faults & replaced_by(row, config)) != 0 && !config.break_plan ? 4u : 0u);
}

// A drawn row that no word names or displaces.
struct KeptRow {
  const Feature* row;
  unsigned drawn_misfits;

  bool is_spoiled_in(const Config& config) const {
    return row->in(config) && (misfits(*row, config) & ~drawn_misfits) != 0;
  }
};

void set_row(const Feature& row, bool on, Config& config) {
  if (row.in(config) == on) return;
  if (row.flag)
    config.*row.flag = on;
  else if (row.name == "upgrade" && on)
    config.upgrade = Config::Upgrade::ahead;
  else
    apply_override(config, std::string(row.name) + "=" + std::to_string(row.off_value + on));
}

class Forcer {
 public:
  Forcer(const Config& drawn, const Request& request, std::uint64_t seed)
      : request_(request), config_(drawn), decisions_(seed) {
    for (const Feature& row : features()) {
      if (row.name.empty() || request.on.contains(&row) || !row.in(drawn)) continue;
      if (request.displaces(row))
        set_row(row, false, config_);
      else
        kept_.push_back({&row, misfits(row, drawn)});
    }
    set_up_rows();
    apply_words();
    fit_parameters();
    fit_regions();
    remove_replaced_faults();
    choose_shape();
    remove_replaced_faults();
    remove_misfits();
  }

  const Config& config() const { return config_; }

 private:
  void set_up_rows() {
    const FaultSet faults = config_.faults;
    for (const Feature* row : request_.on) {
      FeatureDraw draw{.decisions = decisions_, .config = config_, .fault = row->fault()};
      if (row->setup && (row->fault() & ~faults) != 0) row->setup(draw);
    }
    config_.faults = faults;
    if (request_.wants("persists")) Endurance::make_room(config_);
  }

  void apply_words() {
    for (const auto& [key, value] : request_.values) {
      const Feature* const row = find_feature(key);
      if (key == "upgrade") {
        config_.upgrade = static_cast<Config::Upgrade>(*request_.number(key));
        config_.upgrade_from = 0;
      } else if (key != "faults" && std::ranges::count(shape_keys, key) == 0 && key != "pool_nodes" &&
                 !(row && (row->flag || request_.off.contains(row)))) {
        apply_override(config_, key + "=" + value);
      }
    }
    for (const Feature* row : request_.on) set_row(*row, true, config_);
    if (request_.has("nodes") || request_.has("pool_nodes"))
      config_.pool_nodes = static_cast<std::uint32_t>(request_.number("pool_nodes").value_or(0));
    config_.forced_faults |= request_.faults();
    if (request_.wants("upgrade") && !request_.has("forced_upgrade")) config_.forced_upgrade = true;
  }

  void fit_parameters() {
    if (config_.default_timeouts && config_.chaos > seconds(60) && has_busy_operators(config_)) {
      if (!request_.has("chaos_ms")) config_.chaos = seconds(20);
      if (!request_.has("gap_ms")) config_.fault_gap = seconds(2);
      if (!request_.has("length_ms")) config_.fault_length = seconds(8);
      if (!request_.has("think_max")) config_.workload.think_max /= 32;
    }
    if (!request_.has("drift_ppm")) {
      FeatureDraw draw{decisions_, config_};
      if (request_.displaces(*find_feature("drift"))) config_.drift_ppm = 0;
      if (request_.wants("drift") && config_.drift_ppm == 0) setup::drift(draw);
    }
    if (request_.has("journal_bytes")) {
      const std::uint64_t journal = config_.journal_bytes;
      if (!request_.has("max_dirty_bytes")) config_.max_dirty_bytes = std::min(config_.max_dirty_bytes, journal / 2);
      if (!request_.has("apply_bytes")) config_.apply_bytes = std::min(config_.apply_bytes, journal / 4);
    }
    if (request_.has("upgrade_from")) return;
    if (request_.wants("extents") && config_.starts_below(pools_level)) config_.upgrade_from = pools_level;
    if (request_.wants("shards") && config_.upgrade == Config::Upgrade::back && config_.starts_below(shards_level))
      config_.upgrade_from = shards_level;
  }

  void fit_regions() {
    constexpr std::uint64_t object_sectors = limits::object_size / limits::sector_size;
    Workload& load = config_.workload;
    const auto end_of = [](const Region& region) { return region.first + region.sectors; };
    if (request_.has("vdi_sectors"))
      std::erase_if(load.regions, [&](const Region& region) { return end_of(region) > load.vdi_sectors; });
    for (const Region& region : load.regions) load.vdi_sectors = std::max(load.vdi_sectors, end_of(region));
    // Each new region lies in the middle of an object.
    const std::uint64_t wanted = request_.number("regions").value_or(1);
    for (Region added{object_sectors / 2, 64}; load.regions.size() < wanted && end_of(added) <= load.vdi_sectors;
         added.first += object_sectors)
      if (std::ranges::none_of(load.regions, [&](const Region& other) {
            return added.first < end_of(other) && other.first < end_of(added);
          }))
        load.regions.push_back(added);
  }

  void remove_replaced_faults() {
    for (const Feature* row : request_.on) config_.faults &= ~replaced_by(*row, config_) | request_.faults();
  }

  // A broken plan may exceed the redundancy of any cluster.
  unsigned requested_misfits() const {
    unsigned count = config_.zones < config_.copies || config_.zones > config_.nodes ? 1 : 0;
    for (const Feature* row : request_.on)
      count += static_cast<unsigned>(std::popcount(
          misfits(*row, config_, !config_.break_plan || (row->fault() == 0 && row->name != "break_plan"))));
    return count;
  }

  std::vector<std::uint32_t> choices(std::string_view key, std::vector<std::uint32_t> free) const {
    if (const auto given = request_.number(key)) return {static_cast<std::uint32_t>(*given)};
    return free;
  }

  // The shapes that have what the words say, and enough storage nodes.
  std::vector<Shape> possible_shapes(const Shape& drawn) const {
    std::vector<std::uint32_t> node_counts{drawn.nodes};
    for (std::uint32_t count = 1; count <= max_nodes; ++count) node_counts.push_back(count);
    const std::uint32_t data_strips = request_.wants("data_strips") ? config_.data_strips : 1;
    std::vector<Shape> shapes;
    for (const std::uint32_t nodes : choices("nodes", node_counts))
      for (const std::uint32_t copies : choices("copies", {drawn.copies, 1, 2, 3, std::max(config_.min_copies, 1u)}))
        for (const std::uint32_t witnesses : choices("witnesses", {drawn.witnesses, 0}))
          for (const std::uint32_t gateways : choices("gateways", {std::max(drawn.gateways, witnesses), witnesses}))
            for (const std::uint32_t zones : choices("zones", {std::max(std::min(drawn.zones, nodes), copies), nodes}))
              if (witnesses <= gateways && gateways + data_strips + copies - 1 <= nodes)
                shapes.push_back({nodes, witnesses, gateways, copies, zones});
    return shapes;
  }

  void choose_shape() {
    const Shape drawn = Shape::of(config_);
    Shape best = drawn;
    std::tuple<unsigned, unsigned, std::uint32_t> lowest_cost{UINT32_MAX, 0, 0};
    for (const Shape& shape : possible_shapes(drawn)) {
      if (lowest_cost <= std::tuple(0u, 0u, shape.distance(drawn))) continue;
      shape.put(config_);
      unsigned lost = 0;
      for (const KeptRow& kept : kept_) lost += kept.is_spoiled_in(config_);
      const std::tuple cost{requested_misfits(), lost, shape.distance(drawn)};
      if (cost >= lowest_cost) continue;
      lowest_cost = cost;
      best = shape;
    }
    best.put(config_);
  }

  void remove_misfits() {
    const auto is_misfit = [&](const KeptRow& kept) { return kept.is_spoiled_in(config_); };
    for (auto at = kept_.end(); (at = std::ranges::find_if(kept_, is_misfit)) != kept_.end();)
      set_row(*at->row, false, config_);
  }

  const Request& request_;
  Config config_;
  Decisions decisions_;  // not the run's: its choices must not depend on the words
  std::vector<KeptRow> kept_;
};

}  // namespace forcing

bool has_busy_operators(const Config& c) {
  return c.snapshots || c.operates || c.pools || c.checks || c.moves || c.holders;
}

Config force(const Config& drawn, const Request& request, std::uint64_t seed) {
  const Config config = forcing::Forcer(drawn, request, seed).config();
  Request more = request;
  for (const auto& [name, fault] : forcing::fallbacks)
    if (request.wants(name) && forcing::misfits(*find_feature(name), config, name != "break_plan") > 0 &&
        !request.displaces(*find_feature(fault)))
      more.on.insert(find_feature(fault));
  return more.on == request.on ? config : forcing::Forcer(drawn, more, seed).config();
}

}  // namespace sd::sim
