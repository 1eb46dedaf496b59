// The layout as those see it who name strips from 1, as files and `ObjectKey` do, and look at one strip at a time: a
// part of the object that is contiguous is contiguous in each strip too.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "core/base/redundancy.hpp"
#include "core/ec/codec.hpp"
#include "core/ec/layout.hpp"

namespace sd::ec {

constexpr EcPolicy policy_of(Redundancy redundancy) { return {redundancy.data, redundancy.parity}; }

struct StripRange {
  std::uint8_t strip = 0;  // from 1
  std::uint32_t offset = 0, length = 0;
  std::uint32_t end() const { return offset + length; }
};

class Geometry {
 public:
  explicit constexpr Geometry(Redundancy redundancy) : layout_(policy_of(redundancy)) {}

  constexpr std::uint32_t unit() const { return layout_.unit(); }
  constexpr std::uint32_t stripe() const { return layout_.stripe_size(); }
  constexpr std::uint32_t strip_size() const { return layout_.strip_size(); }

  // Whether a range of the object consists of whole stripes, perhaps followed by the object's short last one.
  constexpr bool is_aligned(std::uint32_t offset, std::uint32_t length) const {
    return offset % stripe() == 0 && length >= stripe() &&
           (length % stripe() == 0 || offset + length == limits::object_size);
  }
  // The parts of a range of the object, one for each strip that it touches, by strip.
  std::vector<StripRange> ranges(std::uint32_t offset, std::uint32_t length) const {
    std::vector<StripRange> ranges;
    for (std::uint32_t strip = 0; length > 0 && strip < layout_.policy().data; ++strip) {
      const std::uint32_t begin = first_at(offset, strip), end = first_at(offset + length, strip);
      if (begin < end) ranges.push_back({static_cast<std::uint8_t>(strip + 1), begin, end - begin});
    }
    return ranges;
  }
  // Calls each(place in the object, place in the strip, length) for the pieces of a data strip's range, in order.
  // Places behind the object's end are padding.
  template <typename F>
  void pieces(const StripRange& range, F&& each) const {
    layout_.for_each_object_piece(range.strip - 1u, range.offset, range.length, [&](const ObjectPiece& piece) {
      each(piece.object_offset, range.offset + piece.range_offset, piece.length);
    });
  }

 private:
  // Where, in the strip, the first byte lies that is not before `offset` in the object.
  constexpr std::uint32_t first_at(std::uint32_t offset, std::uint32_t strip) const {
    const std::uint32_t base = offset / stripe() * unit(), in = offset % stripe();
    return base + std::clamp<std::uint32_t>(in, strip * unit(), (strip + 1) * unit()) - strip * unit();
  }
  Layout layout_;
};

// Makes the bytes of one strip from those at the same places of as many others as there are data strips: `from` names
// them, in any order, and `bytes` has one address for each.
void restore(const Codec& codec, std::span<const std::uint8_t> from, std::span<const std::byte* const> bytes,
             std::uint8_t wanted, std::size_t length, std::byte* out);

}  // namespace sd::ec
