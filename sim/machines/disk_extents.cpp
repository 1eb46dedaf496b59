// The parts of SimDisk that apply only to drives with an extent store.
#include <algorithm>

#include "core/base/assert.hpp"
#include "sim/checkers/device_model.hpp"
#include "sim/machines/disk.hpp"

namespace sd::sim {

void SimDisk::format(std::uint8_t disk, ExtentDrive sizes) {
  drives_[disk] = sizes;
  if (sizes.extent_bytes == 0) return;
  const auto create = [&](FileKind kind, std::uint64_t size) -> File& {
    File& file = file_for_write({kind, 0, 0, disk});
    file.entry_durable = true;
    file.size = file.durable_size = size;
    return file;
  };
  create(FileKind::extents, sizes.extent_bytes);
  File& journal = create(FileKind::journal, sizes.journal_bytes);
  for (std::uint64_t number = 0; number < pages_up_to(journal.size); ++number)
    journal.pages[number].current = zero_page();
}

void SimDisk::enlarge(std::uint8_t disk, std::uint64_t extent_bytes) {
  drives_.at(disk).extent_bytes = extent_bytes;
  File& file = file_for_write({FileKind::extents, 0, 0, disk});
  file.size = file.durable_size = extent_bytes;
}

ExtentDrive SimDisk::extents(std::uint8_t disk) const {
  const auto at = drives_.find(disk);
  return at == drives_.end() ? ExtentDrive{} : at->second;
}

std::uint64_t SimDisk::fixed_size(FileId file) const {
  if (file.kind == FileKind::journal) return extents(file.disk).journal_bytes;
  return file.kind == FileKind::extents ? extents(file.disk).extent_bytes : 0;
}

void SimDisk::check_bounds(const DiskOp& op) const {
  const std::uint64_t size = fixed_size(op.file);
  if (size == 0 || op.kind == DiskOp::Kind::read) return;
  SD_ASSERT(op.kind != DiskOp::Kind::remove && op.offset + op.length <= size,
            "the files of an extent drive keep their size");
}

std::uint64_t SimDisk::used() const {
  std::uint64_t pages = pages_;
  for (auto at = files_.lower_bound({FileKind::extents}); at != files_.end() && at->first.kind == FileKind::extents;
       ++at)
    at->second.pages.each([&](std::uint64_t, const Page& page) {
      for (const Memory* memory : {&page.current, &page.base, &page.middle}) pages -= *memory != nullptr;
    });
  return pages * page_size;
}

Slice SimDisk::with_garbage_in_holes(const File& file, std::uint64_t offset, Slice data) {
  constexpr std::uint64_t zeroed_bytes = 1u << 20;
  const std::uint64_t end = offset + data.size();
  bool copied = false;  // the slice may be shared
  for (std::uint64_t at = std::max(offset, zeroed_bytes); at + sector <= end; at += sector) {
    if (const Page* page = file.pages.find(at / page_size); page && page->current) continue;
    if (!std::exchange(copied, true)) data = pool_.copy_of(data.text());
    std::fill_n(data.mutable_data() + (at - offset), sector, std::byte{0xa5});
  }
  return data;
}

// The write is lost, or lands on other written pages of the same file.
Status SimDisk::misdirect(DiskOp& op) {
  const File& file = files_.at(op.file);
  std::vector<std::uint64_t> offsets;
  file.pages.each([&](std::uint64_t number, const Page&) {
    if (number * page_size + op.length <= file.size) offsets.push_back(number * page_size);
  });
  if (offsets.empty() || decisions_.choose(Site::disk_fault, 2) == 0) return Status::ok;
  op.offset = offsets[decisions_.choose(Site::disk_fault, offsets.size())];
  return perform_write(op);
}

FileKind SimDisk::content_kind(FileId file, const Page& page) {
  if (file.kind != FileKind::extents) return file.kind;
  return DeviceModel::has_payload(*page.current) ? FileKind::object : FileKind::object_meta;
}

// An extents file does not show which object a page belongs to, but a guest's payload names its VDI, sector and write.
std::vector<SimDisk::PageId> SimDisk::twins_in_extents(const SimDisk& other) const {
  const auto payloads = [](const SimDisk& disk) {
    std::multimap<Bytes, PageId> found;
    for (const auto& [id, file] : disk.files_) {
      if (id.kind != FileKind::object && id.kind != FileKind::extents) continue;
      file.pages.each([&](std::uint64_t number, const Page& page) {
        if (page.current && DeviceModel::has_payload(*page.current)) found.emplace(*page.current, PageId{id, number});
      });
    }
    return found;
  };
  const auto mine = payloads(*this), theirs = payloads(other);
  std::vector<PageId> twins;
  for (const auto& [bytes, page] : mine) {
    // Several pages with one payload may belong to a snapshot and its child.
    if (mine.count(bytes) != 1 || theirs.count(bytes) != 1) continue;
    if (page.first.kind == FileKind::extents || theirs.find(bytes)->second.first.kind == FileKind::extents)
      twins.push_back(page);
  }
  return twins;
}

}  // namespace sd::sim
