#include "sim/features.hpp"

#include <algorithm>
#include <map>
#include <ranges>

#include "core/base/assert.hpp"
#include "sim/feature_setup.hpp"
#include "sim/operators/upgrade.hpp"

namespace sd::sim {

namespace feature_table {

// --- Odds. Whether a row that is not allowed still takes a number from its site decides what later rows draw.

using Odds = decltype(Feature::odds);

bool every_seed(FeatureDraw&, bool allowed) { return allowed; }

Odds one_in(Site site, std::uint64_t of) {
  return [=](FeatureDraw& d, bool allowed) { return allowed && d.decisions.chance(site, 1, of); };
}

// The rows of a site that use this share one number below `of`; this row takes [from, to).
Odds share(Site site, std::uint64_t from, std::uint64_t to, std::uint64_t of) {
  return [=](FeatureDraw& d, bool allowed) {
    const auto [number, first] = d.shared.try_emplace(site);
    if (first) number->second = d.decisions.choose(site, of);
    return allowed && from <= number->second && number->second < to;
  };
}

bool basic(FeatureDraw& d, bool allowed) { return d.decisions.chance(Site::config, d.density, 10) && allowed; }

Odds aimed(std::uint64_t which) {
  return [=](FeatureDraw& d, bool allowed) { return d.aimed && share(Site::aim, which, which + 1, 5)(d, allowed); };
}

Odds if_rare(Odds odds) {
  return [odds](FeatureDraw& d, bool allowed) { return d.rare && odds(d, allowed); };
}

bool rare_quarter(FeatureDraw& d, bool allowed) { return d.rare && d.decisions.chance(Site::rare, 1, 4) && allowed; }

// --- Needs

std::uint32_t storing(const Config& c) { return c.nodes - c.gateways; }
bool has_any(const Config& c, FaultSet faults) { return (c.faults & faults) != 0; }
bool has_faults(const Config& c) { return c.faults != 0; }
bool has_copies(const Config& c) { return c.copies >= 2; }
bool survives_a_loss(const Config& c) { return storing(c) >= 3 && c.copies >= 2; }
bool survives_more(const Config& c) { return survives_a_loss(c) && has_faults(c); }
bool has_spare_node(const Config& c) { return has_faults(c) && storing(c) > c.copies && c.zones > c.copies; }
bool has_labels_and_faults(const Config& c) { return c.pools && has_copies(c) && has_faults(c); }

bool cuts_paths(const Config& c) {
  return has_any(c, bit(FaultClass::partition) | bit(FaultClass::one_way) | bit(FaultClass::bridge) |
                        bit(FaultClass::lone_witness) | bit(FaultClass::lone_owner) | bit(FaultClass::late_writes));
}

bool loses_nodes(const Config& c) {
  return has_any(c, bit(FaultClass::kill) | bit(FaultClass::power) | bit(FaultClass::stop) |
                        bit(FaultClass::power_all) | bit(FaultClass::power_storage) |
                        bits(FaultClass::zone_loss, FaultClass::crash));
}

bool restarts_nodes(const Config& c) { return Upgrade::may_restart(c) || loses_nodes(c); }
bool has_peers(const Config& c) { return c.nodes >= 2; }
bool has_three_nodes_and_copies(const Config& c) { return c.nodes >= 3 && c.copies >= 2; }

// With an erasure code, a damaged block and an absent node are two faults.
bool rots_within_the_code(const Config& c) {
  return c.data_strips == 1 || !has_any(c, bit(FaultClass::block_rot)) || c.faults == bit(FaultClass::block_rot);
}

// --- The table

constexpr std::pair<std::string_view, std::string_view> groups[] = {
    {"AIMED", "lone_witness lone_owner late_writes lone_rot relay"},
    {"OWN_PLAN", "AIMED break_plan"},  // these replace all faults that were drawn before them
    {"BAD_DRIVE", "rot read_error full"},
    {"BAD_WRITES", "sync_error lying_sync lost_write"},
    {"LOST_STATE", "journal_rot lost_files drive_image"},
    {"NEW_IDENTITY", "wipe old_image lose_majority"},
    // A damaged block is a lost copy that nobody knows of, so nothing else may cost a member its place.
    {"MAY_EVICT", "partition one_way bridge slow_net pause slow_disk stall flip clog shard_stall"},
    {"NODE_LOSS", "kill power stop power_all power_storage"},
};

// Rows are drawn in this order.
// clang-format off
std::vector<Feature> make_rows() { return {
  {.name = "kill", .odds = basic, .needs = [](const Config& c) { return c.copies >= 2 || storing(c) == 1; }},
  {.name = "power", .odds = basic, .needs = has_copies},
  {.name = "power_all", .odds = basic},
  {.name = "power_storage",
   .odds = [](FeatureDraw& d, bool ok) { return d.decisions.chance(Site::unflushed, d.density, 10) && ok; },
   .needs = has_peers},
  {.name = "stop", .odds = basic, .needs = has_copies},
  {.name = "partition", .odds = basic, .suits = has_peers},
  {.name = "one_way", .odds = basic, .suits = has_peers},
  {.name = "bridge", .odds = basic, .suits = has_peers},
  {.name = "clog", .odds = basic, .suits = has_peers},
  {.name = "guest_cut", .odds = basic},
  {.name = "reset", .odds = basic},
  {.name = "flip", .odds = basic, .suits = has_peers},
  {.name = "slow_net", .odds = basic, .suits = has_peers},
  {.name = "pause", .odds = basic},
  {.name = "slow_disk", .odds = basic},
  {.name = "stall", .odds = basic},
  {.name = "read_error", .odds = basic},
  {.name = "rot", .odds = basic, .needs = has_copies,
   .replaces = "MAY_EVICT full reset", .replaces_with_2_copies = "NODE_LOSS"},
  {.name = "full", .odds = basic},
  {.name = "reconnect", .odds = basic},
  {.name = "drift", .odds = basic},
  {.odds = every_seed, .setup = setup::fault_pace},

  {.name = "lone_witness", .odds = aimed(0), .suits = has_three_nodes_and_copies, .setup = setup::lone_witness},
  {.name = "lone_owner", .odds = aimed(1), .suits = has_three_nodes_and_copies, .setup = setup::aimed_plan},
  {.name = "late_writes", .odds = aimed(2), .suits = has_three_nodes_and_copies, .setup = setup::aimed_plan},
  {.name = "lone_rot", .odds = aimed(3),
   .suits = [](const Config& c) { return has_three_nodes_and_copies(c) && storing(c) == c.strips(); },
   .replaces = "rot", .setup = setup::lone_rot},
  {.name = "relay", .odds = aimed(4), .suits = [](const Config& c) { return has_copies(c) && storing(c) >= 4; },
   .setup = setup::relay},

  {.odds = every_seed, .setup = setup::grace_time},
  {.name = "witnesses",
   .odds = [](FeatureDraw& d, bool ok) {
     const Config& c = d.config;
     return one_in(Site::membership, c.nodes == 2 ? 2 : 8)(d, ok && c.nodes <= 4 && c.gateways == 0);
   },
   .avoids = "AIMED", .is_on = [](const Config& c) { return c.witnesses > 0; }, .setup = setup::witness},
  // The node that is left must have all data, and keep it.
  {.name = "lose_majority", .odds = one_in(Site::membership, 4),
   .needs = [](const Config& c) { return has_faults(c) && c.nodes == 3 && c.copies == 3 && c.gateways == 0; },
   .excludes = "BAD_DRIVE", .avoids = "AIMED"},
  {.name = "drain", .odds = one_in(Site::membership, 3), .needs = has_spare_node, .avoids = "AIMED"},
  {.name = "replace", .odds = one_in(Site::membership, 3), .needs = has_spare_node, .avoids = "AIMED"},

  // An old image is recognised only by nodes that saw its later starts, and a forced recovery needs the other voters to
  // stay dead. A broken plan keeps neither condition, and no consensus protocol is safe without them.
  {.name = "break_plan", .odds = if_rare(one_in(Site::rare, 16)), .needs = survives_a_loss,
   .suits = [](const Config& c) { return loses_nodes(c) || has_any(c, bit(FaultClass::disk_loss)); },
   .replaces = "old_image lose_majority",
   .avoids = "AIMED lose_majority", .flag = &Config::break_plan, .setup = setup::broken_plan},
  {.name = "slow_reader", .odds = rare_quarter, .avoids = "OWN_PLAN"},
  {.name = "clock_jump", .odds = rare_quarter, .excludes = "drift", .avoids = "OWN_PLAN"},
  {.name = "zone_loss", .odds = rare_quarter,
   .needs = [](const Config& c) { return survives_a_loss(c) && c.zones >= 3; },
   .excludes = "rot", .avoids = "OWN_PLAN lose_majority"},
  {.name = "wipe", .odds = rare_quarter, .needs = survives_a_loss,
   .excludes = "BAD_DRIVE", .avoids = "AIMED lose_majority"},
  {.name = "sync_error", .odds = if_rare(share(Site::rare, 0, 1, 6)), .needs = survives_a_loss,
   .excludes = "wipe lose_majority", .avoids = "OWN_PLAN BAD_DRIVE"},
  {.name = "lying_sync", .odds = if_rare(share(Site::rare, 1, 2, 6)), .needs = survives_a_loss,
   .excludes = "wipe lose_majority", .avoids = "OWN_PLAN BAD_DRIVE"},
  {.name = "lost_write", .odds = if_rare(share(Site::rare, 2, 3, 6)), .needs = survives_a_loss,
   .excludes = "wipe lose_majority",
   .replaces = "MAY_EVICT power stop power_all power_storage zone_loss drift clock_jump drain replace",
   .replaces_with_2_copies = "kill", .avoids = "OWN_PLAN BAD_DRIVE", .setup = setup::lost_write},

  {.odds = one_in(Site::unflushed, 8), .needs = has_faults, .avoids = "OWN_PLAN", .setup = setup::storage_power_plan},
  {.odds = share(Site::image, 0, 1, 16), .needs = has_faults, .avoids = "OWN_PLAN", .setup = setup::old_image_plan},
  {.name = "old_image", .odds = share(Site::image, 1, 3, 16), .needs = survives_more,
   .excludes = "BAD_DRIVE BAD_WRITES wipe lose_majority", .avoids = "OWN_PLAN drain replace"},
  {.name = "late_resume", .odds = one_in(Site::resume, 4), .needs = cuts_paths,
   .is_on = [](const Config& c) { return c.network.late_resume; },
   .setup = [](FeatureDraw& d) { d.config.network.late_resume = true; }},
  {.name = "checks",
   .odds = [](FeatureDraw& d, bool ok) {
     return one_in(Site::check, has_any(d.config, bit(FaultClass::rot) | bit(FaultClass::lost_write)) ? 2 : 6)(d, ok);
   },
   .avoids = "OWN_PLAN", .flag = &Config::checks},
  {.odds = one_in(Site::narrow, 4), .setup = setup::small_send_ahead},
  {.name = "narrow", .odds = one_in(Site::narrow, 8), .needs = has_faults, .suits = has_peers,
   .excludes = "rot lost_write", .avoids = "OWN_PLAN"},
  {.odds = one_in(Site::sizes, 3), .setup = setup::small_limits},
  {.name = "operates", .odds = one_in(Site::operate, 4), .avoids = "OWN_PLAN lose_majority old_image",
   .flag = &Config::operates},
  {.name = "snapshots", .odds = one_in(Site::snapshots, 4), .avoids = "OWN_PLAN lose_majority old_image",
   .flag = &Config::snapshots},

  {.name = "takes_time", .odds = one_in(Site::late, 2), .is_on = [](const Config& c) { return c.disk.takes_time; },
   .setup = [](FeatureDraw& d) { d.config.disk.takes_time = true; }},
  {.name = "uneven", .odds = one_in(Site::late, 4), .flag = &Config::uneven},
  // A slow drive cannot be told from one that hangs.
  {.name = "hang", .odds = share(Site::late, 0, 2, 24), .needs = survives_more,
   .replaces = "slow_disk stall", .avoids = "OWN_PLAN BAD_DRIVE BAD_WRITES NEW_IDENTITY",
   .setup = [](FeatureDraw& d) { d.config.fault_length = std::max(d.config.fault_length, seconds(8)); }},
  {.name = "leader_pair", .odds = share(Site::late, 2, 5, 24), .needs = survives_more,
   .avoids = "OWN_PLAN BAD_DRIVE BAD_WRITES NEW_IDENTITY"},
  {.name = "dark_takeover", .odds = share(Site::late, 5, 8, 24), .needs = survives_more,
   .avoids = "OWN_PLAN BAD_DRIVE BAD_WRITES NEW_IDENTITY"},

  {.name = "data_strips", .odds = one_in(Site::code, 3),
   .needs = [](const Config& c) { return c.copies >= 2 && std::min(storing(c), c.zones) > c.copies; },
   .suits = [](const Config& c) {
     return std::min(storing(c), c.zones) >= c.strips() && c.journal_bytes >= 16u << 20 && rots_within_the_code(c);
   },
   .is_on = [](const Config& c) { return c.data_strips > 1; }, .off_value = 1, .setup = setup::erasure_code},
  {.name = "keys", .odds = one_in(Site::keys, 6), .flag = &Config::keys},
  {.name = "disks", .odds = one_in(Site::disks, 5), .is_on = [](const Config& c) { return c.disks > 1; },
   .off_value = 1,
   .setup = [](FeatureDraw& d) { d.config.disks = 2 + d.below(Site::disks, 2); }},
  {.name = "disk_loss", .odds = one_in(Site::disks, 2),
   .needs = [](const Config& c) { return c.disks > 1 && survives_more(c); },
   .excludes = "BAD_DRIVE BAD_WRITES NEW_IDENTITY replace", .avoids = "OWN_PLAN"},
  {.name = "upgrade", .odds = one_in(Site::upgrade, 8), .needs = restarts_nodes,
   .suits = [](const Config& c) {
     return c.upgrade == Config::Upgrade::ahead ? Upgrade::may_restart(c) : loses_nodes(c);
   },
   .excludes = "OWN_PLAN NEW_IDENTITY",
   .is_on = [](const Config& c) { return c.upgrade != Config::Upgrade::none; }, .setup = setup::upgrade},
  {.name = "datagrams", .odds = one_in(Site::datagrams, 8), .flag = &Config::datagrams},
  {.name = "loops",
   .odds = [](FeatureDraw& d, bool ok) { return one_in(Site::loops, d.config.disks > 1 ? 2 : 10)(d, ok); },
   .is_on = [](const Config& c) { return c.loops > 1; }, .off_value = 1,
   .setup = [](FeatureDraw& d) { d.config.loops = 2 + d.below(Site::loops, d.config.disks); }},
  {.name = "cache_file", .odds = one_in(Site::loops, 8), .flag = &Config::cache_file},
  {.name = "baselines", .odds = one_in(Site::loops, 4), .flag = &Config::baselines},
  {.name = "evil", .suits = [](const Config& c) { return has_three_nodes_and_copies(c) && c.gateways == 0; }},
  // Holders need level 4 from the start, and a log that forgets no transfer.
  {.name = "holders", .odds = one_in(Site::holders, 6), .excludes = "upgrade break_plan evil",
   .avoids = "AIMED lose_majority", .flag = &Config::holders,
   .setup = [](FeatureDraw& d) {
     d.config.guests_per_vdi = 2 + d.below(Site::holders, 2);
     d.config.workload.readers = 0;
   }},
  {.name = "min_copies", .odds = one_in(Site::min_copies, 8), .needs = has_copies,
   .suits = [](const Config& c) { return c.min_copies <= c.copies; }, .excludes = "upgrade",
   .avoids = "break_plan lose_majority", .is_on = [](const Config& c) { return c.min_copies > 0; },
   .setup = [](FeatureDraw& d) { d.config.min_copies = 2 + d.below(Site::min_copies, d.config.copies - 1); }},
  // It more than doubles the length of a run, so only a few dense seeds draw it.
  {.name = "persists", .suits = has_three_nodes_and_copies, .excludes = "upgrade break_plan evil",
   .flag = &Config::persists},
  {.name = "moves", .odds = one_in(Site::moves, 3), .flag = &Config::moves},
  // A slow link may cost a node its place, and a slow drive cannot be told from one that hangs.
  {.name = "slow_node", .odds = one_in(Site::slow_node, 4), .needs = survives_more,
   .excludes = "rot lost_write hang", .avoids = "OWN_PLAN",
   .setup = [](FeatureDraw& d) { d.config.chaos = std::max(d.config.chaos, 6 * d.config.lease);
                                 d.config.workload.think_max = d.config.chaos * 2 / d.config.workload.ops; }},
  // Overwrites must succeed, so only snapshots may take their blocks away, and the cluster must be at level 4.
  {.name = "tight", .odds = one_in(Site::holders, 3), .needs = survives_more,
   .excludes = "BAD_DRIVE BAD_WRITES NEW_IDENTITY upgrade disk_loss", .avoids = "OWN_PLAN",
   .setup = [](FeatureDraw& d) { d.config.grace_ms = 0; }},
  {.name = "chains", .odds = one_in(Site::chains, 2), .needs = [](const Config& c) { return c.snapshots; },
   .flag = &Config::chains},
  {.name = "trims", .odds = one_in(Site::trims, 3), .flag = &Config::trims},
  {.name = "vhost", .odds = one_in(Site::vhost, 8),
   .excludes = "upgrade break_plan evil lose_majority", .avoids = "AIMED", .flag = &Config::vhost},
  {.odds = every_seed, .setup = setup::extent_sizes},
  {.name = "extents", .odds = one_in(Site::extents, 2), .flag = &Config::extents},
  {.name = "plug", .odds = one_in(Site::plug, 2), .needs = [](const Config& c) { return c.disks > 1 && has_faults(c); },
   .avoids = "OWN_PLAN"},
  {.odds = every_seed, .setup = setup::pool_nodes},
  // Its checker follows one honest log. A lost write is a lost copy, so no data may move; lone_rot needs its own shape.
  {.name = "pools", .odds = one_in(Site::pools, 3), .needs = has_peers,
   .suits = [](const Config& c) { return !c.starts_below(pools_level - 1); },
   .excludes = "break_plan lose_majority evil lost_write lone_rot", .avoids = "AIMED old_image",
   .flag = &Config::pools},
  {.name = "rack_loss", .odds = one_in(Site::pools, 2), .needs = has_labels_and_faults, .excludes = "rot"},
  {.name = "relabel", .odds = one_in(Site::pools, 2), .needs = has_labels_and_faults, .excludes = "rot"},
  // The check needs level 4 from the start, and a log that forgets no limit.
  {.name = "io_limits", .odds = one_in(Site::io_limits, 6), .excludes = "upgrade break_plan evil lose_majority",
   .avoids = "AIMED", .flag = &Config::io_limits},
  // Guarantee 1 needs one copy that has kept its flushed writes.
  {.name = "journal_rot", .odds = one_in(Site::journal_rot, 4), .needs = survives_more,
   .excludes = "rot read_error BAD_WRITES NEW_IDENTITY", .avoids = "OWN_PLAN",
   .setup = setup::long_absence},
  {.name = "lost_files", .odds = share(Site::lost_state, 0, 1, 24), .needs = survives_more,
   .excludes = "rot read_error BAD_WRITES NEW_IDENTITY", .avoids = "OWN_PLAN", .setup = setup::long_absence},
  // Older levels have no journal marks, and a full node records none.
  {.name = "drive_image", .odds = share(Site::lost_state, 1, 2, 24), .needs = survives_more,
   .excludes = "BAD_DRIVE BAD_WRITES NEW_IDENTITY replace upgrade", .avoids = "OWN_PLAN", .setup = setup::long_absence},
  {.name = "label_rot", .odds = share(Site::lost_state, 2, 4, 24), .needs = survives_more,
   .excludes = "rot read_error BAD_WRITES NEW_IDENTITY upgrade", .avoids = "OWN_PLAN"},
  // Guarantee 5 needs a good copy of each block, so nothing else may destroy one. With an erasure code, a write also
  // makes the strip of an absent node useless for the rest of the row.
  {.name = "block_rot", .odds = one_in(Site::block_rot, 2), .needs = survives_more, .suits = rots_within_the_code,
   .excludes = "rot read_error LOST_STATE BAD_WRITES NEW_IDENTITY disk_loss replace",
   .avoids = "OWN_PLAN",
   .setup = [](FeatureDraw& d) { if (d.config.data_strips > 1) d.config.faults = bit(FaultClass::block_rot); }},
  {.name = "shards", .odds = one_in(Site::shards, 2), .is_on = [](const Config& c) { return c.shards > 1; },
   .off_value = 1, .setup = [](FeatureDraw& d) { d.config.shards = 2 + d.below(Site::shards, 3); }},
  {.name = "shard_stall", .odds = one_in(Site::shards, 4),
   .needs = [](const Config& c) { return c.shards > 1 && has_faults(c) && rots_within_the_code(c); },
   .avoids = "OWN_PLAN block_rot"},
  // It ignores the redundancy, so no other fault may destroy a copy.
  {.name = "crash", .odds = one_in(Site::crash_point, 4), .needs = has_faults,
   .excludes = "rot block_rot lying_sync lost_write LOST_STATE label_rot NEW_IDENTITY disk_loss", .avoids = "OWN_PLAN"},
  {.name = "safe_stop", .needs = has_copies, .suits = has_three_nodes_and_copies, .excludes = "upgrade rot lost_write"},
  // The simulator knows nodes by their first address wherever it gives seeds, models pools, or sends datagrams.
  {.name = "renumber", .excludes = "rot BAD_WRITES NEW_IDENTITY replace drain pools datagrams upgrade persists"},
  {.name = "waits_for_space", .excludes = "vhost upgrade", .flag = &Config::guests_wait_for_space},
  {.name = "zeros", .odds = one_in(Site::dense_load, 3), .flag = &Config::zeros},
  {.name = "registers", .odds = one_in(Site::registers, 2),
   .needs = [](const Config& c) { return c.holders; }, .flag = &Config::registers},
  {.name = "resumes", .odds = one_in(Site::unflushed, 2), .flag = &Config::resumes},
  {.name = "patient", .odds = one_in(Site::unflushed, 4), .excludes = "evil persists", .flag = &Config::patient},
  // Faults outlast every timeout of the product, and the default grace time of ten minutes.
  {.odds = one_in(Site::long_run, 100), .needs = has_faults, .avoids = "OWN_PLAN snapshots operates pools checks",
   .setup = [](FeatureDraw& d) { d.config.chaos = seconds(1500);
                                 d.config.fault_gap = seconds(100);
                                 d.config.fault_length = seconds(1200);
                                 d.config.workload.think_max = d.config.chaos * 2 / d.config.workload.ops; }},
}; }  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): it loses track of std::function in an initializer list
// clang-format on

// --- The lists of names, resolved

FaultSet fault_named(std::string_view name) {
  const auto at = std::ranges::find(fault_names, name);
  return at == std::end(fault_names) ? 0 : FaultSet{1} << (at - std::begin(fault_names));
}

struct Links {
  FaultSet fault = 0;  // 0: the row is not a fault
  FaultSet replaced = 0, replaced_with_2_copies = 0;
  std::map<const Feature*, Relation> relations;
  std::vector<const Feature*> blockers;  // it is not drawn if one of these is on
};

class Table {
 public:
  Table() : rows_(make_rows()), links_(rows_.size()) {
    for (const Feature& row : rows_) links(row).fault = fault_named(row.name);
    for (const Feature& row : rows_) {
      for (const Feature* other : resolve(row.avoids)) relate(row, *other, Relation::avoided, true);
      for (const Feature* other : resolve(row.excludes)) relate(row, *other, Relation::excluded, true);
      for (const Feature* other : resolve(row.replaces)) relate(row, *other, Relation::excluded, false);
      links(row).replaced = faults_in(row.replaces);
      links(row).replaced_with_2_copies = faults_in(row.replaces_with_2_copies);
    }
  }

  std::span<const Feature> rows() const { return rows_; }
  const Links& of(const Feature& row) const { return links_[static_cast<std::size_t>(&row - rows_.data())]; }
  const Feature* find(std::string_view name) const {
    const auto at = std::ranges::find(rows_, name, &Feature::name);
    return name.empty() || at == rows_.end() ? nullptr : &*at;
  }

 private:
  Links& links(const Feature& row) { return links_[static_cast<std::size_t>(&row - rows_.data())]; }

  std::vector<const Feature*> resolve(std::string_view names) const {
    std::vector<const Feature*> found;
    for (const auto part : std::views::split(names, ' ')) {
      const std::string_view name(part.begin(), part.end());
      const auto group = std::ranges::find_if(groups, [&](const auto& each) { return each.first == name; });
      if (group != std::end(groups)) {
        std::ranges::copy(resolve(group->second), std::back_inserter(found));
      } else {
        found.push_back(find(name));
        SD_ASSERT(found.back() != nullptr, "the feature table names only its own rows");
      }
    }
    return found;
  }

  FaultSet faults_in(std::string_view names) const {
    FaultSet faults = 0;
    for (const Feature* row : resolve(names)) {
      SD_ASSERT(of(*row).fault != 0, "only faults are replaced");
      faults |= of(*row).fault;
    }
    return faults;
  }

  void relate(const Feature& row, const Feature& other, Relation kind, bool yields) {
    if (yields) links(row).blockers.push_back(&other);
    if (row.name.empty()) return;
    links(other).blockers.push_back(&row);
    links(row).relations[&other] = links(other).relations[&row] = kind;
  }

  std::vector<Feature> rows_;
  std::vector<Links> links_;
};

const Table& table() {
  static const Table the_table;
  return the_table;
}

}  // namespace feature_table

bool Feature::in(const Config& config) const {
  if (flag) return config.*flag;
  if (is_on) return is_on(config);
  return (config.faults & fault()) != 0;
}

FaultSet Feature::fault() const { return feature_table::table().of(*this).fault; }

std::span<const Feature> features() { return feature_table::table().rows(); }

const Feature* find_feature(std::string_view name) { return feature_table::table().find(name); }

Relation relation(const Feature& a, const Feature& b) {
  const auto& relations = feature_table::table().of(a).relations;
  const auto at = relations.find(&b);
  return at == relations.end() ? Relation::none : at->second;
}

bool is_allowed(const Feature& feature, const Config& config) {
  return (!feature.needs || feature.needs(config)) &&
         std::ranges::none_of(feature_table::table().of(feature).blockers,
                              [&](const Feature* other) { return other->in(config); });
}

bool is_consistent(const Config& config) {
  if ((config.faults & bit(FaultClass::evil)) != 0 && config.faults != bit(FaultClass::evil)) return false;
  return std::ranges::all_of(features(), [&](const Feature& row) {
    return !row.in(config) || (is_allowed(row, config) && (!row.suits || row.suits(config)) &&
                               (config.faults & replaced_by(row, config)) == 0);
  });
}

void remove_excluded(const Feature& feature, Config& config) {
  for (const Feature& other : features()) {
    if (relation(feature, other) != Relation::excluded) continue;
    if (&other > &feature && other.flag) config.*other.flag = false;
    if (&other < &feature && feature.flag && other.in(config)) config.*feature.flag = false;
  }
}

FaultSet replaced_by(const Feature& feature, const Config& config) {
  const feature_table::Links& links = feature_table::table().of(feature);
  return links.replaced | (config.copies <= 2 ? links.replaced_with_2_copies : 0);
}

void remove_replaced(const Feature& feature, Config& config) { config.faults &= ~replaced_by(feature, config); }

void draw_features(Decisions& decisions, Config& config, const RowFilter& left_out) {
  FeatureDraw draw{decisions, config};
  // One seed in eight has no basic faults. The others have each with the same chance, which differs by seed.
  if (!decisions.chance(Site::config, 1, 8)) draw.density = 1 + decisions.choose(Site::config, 6);
  draw.aimed = decisions.chance(Site::aim, 1, 5);
  draw.rare = decisions.chance(Site::rare, 1, 3);
  for (const Feature& row : features()) {
    if (!row.odds || !row.odds(draw, is_allowed(row, config) && !(left_out && left_out(row)))) continue;
    remove_replaced(row, config);
    draw.fault = row.fault();
    config.faults |= draw.fault;
    if (row.flag) config.*row.flag = true;
    if (row.setup) row.setup(draw);
  }
}

}  // namespace sd::sim
