#include "runtime/os/mailbox.hpp"

#include <gtest/gtest.h>
#include <poll.h>

#include <thread>

namespace sd::runtime {
namespace mailbox_test {

// A wake-up that is lost lets it hang.
TEST(Mailbox, CarriesEverythingInOrderToAReceiverThatSleeps) {
  constexpr int count = 20000;
  Mailbox<int> box;
  const std::jthread sender([&] {
    std::vector<int> batch;
    for (int i = 0; i < count; ++i)
      for (batch.push_back(i); !box.send(batch);) std::this_thread::yield();
  });
  std::vector<int> batch;
  for (int next = 0; next < count;) {
    pollfd wait{box.wait_fd(), POLLIN, 0};
    if (box.may_sleep() && ::poll(&wait, 1, -1) > 0) box.on_readable();
    box.stay_awake();
    while (box.take(batch))
      for (const int got : batch) EXPECT_EQ(got, next++);
  }
}

}  // namespace mailbox_test
}  // namespace sd::runtime
