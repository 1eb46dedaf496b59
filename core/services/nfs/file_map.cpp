#include "core/services/nfs/file_map.hpp"

#include <algorithm>
#include <bit>

namespace sd::nfs {

namespace {

constexpr std::uint64_t beyond_any_file = 1ull << 62;

std::uint64_t count_holes(const FileMap::Bits& bits) {
  std::uint64_t count = 0;
  for (const std::uint64_t word : std::bit_cast<std::array<std::uint64_t, sizeof(FileMap::Bits) / 8>>(bits))
    count += static_cast<unsigned>(std::popcount(word));
  return count;
}

// The blocks of a piece that a range of the file touches, as first and end.
std::pair<std::uint64_t, std::uint64_t> blocks_in(std::uint64_t piece, std::uint64_t offset, std::uint64_t end) {
  const std::uint64_t base = piece * piece_size;
  return {(std::max(offset, base) - base) / file_block,
          whole_blocks(std::min(end, base + piece_size) - base) / file_block};
}

}  // namespace

FileMap::FileMap(const std::vector<Extent>& extents, const Holes& holes, std::uint64_t size) {
  for (const Extent& extent : extents) {
    extents_.emplace(extent.end(), extent);
    pieces_ += extent.count;
  }
  for (const auto& [piece, bits] : holes)
    if (object(piece)) set_holes(piece, bits);
  changed_.clear();
  mark(whole_blocks(size), beyond_any_file, true);
}

std::optional<std::uint64_t> FileMap::object(std::uint64_t piece) const {
  const auto at = extents_.upper_bound(piece);
  if (at == extents_.end() || at->second.piece > piece) return std::nullopt;
  return at->second.object + (piece - at->second.piece);
}

std::optional<std::uint64_t> FileMap::next_piece(std::uint64_t first) const {
  const auto at = extents_.upper_bound(first);
  return at == extents_.end() ? std::nullopt : std::optional(std::max(first, at->second.piece));
}

std::uint64_t FileMap::growth(std::uint64_t offset, std::uint64_t end) const {
  std::uint64_t blocks = 0;
  for (std::uint64_t piece = offset / piece_size; piece < pieces_of(end); ++piece) {
    const auto [first, stop] = blocks_in(piece, offset, end);
    if (const auto at = holes_.find(piece); at != holes_.end())
      for (std::uint64_t block = first; block < stop; ++block) blocks += at->second[block / 8] >> block % 8 & 1u;
    else if (!object(piece))
      blocks += stop - first;
  }
  return blocks * file_block;
}

void FileMap::add(const Extent& unwritten) {
  extents_.emplace(unwritten.end(), unwritten);
  pieces_ += unwritten.count;
  mark(unwritten.piece * piece_size, unwritten.end() * piece_size, true);
}

void FileMap::on_written(std::uint64_t offset, std::uint64_t end) { mark(offset, end, false); }

void FileMap::truncate(std::uint64_t size) {
  const std::uint64_t kept = pieces_of(size);
  while (!holes_.empty() && holes_.rbegin()->first >= kept) set_holes(holes_.rbegin()->first, {});
  while (!extents_.empty() && extents_.rbegin()->first > kept) {
    const Extent last = extents_.rbegin()->second;
    extents_.erase(last.end());
    pieces_ -= last.end() - std::max(last.piece, kept);
    if (last.piece < kept) extents_.emplace(kept, Extent{last.piece, kept - last.piece, last.object});
  }
  mark(whole_blocks(size), beyond_any_file, true);
}

void FileMap::fill_holes(std::uint64_t size) {
  while (!holes_.empty()) set_holes(holes_.begin()->first, {});
  mark(whole_blocks(size), beyond_any_file, true);
}

FileMap::Holes FileMap::changes() const {
  Holes all;
  for (const auto& entry : changed_) all.emplace(entry.first, holes_of(entry.first));
  return all;
}

void FileMap::on_saved(std::uint64_t saved) {
  std::erase_if(changed_, [&](const auto& entry) { return entry.second <= saved; });
}

FileMap::Bits FileMap::holes_of(std::uint64_t piece) const {
  const auto at = holes_.find(piece);
  return at == holes_.end() ? Bits{} : at->second;
}

void FileMap::set_holes(std::uint64_t piece, const Bits& bits) {
  const Bits before = holes_of(piece);
  if (bits == before) return;
  hole_blocks_ += count_holes(bits) - count_holes(before);
  changed_[piece] = ++version_;
  if (bits == Bits{})
    holes_.erase(piece);
  else
    holes_[piece] = bits;
}

void FileMap::mark(std::uint64_t offset, std::uint64_t end, bool hole) {
  for (auto piece = next_piece(offset / piece_size); piece && *piece < pieces_of(end); piece = next_piece(*piece + 1)) {
    Bits bits = holes_of(*piece);
    for (auto [block, stop] = blocks_in(*piece, offset, end); block < stop; ++block) {
      const unsigned bit = 1u << block % 8;
      bits[block / 8] = static_cast<std::uint8_t>(hole ? bits[block / 8] | bit : bits[block / 8] & ~bit);
    }
    set_holes(*piece, bits);
  }
}

}  // namespace sd::nfs
