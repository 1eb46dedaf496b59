// Operators stop whatever the cluster calls safe, and no guest waits longer than a failover.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <vector>

#include "core/base/random.hpp"
#include "core/compat/report.hpp"
#include "core/health/cluster_check.hpp"
#include "sim/operators/admin.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim::scenario_safety_test {

using Answer = Scenario::Answer;
using client::Intent;

client::ReserveNodes request_for(NodeId node, Intent intent = Intent::stop, std::uint32_t span_s = 600) {
  return {{intent, {node}}, span_s};
}

bool is_yes(const Admin& admin) {
  const auto* data = admin.reply() ? std::get_if<client::Data>(&admin.reply()->result) : nullptr;
  const auto report = data ? client::report_from<client::SafetyReport>(*data) : std::nullopt;
  return report && report->risks.empty();
}

class TwoOperators {
 public:
  explicit TwoOperators(const Shape& shape)
      : shape_(shape), s_(shape), random_(shape.seed), other_(s_.world(), s_.world().network.add_machine()) {
    s_.world().second_admin = &other_;
    other_.join();
  }

  // Returns what is wrong.
  std::string run(std::uint8_t min_copies) {
    s_.order(client::SetMinCopies{"", min_copies});
    s_.order(client::GraceTime{shape_.seed % 2 == 0 ? 0U : 600'000U});
    s_.write_all(0, objects);
    for (int round = 0; round < 8; ++round) {
      stop_what_is_safe();
      if (const std::string wrong = check_guests(); !wrong.empty()) return wrong;
      if (random_.below(3) > 0) start_one();
    }
    return stops_ < 2 ? "too few stops were called safe" : s_.settle();
  }

 private:
  static constexpr std::uint32_t objects = 6;

  std::uint32_t any_serving() {
    for (;;)
      if (const auto node = static_cast<std::uint32_t>(random_.below(shape_.nodes)); s_.serves(node)) return node;
  }

  void stop_what_is_safe() {
    const std::array<Admin*, 2> admins{s_.world().admin.get(), &other_};
    const std::array victims{any_serving(), any_serving()};
    for (std::size_t i = 0; i < 2; ++i) admins.at(i)->order(request_for(s_.status(victims.at(i)).id), any_serving());
    s_.until([&] { return admins[0]->done() && admins[1]->done(); });
    for (std::size_t i = 0; i < 2; ++i) {
      if (!is_yes(*admins.at(i)) || !s_.machine(victims.at(i)).running()) continue;
      ++stops_;
      random_.below(2) == 0 ? s_.kill({victims.at(i)}) : s_.stop({victims.at(i)});
    }
  }

  std::string check_guests() {
    const Time failover = s_.lease_end() + seconds(4);
    if (!s_.until([&] { return s_.serving() > 0; }, failover)) return "no node serves";
    const std::uint32_t node = any_serving();
    for (std::uint32_t index = 0; index < objects; ++index)
      for (const OpClass kind : {OpClass::read, OpClass::write})
        if (s_.wait(s_.ask(kind, node, index * Scenario::object, 8), failover) != Answer::ok)
          return "a guest waits for longer than a failover" + s_.troubles();
    return s_.trouble();
  }

  // The next round begins before recovery has finished.
  void start_one() {
    for (std::uint32_t node = 0; node < shape_.nodes; ++node) {
      if (s_.machine(node).running()) continue;
      s_.start({node});
      s_.until([&] { return s_.serves(node); });
      return;
    }
  }

  Shape shape_;
  Scenario s_;
  Random random_;
  Admin other_;
  int stops_ = 0;
};

std::string stop_at_random(Shape shape, std::uint8_t min_copies, std::uint64_t seeds) {
  for (shape.seed = 1; shape.seed <= seeds; ++shape.seed)
    if (const std::string wrong = TwoOperators(shape).run(min_copies); !wrong.empty())
      return "seed " + std::to_string(shape.seed) + ": " + wrong;
  return "";
}

TEST(SafeStops, OfThreeNodesKeepTheMajority) {
  expect_only_with_bug(SimBug::reservation_is_not_judged, [] { return stop_at_random({.nodes = 3}, 0, 2); });
}

TEST(SafeStops, OfFiveNodesKeepACopy) {
  expect_only_with_bug(SimBug::safety_ignores_reservations,
                       [] { return stop_at_random({.nodes = 5, .copies = 2}, 0, 2); });
}

TEST(SafeStops, KeepTheMinimumForWrites) {
  expect_only_with_bug(SimBug::safety_ignores_minimum,
                       [] { return stop_at_random({.nodes = 5, .gateways = 2}, 2, 2); });
}

TEST(SafeStops, KeepEnoughStrips) { EXPECT_EQ(stop_at_random({.nodes = 6, .copies = 3, .data_strips = 2}, 0, 2), ""); }

// Each node has the space for one more share, but not for two.
std::string drain_two_at_once() {
  Scenario s({.nodes = 4, .copies = 1});
  Admin other(s.world(), s.world().network.add_machine());
  s.world().second_admin = &other;
  other.join();
  const std::array<Admin*, 2> admins{s.world().admin.get(), &other};
  for (std::uint32_t i = 0; i < 2; ++i) {
    client::ReserveNodes request = request_for(s.status(i).id, Intent::drain);
    for (std::uint32_t node = 0; node < 4; ++node)
      request.query.conditions.push_back({.id = s.status(node).id, .used = 1000, .room = 700});
    admins.at(i)->order(request, i);
  }
  s.until([&] { return admins[0]->done() && admins[1]->done(); });
  return is_yes(*admins[0]) != is_yes(*admins[1]) ? s.trouble() : "both drains get the same reply";
}

TEST(SafeDrains, DoNotCountOnTheSameFreeSpace) {
  expect_only_with_bug(SimBug::safety_ignores_reservations, drain_two_at_once);
}

TEST(Maintenance, MovesTheOwnerAndTheLeaderAwayAndKeepsTheShareUntilItExpires) {
  Scenario s({.nodes = 4, .follow_delay = NodeOptions{}.follow_delay});
  s.order(client::GraceTime{1000});
  ASSERT_TRUE(s.write_all(s.leader(), 4));
  const std::uint32_t node = s.owner();
  const std::uint32_t other = (node + 1) % 4;
  const NodeId id = s.status(node).id;
  for (std::uint32_t each = 0; each < 4; ++each) s.machine(each).set_wall_clock(seconds(1'800'000'000));
  s.order(request_for(id, Intent::maintain, 20));
  ASSERT_TRUE(is_yes(*s.world().admin));
  EXPECT_TRUE(s.until([&] { return s.owner() != node && s.leader() != node && s.leader() < 4; }, seconds(5)));
  s.kill({node});
  s.run(seconds(8));
  EXPECT_TRUE(s.state(other).member(id)->placed);
  for (const client::Finding& finding : client::check_cluster(s.state(other), s.status(other)).findings)
    EXPECT_EQ(finding.alert_severity(), client::Severity::note) << finding.text;
  EXPECT_TRUE(s.until([&] { return !s.state(other).member(id)->placed; }, seconds(20)));
  EXPECT_EQ(s.settle(), "");
}

// The node has no space for them until the others have taken its share.
TEST(LastDataDrive, FailsNoWriteThatNeedsSpace) {
  constexpr std::uint32_t objects = 40;
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    Scenario s({.nodes = 3 + static_cast<std::uint32_t>(seed % 2),
                .disks = 2,
                .objects = objects,
                .shards = seed > 4 ? 2U : 1U,
                .seed = seed,
                .tune = [](Config& config) { config.disk.capacity = std::uint64_t{4} << 30; }});
    s.stop({2});
    s.machine(2).set_disks_only(true);
    s.start({2});
    ASSERT_TRUE(s.until([&] { return s.redundant(); }));
    ASSERT_TRUE(s.write_all(0, objects / 2));
    std::vector<Scenario::Asked> writes;
    for (std::uint32_t index = 0; index < objects; ++index) {
      if (index == 2) s.machine(2).disconnect_drive(1);
      writes.push_back(s.ask(OpClass::write, 0, index * 7 % objects * Scenario::object + 64, 8));
      s.run(milliseconds(2 * seed));
    }
    for (const Scenario::Asked& write : writes) ASSERT_EQ(s.wait(write, seconds(5)), Answer::ok) << seed;
    EXPECT_TRUE(s.until([&] { return s.state(0).member(s.status(2).id)->lacks_drives; })) << seed;
    EXPECT_TRUE(s.read_all(0));
    for (const FileId file : s.disk(2).files())
      EXPECT_FALSE(file.disk == 0 && file.kind == FileKind::object && Oid{file.id}.is_data()) << seed;
    EXPECT_EQ(s.trouble(), "") << seed;
  }
}

TEST(Shrinking, GoesFromFiveNodesToOne) {
  Scenario s({.nodes = 5});
  s.order(client::SetMinCopies{"", 2});
  ASSERT_TRUE(s.write_all(0, 6));
  for (std::uint32_t node = 4; node > 0; --node) {
    const NodeId id = s.status(node).id;
    EXPECT_EQ(s.order(client::NodeDrain{id, true}, 0).empty(), node > 2);
    ASSERT_EQ(s.order(client::NodeDrain{id, true, true}, 0), "");
    ASSERT_TRUE(s.until([&] {
      return std::ranges::count(client::check_cluster(s.state(0), s.status(0)).findings, "NODE_DRAINED",
                                &client::Finding::code) > 0;
    }));
    s.stop({node});
    ASSERT_TRUE(s.until([&] { return !s.state(0).member(id); })) << node;
    ASSERT_TRUE(s.read_all(0) && s.write_all(0, 6)) << node;
  }
  EXPECT_EQ(s.status(0).voters.size(), 1U);
  s.start({4});
  ASSERT_TRUE(s.until([&] { return s.serves(4); }));
  EXPECT_FALSE(s.state(0).member(s.status(4).id)->has_share());
  EXPECT_EQ(s.trouble(), "");
}

}  // namespace sd::sim::scenario_safety_test
