#include "runtime/dpdk/pool_size.hpp"

#include <gtest/gtest.h>

namespace sd::runtime::dpdk {
namespace pool_size_test {

TEST(DpdkPool, HasBuffersLeftWhenEveryQueueRingAndCacheIsFull) {
  for (const std::size_t devices : {1, 2, 8})
    for (std::size_t queues = 1; queues <= 64; ++queues) {
      const std::size_t in_cards = devices * queues * (1024 + 1024), in_caches = (queues + 1) * 384;
      EXPECT_GT(pool_size(queues, devices * 2 * descriptors), in_cards + in_caches + 2 * ring_size)
          << devices << " devices, " << queues << " queues";
    }
}

TEST(DpdkPool, DefaultMemoryHoldsThePool) {
  EXPECT_EQ(memory_mb(pool_size(1, 2 * descriptors), 2176), 256u);
  const std::size_t packets = pool_size(64, 2 * descriptors);
  EXPECT_GT(memory_mb(packets, 9192) << 20, packets * 9192);
}

}  // namespace pool_size_test
}  // namespace sd::runtime::dpdk
