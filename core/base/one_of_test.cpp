#include "core/base/one_of.hpp"

#include <gtest/gtest.h>

#include <memory>
#include <string>

namespace sd::one_of_test {

using Shared = std::shared_ptr<int>;
using Any = OneOf<int, std::string, Shared>;

TEST(OneOf, KnowsWhatItHolds) {
  Any any;
  EXPECT_EQ(*any.get_if<int>(), 0);
  any = std::string("short");
  EXPECT_EQ(any.index(), 1u);
  EXPECT_TRUE((any.is<Shared, std::string>()));
  EXPECT_FALSE((any.is<int, Shared>()));
  EXPECT_EQ(any.get_if<int>(), nullptr);
  const Any moved = std::move(any);
  EXPECT_EQ(*moved.get_if<std::string>(), "short");
  EXPECT_EQ(moved.visit([](const auto& value) { return sizeof value; }), sizeof(std::string));
}

TEST(OneOf, EveryValueEndsOnce) {
  const Shared counted = std::make_shared<int>();
  {
    Any one = counted;
    Any two = one;
    EXPECT_EQ(counted.use_count(), 3);
    Any three = std::move(two);
    EXPECT_EQ(counted.use_count(), 3);
    const Any& same = three;
    three = same;
    EXPECT_EQ(counted.use_count(), 3);
    one = 7;
    EXPECT_EQ(counted.use_count(), 2);
  }
  EXPECT_EQ(counted.use_count(), 1);
}

TEST(OneOf, APlaceBeyondTheListChangesNothing) {
  Any any = 7;
  EXPECT_FALSE(any.emplace(Any::count));
  EXPECT_EQ(*any.get_if<int>(), 7);
  EXPECT_TRUE(any.emplace(2));
  EXPECT_EQ(*any.get_if<Shared>(), nullptr);
}

}  // namespace sd::one_of_test
