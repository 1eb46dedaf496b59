// What the remains of an object say about its blocks: a pure function (docs/design/loss-record.md).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "core/base/loss_note.hpp"
#include "core/base/redundancy.hpp"
#include "core/base/slice.hpp"
#include "core/ec/codec.hpp"

namespace sd::volume_detail {

// One copy or strip that was set aside.
struct Remains {
  struct Chunk {
    Version version;  // of its last change
    std::uint16_t allocated = 0;
    std::uint16_t damaged = 0;  // of those
    Slice data;                 // the others, in order
  };
  NodeId node = 0;  // that stores it now
  std::uint8_t strip = 0;
  Version version;
  Version base;  // see ObjectInfo
  RemainsNote note;
  std::map<std::uint32_t, Chunk> chunks;  // those that were ever written
  std::uint8_t stored_as = 0;             // see ObjectKey::strips_per_version
};

struct SalvagedBlock {
  Slice data = {};       // empty: a hole
  Version version;       // it has the writes up to this one
  bool certain = false;  // it has every flushed write
  bool pinned = false;   // see LossNote
};

class Salvage {
 public:
  // `code`: null for copies. All arguments must outlive it.
  Salvage(const LossNote& note, std::span<const Remains> remains, const ec::Codec* code, BufferPool& pool);

  // The best contents that the remains have for this block of the object. They are no older than its present ones.
  [[nodiscard]] std::optional<SalvagedBlock> block(std::uint32_t number) const;

 private:
  [[nodiscard]] bool is_vouched(const Remains& each) const;
  [[nodiscard]] bool is_latest(Version version) const;
  [[nodiscard]] std::optional<SalvagedBlock> decode(std::uint32_t number, std::uint8_t strip, std::uint32_t in_strip,
                                                    Version version) const;

  const LossNote& note_;
  std::span<const Remains> remains_;
  const ec::Codec* code_;
  BufferPool& pool_;
  std::vector<Version> versions_;  // at which strips may be decoded together; newest first
};

}  // namespace sd::volume_detail
