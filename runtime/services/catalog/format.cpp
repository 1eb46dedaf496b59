#include "runtime/services/catalog/format.hpp"

#include <algorithm>
#include <boost/endian/conversion.hpp>
#include <cstring>
#include <string>
#include <string_view>

#include "core/base/codec.hpp"
#include "core/base/crc32c.hpp"

namespace sd::catalog {

namespace {
constexpr std::uint64_t sizes_magic = 0x3130676f6c746163ull;  // "catlog01"
constexpr std::size_t sizes_bytes = 8 + 3 * 8;                // followed by their checksum
}  // namespace

std::uint32_t get32(const std::byte* from) {
  return boost::endian::load_big_u32(reinterpret_cast<const unsigned char*>(from));
}
void put32(std::byte* to, std::uint32_t value) {
  boost::endian::store_big_u32(reinterpret_cast<unsigned char*>(to), value);
}

void move_pages(Pages& from, Pages& to) {
  for (auto& [number, page] : from) to[number] = std::move(page);
  from.clear();
}

Status write_zeros(BlockDevice& device, std::uint64_t offset, std::uint64_t length) {
  const std::string zeros(std::min<std::uint64_t>(length, 1u << 20), '\0');
  for (std::uint64_t done = 0; done < length; done += zeros.size()) {
    const std::size_t size = std::min<std::uint64_t>(zeros.size(), length - done);
    const BlockDevice::Piece piece{offset + done, std::as_bytes(std::span(zeros)).first(size)};
    if (const Status status = device.write({&piece, 1}); status != Status::ok) return status;
  }
  return Status::ok;
}

void PageWriter::add(PageNumber number, const Page& page) {
  constexpr std::size_t max_buffered = 256;
  if (runs_.empty() || runs_.back().first + runs_.back().second != number) runs_.emplace_back(number, 0);
  ++runs_.back().second;
  pages_.push_back(page);
  if (pages_.size() == max_buffered) finish();
}

Status PageWriter::finish() {
  std::vector<BlockDevice::Piece> pieces;
  std::span<const Page> rest = pages_;
  for (const auto& [first, count] : runs_) {
    pieces.push_back({offset_of(first), std::as_bytes(rest.first(count))});
    rest = rest.subspan(count);
  }
  if (status_ == Status::ok && !pieces.empty()) status_ = device_.write(pieces);
  pages_.clear();
  runs_.clear();
  return status_;
}

std::expected<FileSizes, Status> read_sizes(BlockDevice& device) {
  Page block;
  if (const Status status = device.read(0, block); status != Status::ok) return std::unexpected(status);
  if (block == Page{}) return std::unexpected(Status::not_found);
  const std::string_view bytes(reinterpret_cast<const char*>(block.data()), block.size());
  Reader in(bytes);
  const bool known = in.u64() == sizes_magic;
  FileSizes sizes{in.u64(), in.u64(), in.u64()};
  if (!known || in.u32() != crc32c(bytes.data(), sizes_bytes) || sizes.log > database_offset - log_offset)
    return std::unexpected(Status::invalid);
  return sizes;
}

Status write_sizes(BlockDevice& device, const FileSizes& sizes) {
  std::string record;
  Writer out(record);
  for (const std::uint64_t field : {sizes_magic, sizes.journal, sizes.log, sizes.database}) out.u64(field);
  out.u32(crc32c(record.data(), record.size()));
  record.resize(block_size);
  const BlockDevice::Piece piece{0, std::as_bytes(std::span(record))};
  return device.write({&piece, 1});
}

DatabaseHeader parse_header(const Page& first) {
  const DatabaseHeader header{get32(&first[28]), get32(&first[32]), get32(&first[36])};
  const bool valid = std::memcmp(first.data(), "SQLite format 3", 16) == 0 && header.free_pages < header.pages &&
                     header.pages <= max_pages;
  return valid ? header : DatabaseHeader{};
}

Status walk_free_list(const DatabaseHeader& header, const PageReader& read,
                      const std::function<bool(PageNumber, const std::vector<PageNumber>&)>& visit) {
  const auto in_range = [&](PageNumber number) { return number > 1 && number <= header.pages; };
  PageNumber left = header.free_pages;
  Page page;
  for (PageNumber trunk = header.first_trunk; left > 0; trunk = get32(page.data())) {
    if (!in_range(trunk)) return Status::damaged;
    if (const Status status = read(trunk, page); status != Status::ok) return status;
    const std::uint32_t count = get32(&page[4]);
    if (count > block_size / 4 - 2 || count >= left) return Status::damaged;
    left -= count + 1;
    std::vector<PageNumber> leaves(count);
    for (std::size_t i = 0; i < count; ++i) leaves[i] = get32(&page[8 + 4 * i]);
    if (!std::ranges::all_of(leaves, in_range)) return Status::damaged;
    if (!visit(trunk, leaves)) break;
  }
  return Status::ok;
}

}  // namespace sd::catalog
