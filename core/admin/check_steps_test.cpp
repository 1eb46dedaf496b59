// A cluster check waits while the node reads a large table of VDIs in steps.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstring>

#include "core/admin/fake_backend.hpp"
#include "core/admin/service.hpp"

namespace sd::client::check_steps_test {

using ::testing::HasSubstr;

struct LargeCluster {
  LargeCluster() {
    for (std::uint32_t node = 1; node <= 3; ++node) backend.join(node, node);
    backend.apply(cluster::Format{9, 3, false});
    for (std::size_t i = 0; i < 3 * VdiTallies::entries_per_step; ++i)
      backend.apply(cluster::CreateVdi{"v" + std::to_string(i), 1u << 20, 3});
    backend.apply(cluster::MarkClean{backend.state().epoch()});
    service.open(1);
  }

  // The bytes of the reply.
  std::string check(std::size_t expected_steps) {
    const std::string request = frame(encode_request({own_version, 0, 1}, ClusterCheck{}, {}));
    for (const char byte : request) {
      std::memcpy(service.receive_buffer(1).data(), &byte, 1);
      service.on_received(now, 1, 1, backend, effects);
    }
    OutQueue& output = *service.output(1);
    std::size_t steps = 0;
    for (; service.waits(); ++steps) {
      EXPECT_TRUE(output.empty());
      service.look_again(now += milliseconds(10), effects);
      service.check_invariants();
    }
    EXPECT_EQ(steps, expected_steps);
    std::string reply;
    output.peek(SIZE_MAX, [&](auto bytes) { reply.append(reinterpret_cast<const char*>(bytes.data()), bytes.size()); });
    output.consume(output.size());
    return reply;
  }

  BufferPool pool;
  FakeBackend backend{pool};
  Service service{pool};
  ServiceEffects effects;
  Time now = 0;
};

TEST(CheckSteps, OnlyADegradedClusterReadsItsTableAndOnlyOnce) {
  LargeCluster large;
  EXPECT_THAT(large.check(0), ::testing::Not(HasSubstr("VDIs need")));
  large.backend.apply(cluster::Remove{3, 1, false});
  const std::string report = large.check(2);
  EXPECT_THAT(report, HasSubstr("3072 VDIs need more copies"));
  EXPECT_THAT(report, HasSubstr("and 3066 more"));
  EXPECT_EQ(large.check(0), report) << "the state has not changed";
}

}  // namespace sd::client::check_steps_test
