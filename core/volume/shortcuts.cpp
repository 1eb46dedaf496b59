#include "core/volume/shortcuts.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd::volume_detail {

namespace {
constexpr std::size_t max_shortcut_objects = 16384;     // 4 MB
constexpr std::size_t max_shortcut_extents = 1u << 20;  // 8 MB
}  // namespace

bool Shortcuts::resolve(std::uint64_t id, const replication::Op& read, Vid source, const Blocks& own) {
  const std::uint32_t index = read.cause.entry, first = read.offset / limits::block_size,
                      end = (read.offset + read.length + limits::block_size - 1) / limits::block_size;
  auto at = searches_.find(index);
  if (at != searches_.end() && at->second.waiting.empty() && names_deleted(at->second, first, end)) {
    erase(at);
    at = searches_.end();
  }
  if (at == searches_.end()) {
    const Vid nearest = ancestors_.target(source);
    if (!ancestors_.is_snapshot(nearest)) return true;
    at = searches_.try_emplace(index).first;
    at->second.next = nearest;
  }
  Search& search = at->second;
  if ((search.open & ~own & blocks_between(first, end)).none()) return true;
  if (search.waiting.empty()) ancestors_.ask_layer(search.next, index);
  search.waiting.push_back(id);
  return false;
}

bool Shortcuts::names_deleted(const Search& search, std::uint32_t first, std::uint32_t end) const {
  for (auto at = std::ranges::upper_bound(search.extents, first, {}, &Extent::end);
       at != search.extents.end() && at->first < end; ++at)
    if (!ancestors_.is_snapshot(at->holder)) return true;
  return search.open.any() && !ancestors_.is_snapshot(search.next);
}

Vid Shortcuts::holder(std::uint32_t index, Vid source, std::uint32_t block) const {
  const auto at = searches_.find(index);
  if (at == searches_.end()) return source;
  return std::ranges::upper_bound(at->second.extents, block, {}, &Extent::end)->holder;
}

std::vector<std::uint64_t> Shortcuts::on_layer(std::uint32_t index, Status status, const Payload& payload) {
  Search& search = searches_.at(index);
  const Vid asked = search.next;
  const std::vector<Layer> layers = status == Status::ok ? Layer::decode(payload) : std::vector<Layer>{};
  Blocks found = search.open;
  if (!layers.empty() && layers.front().next != asked && ancestors_.is_snapshot(layers.front().next)) {
    found &= SD_BUG(shortcut_skips_blocks) ? blocks_of(layers.front().present) : layers.front().covered();
    search.next = layers.front().next;
  }
  search.open &= ~found;
  for (std::uint16_t block = 0; block < limits::blocks_per_object; ++block) {
    if (!found.test(block)) continue;
    Extent extent{block, block, asked};
    while (extent.end < limits::blocks_per_object && found.test(extent.end)) block = extent.end++;
    search.extents.insert(std::ranges::upper_bound(search.extents, extent.first, {}, &Extent::first), extent);
    ++extents_;
  }
  return std::exchange(search.waiting, {});
}

Shortcuts::Searches::iterator Shortcuts::erase(Searches::iterator at) {
  extents_ -= at->second.extents.size();
  return searches_.erase(at);
}

void Shortcuts::trim() {
  const auto too_large = [&] { return searches_.size() > max_shortcut_objects || extents_ > max_shortcut_extents; };
  if (!too_large()) return;
  auto at = searches_.upper_bound(trimmed_to_);
  for (std::size_t looks = 0; looks < 64 && too_large(); ++looks) {
    if (at == searches_.end()) at = searches_.begin();
    trimmed_to_ = at->first;
    at = at->second.waiting.empty() ? erase(at) : std::next(at);
  }
}

std::vector<std::uint64_t> Shortcuts::restart() {
  std::vector<std::uint64_t> waiting;
  for (const auto& [index, search] : searches_)
    waiting.insert(waiting.end(), search.waiting.begin(), search.waiting.end());
  clear();
  return waiting;
}

void Shortcuts::clear() {
  searches_.clear();
  extents_ = 0;
}

}  // namespace sd::volume_detail
