// One chunk of a strip, made from the same chunk of other strips, or taken from a former holder of the same strip.
#pragma once
#include <array>
#include <cstdint>
#include <optional>
#include <vector>

#include "core/ec/geometry.hpp"
#include "core/member/blocks.hpp"
#include "core/member/context.hpp"

namespace sd::member_detail {

class StripGather {
 public:
  // `wanted`: the strip that is made.
  StripGather(const ec::Codec& code, Redundancy redundancy, std::uint8_t wanted)
      : code_(&code), redundancy_(redundancy), wanted_(wanted) {}

  // The chunk as its member answered. False if that makes no sense, or the strip is here already.
  bool add(const Reply& reply);
  // The chunk of an older version of the wanted strip, as the store read it. A missing block is taken from it if, with
  // it, a damaged block of another strip comes out as that one's checksum says: then it has not changed since.
  void add_older(const StoreDone& chunk, BufferPool& pool);
  bool has(std::uint8_t strip) const;
  // Blocks that some strip has; those that none has are zeros.
  std::uint16_t allocated() const;
  // Blocks of which there are too few good ones to make them.
  std::uint16_t missing() const;
  // Some strip has a block that it cannot read now, as opposed to one that it has recorded as lost.
  bool may_be_read_later() const;
  // A block that is not missing.
  Slice make(std::uint32_t block, BufferPool& pool) const;
  // All blocks that are allocated and not missing, in one slice.
  Slice make_all(BufferPool& pool) const;
  // Takes the blocks out of `present` and `data` (of make_all) that are zeros only because another strip has data in
  // their row, so that a sparse data strip stays sparse. Full chunks and rows of zeros may be preallocated, and
  // stay.
  void restore_holes(std::uint16_t& present, Slice& data, BufferPool& pool) const;
  // Of the newest change of the chunk in any strip.
  Version version() const { return version_; }

 private:
  struct Strip {
    std::uint8_t number = 0;
    std::uint16_t allocated = 0, bad = 0;
    std::array<Slice, blocks_per_chunk> blocks{};
    std::array<std::optional<std::uint32_t>, blocks_per_chunk> crcs{};  // what the bad ones should have
  };
  Slice restore(const std::vector<const Strip*>& from, std::uint8_t strip, std::uint32_t block, BufferPool& pool) const;
  std::vector<const Strip*> good(std::uint32_t block) const;
  const Strip* original(std::uint32_t block) const;
  bool is_solid(const Strip& strip) const;

  const ec::Codec* code_;
  Redundancy redundancy_;
  std::uint8_t wanted_;
  Version version_;
  std::vector<Strip> strips_;
};

}  // namespace sd::member_detail
