// How much of the data that a VDI shows is charged to others.
#pragma once
#include <functional>
#include <optional>
#include <vector>

#include "core/space/space_account.hpp"

namespace sd::client {

// Replies as VdiSources does, for `count` objects from `first` on.
using SourcesOf = std::function<std::vector<std::uint32_t>(std::uint64_t first, std::uint32_t count)>;

// Bytes. `account` must have the objects of the VDI and its ancestors. Nodes report how many blocks an object has, not
// which. Where several of these entries have written to one object, their blocks are taken to be different ones as far
// as the object has room, so the result may be too high. Nothing if a figure is incomplete, or if the ancestors' data
// is spread over more than 16 TB.
std::optional<std::uint64_t> shared_bytes(const SpaceAccount& account, const VdiEntry& vdi,
                                          const SourcesOf& sources_of);

}  // namespace sd::client
