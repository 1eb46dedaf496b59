// What a VDI or snapshot may read as. Guests use a few blocks of each object. A *cell* is half of such a block.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/limits.hpp"

namespace sd::sim::disasters {

// Neighbours, blocks of one row of an erasure code, and a block of another piece.
inline constexpr std::array<std::uint32_t, 6> used_blocks{0, 1, 2, 8, 9, 33};
inline constexpr std::uint32_t cell_bytes = limits::block_size / 2, cells_per_object = 2 * used_blocks.size();
inline constexpr std::uint32_t used_bytes = (used_blocks.back() + 1) * limits::block_size;

inline std::uint64_t offset_of(std::size_t cell) {
  return cell / cells_per_object * limits::object_size +
         std::uint64_t{used_blocks[cell % cells_per_object / 2]} * limits::block_size + cell % 2 * cell_bytes;
}

// The contents of a cell: 0 for zeros, or a number that no other write has.
using Stamp = std::uint64_t;
std::string bytes_of(Stamp stamp);
std::optional<Stamp> stamp_in(std::string_view cell);

struct Cell {
  std::vector<Stamp> history{0};  // every write, in order
  std::size_t flushed = 0;        // position of the newest flushed one
  std::vector<Stamp> late;        // writes without a reply, which may still happen
  std::uint64_t flushed_in = 0;   // created_index of the entry that took it; ids are reused
  bool is_hole = false;           // a trim has freed its block since
  // By what is physically left: see remnants.hpp.
  bool may_be_lost = false;
  bool needs_witness = false;  // only an index or a hole on a drive that is away shows its contents
  bool may_be_hidden = false;  // by an object that an index names, and that no replica stores
  bool has_lost_base = false;  // an index or object that it may need was absent at some time, so a trim may not last

  [[nodiscard]] bool is_right(Stamp stamp) const;
  [[nodiscard]] bool has_been(Stamp stamp) const;
  void on_flushed(std::uint64_t entry);  // the last write
  void on_trim_flushed();
};

struct Image {
  std::string name;
  std::vector<Cell> cells;
  std::uint64_t being_frozen = 0;  // the created_index of the last entry whose snapshot may precede a loss in the log
  [[nodiscard]] bool is_snapshot() const { return name.contains('@'); }
};

}  // namespace sd::sim::disasters
