// I/O limits, measured at the clients in simulated time.
#include <gtest/gtest.h>

#include <cstdio>
#include <deque>

#include "core/node/metrics.hpp"
#include "sim/guests/load_client.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_limit_test {

using Answer = Scenario::Answer;
using cluster::IoLimits;
using nbd::Command;

// vol0 is limited, and node 0 owns it.
struct Limited {
  explicit Limited(const IoLimits& limits) {
    EXPECT_EQ(s.write(0, 0, 8), Answer::ok);
    set(limits);
  }
  void set(const IoLimits& limits) { EXPECT_EQ(s.order(client::VdiSet{"vol0", {.limits = limits}}), ""); }
  LoadClient& add(const Load& load) { return clients.emplace_back(s.world(), load); }
  void move_to(std::uint32_t node) {
    EXPECT_EQ(s.order(client::VdiSet{"vol0", {.pin = s.status(node).id}}), "");
    EXPECT_TRUE(s.until([&] { return s.owner() == node; }, seconds(3)));
  }
  // The requests that all clients complete in this time, at the start of which `event` happens.
  double count(Time length, const std::function<void()>& event = [] {}) {
    const Time end = s.now() + length;
    for (LoadClient& client : clients) client.reset();
    event();
    EXPECT_LT(s.now(), end);
    s.run(end - std::min(end, s.now()));
    std::size_t done = 0;
    for (const LoadClient& client : clients) {
      done += client.done();
      EXPECT_EQ(client.errors(), 0u);
    }
    EXPECT_EQ(s.trouble(), "");
    return static_cast<double>(done);
  }

  Scenario s{{.vdis = 2, .follow_delay = seconds(10), .tune = [](Config& config) {
                config.check_every = 16;
                config.journal_bytes = 32u << 20;
              }}};
  std::deque<LoadClient> clients;
};

// Of a limit that allows 200 requests of 4 KB per second, after its burst is spent.
double count_through_two_moves(const IoLimits& limits) {
  Limited c(limits);
  c.add({.node = 0, .depth = 32});
  c.add({.node = 1, .command = Command::write, .depth = 1});
  c.s.run(seconds(2));
  return c.count(seconds(10), [&] {
    c.move_to(1);
    c.s.run(seconds(2));
    c.move_to(2);
  });
}
constexpr IoLimits bursty{.iops = 200, .burst_iops = 600, .burst_s = 1}, narrow{.iops = 400, .bandwidth = 800u << 10};

TEST(Limits, HoldWithinFivePercentThroughChangesOfOwner) {
  for (const IoLimits& limits : {bursty, narrow}) {
    const double count = count_through_two_moves(limits);
    std::printf("%.0f requests in 10 s at 200 per second\n", count);
    EXPECT_NEAR(count, 2000, 100);
  }
}

TEST(Limits, AreNotExceededAfterTheOwnerFails) {
  Limited c(bursty);
  c.add({.node = 1, .command = Command::write, .depth = 128});
  c.s.run(seconds(2));
  EXPECT_LE(c.count(seconds(4), [&] { c.s.kill({0}); }), 840);
  EXPECT_NEAR(c.count(seconds(4)), 800, 40);
}

TEST(Limits, HoldThroughASnapshotAndAConversion) {
  Limited c({.iops = 100});
  c.s.machine(0).order(cluster::SetThrottle{{64u << 20, 64u << 20}});
  c.add({.node = 1, .command = Command::write, .depth = 64});
  c.add({.node = 0, .depth = 64});
  const auto events = [&] {
    EXPECT_EQ(c.s.order(client::VdiSnapshot{"vol0", "s"}), "");
    c.s.run(seconds(1));
    EXPECT_EQ(c.s.order(client::VdiAlterCopy{"vol0", 2, 0}), "");
  };
  EXPECT_NEAR(c.count(seconds(10), events), 1000, 50);
  EXPECT_NE(c.s.state(0).find("vol0")->successor, 0u);
  EXPECT_NEAR(c.count(seconds(10)), 1000, 50);
  EXPECT_EQ(c.s.state(0).find("vol0")->successor, 0u);
  EXPECT_NEAR(static_cast<double>(c.clients[0].done()), 500, 50) << "the nodes take turns";
}

TEST(Limits, AChangeAppliesToTheRequestsThatWait) {
  Limited c({.bandwidth = 4096});
  c.add({.node = 1, .bytes = 64u << 10, .depth = 128});
  EXPECT_EQ(c.count(seconds(2)), 1);
  EXPECT_NEAR(c.count(seconds(4), [&] { c.set({.iops = 200}); }), 800, 40);
  c.set({.iops = 10});
  EXPECT_NEAR(c.count(seconds(10)), 100, 5);
  c.set({});
  EXPECT_GT(c.count(milliseconds(50)), 128);
}

TEST(Limits, ABurstLastsItsTimeAndIsEarnedAgainAtRest) {
  Limited c({.iops = 100, .burst_iops = 200, .burst_s = 4});
  LoadClient& client = c.add({.depth = 16});
  EXPECT_NEAR(c.count(seconds(2)), 400, 30);
  EXPECT_NEAR(c.count(seconds(2)), 400, 30);
  EXPECT_NEAR(c.count(seconds(2)), 200, 10);
  client.set_depth(0);
  c.s.run(seconds(10));
  EXPECT_NEAR(c.count(seconds(6), [&] { client.set_depth(16); }), 1000, 50);
}

TEST(Limits, ARequestMayCostMoreThanASecond) {
  Limited c({.bandwidth = 512u << 10});
  c.add({.node = 1, .bytes = 2u << 20, .depth = 8});
  EXPECT_EQ(c.count(seconds(13)), 4);
}

TEST(Limits, ASplitRequestCountsOnceAndATrimMovesNoBytes) {
  Limited c({.iops = 1});
  c.add({.command = Command::write_zeroes, .bytes = 8u << 20});
  EXPECT_EQ(c.count(milliseconds(2700)), 3);
  c.clients.clear();
  c.set({.iops = 20, .bandwidth = 4096});
  c.add({.command = Command::trim, .bytes = 1u << 20, .depth = 4});
  EXPECT_NEAR(c.count(seconds(5)), 100, 5);
}

TEST(Limits, TheFirstRequestFindsAnOwnerAndAFullBurst) {
  Limited c({});
  ASSERT_EQ(
      c.s.order(client::VdiSet{"vol1", {.limits = cluster::IoLimits{.iops = 10, .burst_iops = 100, .burst_s = 2}}}),
      "");
  c.add({.vdi = "vol1", .node = 2, .depth = 4});
  EXPECT_NEAR(c.count(seconds(2)), 200, 15);
}

TEST(Limits, DeepQueuesUnderALowLimitHoldUpNothingElse) {
  Limited c({.bandwidth = 256u << 10});
  for (int i = 0; i < 12; ++i) c.add({.node = 1, .bytes = 1u << 20, .depth = 128});
  c.s.run(seconds(1));
  EXPECT_EQ(c.s.status(0).requests, 0u) << "nothing waits at the owner";
  EXPECT_EQ(c.s.status(1).requests, 12u) << "the others are unread";
  c.count(milliseconds(500), [&] {
    EXPECT_EQ(c.s.flush(1), Answer::ok);
    EXPECT_EQ(c.s.write(1, 0, 1024, 1), Answer::ok);
    EXPECT_EQ(c.s.snapshot_disk(0, "s", 1), "");
  });
  c.move_to(2);
  EXPECT_EQ(c.count(seconds(42)), 10);
  EXPECT_GE(c.s.machine(1).node()->metrics(c.s.machine(1).local_time()).limited_requests, 10u);
  const Time began = c.s.now();
  c.s.stop({1});
  EXPECT_LT(c.s.now() - began, seconds(4));
}

TEST(Limits, TheWaitingWritesOfAClosedConnectionNeverStart) {
  Limited c({.bandwidth = 4096});
  ASSERT_EQ(c.s.read(0, 0, 8), Answer::ok);
  c.add({.node = 1, .command = Command::write, .bytes = 64u << 10, .sequential = true});
  EXPECT_EQ(c.count(seconds(1)), 0);
  c.clients.clear();
  EXPECT_EQ(c.s.wait(c.s.ask(OpClass::read, 0, 0, 8), seconds(3)), Answer::ok) << "nor are they paid for";
  c.set({});
  EXPECT_EQ(c.s.settle(), "");
}

TEST(Limits, AWaitingWriteFailsWhenAnotherClientLocksTheVdi) {
  Limited c({.bandwidth = 4096});
  ASSERT_EQ(c.s.read(0, 0, 8), Answer::ok);
  const auto waiting = c.s.ask(OpClass::write, 1, 0, 512);
  c.s.run(seconds(1));
  ASSERT_TRUE(c.s.attach_exclusively(2));
  EXPECT_EQ(c.s.wait(waiting, seconds(1)), Answer::error);
}

TEST(Limits, NoVdiYieldsToOneThatIsAtItsLimit) {
  Limited c({.iops = 100});
  c.add({.depth = 128});
  c.s.run(seconds(2));
  ASSERT_EQ(c.s.read(0, 0, 4096, 1), Answer::ok);
  EXPECT_EQ(c.s.machine(0).node()->metrics(c.s.machine(0).local_time()).paced_requests, 0u);
}

TEST(Limits, TheNbdTimeoutRunsOnlyWhileTheOwnerIsSilent) {
  Limited c({.bandwidth = 4096});
  c.s.stop({1});
  c.s.machine(1).set_nbd_timeout(seconds(1));
  c.s.start({1});
  ASSERT_TRUE(c.s.until([&] { return c.s.redundant(); }));
  const LoadClient& client = c.add({.node = 1, .bytes = 16u << 10, .depth = 8});
  EXPECT_EQ(c.count(seconds(9)), 3);
  c.s.partition({1}, {0, 2});
  EXPECT_TRUE(c.s.until([&] { return client.errors() > 0; }, seconds(2)));
}

TEST(Limits, KeepalivesGoToClientsThatAskWhileTheOwnerReplies) {
  Limited c({.bandwidth = 4096});
  ASSERT_EQ(c.s.read(0, 0, 8), Answer::ok);
  const LoadClient& asks = c.add({.node = 1, .bytes = 1u << 20, .keepalives = true});
  c.add({.node = 1, .bytes = 1u << 20});  // would fail on a chunk that it does not know
  EXPECT_EQ(c.count(seconds(10)), 0);
  EXPECT_NEAR(static_cast<double>(asks.keepalives()), 10, 1);
  c.s.partition({1}, {0, 2});
  c.s.run(seconds(10));
  EXPECT_LE(asks.keepalives(), 12u);
}

#ifdef SD_SIM_BUGS
TEST(PlantedBugs, ALimitIsExceeded) {
  const auto exceeds = [](SimBug bug, const IoLimits& limits) {
    return with_bug(bug, [&] {
      Limited c(limits);
      c.add({.node = 1});
      if (limits.burst_s > 0) c.s.run(seconds(2));
      return c.count(seconds(3), [&] { c.move_to(2); }) > 630 ? "yes" : "no";
    });
  };
  EXPECT_EQ(exceeds(SimBug::count, bursty), "no");
  EXPECT_EQ(exceeds(SimBug::count, narrow), "no");
  EXPECT_EQ(exceeds(SimBug::limit_refills_at_new_owner, bursty), "yes");
  EXPECT_EQ(exceeds(SimBug::limit_ignores_bytes, narrow), "yes");
  EXPECT_EQ(exceeds(SimBug::limit_skips_forwarded, narrow), "yes");
}
#endif

}  // namespace scenario_limit_test
}  // namespace sd::sim
