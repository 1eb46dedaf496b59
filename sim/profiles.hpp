// The shapes of runs. A broad run draws from the whole table of features. All others are made of words: one or two
// faults and a few features, on a small cluster with busy guests.
#pragma once
#include "sim/config.hpp"

namespace sd::sim {

enum class Profile : std::uint8_t {
  broad,
  dense,
  recommended,  // the cluster that `dog cluster init` makes, with the default timeouts
  bulk,         // writes of up to whole objects
};

Profile draw_profile(Decisions& decisions);
Config draw_focused(Profile profile, Decisions& decisions, const RowFilter& left_out);

}  // namespace sd::sim
