#include "core/replication/settling.hpp"

#include <gtest/gtest.h>

#include <optional>

namespace sd::replication {
namespace settling_test {

const Oid oid = Oid::data(1, 0);
auto at(std::uint64_t sequence) {
  return [=](Oid) { return std::optional(Version{1, sequence}); };
}

TEST(Settling, AFlushSettlesWhatWasAcknowledgedWhenItBegan) {
  Settling settling;
  settling.add(oid);
  settling.begin(7, at(1));
  settling.add(oid);
  EXPECT_FALSE(settling.wanted());
  settling.begin(8, at(2));
  EXPECT_TRUE(settling.end(8).empty());
  EXPECT_EQ(settling.end(7), (Settling::Versions{{oid, {1, 1}}}));
  EXPECT_TRUE(settling.wanted());
}

TEST(Settling, AFlushOfAnEarlierGenerationSettlesNothing) {
  Settling settling;
  settling.add(oid);
  settling.begin(7, at(1));
  settling = {};
  settling.add(oid);
  settling.begin(8, at(2));
  EXPECT_TRUE(settling.end(7).empty());
  EXPECT_EQ(settling.end(8).size(), 1u);
}

TEST(Settling, IsUrgentWhenMembersRunOutOfRoom) {
  Settling settling;
  settling.add(oid);
  settling.on_sent(Settling::urgent_bytes - 1);
  EXPECT_FALSE(settling.urgent());
  settling.on_sent(1);
  EXPECT_TRUE(settling.urgent());
  settling.begin(7, at(1));
  settling.end(7);
  settling.add(oid);
  EXPECT_FALSE(settling.urgent());
  settling.on_refused(oid);
  EXPECT_TRUE(settling.urgent());
}

}  // namespace settling_test
}  // namespace sd::replication
