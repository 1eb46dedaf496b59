#include "core/volume/salvage.hpp"

#include <algorithm>
#include <bit>
#include <tuple>

#include "core/base/runs.hpp"
#include "core/base/sim_bug.hpp"
#include "core/ec/geometry.hpp"

namespace sd::volume_detail {
namespace salvaging {

// Nothing if the block is damaged, and no bytes if it is a hole.
std::optional<Slice> stored_block(const Remains& remains, std::uint32_t number) {
  const auto at = remains.chunks.find(number / limits::blocks_per_chunk);
  const unsigned bit = 1U << number % limits::blocks_per_chunk;
  if (at == remains.chunks.end() || (at->second.allocated & bit) == 0) return Slice{};
  const Remains::Chunk& chunk = at->second;
  if ((chunk.damaged & bit) != 0) return {};
  const auto before = static_cast<std::size_t>(std::popcount(chunk.allocated & ~unsigned{chunk.damaged} & (bit - 1)));
  return chunk.data.part(before * limits::block_size, limits::block_size);
}

// The version as of which the remains have this block, if they have it.
std::optional<Version> known_as_of(const Remains& remains, std::uint32_t number) {
  if (!remains.note.partial) return remains.version;
  const auto chunk = remains.chunks.find(number / limits::blocks_per_chunk);
  if (chunk == remains.chunks.end() || chunk->second.version > remains.version) return {};
  return chunk->second.version;
}

// Within a generation there is one history, and `base` is where the previous one ended.
bool descends_from(const Remains& remains, Version version) {
  const auto reaches = [&](Version end) { return end.generation == version.generation && end >= version; };
  return reaches(remains.version) || reaches(remains.base);
}

// Whether the strip had the same bytes in this block at that version.
bool was_the_same(const Remains& strip, std::uint32_t number, Version version) {
  if (strip.note.partial) return false;
  const auto chunk = strip.chunks.find(number / limits::blocks_per_chunk);
  return strip.version == version ||
         (descends_from(strip, version) && (chunk == strip.chunks.end() || chunk->second.version <= version));
}

}  // namespace salvaging

Salvage::Salvage(const LossNote& note, std::span<const Remains> remains, const ec::Codec* code, BufferPool& pool)
    : note_(note), remains_(remains), code_(code), pool_(pool) {
  for (const Remains& each : remains)
    for (const Version version : {each.version, each.base})
      if (code && !each.note.partial && version != Version{} && version >= note.base) versions_.push_back(version);
  std::ranges::sort(versions_, std::ranges::greater());
  versions_.erase(std::ranges::unique(versions_).begin(), versions_.end());
}

// Remains from an earlier loss say nothing about the writes of this one. Nor does a strip from a drive that was away
// while its node continued with another.
bool Salvage::is_vouched(const Remains& each) const {
  const auto supersedes = [&](const Remains& other) {
    return other.node == each.node && other.strip != each.strip && other.version > each.version;
  };
  return SD_BUG(any_copy_ends_loss) ||
         (each.note.since == note_.since && each.note.own.since != note_.since &&
          note_.awaited.vouch_for(each.note.holder, each.version) && std::ranges::none_of(remains_, supersedes));
}

bool Salvage::is_latest(Version version) const {
  return std::ranges::any_of(remains_, [&](const Remains& each) {
    return is_vouched(each) && each.version.generation == version.generation && each.version <= version;
  });
}

std::optional<SalvagedBlock> Salvage::block(std::uint32_t number) const {
  std::uint8_t strip = 0;
  std::uint32_t in_strip = number;
  if (code_) {
    const ec::Geometry geometry(Redundancy{code_->policy().data, code_->policy().parity});
    const ec::StripRange range = geometry.ranges(number * limits::block_size, limits::block_size).front();
    strip = range.strip;
    in_strip = range.offset / limits::block_size;
  }
  std::optional<SalvagedBlock> best;
  const auto offer = [&](std::optional<SalvagedBlock> found) {
    if (!found || found->version < note_.version_of(number)) return;
    if (!best || std::tie(found->version, found->certain) > std::tie(best->version, best->certain))
      best = std::move(found);
  };
  for (const Remains& each : remains_) {
    const LossNote& own = each.note.own;
    const std::optional<Version> as_of = salvaging::known_as_of(each, in_strip);
    if (each.strip != strip || !as_of || each.version < note_.base || own.unreadable[number]) continue;
    if (std::optional<Slice> data = salvaging::stored_block(each, in_strip))
      offer(SalvagedBlock{*data, own.fillable[number] && own.older[number] ? own.version_of(number) : *as_of,
                          !each.note.partial && is_latest(each.version) && !own.older[number], own.pinned[number]});
  }
  for (const Version version : versions_)
    if (!best || (!best->certain && version > best->version)) offer(decode(number, strip, in_strip, version));
  if (best && code_ && is_zero(best->data.bytes())) best->data = {};
  return best;
}

// A parity changes with every block of its row, so the result is as recent as the newest parity that is used.
std::optional<SalvagedBlock> Salvage::decode(std::uint32_t number, std::uint8_t strip, std::uint32_t in_strip,
                                             Version version) const {
  const std::size_t needed = code_->policy().data;
  SalvagedBlock found{.version = version};
  std::vector<std::uint8_t> strips;
  std::vector<Slice> blocks;
  bool is_older = false;
  std::optional<Version> unwritten_at = Version{};  // if every strip awaits the block from an earlier loss
  for (const Remains& each : remains_) {
    const std::optional<Slice> data = salvaging::stored_block(each, in_strip);
    if (strips.size() == needed || each.strip == strip || !data || !salvaging::was_the_same(each, in_strip, version) ||
        std::ranges::count(strips, each.strip) > 0)
      continue;
    const LossNote& own = each.note.own;
    if (own.unreadable[number]) return {};
    strips.push_back(each.strip);
    blocks.push_back(data->empty() ? pool_.zeros(limits::block_size) : *data);
    is_older = is_older || own.older[number];
    found.pinned = found.pinned || own.pinned[number];
    if (!own.fillable[number]) unwritten_at.reset();
    if (unwritten_at) unwritten_at = std::max(*unwritten_at, own.version_of(number));
    if (each.strip > needed) found.version = std::max(found.version, each.version);
  }
  if (strips.size() < needed) return {};
  std::vector<const std::byte*> sources;
  sources.reserve(needed);
  for (const Slice& each : blocks) sources.push_back(each.data());
  found.data = pool_.allocate(limits::block_size);
  ec::restore(*code_, strips, sources, strip, limits::block_size, found.data.mutable_data());
  found.certain = is_latest(found.version) && !is_older;
  found.version = unwritten_at.value_or(found.version);
  return found;
}

}  // namespace sd::volume_detail
