// A node has several strips of an object for a while after it was given another one, or after a drive has returned.
// Only one of them speaks for the node.
#pragma once

#include <tuple>

#include "core/store/store.hpp"

namespace sd::disks {

// Of the results of two queries. A marker outranks older strips, and a whole strip one that is being made.
inline bool is_more_current(const StoreDone& one, const StoreDone& other) {
  const auto rank = [](const StoreDone& strip) {
    const bool is_whole = (strip.info.exists || !strip.pending.empty()) && !strip.info.incomplete;
    return std::tuple(is_whole, strip.pending.empty() ? strip.info.version : strip.pending.back().version);
  };
  return outranks(one, other) || (!outranks(other, one) && rank(other) < rank(one));
}

}  // namespace sd::disks
