// The snapshots and clones around one VDI, as the rows of a drawing.
#pragma once
#include <span>
#include <string_view>
#include <vector>

#include "core/api/protocol.hpp"

namespace sd::monitor {

// NAME of NAME@TAG.
inline std::string_view base_name(std::string_view name) { return name.substr(0, name.find('@')); }

struct FamilyTree {
  static constexpr std::size_t max_rows = 100;
  struct Row {
    const client::VdiTreeNode* node = nullptr;
    std::size_t depth = 0;
    bool fork = false;  // it starts a branch, one level deeper than its parent
  };
  std::vector<Row> rows;  // parents first; always with the VDI itself
  std::size_t total = 0;  // including rows that were left out
};

// The VDI's ancestors, its snapshots and their clones, but not the other clones of its template. A chain of snapshots
// stays at one depth. `tree` has all entries, the oldest first; the rows point into it.
FamilyTree family_tree(std::span<const client::VdiTreeNode> tree, std::string_view name);

}  // namespace sd::monitor
