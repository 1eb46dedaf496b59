// Which slot of the data VDI holds each 4 MB piece of a file, and which 4 KB blocks of those pieces were never written.
// The holes serve to count space. Reads do not consult them, because a holder of an earlier release ignores them.
#pragma once
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "core/services/host/extents.hpp"

namespace sd::nfs {

inline constexpr std::uint32_t piece_size = services::slot_size, file_block = 4096;
constexpr std::uint64_t whole_blocks(std::uint64_t bytes) { return (bytes + file_block - 1) / file_block * file_block; }
constexpr std::uint64_t pieces_of(std::uint64_t bytes) { return (bytes + piece_size - 1) / piece_size; }

struct Extent {  // `count` pieces of a file from `piece` on, in as many objects
  std::uint64_t piece = 0, count = 0, object = 0;
  std::uint64_t end() const { return piece + count; }
};

class FileMap {
 public:
  using Bits = std::array<std::uint8_t, piece_size / file_block / 8>;  // a set bit is a hole
  using Holes = std::map<std::uint64_t, Bits>;                         // by piece

  FileMap() = default;
  // A piece without an entry in `holes` has none below `size`.
  FileMap(const std::vector<Extent>& extents, const Holes& holes, std::uint64_t size);

  std::optional<std::uint64_t> object(std::uint64_t piece) const;      // nothing: the piece reads as zeros
  std::optional<std::uint64_t> next_piece(std::uint64_t first) const;  // that has an object
  std::uint64_t allocated() const { return pieces_ * piece_size; }
  std::uint64_t used() const { return allocated() - hole_blocks_ * file_block; }
  // By how many bytes a write of this range would raise used().
  std::uint64_t growth(std::uint64_t offset, std::uint64_t end) const;

  void add(const Extent& unwritten);
  void on_written(std::uint64_t offset, std::uint64_t end);  // the range has objects
  void truncate(std::uint64_t size);
  void fill_holes(std::uint64_t size);  // every allocated block below `size` counts as written

  // The entries that changed since the last saved version. One without a set bit is to be deleted.
  Holes changes() const;
  std::uint64_t version() const { return version_; }
  void on_saved(std::uint64_t saved);

 private:
  Bits holes_of(std::uint64_t piece) const;
  void set_holes(std::uint64_t piece, const Bits& bits);
  void mark(std::uint64_t offset, std::uint64_t end, bool hole);

  std::map<std::uint64_t, Extent> extents_;  // by end()
  Holes holes_;                              // only of pieces that have an object and a hole
  std::uint64_t pieces_ = 0, hole_blocks_ = 0, version_ = 0;
  std::map<std::uint64_t, std::uint64_t> changed_;  // piece to version
};

}  // namespace sd::nfs
