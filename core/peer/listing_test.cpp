#include "core/peer/listing.hpp"

#include <gtest/gtest.h>

namespace sd::peer {
namespace listing_test {

const Listing some{Listing::no_end, 9, {{Oid::data(3, 7), 2, {5, 6}}, {Oid::index_object(3, 0), 0, {}}}};

TEST(Listing, ComesBackAsItWas) { EXPECT_EQ(decode_listing(encode_listing(some), Oid::data(3, 7)), some); }

TEST(Listing, IsRejectedUnlessItFitsTheRequest) {
  const std::string bytes = encode_listing(some);
  const Oid from = Oid::data(3, 0);
  for (std::size_t size = 0; size < bytes.size(); ++size) EXPECT_FALSE(decode_listing(bytes.substr(0, size), from));
  EXPECT_FALSE(decode_listing(bytes, Oid::data(3, 8))) << "begins too early";
  EXPECT_FALSE(decode_listing(encode_listing({from, 0, {}}), from)) << "makes no progress";
  EXPECT_FALSE(decode_listing(encode_listing({Oid::data(3, 7), 0, some.objects}), from)) << "goes past its end";
  EXPECT_FALSE(decode_listing(encode_listing({some.end, 0, {some.objects[0], some.objects[0]}}), from));
}

}  // namespace listing_test
}  // namespace sd::peer
