#include "sim/replicas/contents.hpp"

#include <cstring>

#include "core/ec/geometry.hpp"

namespace sd::sim::replicas {

std::uint64_t tag_of(std::span<const std::byte> block) {
  std::uint64_t tag = 0;
  std::memcpy(&tag, block.data(), sizeof tag);
  return tag;
}

Contents::Contents(Context& context)
    : context_(context),
      codec_(ec::policy_of(context.plan.redundancy)),
      blocks_{context.pool.zeros(limits::block_size)} {}

std::uint32_t Contents::new_block() {
  Slice& made = blocks_.emplace_back(context_.pool.allocate(limits::block_size));
  const std::uint64_t tag = context_.random.next();
  std::memset(made.mutable_data(), static_cast<std::uint8_t>(tag), made.size());
  std::memcpy(made.mutable_data(), &tag, sizeof tag);
  return static_cast<std::uint32_t>(blocks_.size() - 1);
}

void Contents::change_row(Row& row, NodeId spared) {
  if (!context_.plan.coded) return row.fill(new_block());
  const Redundancy redundancy = context_.plan.redundancy;
  std::array<std::byte*, max_nodes> strips{};
  for (std::size_t i = 0; i < redundancy.size(); ++i) {
    if (i + 1 != spared) row[i] = new_block();
    strips[i] = blocks_[row[i]].mutable_data();
  }
  codec_.encode({strips.data(), redundancy.data}, {&strips[redundancy.data], redundancy.parity}, limits::block_size);
}

void Contents::add(const Change& change) {
  Image& image = images_[{change.vid, change.version}];
  if (change.previous != Version{}) image = images_.at({change.vid, change.previous});
  for (Row& row : std::span(image).subspan(change.first, change.count)) {
    if (change.zeros)
      row = {};
    else
      change_row(row, change.spared);
  }
}

const Slice& Contents::block(Vid vid, Version version, NodeId node, std::uint32_t number) const {
  return blocks_[number < used_blocks ? images_.at({vid, version})[number][node - 1] : 0];
}

Slice Contents::payload(const Change& change, NodeId node) const {
  Payload parts;
  for (std::uint32_t i = 0; i < change.count && node != change.spared; ++i)
    parts.push_back(block(change.vid, change.version, node, change.first + i));
  return joined(parts, context_.pool);
}

}  // namespace sd::sim::replicas
