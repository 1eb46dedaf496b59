// How much space an object takes in a store. Small enough to stay in memory for every object.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "core/base/ids.hpp"

namespace sd {

struct Allocation {
  std::uint16_t blocks = 0;      // that hold data, also if only in the journal or in a pending update
  std::uint8_t full_runs = 0;    // aligned runs of 8 blocks that all hold data
  std::uint8_t meta_blocks = 0;  // that its metadata takes
  bool stored = false;           // false: removed, or not created yet
  bool known = false;            // false until the object's metadata is first read after a start
};

struct AllocatedObject {
  ObjectKey key;
  Allocation allocation;
};

struct AllocationPage {
  std::vector<AllocatedObject> objects;  // in ascending order
  std::optional<Oid> next;               // the range continues here
};

// The part of a map by ObjectKey that lies in [from, until). A page ends with the last strip of the object with which
// it reaches `most` entries.
template <typename Map>
AllocationPage allocation_page(const Map& map, Oid from, Oid until, std::size_t most, auto&& allocation_of_value) {
  AllocationPage page;
  for (auto at = map.lower_bound(ObjectKey{from}); at != map.end() && at->first.oid < until; ++at) {
    if (page.objects.size() >= most && !page.objects.empty() && page.objects.back().key.oid != at->first.oid) {
      page.next = at->first.oid;
      break;
    }
    page.objects.push_back({at->first, allocation_of_value(at->second)});
  }
  return page;
}

}  // namespace sd
