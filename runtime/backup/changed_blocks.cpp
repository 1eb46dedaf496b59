#include "runtime/backup/changed_blocks.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/cluster/sources.hpp"

namespace sd::backup {

void ChangedBlocks::load(VdiClient& client, std::uint64_t first) try {
  const std::uint64_t end = (now_.size + limits::object_size - 1) / limits::object_size;
  auto page = client::unpack<client::ChangePage>(
      client.bytes(client.call_until_done(client::MirrorChanges{now_.name, before_.name, first, end})));
  if (!page || page->next <= first) throw client.invalid_reply();
  page_ = std::move(*page);
} catch (const CommandError& error) {
  if (error.code == exit_code::system) throw;
  is_unknown_ = true;
}

std::optional<ChangedBlocks::Extents> ChangedBlocks::find(VdiClient& client, std::uint64_t index) {
  const std::uint64_t length = cluster::bytes_in_object(now_.size, index);
  if (!is_unknown_ && index >= page_.next) load(client, index);
  if (is_unknown_ || length != cluster::bytes_in_object(before_.size, index)) return std::nullopt;
  const auto at = std::ranges::find(page_.objects, index, &client::ChangedObject::index);
  if (at == page_.objects.end()) return Extents();
  Blocks blocks = client::unpack_blocks(at->in_cut);
  if (!SD_BUG(backup_ignores_trims)) blocks |= client::unpack_blocks(at->in_base);
  if (blocks.count() > limits::blocks_per_object / 2) return std::nullopt;
  return client::extents_of(blocks, length);
}

std::optional<Patch> ChangedBlocks::read(VdiClient& client, std::uint64_t index, const Extents& extents) const try {
  Patch patch;
  for (const client::MirrorExtent& extent : extents) {
    const std::uint64_t offset = index * limits::object_size + extent.offset;
    const std::string before = read_range(client, before_.name, offset, extent.length);
    add_changes(patch, extent.offset, read_range(client, now_.name, offset, extent.length), before);
  }
  return patch;
} catch (const CommandError& error) {
  if (error.code == exit_code::system) throw;
  return std::nullopt;
}

}  // namespace sd::backup
