#include "core/datagram/packet.hpp"

#include <gtest/gtest.h>

#include "core/base/random.hpp"

namespace sd::datagram {
namespace packet_test {

std::span<const std::byte> bytes_of(const std::string& text) { return std::as_bytes(std::span(text)); }

TEST(DatagramPacket, ComesBackAsItWas) {
  BufferPool pool;
  const Header header{0x1122334455667788, Kind::data, 7, 8, 9};
  const std::array slices = {pool.copy_of("some "), pool.copy_of("bytes")};
  std::string packet;
  encode(header, "first ", slices, packet);
  for (const Slice& slice : slices) packet += slice.text();
  const auto back = decode(bytes_of(packet));
  ASSERT_TRUE(back);
  EXPECT_EQ(back->header, header);
  EXPECT_EQ(std::string(reinterpret_cast<const char*>(back->payload.data()), back->payload.size()), "first some bytes");
}

TEST(DatagramPacket, DamageIsNoticedWhereverItIs) {
  std::string packet;
  encode({1, Kind::ack, 2, 3, 4}, "what is said", {}, packet);
  ASSERT_TRUE(decode(bytes_of(packet)));
  for (std::size_t bit = 0; bit < packet.size() * 8; ++bit) {
    std::string damaged = packet;
    damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ 1 << bit % 8);
    EXPECT_FALSE(decode(bytes_of(damaged))) << "bit " << bit;
  }
  for (std::size_t size = 0; size < packet.size(); ++size) EXPECT_FALSE(decode(bytes_of(packet).first(size)));
  EXPECT_FALSE(decode(bytes_of(packet + "x")));
  EXPECT_FALSE(decode(bytes_of(std::string(max_size + 1, 'x'))));
}

TEST(DatagramPacket, RangesAreTakenInOneOrderOnly) {
  const auto taken = [](std::vector<Range> ranges) {
    std::string text;
    encode_ranges(ranges, text);
    std::vector<Range> back;
    return decode_ranges(bytes_of(text), back) && back == ranges;
  };
  EXPECT_TRUE(taken({}));
  EXPECT_TRUE(taken({{10, 20}, {5, 8}, {0, 3}}));
  EXPECT_FALSE(taken({{20, 10}}));
  EXPECT_FALSE(taken({{10, 20}, {5, 9}})) << "these are one";
  EXPECT_FALSE(taken({{5, 8}, {10, 20}}));
  EXPECT_FALSE(taken({{0, 3}, {0, 1}}));
  EXPECT_FALSE(taken({{0, UINT64_MAX}, {0, UINT64_MAX}}));
  EXPECT_FALSE(taken(std::vector<Range>(max_ranges + 1)));
}

}  // namespace packet_test
}  // namespace sd::datagram
