#include "core/base/sip_hash.hpp"

#include <gtest/gtest.h>

#include <string>

namespace sd {
namespace sip_hash_test {

TEST(SipHash, GivesTheAuthorsResults) {
  // The test vectors of the paper's reference code: key 00..0f, messages 00, 00 01, ...
  const SipKey key{0x0706050403020100, 0x0f0e0d0c0b0a0908};
  std::string message;
  const auto hash = [&] { return sip_hash(key, std::as_bytes(std::span(message))); };
  EXPECT_EQ(hash(), 0x726fdb47dd0e0e31u);
  for (char c = 0; c < 8; ++c) message.push_back(c);
  EXPECT_EQ(hash(), 0x93f5f5799a932462u);
  for (char c = 8; c < 15; ++c) message.push_back(c);
  EXPECT_EQ(hash(), 0xa129ca6149be45e5u);
}

}  // namespace sip_hash_test
}  // namespace sd
