#include "core/replication/earlier_writes.hpp"

#include <gtest/gtest.h>

namespace sd::replication {
namespace earlier_writes_test {

using Done = EarlierWrites::Done;

const Oid oid = Oid::data(1, 0);
const HeldWrites at_first{{{7, 5}}, {{7, 4}}}, later{{{7, 200}}, {{7, 199}}};

TEST(EarlierWrites, AreToldByTheFirstPeeringWhenMembersHaveForgottenThem) {
  EarlierWrites earlier;
  EXPECT_EQ(earlier.judge(0, oid, at_first, {7, 9}, Attempt::first), Done::no);
  EXPECT_EQ(earlier.judge(1, oid, later, {7, 4}, Attempt::first_here), Done::perhaps);
  EXPECT_EQ(earlier.judge(1, oid, later, {7, 5}, Attempt::first_here), Done::yes);
  EXPECT_EQ(earlier.judge(1, oid, later, {7, 6}, Attempt::first_here), Done::no);
  EXPECT_EQ(earlier.judge(1, oid, later, {7, 9}, Attempt::any), Done::perhaps) << "this owner's own";
  EXPECT_EQ(earlier.judge(1, oid, {}, {7, 5}, Attempt::first_here), Done::no) << "members have lost it";
  EXPECT_EQ(earlier.judge(EarlierWrites::kept_for, oid, later, {7, 6}, Attempt::first_here), Done::perhaps);
}

TEST(EarlierWrites, AreKeptOfSoManyObjects) {
  EarlierWrites earlier;
  for (std::uint32_t i = 1; i <= EarlierWrites::max_objects; ++i)
    earlier.judge(0, Oid::data(1, i), at_first, {7, 9}, Attempt::first);
  earlier.judge(0, oid, at_first, {7, 9}, Attempt::first);
  EXPECT_EQ(earlier.judge(1, oid, later, {7, 6}, Attempt::first_here), Done::perhaps);
}

TEST(EarlierWrites, OfMoreGatewaysThanMembersTellApartLeaveAnObjectWritable) {
  const HeldWrites of_anybody{{}, {Origin{}}};
  EXPECT_EQ(EarlierWrites().judge(0, oid, of_anybody, {7, 9}, Attempt::first), Done::no);
  EXPECT_EQ(EarlierWrites().judge(0, oid, of_anybody, {7, 9}, Attempt::first_here), Done::perhaps);
}

}  // namespace earlier_writes_test
}  // namespace sd::replication
