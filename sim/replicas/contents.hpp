// What each copy or strip holds at each version. No version is used twice, so a reply that names one can be judged
// whatever has happened since.
#pragma once
#include <map>

#include "core/ec/codec.hpp"
#include "sim/replicas/context.hpp"

namespace sd::sim::replicas {

// The first bytes of a block. They tell it from the others that have been at its place.
std::uint64_t tag_of(std::span<const std::byte> block);

class Contents {
 public:
  struct Change {
    Vid vid = 0;
    Version version, previous;
    std::uint32_t first = 0, count = 0;  // blocks
    bool zeros = false;
    NodeId spared = 0;  // its data strip does not change
  };

  explicit Contents(Context& context);

  void add(const Change& change);
  [[nodiscard]] bool has(Vid vid, Version version) const { return images_.contains({vid, version}); }
  [[nodiscard]] const Slice& block(Vid vid, Version version, NodeId node, std::uint32_t number) const;
  // What the change writes at this node.
  [[nodiscard]] Slice payload(const Change& change, NodeId node) const;

 private:
  using Row = std::array<std::uint32_t, max_nodes>;  // positions in `blocks_`
  using Image = std::array<Row, used_blocks>;

  std::uint32_t new_block();
  void change_row(Row& row, NodeId spared);

  Context& context_;
  ec::Codec codec_;
  std::vector<Slice> blocks_;  // the first is zeros
  std::map<std::pair<Vid, Version>, Image> images_;
};

}  // namespace sd::sim::replicas
