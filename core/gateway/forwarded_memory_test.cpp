#include "core/gateway/forwarded_memory.hpp"

#include <gtest/gtest.h>

namespace sd {
namespace forwarded_memory_test {

constexpr std::uint64_t megabyte = 1U << 20;

std::uint64_t take_all(ForwardedMemory& memory, std::uint64_t vdi, bool stalls) {
  std::uint64_t taken = 0;
  while (memory.take(vdi, megabyte, [&] { return stalls; })) ++taken;
  return taken;
}

TEST(ForwardedMemory, StalledVdisLeaveHalfOfItToOthers) {
  ForwardedMemory memory(64 * megabyte);
  EXPECT_EQ(take_all(memory, 1, true), 32u);
  EXPECT_EQ(take_all(memory, 2, true), 0u);
  EXPECT_GE(take_all(memory, 3, false), 8u);
  EXPECT_GE(take_all(memory, 4, false), 4u) << "nor does a VDI take the rest whose stall is not known yet";
  memory.give_back(1, 32 * megabyte);
  EXPECT_GT(take_all(memory, 2, true), 0u);
}

TEST(ForwardedMemory, ARequestThatIsAloneAlwaysFits) {
  ForwardedMemory memory(megabyte / 2);
  EXPECT_EQ(take_all(memory, 1, true), 1u);
}

}  // namespace forwarded_memory_test
}  // namespace sd
