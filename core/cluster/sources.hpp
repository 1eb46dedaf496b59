// Change detection without reading data.
//
// The index of a VDI or snapshot names the entry that owns each object. Two sides with the same owner need not show
// the same bytes: a shrink may have cut the object between the owner and one side, or a side may end inside it. The
// functions here account for both. Different sources prove nothing: a change of redundancy, or a write of the same
// bytes, changes the source and not the contents.
#pragma once
#include <algorithm>
#include <cstdint>
#include <span>

#include "core/base/ids.hpp"
#include "core/base/limits.hpp"

namespace sd::cluster {

class State;

// Turns the owners of the objects of entry `vid`, from object `first` on, into sources. Up to its own size, `vid` shows
// the same bytes of an object as its source does; source 0 means zeros. The source differs from the owner if the
// object was cut on the way (it is then the entry that was cut), or if `vid` is being converted (it is then `vid`).
void correct_sources(const State& state, Vid vid, std::uint64_t first, std::span<Vid> sources);

// How many bytes of object `index` lie inside a VDI of `size` bytes.
constexpr std::uint64_t bytes_in_object(std::uint64_t size, std::uint64_t index) {
  return std::min<std::uint64_t>(size - std::min(size, index * limits::object_size), limits::object_size);
}

// One side of a comparison.
struct ObjectView {
  std::uint64_t source = 0;  // a vid from correct_sources, or another number that identifies that entry
  std::uint64_t size = 0;    // of the VDI or snapshot
};

// True if both sides are certain to show the same bytes of object `index`, counting zeros past the end of each.
constexpr bool same_view(ObjectView a, ObjectView b, std::uint64_t index) {
  return a.source == b.source && (a.source == 0 || bytes_in_object(a.size, index) == bytes_in_object(b.size, index));
}

}  // namespace sd::cluster
