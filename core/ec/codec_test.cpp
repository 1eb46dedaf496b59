#include "core/ec/codec.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <bit>
#include <numeric>
#include <vector>

#include "core/base/crc32c.hpp"
#include "core/base/random.hpp"

namespace sd::ec {
namespace codec_test {

using Bytes = std::vector<std::byte>;

// The strips of one policy, with their addresses.
struct Set {
  Set(EcPolicy policy, std::size_t length) : codec(policy), strips(policy.strips(), Bytes(length)) {}

  // Bytes that anyone can make again: strip s, place x.
  void fill() {
    for (unsigned s = 0; s < codec.policy().data; ++s)
      for (std::size_t x = 0; x < strips[s].size(); ++x)
        strips[s][x] = static_cast<std::byte>((x * 7 + s * 31 + (x >> 8) * 13 + 1) & 0xff);
    encode();
  }
  void encode() {
    const unsigned d = codec.policy().data;
    const auto in = addresses(0, d);
    auto out = targets(d, codec.policy().strips());
    codec.encode(in, out, strips[0].size());
  }
  std::vector<const std::byte*> addresses(unsigned first, unsigned end) const {
    std::vector<const std::byte*> all;
    for (unsigned s = first; s < end; ++s) all.push_back(strips[s].data());
    return all;
  }
  std::vector<std::byte*> targets(unsigned first, unsigned end) {
    std::vector<std::byte*> all;
    for (unsigned s = first; s < end; ++s) all.push_back(strips[s].data());
    return all;
  }

  Codec codec;
  std::vector<Bytes> strips;
};

// Restores every strip that is not in `kept` (D bits), and compares it.
void expect_restored(const Set& set, std::uint32_t kept) {
  std::vector<std::uint8_t> sources, wanted;
  std::vector<const std::byte*> in;
  for (std::uint8_t s = 0; s < set.strips.size(); ++s)
    if (kept >> s & 1) {
      sources.push_back(s);
      in.push_back(set.strips[s].data());
    } else {
      wanted.push_back(s);
    }
  std::vector<Bytes> restored(wanted.size(), Bytes(set.strips[0].size(), std::byte{0xee}));
  std::vector<std::byte*> out;
  for (Bytes& strip : restored) out.push_back(strip.data());
  const auto decoder = Decoder::make(set.codec, sources, wanted);
  ASSERT_TRUE(decoder);
  decoder->decode(in, out, set.strips[0].size());
  for (std::size_t i = 0; i < wanted.size(); ++i)
    ASSERT_EQ(restored[i], set.strips[wanted[i]]) << "strip " << int{wanted[i]} << " of those kept: " << kept;
}

// --- The format

// Multiplication as the field is defined (polynomial 0x11d), without ISA-L.
std::uint8_t product(unsigned a, unsigned b) {
  unsigned result = 0;
  for (; b; b >>= 1, a = a << 1 ^ (a & 0x80 ? 0x11d : 0))
    if (b & 1) result ^= a;
  return static_cast<std::uint8_t>(result);
}

// Row r and column c have the factor 1 / (r xor c); a copy has the factor 1.
TEST(EcCodec, TheFactorsAreThoseOfTheFormat) {
  for (std::uint8_t data = 1; data <= max_data; ++data) {
    const Codec codec({data, max_parity});
    for (unsigned row = 0; row < data + max_parity; ++row)
      for (unsigned column = 0; column < data; ++column) {
        const std::uint8_t factor = codec.coefficient(row, column);
        if (row < data)
          EXPECT_EQ(factor, row == column) << row << " " << column;
        else if (data == 1)
          EXPECT_EQ(factor, 1);
        else
          EXPECT_EQ(product(factor, row ^ column), 1) << row << " " << column;
      }
  }
}

// By hand: with polynomial 0x11d, 1/2 = 0x8e and 1/3 = 0xf4.
TEST(EcCodec, AKnownAnswer) {
  Set set({2, 1}, 4);
  set.strips[0] = {std::byte{1}, std::byte{0}, std::byte{1}, std::byte{2}};
  set.strips[1] = {std::byte{0}, std::byte{1}, std::byte{1}, std::byte{3}};
  set.encode();
  EXPECT_EQ(set.strips[2], (Bytes{std::byte{0x8e}, std::byte{0xf4}, std::byte{0x7a}, std::byte{0x00}}));
}

// What disks hold: a change here makes every stored parity wrong. (The numbers were computed from the definition of the
// field and the matrix above, without ISA-L.)
TEST(EcCodec, TheParityOfKnownDataNeverChanges) {
  const auto parity_crc = [](EcPolicy policy) {
    Set set(policy, 4096);
    set.fill();
    std::uint32_t crc = 0;
    for (unsigned s = policy.data; s < policy.strips(); ++s) crc = crc32c(set.strips[s].data(), 4096, crc);
    return crc;
  };
  EXPECT_EQ(parity_crc({2, 1}), 0xd836f396u);
  EXPECT_EQ(parity_crc({4, 2}), 0x2e917c24u);
  EXPECT_EQ(parity_crc({8, 3}), 0xe96d9226u);
  EXPECT_EQ(parity_crc({15, 15}), 0xb140aee2u);
}

// --- Decoding

TEST(EcCodec, EveryPatternOfLossesDecodes) {
  for (const EcPolicy policy : {EcPolicy{1, 2}, {2, 1}, {3, 2}, {4, 2}, {8, 3}, {5, 3}}) {
    Set set(policy, 100);
    set.fill();
    int patterns = 0;
    for (std::uint32_t kept = 0; kept < 1u << policy.strips(); ++kept) {
      if (std::popcount(kept) != policy.data) continue;
      ++patterns;
      expect_restored(set, kept);
      if (HasFatalFailure()) return;
    }
    EXPECT_GT(patterns, policy.parity) << to_string(policy);
  }
}

TEST(EcCodec, PatternsOfTheLargestPolicyDecode) {
  Set set({15, 15}, 70);
  set.fill();
  expect_restored(set, 0x3fff8000);  // parity alone
  expect_restored(set, 0x15555555);
  Random random(1);
  for (int i = 0; i < 500 && !HasFatalFailure(); ++i) {
    std::uint32_t kept = 0;
    while (std::popcount(kept) < 15) kept |= 1u << random.below(30);
    expect_restored(set, kept);
  }
}

TEST(EcCodec, AnyLengthIsRight) {
  for (std::size_t length = 0; length < 200; ++length) {
    Set set({4, 2}, length);
    set.fill();
    for (std::size_t x = 0; x < length; ++x) {
      std::uint8_t expected = 0;
      for (unsigned s = 0; s < 4; ++s)
        expected ^= product(set.codec.coefficient(5, s), std::to_integer<unsigned>(set.strips[s][x]));
      ASSERT_EQ(std::to_integer<std::uint8_t>(set.strips[5][x]), expected) << length << " " << x;
    }
    expect_restored(set, 0b111100);
  }
}

TEST(EcCodec, ADecoderTakesSourcesInTheOrderGivenAndMayWantWhatItHas) {
  Set set({3, 2}, 64);
  set.fill();
  const std::array<std::uint8_t, 3> sources{4, 0, 3};
  const std::array<std::uint8_t, 3> wanted{2, 4, 1};
  const std::array<const std::byte*, 3> in{set.strips[4].data(), set.strips[0].data(), set.strips[3].data()};
  std::array<Bytes, 3> got{Bytes(64), Bytes(64), Bytes(64)};
  const std::array<std::byte*, 3> out{got[0].data(), got[1].data(), got[2].data()};
  Decoder::make(set.codec, sources, wanted)->decode(in, out, 64);
  for (int i = 0; i < 3; ++i) EXPECT_EQ(got[i], set.strips[wanted[i]]) << i;
}

TEST(EcCodec, APatternThatIsNoneIsRefused) {
  using List = std::vector<std::uint8_t>;
  const Codec codec({3, 2});
  const auto refused = [&](const List& sources, const List& wanted) {
    const auto decoder = Decoder::make(codec, sources, wanted);
    return !decoder && decoder.error() == Status::invalid;
  };
  EXPECT_FALSE(refused({0, 1, 4}, {2}));
  EXPECT_TRUE(refused({0, 1}, {2}));
  EXPECT_TRUE(refused({0, 1, 3, 4}, {2}));
  EXPECT_TRUE(refused({}, {2}));
  EXPECT_TRUE(refused({0, 1, 1}, {2}));
  EXPECT_TRUE(refused({0, 1, 5}, {2}));
  EXPECT_TRUE(refused({0, 1, 255}, {2}));
  EXPECT_TRUE(refused({0, 1, 4}, {}));
  EXPECT_TRUE(refused({0, 1, 4}, {5}));
  EXPECT_TRUE(refused({0, 1, 4}, {2, 2, 2, 2, 2, 2}));
}

// --- Parity

TEST(EcCodec, NothingWrittenHasNoParity) {
  Set set({8, 3}, 4096);
  for (unsigned s = 8; s < 11; ++s) set.strips[s].assign(4096, std::byte{0xff});
  set.encode();
  for (unsigned s = 8; s < 11; ++s) EXPECT_EQ(set.strips[s], Bytes(4096)) << s;
}

TEST(EcCodec, ACopysParityIsTheCopy) {
  Set set({1, 3}, 100);
  set.fill();
  for (unsigned s = 1; s < 4; ++s) EXPECT_EQ(set.strips[s], set.strips[0]);
}

TEST(EcCodec, DeltasMadeElsewhereBringParityUpToDate) {
  Set set({4, 2}, 512);
  set.fill();
  Bytes change(512);
  for (std::size_t x = 100; x < 200; ++x) change[x] = static_cast<std::byte>(x);
  std::array<Bytes, 2> delta{Bytes(512), Bytes(512)};
  const std::array<std::byte*, 2> out{delta[0].data(), delta[1].data()};
  set.codec.add_change(2, change.data(), out, 512);
  auto expected = set.strips;
  for (std::size_t x = 0; x < 512; ++x) {
    set.strips[2][x] ^= change[x];
    for (int p = 0; p < 2; ++p) expected[4 + p][x] ^= delta[p][x];
  }
  set.encode();
  EXPECT_EQ(set.strips[4], expected[4]);
  EXPECT_EQ(set.strips[5], expected[5]);
}

}  // namespace codec_test
}  // namespace sd::ec
