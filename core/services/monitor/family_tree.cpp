#include "core/services/monitor/family_tree.hpp"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

namespace sd::monitor {

namespace {

// Keeps the rows around that of `name`.
void keep_nearest(std::vector<FamilyTree::Row>& rows, std::string_view name) {
  constexpr std::ptrdiff_t most = FamilyTree::max_rows;
  if (std::ssize(rows) <= most) return;
  const auto own = std::ranges::find_if(rows, [&](const auto& row) { return row.node->name == name; });
  const auto first = std::clamp<std::ptrdiff_t>(own - rows.begin() - most / 2, 0, std::ssize(rows) - most);
  rows.erase(rows.begin(), rows.begin() + first);
  rows.resize(FamilyTree::max_rows);
}

}  // namespace

FamilyTree family_tree(std::span<const client::VdiTreeNode> tree, std::string_view name) {
  using client::VdiTreeNode;
  const std::string_view base = base_name(name);
  std::map<std::uint32_t, std::uint32_t> parents;
  std::map<std::uint32_t, std::vector<const VdiTreeNode*>> children;
  for (const VdiTreeNode& node : tree)
    if (node.vid != 0 && parents.emplace(node.vid, node.parent).second) children[node.parent].push_back(&node);

  // Each with its ancestors: the VDI and its snapshots, and the VDI alone.
  std::set<std::uint32_t> own, trunk;
  const auto add_chain = [&](std::set<std::uint32_t>& to, std::uint32_t vid) {
    while (vid != 0 && to.insert(vid).second) vid = parents[vid];
  };
  for (const VdiTreeNode& node : tree) {
    if (base_name(node.name) == base) add_chain(own, node.vid);
    if (node.name == base) add_chain(trunk, node.vid);
  }

  FamilyTree family;
  std::size_t clones = 0;
  std::vector<FamilyTree::Row> stack;
  for (const VdiTreeNode* root : children[0])
    if (own.contains(root->vid)) stack.push_back({root});
  while (!stack.empty()) {
    const FamilyTree::Row row = stack.back();
    stack.pop_back();
    ++family.total;
    const bool is_own = own.contains(row.node->vid);
    if (is_own || ++clones <= FamilyTree::max_rows / 2) family.rows.push_back(row);

    const std::string_view parent = base_name(row.node->name);
    auto& next = children[row.node->vid];
    if (is_own && !parent.empty() && parent != base)
      std::erase_if(next, [&](const VdiTreeNode* child) { return !own.contains(child->vid); });
    // The child that continues the line is drawn last, below the branches.
    std::ranges::stable_sort(next, {}, [&](const VdiTreeNode* child) {
      return std::pair(trunk.contains(child->vid), base_name(child->name) == parent);
    });
    for (auto child = next.rbegin(); child != next.rend(); ++child) {
      const bool fork = child != next.rbegin();
      stack.push_back({*child, row.depth + (fork ? 1 : 0), fork});
    }
  }
  keep_nearest(family.rows, name);
  return family;
}

}  // namespace sd::monitor
