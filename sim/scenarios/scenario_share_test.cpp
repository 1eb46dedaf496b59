// Fair shares: the latency of a quiet guest beside deep queues, in simulated time, with drives and links that queue.
#include <gtest/gtest.h>

#include <cstdio>
#include <deque>

#include "core/node/metrics.hpp"
#include "sim/guests/load_client.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_share_test {

using Answer = Scenario::Answer;
using nbd::Command;

constexpr std::uint32_t small = 4096, large = 1u << 20;
constexpr Time length = milliseconds(250);

std::uint64_t paced(Scenario& s, std::uint32_t node) {
  return s.machine(node).node()->metrics(s.machine(node).local_time()).paced_requests;
}

// Three nodes, each with a drive of 4 channels and 500 MB/s. vol0 and vol1 are at node 0, vol2 is at node 1.
struct Busy {
  Busy() {
    for (std::uint32_t vdi = 0; vdi < 3; ++vdi) {
      const LoadClient fill(s.world(), {"vol" + std::to_string(vdi), vdi / 2, Command::write, large, 1, true});
      EXPECT_TRUE(s.until([&] { return fill.done() == 32; }));
    }
    for (std::uint32_t node = 0; node < 3; ++node) s.disk(node).queue = DriveQueue(4, 500'000'000);
    s.run(seconds(10));
  }
  static void tune(Config& config) {
    const NodeOptions real;  // a quarter, so that a short run sees several rounds of write-back
    config.journal_bytes = real.journal_bytes / 4;
    config.apply_bytes = real.apply_bytes / 4;
    config.max_dirty_bytes = real.max_dirty_bytes / 4;
    config.check_every = 1000;
  }
  static Load neighbour(std::uint32_t node, Command command, std::uint32_t bytes) {
    return {node == 0 ? "vol1" : "vol2", node, command, bytes, 128};
  }

  // Requests per second.
  std::size_t throughput_alone(const Load& load) {
    s.run(seconds(2));
    LoadClient client(s.world(), load);
    s.run(length / 10);
    client.reset();
    s.run(length / 2);
    return 2 * seconds(client.done()) / length;
  }

  struct Result {
    Time alone = 0, beside = 0;  // the guest's p99
    std::size_t guest_iops = 0, neighbour_iops = 0;
  };
  Result measure(Command command, const std::vector<Load>& loads) {
    s.run(seconds(2));
    LoadClient guest(s.world(), {.command = command});
    s.run(length);
    guest.reset();
    s.run(length);
    const Time alone = guest.p99();
    guest.reset();
    std::deque<LoadClient> neighbours;
    for (const Load& load : loads) neighbours.emplace_back(s.world(), load);
    s.run(length);
    Time took = length;  // a p99 of a few hundred requests would be decided by three of them
    for (; guest.done() < 1000 && took < 8 * length; took += length) s.run(length);
    EXPECT_EQ(guest.errors() + neighbours[0].errors(), 0u);
    EXPECT_EQ(s.trouble(), "");
    return {alone, guest.p99(), seconds(guest.done()) / took, seconds(neighbours[0].done()) / took};
  }

  Scenario s{{.vdis = 3, .tune = tune}};
};

void expect_fair(Command command, std::uint32_t bytes) {
  Busy c;
  const std::size_t iops_alone = c.throughput_alone(Busy::neighbour(0, command, bytes));
  for (const Command of_guest : {Command::read, Command::write})
    for (const std::uint32_t node : {0u, 1u}) {
      const auto result = c.measure(of_guest, {Busy::neighbour(node, command, bytes)});
      std::printf("%s owner, guest %s: p99 %zu -> %zu us at %zu IOPS; neighbour %zu -> %zu IOPS\n",
                  node == 0 ? "same" : "other", of_guest == Command::read ? "reads" : "writes",
                  result.alone / microseconds(1), result.beside / microseconds(1), result.guest_iops, iops_alone,
                  result.neighbour_iops);
      EXPECT_LE(result.beside, 3 * result.alone);
      EXPECT_GE(result.neighbour_iops, iops_alone / 4);
    }
}

TEST(FairShares, BesideSmallReads) { expect_fair(Command::read, small); }
TEST(FairShares, BesideSmallWrites) { expect_fair(Command::write, small); }
TEST(FairShares, BesideLargeReads) { expect_fair(Command::read, large); }
TEST(FairShares, BesideLargeWrites) { expect_fair(Command::write, large); }

TEST(FairShares, BesideTwoNeighbours) {
  const auto result = Busy().measure(
      Command::write, {Busy::neighbour(0, Command::read, small), Busy::neighbour(1, Command::write, small)});
  EXPECT_LE(result.beside, 3 * result.alone);
}

// A guest that waits for each reply would count a long stall only once.
TEST(FairShares, AGuestThatArrivesLaterAndSendsAtAFixedRate) {
  Busy c;
  const auto p99 = [&] {
    LoadClient guest(c.s.world(), {.depth = 0});
    for (int ms = 0; ms < 5000; ++ms) {
      if (ms == 2500) guest.reset();
      guest.send_one();
      c.s.run(milliseconds(1));
    }
    return guest.p99();
  };
  const Time alone = p99();
  c.s.run(seconds(1));
  const LoadClient neighbour(c.s.world(), Busy::neighbour(1, Command::write, large));
  c.s.run(milliseconds(100));
  EXPECT_LE(p99(), 3 * alone);
}

// A guest keeps vol1 active with few requests.
struct Quiet {
  explicit Quiet(const Shape& shape) : s(shape), guest(s.world(), {.vdi = "vol1", .node = 1, .depth = 0}) { work(); }
  void work() {
    for (int i = 0; i < 10; ++i) {
      s.run(milliseconds(50));
      guest.send_one();
    }
  }
  Scenario s;
  LoadClient guest;
};

TEST(FairShares, AVdiYieldsOnlyToAnotherThatIsActive) {
  Quiet c({.vdis = 2});
  ASSERT_EQ(c.s.read(0, 0, 4096, 1), Answer::ok);
  EXPECT_EQ(paced(c.s, 0), 0u);
  ASSERT_EQ(c.s.read(0, 0, 4096), Answer::ok);
  EXPECT_EQ(paced(c.s, 0), 1u);
  c.s.run(milliseconds(700));
  ASSERT_EQ(c.s.read(0, 0, 4096), Answer::ok);
  EXPECT_EQ(paced(c.s, 0), 1u);
}

TEST(FairShares, SplitRequestsCarryTheRightData) {
  for (const std::uint32_t strips : {1u, 2u}) {
    Quiet c({.copies = 2, .data_strips = strips, .vdis = 2});
    const std::uint64_t first = Scenario::object - 1001;
    EXPECT_EQ(c.s.write(0, first, 2500), Answer::ok);
    EXPECT_EQ(c.s.wait(c.s.ask(OpClass::full_zeroes, 0, first + 3, 700)), Answer::ok);
    EXPECT_EQ(c.s.read(0, first - 777, 4000), Answer::ok);
    EXPECT_EQ(paced(c.s, 0), 3u);
    EXPECT_EQ(c.s.settle(), "");
  }
}

TEST(FairShares, TheQueueOfAClosedConnectionIsDropped) {
  Quiet c({.vdis = 2});
  {
    const LoadClient deep(c.s.world(), {.command = Command::write, .bytes = large, .depth = 32});
    ASSERT_TRUE(c.s.until([&] { return paced(c.s, 0) >= deep.done() + 16; }, seconds(1)));
  }
  c.s.run(milliseconds(15));
  EXPECT_EQ(c.s.status(0).requests, 0u);
  EXPECT_FALSE(c.s.machine(0).node()->has_quiet_guests());
}

#ifdef SD_SIM_BUGS
TEST(PlantedBugs, ADeepQueueDelaysAQuietGuest) {
  Busy::Result result;
  with_bug(SimBug::share_in_arrival_order, [&] {
    result = Busy().measure(Command::read, {Busy::neighbour(0, Command::read, small)});
    return "";
  });
  EXPECT_GT(result.beside, 3 * result.alone);
}
#endif

}  // namespace scenario_share_test
}  // namespace sd::sim
