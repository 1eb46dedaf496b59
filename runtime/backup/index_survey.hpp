// Finds the parts of a large VDI that have never been written.
//
// A node answers VdiMap by reading the VDI's index, which takes seconds per PiB even if it is empty. But an index
// object, which covers 2 TiB, exists only after a write to its range. If no node stores it for the VDI or an ancestor,
// the map of that range is empty. Data objects are not consulted: a lost one must fail the read, not become a hole.
#pragma once
#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "runtime/backup/context.hpp"

namespace sd::backup {

// The numbers of the index objects that may exist. Nothing if that is uncertain: during recovery or a change of
// redundancy, if the VDI's ancestry changes meanwhile, or if a node is down, too old, or denies the request.
std::optional<std::set<std::uint32_t>> survey_index(const Context& context, VdiClient& client, const std::string& vdi);

}  // namespace sd::backup
