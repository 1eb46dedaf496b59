#include "runtime/services/catalog/tree_reader.hpp"

#include <algorithm>
#include <bit>

#include "core/base/codec.hpp"

namespace sd::catalog {

namespace {

constexpr std::uint64_t max_row_bytes = 64u << 20;  // far more than any service stores

std::uint64_t read_varint(Reader& in) {
  std::uint64_t value = 0;
  for (int i = 0; i < 8; ++i) {
    const std::uint8_t byte = in.u8();
    value = value << 7 | (byte & 0x7fu);
    if (byte < 0x80) return value;
  }
  return value << 8 | in.u8();
}

std::int64_t read_signed(Reader& in, std::size_t size) {
  std::int64_t value = in.u8();
  if (value >= 128) value -= 256;
  for (std::size_t i = 1; i < size; ++i) value = value * 256 + in.u8();
  return value;
}

StoredRow::Value read_value(Reader& in, std::uint64_t serial_type) {
  if (serial_type == 0 || serial_type == 10 || serial_type == 11) return nullptr;
  if (serial_type <= 6) return read_signed(in, serial_type <= 4 ? serial_type : serial_type * 2 - 4);
  if (serial_type == 7) return std::bit_cast<double>(read_signed(in, 8));
  if (serial_type <= 9) return static_cast<std::int64_t>(serial_type - 8);
  const auto bytes = in.bytes((serial_type - 12) / 2);
  if (serial_type % 2 == 0) return bytes;
  return std::string_view(reinterpret_cast<const char*>(bytes.data()), bytes.size());
}

bool parse_record(std::span<const std::byte> payload, StoredRow& row) {
  Reader body(payload), size(payload);
  const std::uint64_t header_size = read_varint(size);
  if (header_size > block_size) return false;
  Reader types(body.bytes(header_size));
  read_varint(types);
  while (types.remaining() > 0 && !types.failed()) row.values.push_back(read_value(body, read_varint(types)));
  return !row.values.empty() && !types.failed() && !body.failed() && body.remaining() == 0;
}

// The rest is on overflow pages.
std::uint64_t bytes_in_cell(std::uint64_t payload, bool has_rowid) {
  constexpr std::uint64_t least = (block_size - 12) * 32 / 255 - 23;
  const std::uint64_t most = has_rowid ? block_size - 35 : (block_size - 12) * 64 / 255 - 23;
  if (payload <= most) return payload;
  const std::uint64_t remainder = least + (payload - least) % (block_size - 4);
  return remainder <= most ? remainder : least;
}

}  // namespace

bool TreeReader::mark(PageNumber number) {
  if (number == 0 || number > max_pages) return false;
  if (number >= marked_.size()) marked_.resize(number + 1ull);
  if (marked_[number]) return false;
  marked_[number] = true;
  return true;
}

bool TreeReader::read_cell(std::span<const std::byte> cell, bool has_rowid, const Visit& visit) {
  Reader in(cell);
  StoredRow row;
  const std::uint64_t size = read_varint(in);
  if (has_rowid) row.rowid = static_cast<std::int64_t>(read_varint(in));
  const auto local = in.bytes(bytes_in_cell(size, has_rowid));
  auto next = local.size() < size ? static_cast<PageNumber>(read_signed(in, 4)) : 0;
  if (in.failed() || size > max_row_bytes) return false;
  std::vector<std::byte> payload(local.begin(), local.end());
  for (Page page; payload.size() < size; next = get32(page.data())) {
    if (next == 0 || read_(next, page) != Status::ok) return false;
    const auto part = std::span(page).subspan(4, std::min<std::uint64_t>(block_size - 4, size - payload.size()));
    payload.insert(payload.end(), part.begin(), part.end());
  }
  if (next != 0 || !parse_record(payload, row)) return false;
  visit(row);
  return true;
}

bool TreeReader::read_page(PageNumber number, const Visit& visit, std::vector<PageNumber>& children, Losses& losses) {
  Page page;
  if (!mark(number) || read_(number, page) != Status::ok) return false;
  const auto get16 = [&](std::size_t at) {
    return std::to_integer<std::size_t>(page[at]) << 8 | std::to_integer<std::size_t>(page[at + 1]);
  };
  const std::size_t header = number == 1 ? 100 : 0;
  const auto type = static_cast<PageType>(page[header]);
  const bool interior = type == PageType::index_interior || type == PageType::table_interior;
  if (!interior && type != PageType::index_leaf && type != PageType::table_leaf) return false;
  const std::size_t pointers = header + (interior ? 12 : 8), end = pointers + 2 * get16(header + 3);
  if (end > block_size) return false;
  bool whole = true;
  for (std::size_t pointer = pointers; pointer < end; pointer += 2) {
    const std::size_t cell = get16(pointer);
    if (cell < end || cell + 4 > block_size) {
      whole = false;
      continue;
    }
    if (interior) children.push_back(get32(&page[cell]));
    if (type != PageType::table_interior &&
        !read_cell(std::span(page).subspan(cell + (interior ? 4 : 0)), type == PageType::table_leaf, visit))
      ++losses.rows;
  }
  if (interior) children.push_back(get32(&page[header + 8]));
  return whole;
}

TreeReader::Losses TreeReader::read_tree(PageNumber root, const Visit& visit) {
  Losses losses;
  for (std::vector<PageNumber> level{root}, children; !level.empty(); level.swap(children), children.clear())
    for (const PageNumber number : level)
      if (!read_page(number, visit, children, losses)) ++losses.pages;
  return losses;
}

void TreeReader::read_orphan(PageNumber number, const Visit& visit) {
  std::vector<PageNumber> children;
  Losses ignored;
  read_page(number, visit, children, ignored);
}

}  // namespace sd::catalog
