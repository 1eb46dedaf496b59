#include "runtime/services/monitor/program.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

namespace sd::monitor {
namespace program_test {

using namespace std::chrono_literals;

std::string outcome(const std::string& command, const std::string& input = "", std::chrono::milliseconds patience = 1h,
                    const std::stop_token& stop = {}) {
  const auto ran = run_program({{"sh", "-c", command}, input}, patience, stop);
  return ran ? "ok" : ran.error();
}

TEST(Program, AFailureQuotesItsFirstWords) {
  EXPECT_EQ(outcome("cat >&2; exit 3", "no\nmail\n"), "exit code 3: no mail");
  EXPECT_EQ(outcome("cat; exit 1", std::string(200'000, 'x')), "exit code 1: " + std::string(300, 'x'));
  EXPECT_EQ(outcome("kill $$"), "signal 15");
  EXPECT_FALSE(run_program({{"/no/such/program"}, ""}, 1h));
}

TEST(Program, NeedNotReadItsInput) { EXPECT_EQ(outcome("true", std::string(200'000, 'x')), "ok"); }

TEST(Program, IsKilledIfItHangs) {
  EXPECT_EQ(outcome("sleep 600", "", 50ms), "timed out");
  std::stop_source stop;
  stop.request_stop();
  EXPECT_EQ(outcome("sleep 600", "", 1h, stop.get_token()), "timed out");
}

TEST(Program, InheritsNoOpenFile) {
  const int fd = ::fcntl(STDERR_FILENO, F_DUPFD, 50);
  ASSERT_GE(fd, 0);
  EXPECT_EQ(outcome("test ! -e /proc/self/fd/" + std::to_string(fd)), "ok");
  ::close(fd);
}

}  // namespace program_test
}  // namespace sd::monitor
