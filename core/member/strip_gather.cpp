#include "core/member/strip_gather.hpp"

#include <algorithm>
#include <bit>
#include <cstring>

#include "core/base/crc32c.hpp"
#include "core/base/runs.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::member_detail {

using limits::block_size;

bool StripGather::add(const Reply& reply) {
  if (reply.strip == 0 || std::max(reply.strip, wanted_) > redundancy_.size() || has(reply.strip)) return false;
  if (reply.chunks > 0xffff || (reply.damaged & ~reply.chunks) != 0) return false;
  Strip strip;
  strip.number = reply.strip;
  strip.allocated = static_cast<std::uint16_t>(reply.chunks);
  strip.bad = reply.damaged;
  if (!each_block(reply.chunks, reply.damaged, {reply.payload.data(), reply.payload.size()},
                  [&](std::uint32_t i, Slice&& bytes) { strip.blocks[i] = std::move(bytes); }))
    return false;
  for (std::uint32_t i = 0, at = 0; i < blocks_per_chunk && at < reply.crcs.size(); ++i)
    if ((strip.bad >> i & 1) != 0) strip.crcs[i] = reply.crcs[at++];
  version_ = std::max(version_, reply.base);
  strips_.push_back(std::move(strip));
  return true;
}

void StripGather::add_older(const StoreDone& chunk, BufferPool& pool) {
  if (chunk.status != Status::ok && chunk.status != Status::damaged) return;
  Strip older{.number = wanted_};
  each_block(chunk.chunks, chunk.damaged_blocks, {chunk.data.data(), chunk.data.size()},
             [&](std::uint32_t i, Slice&& bytes) { older.blocks[i] = std::move(bytes); });
  // The node that has held this strip in the meantime may have recorded as lost what it could not rebuild.
  if (!has(wanted_)) strips_.push_back({.number = wanted_, .bad = 0xffff});
  Strip& same = *std::ranges::find(strips_, wanted_, &Strip::number);
  for (std::uint32_t i = 0; i < blocks_per_chunk; ++i) {
    if (original(i)) continue;
    std::vector<const Strip*> from = good(i);
    from.push_back(&older);
    const auto proves = [&](const Strip& damaged) {
      if (!damaged.crcs[i]) return false;
      if (damaged.number == wanted_)
        return !older.blocks[i].empty() && damaged.crcs[i] == crc32c(older.blocks[i].bytes());
      return from.size() == redundancy_.data &&
             damaged.crcs[i] == crc32c(restore(from, damaged.number, i, pool).bytes());
    };
    if (std::ranges::none_of(strips_, proves)) continue;
    same.bad &= static_cast<std::uint16_t>(~(1u << i));
    same.blocks[i] = older.blocks[i];
  }
}

bool StripGather::has(std::uint8_t strip) const {
  return std::ranges::find(strips_, strip, &Strip::number) != strips_.end();
}

std::uint16_t StripGather::allocated() const {
  std::uint16_t all = 0;
  for (const Strip& strip : strips_) all = static_cast<std::uint16_t>(all | strip.allocated);
  return all;
}

std::uint16_t StripGather::missing() const {
  std::uint16_t missing = 0;
  for (std::uint32_t i = 0; i < blocks_per_chunk; ++i) {
    const auto whole = std::ranges::count_if(strips_, [i](const Strip& strip) { return (strip.bad >> i & 1) == 0; });
    if (whole < redundancy_.data && !original(i)) missing = static_cast<std::uint16_t>(missing | 1u << i);
  }
  return missing;
}

bool StripGather::may_be_read_later() const {
  const auto is_known = [](std::optional<std::uint32_t> crc) { return crc && crc != LostBlocks::unknown_crc; };
  return SD_BUG(search_for_lost_blocks) ||
         std::ranges::any_of(strips_, [&](const Strip& strip) { return std::ranges::any_of(strip.crcs, is_known); });
}

// The wanted strip itself, if it is here and has the block whole.
const StripGather::Strip* StripGather::original(std::uint32_t block) const {
  const auto same = std::ranges::find(strips_, wanted_, &Strip::number);
  return same != strips_.end() && (same->bad >> block & 1) == 0 ? &*same : nullptr;
}

// As many as are needed, of those that have the block whole.
std::vector<const StripGather::Strip*> StripGather::good(std::uint32_t block) const {
  std::vector<const Strip*> good;
  for (const Strip& strip : strips_)
    if ((strip.bad >> block & 1) == 0 && good.size() < redundancy_.data) good.push_back(&strip);
  return good;
}

Slice StripGather::make(std::uint32_t block, BufferPool& pool) const {
  if (const Strip* same = original(block))
    return same->blocks[block].empty() ? pool.zeros(block_size) : same->blocks[block];
  return restore(good(block), wanted_, block, pool);
}

Slice StripGather::restore(const std::vector<const Strip*>& from, std::uint8_t strip, std::uint32_t block,
                           BufferPool& pool) const {
  static constexpr std::array<std::byte, block_size> zeros{};
  std::vector<std::uint8_t> numbers;
  std::vector<const std::byte*> bytes;
  for (const Strip* each : from) {
    numbers.push_back(each->number);
    bytes.push_back(each->blocks[block].empty() ? zeros.data() : each->blocks[block].data());
  }
  Slice made = pool.allocate(block_size);
  ec::restore(*code_, numbers, bytes, strip, block_size, made.mutable_data());
  return made;
}

// All blocks are here, one behind the other.
bool StripGather::is_solid(const Strip& strip) const {
  if (strip.allocated != 0xffff || strip.bad != 0) return false;
  for (std::uint32_t i = 1; i < blocks_per_chunk; ++i)
    if (strip.blocks[i].data() != strip.blocks[0].data() + std::size_t{i} * block_size) return false;
  return true;
}

Slice StripGather::make_all(BufferPool& pool) const {
  if (strips_.size() == redundancy_.data && !has(wanted_) &&
      std::ranges::all_of(strips_, [&](const Strip& s) { return is_solid(s); })) {
    std::vector<std::uint8_t> from;
    std::vector<const std::byte*> bytes;
    for (const Strip& strip : strips_) {
      from.push_back(strip.number);
      bytes.push_back(strip.blocks[0].data());
    }
    Slice made = pool.allocate(limits::chunk_size);
    ec::restore(*code_, from, bytes, wanted_, limits::chunk_size, made.mutable_data());
    return made;
  }
  const std::uint16_t present = static_cast<std::uint16_t>(allocated() & ~missing());
  const auto count = static_cast<std::size_t>(std::popcount(present));
  if (count == 0) return {};
  Slice all = pool.allocate(count * block_size);
  std::byte* at = all.mutable_data();
  for (std::uint32_t i = 0; i < blocks_per_chunk; ++i) {
    if ((present >> i & 1) == 0) continue;
    std::memcpy(at, make(i, pool).data(), block_size);
    at += block_size;
  }
  return all;
}

void StripGather::restore_holes(std::uint16_t& present, Slice& data, BufferPool& pool) const {
  if (wanted_ > redundancy_.data || allocated() == 0xffff) return;
  std::array<Slice, blocks_per_chunk> kept{};
  const std::uint16_t before = present;
  each_block(before, 0, {&data, 1}, [&](std::uint32_t i, Slice&& bytes) {
    const auto has_data = [i](const Strip& other) { return !is_zero(other.blocks[i].bytes()); };
    const auto has_block = [&](const Strip& other) {
      return other.number == wanted_ && (other.allocated >> i & 1) != 0;
    };
    if (is_zero(bytes.bytes()) && std::ranges::any_of(strips_, has_data) && std::ranges::none_of(strips_, has_block))
      present = static_cast<std::uint16_t>(present & ~(1u << i));
    else
      kept[i] = std::move(bytes);
  });
  if (present != before) data = join_blocks(kept, pool);
}

}  // namespace sd::member_detail
