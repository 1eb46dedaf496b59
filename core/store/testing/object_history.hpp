// The model of crash_run.hpp: the states that an object went through, and the replies that the store owes.
#pragma once
#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <vector>

#include "core/store/store.hpp"

namespace sd::testing::crash {

constexpr std::uint32_t block = limits::block_size;
constexpr std::uint32_t blocks_per_chunk = limits::chunk_size / block;
// the parts of an object that the test uses
constexpr std::uint32_t chunk_numbers[] = {0, 1, limits::chunks_per_object - 1};
constexpr std::uint32_t tracked = 3 * blocks_per_chunk;

inline std::uint32_t slot_of(std::uint32_t b) {
  return b < 2 * blocks_per_chunk ? b : b - (limits::blocks_per_object - tracked);
}
inline std::uint32_t block_of(std::uint32_t slot) {
  return slot < 2 * blocks_per_chunk ? slot : slot + (limits::blocks_per_object - tracked);
}

using Block = std::shared_ptr<const std::string>;

struct ObjectState {
  bool exists = false;
  bool incomplete = false;
  Version version, base;
  std::array<Block, tracked> blocks;  // null: unallocated
  std::array<Version, 3> chunks;
  std::vector<std::shared_ptr<const ObjectState>> pending;  // as it will be when each is settled; oldest first

  std::uint32_t allocated() const {
    std::uint32_t n = 0;
    for (const auto& b : blocks) n += b != nullptr;
    return n;
  }
  ObjectState newest() const {
    ObjectState s = pending.empty() ? *this : *pending.back();
    s.pending.clear();
    return s;
  }
};

inline void put(ObjectState& s, std::uint32_t offset, std::string_view data) {
  while (!data.empty()) {
    const std::uint32_t b = offset / block, at = offset % block;
    const std::size_t n = std::min<std::size_t>(data.size(), block - at);
    auto& old = s.blocks[slot_of(b)];
    std::string text = old ? *old : std::string(block, '\0');
    text.replace(at, n, data.substr(0, n));
    old = std::make_shared<const std::string>(std::move(text));
    offset += static_cast<std::uint32_t>(n);
    data.remove_prefix(n);
  }
}
inline void touch(ObjectState& s, std::uint32_t first, std::uint32_t end, Version v) {
  for (std::uint32_t b = first; b < end; ++b) s.chunks[slot_of(b) / blocks_per_chunk] = v;
}

inline void zero_range(ObjectState& s, std::uint32_t offset, std::uint32_t length, Version v) {
  const std::uint32_t end = offset + length;
  for (std::uint32_t b = offset / block; length > 0 && b <= (end - 1) / block; ++b) {
    auto& old = s.blocks[slot_of(b)];
    const std::uint32_t from = std::max(offset, b * block), to = std::min(end, (b + 1) * block);
    if (to - from == block) {
      old = nullptr;
      touch(s, b, b + 1, v);
    } else if (old) {
      put(s, from, std::string(to - from, '\0'));
      touch(s, b, b + 1, v);
    }
  }
}

inline std::string image(const ObjectState& s, std::uint32_t offset, std::uint32_t length) {
  std::string out;
  for (std::uint32_t at = offset; at < offset + length;) {
    const std::uint32_t b = at / block, n = std::min(offset + length - at, block - at % block);
    const auto& have = s.blocks[slot_of(b)];
    out += have ? have->substr(at % block, n) : std::string(n, '\0');
    at += n;
  }
  return out;
}

inline bool same_pending(const ObjectState& s, const StoreDone& d) {
  return std::ranges::equal(
      s.pending, d.pending, {}, [](const auto& each) { return each->version; }, &PendingVersion::version);
}

struct ObjectModel {
  std::vector<ObjectState> history;  // the last is the newest
  std::size_t acknowledged = 0;      // index into history
  std::size_t durable = 0;
  bool being_copied = false;  // begin_sync was called in this incarnation
  bool lost = false;          // the store reported its metadata as lost, so the history no longer applies
};

struct Expected {
  enum class Kind { update, read, flush, query, map, since } kind;
  std::size_t object = 0;
  std::size_t index = 0;  // update: the state it makes
  std::string text;       // read
  ObjectState state;
  Status status = Status::ok;
  std::uint64_t mask = 0;
  std::vector<std::size_t> targets;  // flush: states it makes durable
  bool promised = true;              // update: the state outlives the process once it is acknowledged
  std::size_t records = 0;           // prepare: at most
  std::size_t blocks = 0;
  bool may_need_space = false;
};

inline std::string describe(const Expected& e) {
  constexpr std::array kinds{"update", "read", "flush", "query", "map", "chunks_since"};
  return std::string(kinds[static_cast<std::size_t>(e.kind)]) + " of object " + std::to_string(e.object) + ", state " +
         std::to_string(e.index);
}

}  // namespace sd::testing::crash
