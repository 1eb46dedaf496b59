#include "core/store/extent/extent_map.hpp"

namespace sd::extent {

std::size_t ExtentMap::first_ending_after(std::uint32_t block) const {
  if (extents_.empty() || extents_.back().end() <= block) return extents_.size();
  return std::ranges::partition_point(extents_, [&](Extent e) { return e.end() <= block; }) - extents_.begin();
}

Range ExtentMap::find(std::uint32_t first, std::uint32_t count) const {
  const std::size_t at = first_ending_after(first);
  if (at == extents_.size()) return {no_address, count};
  const Extent e = extents_[at];
  if (e.begin() > first) return {no_address, std::min(count, e.begin() - first)};
  return {e.address_of(first), std::min(count, e.end() - first)};
}

std::uint32_t ExtentMap::mapped(std::uint32_t first, std::uint32_t count) const {
  std::uint32_t blocks = 0;
  for (std::size_t at = first_ending_after(first); at < extents_.size() && extents_[at].begin() < first + count; ++at)
    blocks += std::min(extents_[at].end(), first + count) - std::max(extents_[at].begin(), first);
  return blocks;
}

std::uint64_t ExtentMap::goal(std::uint32_t block, std::uint32_t from, std::uint32_t until) const {
  const std::size_t at = first_ending_after(block);
  if (at > 0 && extents_[at - 1].end() > from) return extents_[at - 1].address_of(block);
  if (at == extents_.size() || extents_[at].begin() >= until) return no_address;
  const std::uint64_t address = extents_[at].address_of(block);
  return address < max_blocks ? address : no_address;  // it would lie before the drive
}

Ranges ExtentMap::all() const {
  Ranges ranges;
  for (const Extent e : extents_) append(ranges, {e.address, e.count});
  return ranges;
}

void ExtentMap::insert(std::uint32_t first, Range range) {
  const auto continues = [](Extent a, Extent b) { return a.end() == b.begin() && a.address_of(a.end()) == b.address; };
  Extent added{range.first, first, static_cast<std::uint32_t>(range.count)};
  auto next = extents_.begin() + first_ending_after(first);
  if (next != extents_.end() && continues(added, *next)) {
    added.count += next->count;
    next = extents_.erase(next);
  }
  if (next != extents_.begin() && continues(next[-1], added))
    next[-1].count += added.count;
  else
    extents_.insert(next, added);
}

// Returns the index of the first extent that begins at `block` or later.
std::size_t ExtentMap::split_at(std::uint32_t block) {
  const std::size_t at = first_ending_after(block);
  if (at == extents_.size() || extents_[at].begin() >= block) return at;
  const Extent e = extents_[at];
  extents_[at].count = block - e.begin();
  extents_.insert(extents_.begin() + at + 1, {e.address_of(block), block, e.end() - block});
  return at + 1;
}

Ranges ExtentMap::erase(std::uint32_t first, std::uint32_t count) {
  Ranges erased;
  if (count == 0) return erased;
  const std::size_t from = split_at(first), until = split_at(first + count);
  for (std::size_t at = from; at < until; ++at) append(erased, {extents_[at].address, extents_[at].count});
  extents_.erase(extents_.begin() + from, extents_.begin() + until);
  return erased;
}

}  // namespace sd::extent
