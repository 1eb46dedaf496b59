// The compact form of an object keeps the result of peering, and the table is bounded.
#include "core/replication/idle_objects.hpp"

#include <gtest/gtest.h>

#include <tuple>

namespace sd::replication {
namespace idle_objects_test {

constexpr Redundancy code{2, 1};

// The bits of the index choose the state.
Object peered(std::uint32_t index) {
  Object object;
  object.oid = Oid::data(1, index);
  object.ready = true;
  object.redundancy = code;
  object.acting = {100 + index % 7, 200 + index % 5};
  object.strips = {3, 1};
  object.version = object.settled = {9, index + 1};
  object.round = index;
  object.round_used = (index & 1) != 0;
  object.fences = (index & 2) != 0;
  object.has_surplus = (index & 4) != 0;
  object.held_dropped = (index & 8) != 0;
  if ((index & 16) != 0) object.blank = object.version;
  if ((index & 32) != 0) {
    object.acting.push_back(300);
    object.strips.push_back(2);
  }
  return object;
}

auto state_of(const Object& o) {
  return std::tuple(o.oid, o.ready, o.acting, o.strips, o.version, o.settled, o.blank, o.round, o.round_used, o.fences,
                    o.has_surplus, o.held_dropped);
}

TEST(IdleObjects, AnObjectComesBackOnceAndUnchanged) {
  IdleObjects table(8, 8);
  for (std::uint32_t i = 0; i < 64; ++i) table.put(peered(i));
  EXPECT_FALSE(table.take(Oid::index_object(1, 0), code));
  for (std::uint32_t i = 0; i < 64; ++i) {
    const auto object = table.take(Oid::data(1, i), code);
    ASSERT_TRUE(object);
    EXPECT_TRUE(state_of(*object) == state_of(peered(i))) << i;
    EXPECT_FALSE(table.take(Oid::data(1, i), code));
  }
}

TEST(IdleObjects, AFullTableReplacesAPageOnlyAfterRepeatedMisses) {
  IdleObjects table(1, 4);
  for (std::uint32_t i = 0; i < 7; ++i) table.put(peered(i));
  EXPECT_TRUE(table.take(Oid::data(1, 0), code));
  EXPECT_FALSE(table.take(Oid::data(1, 6), code));
  table.put(peered(7));
  EXPECT_TRUE(table.take(Oid::data(1, 7), code));
  EXPECT_FALSE(table.take(Oid::data(1, 1), code));
}

}  // namespace idle_objects_test
}  // namespace sd::replication
