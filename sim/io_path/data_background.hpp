// Aims faults at one stage of one kind of background work, while guests read, write, trim and flush through every node.
// A second fault follows a few steps later, or during the recovery from the first. Then all faults end.
//
// A run checks:
// - every guest request and every snapshot, by sim/checkers/device_model.hpp, also after a final loss of all power;
// - durability at the moment of each promise, by sim/io_path/data_durability.hpp;
// - that guests see no error without a cause, and that the work ends.
//
// A run is a function of its options.
#pragma once
#include <cstdint>
#include <functional>
#include <string>

namespace sd::sim {

enum class BackgroundWork : std::uint8_t { cut, copy_up, reclaim, conversion, collection };

// "Sender" is the node that begins the stage, mostly the VDI's owner. "Member" is the node that it asks.
enum class AimedFault : std::uint8_t {
  sender_crashes,
  sender_loses_power,
  member_crashes,
  member_loses_power,
  all_lose_power,
  member_is_drained,
  member_is_expelled,  // after a loss of power
  member_is_full,
  member_stalls,
  none
};

struct BackgroundOptions {
  std::uint64_t seed = 1;
  BackgroundWork work{};
  std::string stage;  // see DataCluster::Observer
  AimedFault first = AimedFault::none, second = AimedFault::none;
  std::function<void(const std::string&)> trace;  // told of every step, if set
};

struct BackgroundOutcome {
  std::string error;  // empty: all is well
  unsigned faults = 0;
  std::uint64_t answers = 0;  // of guests' requests, without errors
};

BackgroundOutcome run_background_work(const BackgroundOptions& options);

}  // namespace sd::sim
