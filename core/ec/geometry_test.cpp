#include "core/ec/geometry.hpp"

#include <gtest/gtest.h>

#include <map>

#include "core/base/random.hpp"

namespace sd::ec {
namespace geometry_test {

// A strip's part of a range is one run: it covers what the layout says of each piece, and nothing else.
TEST(Geometry, ARangeIsOneRunInEachStrip) {
  Random random(7);
  for (const Redundancy code : {Redundancy{2, 1}, {3, 2}, {4, 2}, {5, 1}, {8, 3}, {15, 15}}) {
    const Geometry geometry(code);
    const Layout layout(policy_of(code));
    for (int i = 0; i < 200; ++i) {
      const auto offset = static_cast<std::uint32_t>(random.below(limits::object_size));
      const auto length = static_cast<std::uint32_t>(1 + random.below(limits::object_size - offset));
      std::map<unsigned, std::pair<std::uint32_t, std::uint32_t>> runs;
      std::uint64_t covered = 0;
      layout.for_each_piece(offset, length, [&](const StripPiece& piece) {
        auto [at, first] = runs.emplace(piece.strip + 1, std::pair(piece.strip_offset, piece.strip_offset));
        EXPECT_TRUE(first || at->second.second == piece.strip_offset);
        at->second.second = piece.strip_offset + piece.length;
      });
      const auto ranges = geometry.ranges(offset, length);
      ASSERT_EQ(ranges.size(), runs.size());
      for (const StripRange& range : ranges) {
        EXPECT_EQ(runs.at(range.strip), std::pair(range.offset, range.end()));
        geometry.pieces(range, [&](std::uint32_t place, std::uint32_t, std::uint32_t n) {
          EXPECT_TRUE(place >= offset && place + n <= offset + length);
          covered += n;
        });
      }
      EXPECT_EQ(covered, length);
    }
  }
}

TEST(Geometry, AStripIsRestoredFromOthers) {
  const Redundancy code{3, 2};
  const Codec codec(policy_of(code));
  Random random(8);
  std::vector<std::vector<std::byte>> strips(code.size(), std::vector<std::byte>(100));
  for (std::size_t i = 0; i < code.data; ++i)
    for (std::byte& byte : strips[i]) byte = static_cast<std::byte>(random.below(256));
  const std::byte* data[] = {strips[0].data(), strips[1].data(), strips[2].data()};
  std::byte* parity[] = {strips[3].data(), strips[4].data()};
  codec.encode(data, parity, 100);
  for (std::uint8_t wanted = 1; wanted <= code.size(); ++wanted) {
    std::vector<std::uint8_t> from;
    std::vector<const std::byte*> bytes;
    for (std::uint8_t strip = code.size(); strip >= 1 && from.size() < code.data; --strip) {
      if (strip == wanted) continue;
      from.push_back(strip);
      bytes.push_back(strips[strip - 1u].data());
    }
    std::vector<std::byte> made(100);
    restore(codec, from, bytes, wanted, made.size(), made.data());
    EXPECT_EQ(made, strips[wanted - 1u]) << int{wanted};
  }
}

}  // namespace geometry_test
}  // namespace sd::ec
