// A node's part in counting allocated space (core/space/usage_survey.hpp). It uses only what is in memory.
#pragma once
#include "core/api/protocol.hpp"
#include "core/cluster/placement.hpp"
#include "core/drives/disks.hpp"

namespace sd {

// One reply covers about so many objects, which bounds the time for which it holds up the loop.
inline constexpr std::size_t usage_page_objects = 8192;

struct UsageHost {
  NodeId self;
  const Disks& store;
  const cluster::State& state;
  const cluster::Placement& placement;
};

client::UsagePage usage_page(const UsageHost& node, const client::SpaceUsage& request);

// For clients of release 4e04082, which multiply a number of objects by 4 MB. An object that the census has not
// reached counts as full.
client::UsageReport usage_in_objects(const Disks& store, const cluster::State& state);

}  // namespace sd
