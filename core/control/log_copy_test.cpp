#include "core/control/log_copy.hpp"

#include <gtest/gtest.h>

#include "core/raft/test_cluster.hpp"

namespace sd::control {
namespace log_copy_test {

// A copy of three segments, each of one block, that end with the commands "a", "b" and "c".
std::string three_segments() {
  raft::TestCluster cluster(1);
  cluster.start(1);
  cluster.run_for(milliseconds(100));
  cluster.bootstrap(1);
  cluster.run_until([&] { return cluster.leader() != nullptr; });
  std::string bytes;
  CopyHeader header;
  for (const char* command : {"a", "b", "c"}) {
    const std::uint64_t after = std::exchange(header.index, cluster.propose(1, command).value_or(0));
    bytes += encode_segment(header, *cluster.leader(), after);
  }
  return bytes;
}

std::string last_command(std::string_view bytes) {
  const std::optional<LogCopy> copy = LogCopy::decode(bytes);
  return copy ? copy->entries.back() : "nothing";
}

TEST(LogCopy, EndsBeforeTheFirstSegmentThatIsTornOrDamaged) {
  const std::string bytes = three_segments();
  ASSERT_EQ(bytes.size(), 3 * limits::block_size);
  EXPECT_EQ(last_command(bytes), "c");
  const std::array before{"nothing", "a", "b"};
  for (std::size_t segment = 0; segment < before.size(); ++segment)
    for (std::size_t byte = 0; byte < 64; ++byte) {
      const std::size_t at = segment * limits::block_size + byte;
      EXPECT_EQ(last_command(bytes.substr(0, at)), before.at(segment)) << at;
      std::string damaged = bytes;
      damaged[at] ^= 1;
      EXPECT_EQ(last_command(damaged), before.at(segment)) << at;
    }
}

TEST(LogCopy, EndsBeforeAGap) {
  EXPECT_EQ(last_command(three_segments().erase(limits::block_size, limits::block_size)), "a");
}

}  // namespace log_copy_test
}  // namespace sd::control
