// Where a catalog keeps SQLite's files on its VDI, and the parts of https://sqlite.org/fileformat2.html that several
// files here need.
//
//   block 0    the sizes of the files: one sector, so it is written whole or not at all
//   block 1    who holds the catalog (holder.hpp)
//   block 2    a copy of the schema, for salvage
//   4 MB       rollback journal: earlier releases use it while they create the database
//   1 GB       write-ahead log
//   64 GB      database, to the end of the device
#pragma once
#include <array>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "runtime/services/env/block_device.hpp"

namespace sd::catalog {

inline constexpr std::uint64_t holder_offset = block_size, schema_offset = 2ull * block_size;
inline constexpr std::uint64_t log_offset = 1ull << 30, database_offset = 64ull << 30;
inline constexpr std::uint64_t least_device = 128ull << 30;  // what is not written takes no space

using PageNumber = std::uint32_t;                  // from 1
inline constexpr PageNumber max_pages = 1u << 30;  // SQLite's default limit
using Page = std::array<std::byte, block_size>;
using Pages = std::map<PageNumber, std::unique_ptr<Page>>;
using PageReader = std::function<Status(PageNumber, Page&)>;

constexpr std::uint64_t offset_of(PageNumber page) { return database_offset + (page - 1ull) * block_size; }
constexpr std::uint64_t round_up(std::uint64_t n, std::uint64_t step) { return (n + step - 1) / step * step; }
constexpr bool is_damage(Status status) { return status == Status::io_error || status == Status::damaged; }

// Big-endian.
std::uint32_t get32(const std::byte* from);
void put32(std::byte* to, std::uint32_t value);

// Moves all pages, replacing older versions.
void move_pages(Pages& from, Pages& to);
// Writes zeros, which take space, unlike a trim.
Status write_zeros(BlockDevice& device, std::uint64_t offset, std::uint64_t length);

// Writes pages of the database, adjacent ones as one piece.
class PageWriter {
 public:
  explicit PageWriter(BlockDevice& device) : device_(device) {}
  void add(PageNumber number, const Page& page);  // in ascending order
  Status finish();                                // the first failure

 private:
  BlockDevice& device_;
  std::vector<Page> pages_;
  std::vector<std::pair<PageNumber, PageNumber>> runs_;  // first page and count
  Status status_ = Status::ok;
};

// Block 0, in bytes. A size may be larger than the contents of its file. A log of size 0 holds no commit.
struct FileSizes {
  std::uint64_t journal = 0, log = 0, database = 0;
  friend bool operator==(const FileSizes&, const FileSizes&) = default;
};
// not_found: the block is all zeros. invalid: it holds something else.
std::expected<FileSizes, Status> read_sizes(BlockDevice& device);
Status write_sizes(BlockDevice& device, const FileSizes& sizes);

// The first byte of a b-tree page.
enum class PageType : std::uint8_t { index_interior = 2, table_interior = 5, index_leaf = 10, table_leaf = 13 };

struct DatabaseHeader {
  PageNumber pages = 0, first_trunk = 0, free_pages = 0;
  PageNumber used() const { return pages - free_pages; }
};
// Of page 1. Zeros if the page is no database header.
DatabaseHeader parse_header(const Page& first);

// Visits the trunk pages of the free list, in the order in which SQLite reuses them, until `visit` returns false.
Status walk_free_list(const DatabaseHeader& header, const PageReader& read,
                      const std::function<bool(PageNumber trunk, const std::vector<PageNumber>& leaves)>& visit);

}  // namespace sd::catalog
