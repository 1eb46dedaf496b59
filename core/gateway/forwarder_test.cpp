#include "core/gateway/forwarder.hpp"

#include <gtest/gtest.h>

namespace sd {

TEST(Forwarder, KnowsWhenARetryCouldNotBeRecognizedByANewOwner) {
  constexpr Vid vid = 7;
  constexpr Time now = seconds(1);
  Forwarder forwarder;
  const auto write = [&](std::uint64_t number, std::uint64_t oldest, std::uint32_t object) {
    ASSERT_NE(forwarder.on_request(now, number, oldest), nullptr);
    forwarder.on_answer(number, Status::ok, true, false, Oid::data(vid, object));
  };
  std::uint64_t number = 2;  // write 1 is lost on its way
  for (; number <= max_recent; ++number) write(number, 1, 0);
  write(number++, 1, 1);
  EXPECT_FALSE(forwarder.may_outrun_replicas(now, vid));
  write(number++, 1, 0);
  EXPECT_TRUE(forwarder.may_outrun_replicas(now, vid));
  EXPECT_FALSE(forwarder.may_outrun_replicas(now, vid + 1));
  EXPECT_FALSE(forwarder.may_outrun_replicas(now + seconds(6), vid));
  write(number, number, 0);
  EXPECT_FALSE(forwarder.may_outrun_replicas(now, vid));
}

}  // namespace sd
