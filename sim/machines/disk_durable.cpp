// What is certainly on the medium of a simulated drive, for checkers; and images of single drives.
#include <cstring>

#include "sim/machines/disk.hpp"

namespace sd::sim {

void SimDisk::copy_durable(const SimDisk& source) {
  durability.disable();
  drives_ = source.drives_;
  const auto add = [&](FileId id, const File& from) {
    if (!from.entry_durable || files_.contains(id) || id.kind == FileKind::raft || id.kind == FileKind::cache) return;
    add_file(id, {.pages = {}, .size = from.durable_size});
    File& file = files_[id];
    from.pages.each(0, pages_up_to(from.durable_size), [&](std::uint64_t number, const Page& page) {
      if (page.synced()) file.pages[number].current = copy_page(page.synced());
    });
  };
  for (const auto& [id, file] : source.files_) add(id, file);
  for (const auto& [id, grave] : source.graves_) add(id, grave.file);
}

bool SimDisk::has_synced(std::pair<std::uint64_t, std::uint64_t> stamp) const {
  const std::uint64_t words[] = {stamp.first, stamp.second};
  const std::size_t offset = stamp.second * sector % page_size;
  bool found = false;
  for (auto file = files_.begin(); file != files_.end() && !found; ++file)
    file->second.pages.each([&](std::uint64_t, const Page& page) {
      found = found || (page.synced() && std::memcmp(page.synced()->data() + offset, words, sizeof words) == 0);
    });
  return found;
}

void SimDisk::restore_drive(const Image& old, std::uint8_t number) {
  const auto is_restored = [&](FileId id) {
    return id.disk == number && (number != 0 || (id.kind != FileKind::identity && id.kind != FileKind::raft));
  };
  durability.disable();
  ++stats_.aimed_damage;
  for (const FileId id : files())
    if (is_restored(id)) free_file(files_.extract(id).mapped());
  drives_[number] = old.drives.at(number);
  for (const auto& [id, content] : old.files)
    if (is_restored(id)) add_file(id, content);
}

}  // namespace sd::sim
