// A disk gets another redundancy while guests use it, and while nodes come and go.
#include <gtest/gtest.h>

#include "core/base/redundancy.hpp"
#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_alter_test {

using Answer = Scenario::Answer;
using std::string_view;

Redundancy redundancy_of_disk(const Scenario& s, std::uint32_t node) {
  const cluster::Vdi* vdi = s.state(node).find(string_view("vol0"));
  return vdi ? redundancy_of(vdi->copies, vdi->policy) : Redundancy{};
}

std::string alter(Scenario& s, Redundancy wanted, std::uint32_t node = 0) {
  return s.order(client::VdiAlterCopy{"vol0", wanted.coded() ? std::uint8_t{0} : wanted.size(), wanted.policy()}, node);
}

// Guests go on while it moves; what it was before is gone in the end.
bool becomes(Scenario& s, Redundancy wanted) {
  const Vid before = s.state(0).find(string_view("vol0"))->vid;
  if (alter(s, wanted) != "") return false;
  for (std::uint32_t i = 0; i < 40; ++i) {
    const std::uint64_t first = i % 8 * Scenario::object + 16 * i;
    if (s.write(i % 3, first, 8) != Answer::ok || s.read((i + 1) % 3, first, 8) != Answer::ok) return false;
    s.run(milliseconds(20));
  }
  return s.until([&] { return s.state(0).find(before) == nullptr && redundancy_of_disk(s, 0) == wanted; }, seconds(60));
}

TEST(AlteredDisk, KeepsItsDataAndItsClients) {
  Scenario s({.nodes = 5, .copies = 2, .zones = 5});
  ASSERT_TRUE(s.write_all(0, 6));
  ASSERT_TRUE(becomes(s, {2, 2}));
  EXPECT_TRUE(s.read_all(2));
  ASSERT_TRUE(becomes(s, Redundancy::copies(3)));
  EXPECT_TRUE(s.read_all(1));
  ASSERT_TRUE(becomes(s, {3, 1}));
  EXPECT_EQ(s.status_of(0, 7 * Scenario::object, 8), "4096 data") << "written meanwhile";
  EXPECT_EQ(s.settle(), "");
}

TEST(AlteredDisk, SpeedsUpWhenTheThrottleIsLifted) {
  Scenario s({.nodes = 3, .copies = 2});
  ASSERT_TRUE(s.write_all(0, 8));
  s.machine(0).order(cluster::SetThrottle{{4096, 4096}});
  ASSERT_EQ(alter(s, Redundancy::copies(3)), "");
  const auto converted = [&] { return redundancy_of_disk(s, 0) == Redundancy::copies(3); };
  EXPECT_FALSE(s.until(converted, seconds(20)));
  s.machine(0).order(cluster::SetThrottle{{0, 0}});
  EXPECT_TRUE(s.until(converted, seconds(20)));
}

TEST(AlteredDisk, ThatIsBlockedHoldsWritesOnlyBriefly) {
  for (const std::uint32_t down : {1u, 2u}) {
    Scenario s({.nodes = 3, .copies = 3});
    ASSERT_TRUE(s.write_all(0, 8));
    ASSERT_TRUE(s.machine(0).order(cluster::SetGrace{600'000}));
    s.run(seconds(1));
    s.kill({down});
    s.run(seconds(5));
    ASSERT_EQ(alter(s, Redundancy::copies(1)), "");
    s.run(seconds(2));
    EXPECT_EQ(s.wait(s.ask(OpClass::write, 0, 0, 8), seconds(6)), Answer::ok);
    EXPECT_EQ(s.state(0).find("vol0")->moved, 0u);
    s.start({down});
    ASSERT_TRUE(s.until([&] { return redundancy_of_disk(s, 0) == Redundancy::copies(1); }, seconds(90)));
    EXPECT_TRUE(s.read_all(0));
  }
}

TEST(AlteredDisk, OutlivesItsOwnersOnTheWay) {
  for (std::uint32_t moment = 0; moment < 12; ++moment) {
    Scenario s({.nodes = 5, .copies = 3, .zones = 5, .seed = moment + 1});
    ASSERT_TRUE(s.write_all(0, 8));
    ASSERT_EQ(alter(s, {2, 2}, 1), "");
    const std::uint32_t owner = s.owner();
    ASSERT_LT(owner, 5u);
    const std::uint32_t other = (owner + 1) % 5;
    const auto asked = s.ask(OpClass::write, other, 8, 8);
    s.run(milliseconds(1000 + 25 * moment));
    s.kill({owner});
    EXPECT_EQ(s.wait(asked), Answer::ok) << moment;
    EXPECT_EQ(s.write(other, 3 * Scenario::object, 8), Answer::ok);
    ASSERT_TRUE(s.until([&] { return redundancy_of_disk(s, other) == Redundancy{2, 2}; }, seconds(90))) << moment;
    EXPECT_TRUE(s.read_all(other));
    EXPECT_EQ(s.settle(), "") << moment;
  }
}

// Its owner carried the write out, and moved the object; the gateway never heard of it and asks the next owner.
TEST(AlteredDisk, DoesNotCarryOutAgainWhatMoved) {
  Scenario s({.nodes = 6, .copies = 2, .zones = 6, .gateways = 1});
  const std::uint32_t gateway = 5;
  ASSERT_TRUE(s.write_all(0, 4));
  const std::uint32_t owner = s.owner();
  ASSERT_EQ(s.write(gateway, 0, 8), Answer::ok);
  s.one_way({owner}, {gateway});
  const auto asked = s.ask(OpClass::write, gateway, 0, 8);
  s.run(milliseconds(100));
  ASSERT_EQ(alter(s, {2, 1}, (owner + 1) % 5), "");
  const auto moved = [&] {
    const cluster::Vdi* vdi = s.state(owner).find(string_view("vol0"));
    return vdi && vdi->moved > 0;
  };
  ASSERT_TRUE(s.until(moved, seconds(5)));
  ASSERT_EQ(s.answer(asked), Answer::pending);
  s.cut_power({owner});
  ASSERT_TRUE(s.until([&] { return s.owner() != owner && s.owner() < 6; }));
  s.heal_network();
  EXPECT_EQ(s.wait(asked), Answer::ok);
  EXPECT_TRUE(s.came_by(Probe::write_recalled));
  EXPECT_EQ(s.settle(), "");
}

// The first write of an object waits for its index entry while one conversion ends and the next one begins.
TEST(AlteredDisk, WaitsForAWriteFromTheConversionBefore) {
  Scenario s({.nodes = 3, .copies = 2, .lease = seconds(10)});
  const std::uint32_t owner = (s.leader() + 1) % 3, slow = (s.leader() + 2) % 3;
  const auto vdi = [&] { return s.state(owner).find(string_view("vol0")); };
  ASSERT_TRUE(s.write_all(owner, 1));
  ASSERT_EQ(alter(s, Redundancy::copies(3), owner), "");
  ASSERT_TRUE(s.until([&] { return vdi()->moved == vdi()->objects(); }));
  s.run(milliseconds(9500));
  ASSERT_NE(vdi()->successor, 0u);
  s.one_way({owner}, {slow});
  const auto asked = s.ask(OpClass::write, owner, 3 * Scenario::object, 8);
  ASSERT_TRUE(s.until([&] { return vdi()->successor == 0; }, seconds(2)));
  ASSERT_EQ(alter(s, Redundancy::copies(2), owner), "");
  s.run(seconds(3));
  ASSERT_EQ(s.answer(asked), Answer::pending);
  s.heal_network();
  EXPECT_EQ(s.wait(asked), Answer::ok);
  s.run(seconds(20));
  EXPECT_EQ(s.settle(), "");
}

TEST(AlteredDisk, IsRefusedASecondChangeAndWhatItCannotHave) {
  Scenario s({.nodes = 4, .copies = 2, .zones = 4});
  ASSERT_TRUE(s.write_all(0, 4));
  EXPECT_NE(alter(s, {3, 2}), "") << "five strips on four nodes";
  EXPECT_NE(s.order(client::VdiAlterCopy{"nobody", 2, 0}), "");
  ASSERT_EQ(alter(s, {2, 1}), "");
  EXPECT_EQ(alter(s, {2, 1}), "") << "asked again";
  EXPECT_NE(alter(s, Redundancy::copies(3)), "") << "one after the other";
  EXPECT_EQ(s.settle(), "");
}

TEST(AlteredDisk, ThatNobodyUsedYetChangesAtOnce) {
  Scenario s({.nodes = 4, .copies = 2, .zones = 4});
  ASSERT_EQ(alter(s, {2, 1}), "");
  EXPECT_TRUE(s.state(0).converting().empty());
  EXPECT_EQ(redundancy_of_disk(s, 0), (Redundancy{2, 1}));
  ASSERT_EQ(s.order(client::ClusterAlterCopy{3, 0}), "");
  ASSERT_EQ(s.create_disk("other"), "");
  ASSERT_TRUE(s.until([&] { return s.state(0).find(string_view("other")) != nullptr; }));
  EXPECT_EQ(s.state(0).find(string_view("other"))->copies, 3);
  EXPECT_EQ(s.settle(), "");
}

TEST(AlteredDisk, DeletedOnTheWayLeavesNothing) {
  Scenario s({.nodes = 4, .copies = 2, .zones = 4, .vdis = 2});
  ASSERT_TRUE(s.write_all(0, 8));
  ASSERT_EQ(alter(s, {2, 1}), "");
  ASSERT_TRUE(s.until([&] { return !s.state(0).converting().empty(); }));
  s.run(milliseconds(1100));
  ASSERT_EQ(s.delete_disk("vol0"), "");
  EXPECT_TRUE(s.until([&] { return s.state(0).vdis.size() == 1; })) << "and its successor with it";
  EXPECT_EQ(s.write(0, 0, 8, 1), Answer::ok);
}

TEST(AlteredDisk, GrowsOnTheWay) {
  Scenario s({.nodes = 4, .copies = 2, .zones = 4, .objects = 4});
  ASSERT_TRUE(s.write_all(0, 4));
  ASSERT_EQ(alter(s, {2, 1}), "");
  ASSERT_EQ(s.grow_disk(0, 9), "");
  for (const std::uint32_t node : {0u, 1u}) s.reconnect(node);
  EXPECT_EQ(s.write(1, 8 * Scenario::object, 8), Answer::ok);
  ASSERT_TRUE(s.until([&] { return redundancy_of_disk(s, 0) == Redundancy{2, 1}; }));
  EXPECT_EQ(s.state(0).find(string_view("vol0"))->objects(), 9u);
  EXPECT_EQ(s.read(1, 8 * Scenario::object, 8), Answer::ok);
  EXPECT_EQ(s.settle(), "");
}

}  // namespace scenario_alter_test
}  // namespace sd::sim
