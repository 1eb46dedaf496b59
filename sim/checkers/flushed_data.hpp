// Checks the promise of a flush or an FUA write when the guest gets the reply: the data is on the medium of enough
// nodes. A power loss tests that only a few times in a run, and only if it comes before the next background sync.
//
// It looks for the bytes, wherever they are. Whether the metadata leads to them is left to power losses.
#pragma once
#include <string>

#include "sim/checkers/device_model.hpp"

namespace sd::sim {

class World;

// `promise` has just succeeded. Empty if all is well.
std::string check_flushed_data(const World& world, const DeviceModel& model, OpId promise);

}  // namespace sd::sim
