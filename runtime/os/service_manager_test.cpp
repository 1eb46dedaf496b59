#include "runtime/os/service_manager.hpp"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <cstring>

namespace sd::runtime {
namespace service_manager_test {

class ServiceManagerTest : public ::testing::Test {
 protected:
  // Listens at a name that no file system has, and says so in the environment.
  void SetUp() override {
    const std::string name = "@sheepdog-test-" + std::to_string(::getpid());
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path + 1, name.data() + 1, name.size() - 1);
    fd_ = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK, 0);
    const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + name.size());
    ASSERT_EQ(::bind(fd_, reinterpret_cast<const sockaddr*>(&address), size), 0);
    ::setenv("NOTIFY_SOCKET", name.c_str(), 1);
  }
  void TearDown() override {
    ::unsetenv("NOTIFY_SOCKET");
    ::close(fd_);
  }
  std::string heard() const {
    std::array<char, 256> buffer{};
    const ssize_t n = ::recv(fd_, buffer.data(), buffer.size(), 0);
    return n < 0 ? "" : std::string(buffer.data(), static_cast<std::size_t>(n));
  }

  int fd_ = -1;
};

TEST_F(ServiceManagerTest, HearsOnceThatTheServiceIsUpAndEachChangeOfItsStatus) {
  ServiceManager manager;
  ASSERT_TRUE(manager.listens());
  manager.ready("serving");
  manager.ready("serving");
  EXPECT_EQ(heard(), "READY=1\nSTATUS=serving");
  EXPECT_EQ(heard(), "");
  manager.ready("no lease");
  EXPECT_EQ(heard(), "READY=1\nSTATUS=no lease");
  manager.stopping();
  EXPECT_EQ(heard(), "STOPPING=1\nSTATUS=stopping");
}

TEST_F(ServiceManagerTest, HearsSignsOfLifeOnlyIfItAskedForThem) {
  ::setenv("WATCHDOG_USEC", "180000000", 1);
  ServiceManager().alive();
  EXPECT_EQ(heard(), "WATCHDOG=1");
  ::unsetenv("WATCHDOG_USEC");
  ServiceManager().alive();
  EXPECT_EQ(heard(), "");
}

TEST_F(ServiceManagerTest, IsNotNeeded) {
  ::unsetenv("NOTIFY_SOCKET");
  ServiceManager manager;
  EXPECT_FALSE(manager.listens());
  manager.ready("serving");
  EXPECT_EQ(heard(), "");
}

}  // namespace service_manager_test
}  // namespace sd::runtime
