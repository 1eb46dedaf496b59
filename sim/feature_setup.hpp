// The parameters of rows of the feature table (features.cpp). Each function runs when a seed has drawn its row.
#pragma once
#include <map>

#include "sim/config.hpp"

namespace sd::sim {

// One pass through the table.
struct FeatureDraw {
  Decisions& decisions;
  Config& config;
  std::uint64_t density = 0;               // the chance of each basic fault, in tenths
  bool aimed = false;                      // the seed is made for one aimed fault
  bool rare = false;                       // the seed may have rare faults
  std::map<Site, std::uint64_t> shared{};  // numbers that choose among several rows
  FaultSet fault = 0;                      // of the row that was just drawn

  std::uint32_t below(Site site, std::uint32_t bound) {
    return static_cast<std::uint32_t>(decisions.choose(site, bound));
  }
};

namespace setup {

void fault_pace(FeatureDraw& d);
void drift(FeatureDraw& d);
void grace_time(FeatureDraw& d);
void witness(FeatureDraw& d);
void lost_write(FeatureDraw& d);
void small_send_ahead(FeatureDraw& d);
void small_limits(FeatureDraw& d);
void range_limits(FeatureDraw& d);
void long_absence(FeatureDraw& d);
void erasure_code(FeatureDraw& d);
void upgrade(FeatureDraw& d);
void extent_sizes(FeatureDraw& d);
void pool_nodes(FeatureDraw& d);

// These replace the faults that were drawn so far, and shape the cluster and the workload for their own.
void aimed_plan(FeatureDraw& d);
void lone_witness(FeatureDraw& d);
void lone_rot(FeatureDraw& d);
void relay(FeatureDraw& d);
void broken_plan(FeatureDraw& d);
void storage_power_plan(FeatureDraw& d);
void old_image_plan(FeatureDraw& d);

}  // namespace setup

}  // namespace sd::sim
