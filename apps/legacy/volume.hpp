// The contents of one VDI of the old cluster. The cost depends on the stored objects, not on the size of the VDI.
#pragma once
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "apps/legacy/cluster.hpp"

namespace sd::legacy {

// A set of byte ranges of a VDI.
struct Ranges {
  static constexpr std::size_t max_listed = 1000;
  std::map<std::uint64_t, std::uint64_t> ends;  // by start; they do not touch
  bool truncated = false;                       // there are more
  void add(std::uint64_t begin, std::uint64_t end);
  bool empty() const { return ends.empty(); }
};

// Where the result may differ from what guests wrote. These ranges read as older data or as zeros.
struct Losses {
  Ranges damaged;     // no good copy is left
  Ranges unverified;  // a missing node may have newer data
  std::set<NodeId> missing;
};

struct Survey {
  std::uint64_t data_bytes = 0;   // in blocks that are not zeros
  std::uint64_t fingerprint = 0;  // changes with every write or resize
  Losses losses;                  // without damaged data blocks, which only read_volume finds
};

// Reads the index and the metadata.
Survey survey_volume(const Cluster& cluster, const Vdi& vdi);

// Calls `consume` in ascending order with at most one piece of each object. Everything else is zeros.
using Consumer = std::function<void(std::uint64_t offset, std::string bytes)>;
void read_volume(const Cluster& cluster, const Vdi& vdi, Losses& losses, const Consumer& consume);

}  // namespace sd::legacy
