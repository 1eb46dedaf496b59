#include "runtime/services/catalog/copy.hpp"

#include <algorithm>

#include "runtime/services/catalog/page_store.hpp"

namespace sd::catalog {

namespace {

struct CopySource {
  BlockDevice& device;
  Pages logged{};

  // Reads adjacent pages. Damage to a page does not matter if the log has a later version.
  Status read(PageNumber first, std::span<Page> pages) const {
    const Status all = device.read(offset_of(first), std::as_writable_bytes(pages));
    if (all != Status::ok && !is_damage(all)) return all;
    for (PageNumber i = 0; i < pages.size(); ++i) {
      if (const auto at = logged.find(first + i); at != logged.end()) {
        pages[i] = *at->second;
      } else if (all != Status::ok) {
        const Status status = device.read(offset_of(first + i), pages[i]);
        if (status != Status::ok) return is_damage(status) ? Status::damaged : status;
      }
    }
    return Status::ok;
  }
};

Status copy_used_pages(const CopySource& from, BlockDevice& to, const DatabaseHeader& header) {
  std::vector<bool> unused(header.pages + 1ull);
  Status status = walk_free_list(
      header, [&](PageNumber number, Page& page) { return from.read(number, {&page, 1}); },
      [&](PageNumber, const std::vector<PageNumber>& leaves) {
        for (const PageNumber leaf : leaves) unused[leaf] = true;
        return true;
      });
  std::vector<Page> pages(256);
  for (PageNumber first = 1, count = 0; status == Status::ok && first <= header.pages; first += std::max(count, 1u)) {
    count = 0;
    while (count < pages.size() && first + count <= header.pages && !unused[first + count]) ++count;
    if (count == 0) continue;
    const std::span run = std::span(pages).first(count);
    const BlockDevice::Piece piece{offset_of(first), std::as_bytes(run)};
    status = from.read(first, run);
    if (status == Status::ok) status = to.write({&piece, 1});
  }
  return status;
}

Status copy_schema_block(BlockDevice& from, BlockDevice& to) {
  Page block;
  const Status status = from.read(schema_offset, block);
  if (is_damage(status)) return Status::ok;  // the next holder writes it again
  const BlockDevice::Piece piece{schema_offset, block};
  return status == Status::ok ? to.write({&piece, 1}) : status;
}

}  // namespace

Status copy_catalog(BlockDevice& from, BlockDevice& to, CopyOf state) {
  if (from.size() < least_device) return Status::damaged;
  CopySource source{from};
  if (state == CopyOf::last_commit) {
    const auto sizes = read_sizes(from);
    if (!sizes && sizes.error() == Status::invalid) return Status::damaged;
    if (!sizes && sizes.error() != Status::not_found && !is_damage(sizes.error())) return sizes.error();
    if (sizes && (sizes->journal > 0 || sizes->database == 0)) return Status::ok;  // its creation did not finish
    const Status status = Log(from, 0).recover(sizes ? std::optional(*sizes) : std::nullopt, source.logged);
    if (status != Status::ok) return status;
  }
  std::array<Page, 2> start{};
  Status status = source.read(1, start);
  if (status != Status::ok || start == std::array<Page, 2>{}) return status;
  const DatabaseHeader header = parse_header(start[0]);
  if (header.pages == 0 || offset_of(header.pages + 1) > from.size()) return Status::damaged;
  status = copy_used_pages(source, to, header);
  if (status == Status::ok) status = copy_schema_block(from, to);
  if (status == Status::ok) status = write_sizes(to, {.database = std::uint64_t{header.pages} * block_size});
  return status == Status::ok ? to.flush() : status;
}

Status take_reserve(BlockDevice& device) {
  const auto store = PageStore::open(device, 0);
  Status status = store ? (*store)->rest() : Status::unavailable;
  if (status == Status::ok) status = write_zeros(device, holder_offset, block_size);
  return status == Status::ok ? device.flush() : status;
}

}  // namespace sd::catalog
