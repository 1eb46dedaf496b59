// A run of the I/O path alone: gateways, volumes, background jobs, recovery, replicas and stores. Without Raft, links
// and NBD it takes milliseconds, and single messages can be reordered, delayed, lost and repeated.
//
// A run has a few episodes of requests, background work and faults. Then the faults end, and all power is lost once.
// - Every reply to a guest fits the DeviceModel, and every error has a cause (image.hpp).
// - Messages and proposals keep the protocol's promises (owner_checker.hpp, replica_checker.hpp, durability.hpp).
// - Background work keeps its order and its bounds (work_checker.hpp).
// - Without faults all requests, jobs and recovery end. Copies are then equal, and garbage goes away (copies.hpp).
//
// Not simulated: keepers, data in the part of a VDI that is resized, shards, pools, groups, the scrub, and losses
// beyond the redundancy.
#pragma once

#include "sim/io_path/plan.hpp"
#include "sim/world.hpp"

namespace sd::sim::io_path {

Report run_seed(std::uint64_t seed, const Words& words, TraceSink* sink = nullptr, bool remember_hashes = false);
Plan plan_of(std::uint64_t seed, const Words& words);

}  // namespace sd::sim::io_path
