// What a seed draws for a run with two clusters. Each seed leaves some faults and operations out.
#pragma once
#include <array>
#include <string>
#include <vector>

#include "sim/config.hpp"

namespace sd::sim::protection {

// Guests use only a few regions of a VDI. A *cell* is a sector of these regions, counted across them.
inline constexpr std::uint32_t regions = 3, region_cells = 48, cells = regions * region_cells;
inline constexpr std::uint32_t cell_bytes = limits::sector_size, block_cells = limits::block_size / cell_bytes;

inline constexpr const char* mirror_name = "dr";

using Names = std::vector<std::string>;

struct Plan {
  std::array<Config, 2> clusters;
  Time chaos = 0;
  bool dense = false;  // a short run of small clusters about one topic, with frequent actions: see Context::repeat
  bool small = false;  // a cluster has only one node, unless other switches or faults need more
  bool disks = false;  // nodes have several drives

  Names mirrored, local;  // the VDIs of the groups "vm" and "db"; the second may be empty
  std::array<std::uint64_t, regions> region_offsets{};
  Time write_gap = 0;
  bool trims = false, unaligned = false;
  bool idle_vdis = false;  // the second VDI of each group is written only once

  bool lagging_logs = false, skewed_clocks = false, jumping_clocks = false;
  bool link_faults = false, corruption = false, full_target = false;
  bool target_outages = false;  // the secondary loses power right after it has recorded progress

  bool rollbacks = false, deletions = false, resizes = false, conversions = false, flattens = false;
  bool member_changes = false;  // the last of `mirrored` leaves and joins the mirror
  bool schedules = false, backups = false, switch_overs = false, forced_promotions = false;
  bool clones = false;  // the other mirrored VDIs begin as clones of the first
  bool damage = false;  // see CopyDamage
  bool archive_damage = false;
  bool acls = false;  // nodes then have keys, which makes every client an admin
  std::uint32_t trash_keep_s = 0, mirror_every_s = 0, verify_every_s = 0;
  std::uint64_t mirror_rate = 0;  // bytes per second; 0: no limit

  std::uint64_t offset_of(std::uint32_t cell) const {
    return region_offsets[cell / region_cells] + std::uint64_t{cell % region_cells} * cell_bytes;
  }
  std::uint32_t max_lag_s() const { return mirror_every_s + 2; }
  std::uint64_t vdi_size() const { return offset_of(cells - 1) + cell_bytes; }
  std::uint32_t cells_within(std::uint64_t size) const;
};

// Why these words are no plan; empty if they are one. A word is SWITCH=0 or 1 (see `to_text`), chaos_ms=N, or
// faults=NAMES, which are then the faults of both clusters.
std::string check_words(const Names& words);
// `words` must have passed that check.
Plan draw_plan(Decisions& decisions, const Names& words);
std::vector<std::pair<std::string, bool>> switches_of(const Plan& plan);
std::string to_text(const Plan& plan);

}  // namespace sd::sim::protection
