#include "core/node/io_counters.hpp"

#include <gtest/gtest.h>

namespace sd {
namespace io_counters_test {

TEST(IoCounters, PassOnOnlyTheVdisThatChanged) {
  IoCounters counters;
  const auto read = [&](std::uint64_t known_as) {
    front::Ticket ticket;
    ticket.disk = known_as;
    ticket.kind = IoRequest::Kind::read;
    counters.on_answer(0, ticket, Status::ok);
  };
  for (Vid vid = 1; vid <= 100; ++vid) counters.apply({{vid, vid, {}}});
  EXPECT_EQ(counters.take_changes().size(), 100U);
  for (const std::uint64_t reads : {2, 4}) {
    read(7);
    read(7);
    const auto changes = counters.take_changes();
    ASSERT_EQ(changes.size(), 1U);
    EXPECT_EQ(changes[0].traffic.reads, reads);
  }
  EXPECT_TRUE(counters.take_changes().empty());
}

}  // namespace io_counters_test
}  // namespace sd
