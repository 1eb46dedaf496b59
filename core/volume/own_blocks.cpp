#include "core/volume/own_blocks.hpp"

#include "core/base/codec.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::volume_detail {

namespace {
constexpr std::size_t max_objects = 16384;  // 6 MB; those of 64 GB
constexpr std::size_t trimmed_at_once = 64;
}  // namespace

OwnBlocks::Blocks OwnBlocks::decode(const Payload& map) {
  std::string bytes;
  for (const Slice& slice : map) bytes.append(slice.text());
  Reader reader(bytes);
  Blocks blocks;
  for (std::size_t at = 0; at < blocks.size(); at += 64)
    for (std::uint64_t word = reader.u64(), i = 0; word != 0; word >>= 1, ++i)
      if ((word & 1) != 0) blocks.set(at + i);
  return blocks;
}

OwnBlocks::Blocks OwnBlocks::decode_unsure(const Payload& maps) {
  constexpr std::size_t map_bytes = limits::blocks_per_object / 8;
  return total_size(maps) > map_bytes ? decode(part_of(maps, map_bytes, map_bytes)) : Blocks{};
}

Payload OwnBlocks::encode(const Blocks& blocks, BufferPool& pool) {
  std::string bytes;
  for (std::size_t at = 0; at < blocks.size(); at += 8) {
    unsigned byte = 0;
    for (std::size_t i = 0; i < 8; ++i) byte |= static_cast<unsigned>(blocks.test(at + i)) << i;
    bytes.push_back(static_cast<char>(byte));
  }
  return {pool.copy_of(bytes)};
}

Payload OwnBlocks::all(BufferPool& pool) { return {pool.copy_of(std::string(limits::blocks_per_object / 8, '\xff'))}; }

const OwnBlocks::Blocks* OwnBlocks::find(std::uint32_t index) const {
  const auto at = objects_.find(index);
  return at == objects_.end() || at->second.asking ? nullptr : &at->second.blocks;
}

bool OwnBlocks::wait(std::uint32_t index, std::uint64_t operation) {
  const auto [at, first] = objects_.try_emplace(index);
  at->second.waiting.push_back(operation);
  if (first) {
    at->second.asking = true;
    at->second.serial = ++serial_;
    at->second.generation = generation_;
  }
  return first;
}

bool OwnBlocks::on_answer(std::uint32_t index, const Payload& map) {
  Known& known = objects_.at(index);
  if (std::exchange(known.outdated, false)) {
    known.blocks.reset();
    known.generation = generation_;
    return false;
  }
  known.unsure = decode_unsure(map) & ~known.blocks;
  known.blocks |= decode(map);
  known.asking = false;
  return true;
}

std::vector<std::uint64_t> OwnBlocks::take_waiting(std::uint32_t index) {
  const auto at = objects_.find(index);
  std::vector<std::uint64_t> waiting = std::move(at->second.waiting);
  at->second.waiting.clear();
  if (at->second.asking) objects_.erase(at);
  return waiting;
}

void OwnBlocks::wrote(std::uint32_t index, std::uint32_t offset, std::uint32_t length) {
  const auto at = objects_.find(index);
  if (at == objects_.end() || length == 0 || SD_BUG(forget_own_blocks)) return;
  for (std::uint32_t block = offset / limits::block_size; block <= (offset + length - 1) / limits::block_size;
       ++block) {
    at->second.blocks.set(block);
    at->second.unsure.reset(block);
  }
}

void OwnBlocks::on_probed(std::uint32_t index, std::uint32_t serial, const Blocks& read, const Blocks& zeros) {
  const auto at = objects_.find(index);
  if (at == objects_.end() || at->second.serial != serial) return;
  at->second.blocks &= ~(zeros & at->second.unsure);
  at->second.unsure &= ~read;
}

void OwnBlocks::on_peered(std::uint32_t index) {
  if (SD_BUG(remember_lost_entries)) return;
  if (const auto at = objects_.find(index); at != objects_.end() && at->second.generation != generation_) forget(index);
}

void OwnBlocks::forget(std::uint32_t index) {
  const auto at = objects_.find(index);
  if (at == objects_.end()) return;
  if (at->second.asking)
    at->second.outdated = true;
  else
    objects_.erase(at);
}

void OwnBlocks::trim() {
  auto at = objects_.upper_bound(trimmed_to_);
  for (std::size_t i = 0; i < trimmed_at_once && objects_.size() > max_objects; ++i) {
    if (at == objects_.end()) at = objects_.begin();
    trimmed_to_ = at->first;
    if (at->second.asking)
      ++at;
    else
      at = objects_.erase(at);
  }
}

}  // namespace sd::volume_detail
