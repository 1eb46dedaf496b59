#include "runtime/os/mailbox.hpp"

#include <gtest/gtest.h>

#include <thread>

namespace sd::runtime {
namespace mailbox_test {

// A wake-up that is lost lets it hang.
TEST(Mailbox, CarriesEverythingInOrderToAReceiverThatSleeps) {
  constexpr int count = 20000;
  Mailbox<int> box;
  Doorbell bell;
  const std::jthread sender([&] {
    std::vector<int> batch;
    for (int i = 0; i < count; ++i) {
      for (batch.push_back(i); !box.send(batch);) std::this_thread::yield();
      bell.ring();
    }
  });
  std::vector<int> batch;
  for (int next = 0; next < count;) {
    bell.set_asleep(true);
    if (eventfd_t rings = 0; box.empty()) ::eventfd_read(bell.fd(), &rings);
    bell.set_asleep(false);
    while (box.take(batch))
      for (const int got : batch) EXPECT_EQ(got, next++);
  }
}

}  // namespace mailbox_test
}  // namespace sd::runtime
