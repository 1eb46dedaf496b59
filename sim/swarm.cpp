// Draws a run's configuration: each seed has its own shape, limits, speeds, mix of operations and classes of faults,
// with whole classes off, because a run that does everything at once reaches few corners.
#include <algorithm>
#include <charconv>
#include <span>
#include <type_traits>

#include "sim/config.hpp"
#include "sim/faults/endurance.hpp"
#include "sim/feature_setup.hpp"
#include "sim/features.hpp"
#include "sim/profiles.hpp"

namespace sd::sim {

namespace {

constexpr std::uint64_t sectors_per_object = 8192;

void draw_workload(Decisions& d, Config& config) {
  Workload& load = config.workload;
  const std::uint64_t objects = d.chance(Site::config, 1, 4) ? 4096 : 4 + d.choose(Site::config, 12);
  load.vdi_sectors = objects * sectors_per_object - d.choose(Site::config, 2) * 8 * d.choose(Site::config, 100);
  const std::uint64_t regions = 1 + d.choose(Site::config, 4);
  for (std::uint64_t i = 0; i < regions; ++i) {
    Region region;
    region.sectors = static_cast<std::uint32_t>(8 << d.choose(Site::config, 6));
    const std::uint64_t kind = d.choose(Site::config, 4);
    if (kind == 0)
      region.first = 0;
    else if (kind == 1)
      region.first = load.vdi_sectors - region.sectors;
    else
      region.first = sectors_per_object * (1 + d.choose(Site::config, objects - 2));
    if (kind == 2) region.first -= region.sectors / 2;  // over a boundary of objects
    bool overlaps = false;
    for (const Region& other : load.regions)
      overlaps |= region.first < other.first + other.sectors && other.first < region.first + region.sectors;
    if (!overlaps) load.regions.push_back(region);
  }
  static constexpr std::uint32_t usual[] = {40, 40, 4, 4, 4, 4};
  for (std::size_t i = 0; i < std::size(usual); ++i)
    load.weights[i] = d.chance(Site::config, 1, 3) ? 0 : usual[i] * (d.chance(Site::config, 1, 4) ? 4 : 1);
  if (load.weights[0] == 0) load.weights[0] = 10;
  if (load.weights[1] == 0) load.weights[1] = 20;
  load.depth = 1u << d.choose(Site::config, 5);
  load.ops = static_cast<std::uint32_t>(50 + d.choose(Site::config, 500));
  load.max_sectors = d.chance(Site::config, 1, 8) ? 256 : 64;
  load.think_max = config.chaos * 2 / load.ops;
  load.op_timeout = seconds(2) + d.choose(Site::config, seconds(15));
}

// The commands that guests send more rarely. Drawn last, so that the rest of a seed's configuration does not depend on
// them.
void draw_rare_commands(Decisions& d, Config& config) {
  if (d.chance(Site::config, 1, 8)) return;
  config.workload.all_commands = true;
  for (std::size_t i = static_cast<std::size_t>(OpClass::fua_trim); i < std::size(op_names); ++i)
    config.workload.weights[i] =
        d.chance(Site::config, 1, 2) ? static_cast<std::uint32_t>(1 + d.choose(Site::config, 6)) : 0;
}

bool parse_names(std::string_view names, std::span<const std::string_view> known, FaultSet& mask) {
  mask = 0;
  if (names == "none") return true;
  while (!names.empty()) {
    const std::size_t comma = names.find(',');
    const std::string_view name = names.substr(0, comma);
    names = comma == std::string_view::npos ? std::string_view{} : names.substr(comma + 1);
    bool found = false;
    for (std::size_t i = 0; i < known.size(); ++i)
      if (known[i] == name) {
        mask |= FaultSet{1} << i;
        found = true;
      }
    if (!found) return false;
  }
  return true;
}

std::string names_of(FaultSet mask, std::span<const std::string_view> known) {
  std::string text;
  for (std::size_t i = 0; i < known.size(); ++i)
    if (mask >> i & 1) text += (text.empty() ? "" : ",") + std::string(known[i]);
  return text.empty() ? "none" : text;
}

// Numbers with commas.
bool parse_numbers(std::string_view text, std::vector<std::uint64_t>& numbers, char separator = ',') {
  numbers.clear();
  for (const char *at = text.data(), *end = at + text.size(); at < end;) {
    std::uint64_t number = 0;
    const auto parsed = std::from_chars(at, end, number);
    if (parsed.ec != std::errc() || (parsed.ptr != end && *parsed.ptr != separator)) return false;
    numbers.push_back(number);
    at = parsed.ptr == end ? end : parsed.ptr + 1;
  }
  return !numbers.empty();
}

bool parse_regions(std::string_view text, std::vector<Region>& regions) {
  std::vector<Region> parsed;
  std::vector<std::uint64_t> pair;
  while (!text.empty()) {
    const std::size_t comma = std::min(text.find(','), text.size());
    if (!parse_numbers(text.substr(0, comma), pair, '+') || pair.size() != 2 || pair[1] == 0) return false;
    parsed.push_back({pair[0], static_cast<std::uint32_t>(pair[1])});
    text.remove_prefix(std::min(comma + 1, text.size()));
  }
  if (parsed.empty()) return false;
  regions = std::move(parsed);
  return true;
}

// Calls `field` with the key and the place of every field that is a number and has no rule of its own.
template <typename F>
void each_number(Config& config, F field) {
  Workload& load = config.workload;
  field("vdi_sectors", load.vdi_sectors);
  field("w_read", load.weights[0]);
  field("w_write", load.weights[1]);
  field("w_flush", load.weights[2]);
  field("w_fua", load.weights[3]);
  field("w_trim", load.weights[4]);
  field("w_zeroes", load.weights[5]);
  field("w_fua_trim", load.weights[6]);
  field("w_fua_zeroes", load.weights[7]);
  field("w_full_zeroes", load.weights[8]);
  field("w_fast_zeroes", load.weights[9]);
  field("w_status", load.weights[10]);
  field("w_cache", load.weights[11]);
  field("all_commands", load.all_commands);
  field("max_sectors", load.max_sectors);
  field("burst", load.burst);
  field("operator_pace", config.operator_pace);
  field("default_timeouts", config.default_timeouts);
  field("think_max", load.think_max);
  field("op_timeout", load.op_timeout);
  field("readers", load.readers);
  field("fault_gap", config.fault_gap);
  field("fault_length", config.fault_length);
  field("chaos", config.chaos);
  field("lease", config.lease);
  field("lease_margin", config.lease_margin);
  field("heartbeat", config.heartbeat);
  field("grace_ms", config.grace_ms);
  field("journal_bytes", config.journal_bytes);
  field("apply_bytes", config.apply_bytes);
  field("max_dirty_bytes", config.max_dirty_bytes);
  field("replay_window_bytes", config.replay_window_bytes);
  field("meta_cache", config.meta_cache);
  field("remembered_writes", config.remembered_writes);
  field("send_ahead", config.send_ahead);
  field("drift_ppm", config.drift_ppm);
  field("read_min", config.disk.read_min);
  field("read_max", config.disk.read_max);
  field("write_min", config.disk.write_min);
  field("write_max", config.disk.write_max);
  field("sync_min", config.disk.sync_min);
  field("sync_max", config.disk.sync_max);
  field("takes_time", config.disk.takes_time);
  field("disks", config.disks);
  field("extent_percent", config.extent_percent);
  field("extent_spare_bytes", config.extent_spare_bytes);
  field("drives_grow", config.drives_grow);
  field("store_memory", config.store_memory);
  field("latency_min", config.network.path.latency_min);
  field("latency_max", config.network.path.latency_max);
  field("ns_per_kilobyte", config.network.path.ns_per_kilobyte);
  field("window", config.network.window);
  field("split_per_thousand", config.network.split_per_thousand);
  NodeLimits::fields(config.limits, field);
}

std::uint32_t mix_of(const Config& config) {
  std::uint32_t mask = 0;
  for (std::size_t i = 0; i < std::size(op_names); ++i)
    if (config.workload.weights[i] > 0) mask |= 1u << i;
  return mask;
}

}  // namespace

bool parse_faults(std::string_view names, FaultSet& faults) { return parse_names(names, fault_names, faults); }

std::string faults_text(FaultSet faults) { return names_of(faults, fault_names); }

Config draw_config(Decisions& d, const RowFilter& left_out) {
  if (const Profile profile = draw_profile(d); profile != Profile::broad) return draw_focused(profile, d, left_out);
  Config config;
  static constexpr std::uint32_t node_counts[] = {1, 2, 3, 3, 3, 3, 3, 4, 5, 5};
  config.nodes = node_counts[d.choose(Site::config, std::size(node_counts))];
  if (config.nodes >= 3 && d.chance(Site::config, 1, 8)) config.gateways = 1;
  const std::uint32_t storing = config.nodes - config.gateways;
  config.copies = 1 + static_cast<std::uint32_t>(d.choose(Site::config, std::min(3u, storing)));
  if (storing >= 2 && config.copies == 1 && d.chance(Site::config, 2, 3)) config.copies = 2;
  config.zones = d.chance(Site::config, 1, 5) && storing > config.copies ? config.copies : config.nodes;
  config.vdis = 1 + static_cast<std::uint32_t>(d.choose(Site::config, 8) / 6);
  config.guests_per_vdi = 1 + static_cast<std::uint32_t>(d.choose(Site::config, 3) / 2);
  config.chaos = seconds(2) + d.choose(Site::config, seconds(14));
  config.final_power_loss = d.chance(Site::config, 1, 2);

  config.lease = milliseconds(1000) + milliseconds(500) * d.choose(Site::limits, 5);
  config.lease_margin = config.lease / (4 + d.choose(Site::limits, 8));
  config.heartbeat = milliseconds(50) + milliseconds(10) * d.choose(Site::limits, 6);
  config.journal_bytes = 1u << (20 + d.choose(Site::limits, 4));
  config.apply_bytes = config.journal_bytes / (4 + d.choose(Site::limits, 12));
  config.max_dirty_bytes = config.journal_bytes / 2;
  config.meta_cache = static_cast<std::uint32_t>(2 << d.choose(Site::limits, 8));

  const std::uint64_t net = d.choose(Site::config, 4);
  if (net == 2) config.network.path = {milliseconds(1), milliseconds(5), 10'000};
  if (net == 3) config.network.path = {microseconds(10), milliseconds(10), 1'000};
  config.network.window = d.chance(Site::limits, 1, 4) ? 4096 : 256u << 10;
  config.network.split_per_thousand = d.chance(Site::limits, 1, 4) ? 300 : 20;
  if (d.chance(Site::config, 1, 4)) config.disk.sync_max = milliseconds(30);
  if (d.chance(Site::config, 1, 4)) config.disk.write_max = milliseconds(5);

  draw_workload(d, config);
  draw_features(d, config, left_out);
  for (std::uint32_t i = 0; i < config.nodes; ++i) config.starts.push_back(d.choose(Site::config, milliseconds(500)));
  config.remembered_writes = d.chance(Site::limits, 1, 2) ? std::uint32_t{max_recent}
                                                          : static_cast<std::uint32_t>(2 << d.choose(Site::limits, 3));
  draw_rare_commands(d, config);
  FeatureDraw draw{d, config};
  setup::range_limits(draw);
  config.replay_window_bytes = 16u << (10 + d.choose(Site::replay, 7));
  return config;
}

bool apply_override(Config& config, std::string_view word) {
  const std::size_t equals = word.find('=');
  if (equals == std::string_view::npos) return false;
  const std::string_view key = word.substr(0, equals);
  const std::string_view value = word.substr(equals + 1);
  if (key == "faults") {
    // A full text names only the features that are on, after this word.
    config.forced_faults = 0;
    config.forced_upgrade = false;
    for (const Feature& feature : features())
      if (feature.flag) config.*feature.flag = false;
    config.data_strips = 1;
    config.upgrade = Config::Upgrade::none;
    config.disk.takes_time = config.network.late_resume = false;
    config.send_ahead = Config{}.send_ahead;
    config.replay_window_bytes = Config{}.replay_window_bytes;
    config.limits = {};
    config.loops = config.shards = 1;
    config.min_copies = config.workload.burst = 0;
    config.aims = 0;
    config.operator_pace = 1;
    config.default_timeouts = false;
    if (!parse_names(value, fault_names, config.faults)) return false;
    if (config.faults & bit(FaultClass::evil)) {
      // Two that are honest are a majority, and hold what the liar holds.
      config.keys = true;
      config.nodes = std::max(config.nodes, 3u);
      config.gateways = config.witnesses = 0;
      config.copies = std::max(config.copies, 2u);
      config.zones = std::max(config.zones, config.copies);
    }
    return true;
  }
  if (key == "forced") return parse_faults(value, config.forced_faults);
  if (key == "aims") return parse_names(value, moment_names, config.aims);
  if (key == "mix") {
    FaultSet mask = 0;
    if (!parse_names(value, op_names, mask) || mask == 0) return false;
    for (std::size_t i = 0; i < std::size(op_names); ++i) {
      std::uint32_t& weight = config.workload.weights[i];
      weight = (mask >> i & 1) == 0 ? 0 : weight == 0 ? 10 : weight;
    }
    return true;
  }
  if (key == "regions" && value.find('+') != std::string_view::npos)
    return parse_regions(value, config.workload.regions);
  if (key == "starts") return parse_numbers(value, config.starts);
  std::uint64_t number = 0;
  const auto parsed = std::from_chars(value.data(), value.data() + value.size(), number);
  if (parsed.ec != std::errc() || parsed.ptr != value.data() + value.size()) return false;
  const auto n = static_cast<std::uint32_t>(number);
  if (key == "nodes" && n >= 1 && n <= max_nodes) {
    config.nodes = n;
    config.pool_nodes = 0;
    config.gateways = std::min(config.gateways, n - 1);
    config.witnesses = std::min(config.witnesses, config.gateways);
    config.copies = std::min(config.copies, n - config.gateways);
    config.zones = std::max(std::min(config.zones, n), config.copies);
  } else if (key == "gateways" && n < config.nodes) {
    config.gateways = n;
    config.witnesses = std::min(config.witnesses, n);
    config.copies = std::min(config.copies, config.nodes - n);
  } else if (key == "witnesses" && n <= config.gateways) {
    config.witnesses = n;
  } else if (key == "copies" && n >= 1 && n <= config.nodes) {
    const Feature& rot = *find_feature("rot");
    if (std::exchange(config.copies, n) > n && rot.in(config)) remove_replaced(rot, config);
    config.zones = std::max(config.zones, n);
  } else if (key == "data_strips" && n >= 1 && n <= 15) {
    config.data_strips = n;
    if (n == 1) return true;
    config.journal_bytes = std::max<std::uint64_t>(config.journal_bytes, 16u << 20);
    config.max_dirty_bytes = std::max(config.max_dirty_bytes, config.journal_bytes / 2);
  } else if (key == "zones" && n >= 1) {
    config.zones = n;
  } else if (key == "vdis" && n >= 1 && n <= 16) {
    config.vdis = n;
  } else if (key == "guests" && n >= 1 && n <= 16) {
    config.guests_per_vdi = n;
  } else if (key == "ops") {
    config.workload.ops = n;
  } else if (key == "depth" && n >= 1 && n <= 64) {
    config.workload.depth = n;
  } else if (key == "regions" && n >= 1) {
    if (n < config.workload.regions.size()) config.workload.regions.resize(n);
  } else if (key == "chaos_ms") {
    config.chaos = milliseconds(number);
  } else if (key == "gap_ms" && number > 0) {
    config.fault_gap = milliseconds(number);
  } else if (key == "length_ms" && number > 0) {
    config.fault_length = milliseconds(number);
  } else if (key == "final_power") {
    config.final_power_loss = number != 0;
  } else if (key == "forced_upgrade" && number <= 1) {
    config.forced_upgrade = number == 1;
  } else if (key == "late_resume") {
    config.network.late_resume = number != 0;
  } else if (key == "upgrade" && n <= 2) {
    if (n != 0) remove_excluded(*find_feature(key), config);
    config.upgrade = is_allowed(*find_feature(key), config) ? static_cast<Config::Upgrade>(n) : Config::Upgrade::none;
    config.upgrade_from = 0;
  } else if (key == "upgrade_from" && n < newest_level) {
    config.upgrade_from = static_cast<Level>(n);
  } else if (key == "loops" && n >= 1 && n <= 256) {
    config.loops = n;
  } else if (key == "shards" && n >= 1 && n <= max_shards) {
    config.shards = n;
  } else if (key == "min_copies" && n <= limits::max_copies) {
    config.min_copies = n;
  } else if (key == "persists" && n == 1) {
    Endurance::make_room(config);
    config.persists = true;
  } else if (key == "disks" && n == 1) {
    config.disks = 1;
    config.faults &= ~(bit(FaultClass::disk_loss) | bit(FaultClass::plug));
  } else if (key == "pool_nodes" && number <= max_nodes - config.nodes) {
    config.pool_nodes = n;
  } else if (const Feature* feature = find_feature(key); feature && feature->flag) {
    config.*feature->flag = number != 0;
    if (number != 0) remove_excluded(*feature, config);
    if (number != 0) remove_replaced(*feature, config);
  } else if (feature && feature->fault() != 0 && number <= 1) {
    config.faults = number == 1 ? config.faults | feature->fault() : config.faults & ~feature->fault();
  } else if (key == "check_every" && n >= 1) {
    config.check_every = n;
  } else {
    bool found = false;
    each_number(config, [&](std::string_view name, auto& place) {
      if (name != key) return;
      found = true;
      place = static_cast<std::remove_reference_t<decltype(place)>>(number);
    });
    return found;
  }
  return true;
}

namespace {

void add(std::string& text, std::string_view key, std::uint64_t value) {
  text += std::string(key) + "=" + std::to_string(value) + " ";
}

std::string shape_text(const Config& config) {
  std::string text;
  add(text, "nodes", config.nodes);
  add(text, "gateways", config.gateways);
  add(text, "witnesses", config.witnesses);
  add(text, "copies", config.copies);
  add(text, "zones", config.zones);
  add(text, "vdis", config.vdis);
  add(text, "guests", config.guests_per_vdi);
  add(text, "ops", config.workload.ops);
  add(text, "depth", config.workload.depth);
  add(text, "final_power", config.final_power_loss);
  text += "faults=" + names_of(config.faults, fault_names) + " ";
  if (config.aims != 0) text += "aims=" + names_of(config.aims, moment_names) + " ";
  // Before the flags: after break_plan=1 this word has no effect.
  if (config.upgrade != Config::Upgrade::none) add(text, "upgrade", static_cast<std::uint64_t>(config.upgrade));
  if (config.upgrade != Config::Upgrade::none && config.upgrade_from != 0)
    add(text, "upgrade_from", config.upgrade_from);
  for (const Feature& feature : features())
    if (feature.flag && feature.in(config)) add(text, feature.name, 1);
  if (config.network.late_resume) add(text, "late_resume", 1);
  if (config.min_copies > 0) add(text, "min_copies", config.min_copies);
  if (config.pools) add(text, "pool_nodes", config.pool_nodes);
  if (config.loops > 1) add(text, "loops", config.loops);
  if (config.shards > 1) add(text, "shards", config.shards);
  if (config.data_strips > 1) add(text, "data_strips", config.data_strips);
  return text;
}

}  // namespace

std::string override_text(const Config& config) {
  std::string text = shape_text(config);
  add(text, "regions", config.workload.regions.size());
  add(text, "chaos_ms", config.chaos / 1'000'000);
  add(text, "gap_ms", config.fault_gap / 1'000'000);
  add(text, "length_ms", config.fault_length / 1'000'000);
  return text + "mix=" + names_of(mix_of(config), op_names);
}

std::string full_text(const Config& config) {
  std::string text = shape_text(config);
  if (config.forced_faults != 0) text += "forced=" + faults_text(config.forced_faults) + " ";
  if (config.forced_upgrade) add(text, "forced_upgrade", 1);
  add(text, "check_every", config.check_every);
  Config copy = config;
  each_number(copy, [&](std::string_view name, auto& place) { add(text, name, place); });
  text += "regions=";
  for (std::size_t i = 0; i < config.workload.regions.size(); ++i)
    text += (i == 0 ? "" : ",") + std::to_string(config.workload.regions[i].first) + "+" +
            std::to_string(config.workload.regions[i].sectors);
  text += " starts=";
  for (std::size_t i = 0; i < config.starts.size(); ++i) text += (i == 0 ? "" : ",") + std::to_string(config.starts[i]);
  return text;
}

std::string to_text(const Config& config) {
  std::string text = override_text(config);
  text += " | vdi " + std::to_string(config.workload.vdi_sectors / 2048) + " MB, regions";
  for (const Region& region : config.workload.regions)
    text += " " + std::to_string(region.first) + "+" + std::to_string(region.sectors);
  text += ", lease " + std::to_string(config.lease / 1'000'000) + "+" +
          std::to_string(config.lease_margin / 1'000'000) + " ms, journal " +
          std::to_string(config.journal_bytes >> 10) + " KB, read by " +
          std::to_string(config.replay_window_bytes >> 10) + " KB, meta cache " + std::to_string(config.meta_cache) +
          ", latency up to " + std::to_string(config.network.path.latency_max / 1000) + " us, window " +
          std::to_string(config.network.window) + ", ahead " + std::to_string(config.send_ahead) + ", grace " +
          std::to_string(config.grace_ms) + " ms, drift " + std::to_string(config.drift_ppm) +
          " ppm, request timeout " + std::to_string(config.workload.op_timeout / 1'000'000) + " ms";
  if (config.extents)
    text += ", extents on " + std::to_string(config.extent_percent) + "% of the drives with " +
            std::to_string(config.extent_spare_bytes >> 20) + " MB spare and " +
            std::to_string(config.store_memory >> 10) + " KB of memory";
  return text;
}

}  // namespace sd::sim
