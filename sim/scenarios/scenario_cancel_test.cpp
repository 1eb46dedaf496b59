// A conversion or move is cancelled half-way, and loses nothing.
#include <gtest/gtest.h>

#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_cancel_test {

using Answer = Scenario::Answer;
constexpr std::uint32_t objects = 24;
const client::VdiAlterCopy cancel{.name = "vol0", .cancel = true};

const cluster::Vdi& vdi_of(const Scenario& s, std::uint32_t node) {
  return *s.state(node).find(std::string_view("vol0"));
}
bool has_ended(Scenario& s, std::uint32_t node) {
  return s.until([&] { return vdi_of(s, node).successor == 0; }, seconds(200));
}
// The first window moves at once, and the next a few seconds later.
void convert_partly(Scenario& s, const client::VdiAlterCopy& request, std::uint32_t node) {
  EXPECT_EQ(s.order(client::SetThrottle{4u << 20, 4u << 20}, node), "");
  EXPECT_EQ(s.order(request, node), "");
  EXPECT_TRUE(s.until([&] { return vdi_of(s, node).moved > 0; }));
  EXPECT_LT(vdi_of(s, node).moved, objects);
}

std::string cancel_and_lose_the_owner(std::uint32_t moment) {
  Scenario s({.nodes = 5, .copies = 3, .objects = objects, .seed = moment + 1});
  EXPECT_TRUE(s.write_all(0, objects));
  if (moment % 2 == 1) s.order(client::VdiSnapshot{"vol0", "shared"});
  convert_partly(s, {"vol0", 0, Redundancy{2, 2}.policy()}, 1);
  EXPECT_TRUE(s.write_all(1, objects / 2));
  EXPECT_EQ(s.trim(1, 2 * Scenario::object, 8), Answer::ok);
  EXPECT_EQ(s.flush(1), Answer::ok);
  EXPECT_EQ(s.order(cancel, 1), "");
  const auto asked = s.ask(OpClass::write, 1, 8, 8);
  s.run(milliseconds(15 * moment));
  s.kill({0});
  if (s.wait(asked) != Answer::ok) return "a write fails" + s.trouble();
  EXPECT_EQ(s.grow_disk(0, objects + 2, 1), "");
  if (!has_ended(s, 1)) return "it does not end" + s.trouble();
  EXPECT_EQ(vdi_of(s, 1).policy, 0);
  if (moment % 2 == 1) s.delete_disk("vol0@shared", 1);
  return s.settle();
}

TEST(CancelledConversion, KeepsWritesAcrossAFailureAndAResize) {
  for (std::uint32_t moment = 0; moment < 8; ++moment) EXPECT_EQ(cancel_and_lose_the_owner(moment), "") << moment;
}

// The write is applied at the successor, and overwritten. Its retry arrives when the object is back.
std::string retry_after_the_return() {
  Scenario s({.nodes = 4, .copies = 3, .gateways = 1, .objects = objects, .op_timeout = seconds(120)});
  const std::uint32_t gateway = 3, owner = (s.leader() + 1) % 3, other = (s.leader() + 2) % 3;
  EXPECT_TRUE(s.write_all(owner, objects));
  convert_partly(s, {"vol0", 2}, other);
  EXPECT_EQ(s.write(gateway, 0, 8), Answer::ok);
  s.one_way({owner}, {gateway});
  const auto asked = s.ask(OpClass::write, gateway, 0, 8);
  s.run(milliseconds(100));
  for (const OpClass kind : {OpClass::read, OpClass::write, OpClass::read}) s.wait(s.ask(kind, owner, 0, 8));
  EXPECT_EQ(s.order(cancel, other), "");
  s.run(seconds(20));
  EXPECT_TRUE(vdi_of(s, other).returning && vdi_of(s, other).moved == 0) << "the successor waits for the retry";
  s.kill({owner});
  if (s.wait(asked) != Answer::ok) return "the retry fails" + s.trouble();
  s.read(other, 0, 8);
  s.heal_network();
  return has_ended(s, other) ? s.settle() : "it does not end" + s.trouble();
}

TEST(CancelledConversion, DoesNotApplyARetryTwice) { EXPECT_EQ(retry_after_the_return(), ""); }

// A step of the first conversion reaches the log during the second.
std::string late_step() {
  Scenario s({.nodes = 3, .copies = 2, .objects = objects});
  EXPECT_TRUE(s.write_all(0, objects));
  EXPECT_EQ(s.order(client::VdiAlterCopy{"vol0", 3}, 0), "");
  const cluster::MoveOn late{vdi_of(s, 0).disk(), s.state(0).generation(vdi_of(s, 0).vid), 0, 8};
  EXPECT_EQ(s.order(client::VdiAlterCopy{"vol0", 2}, 0), "") << "asking for the old redundancy cancels";
  EXPECT_TRUE(s.order(client::VdiAlterCopy{"vol0", 3}, 0).contains("is returning"));
  EXPECT_TRUE(has_ended(s, 0));
  EXPECT_TRUE(s.order(cancel, 0).contains("no move or conversion"));
  EXPECT_EQ(s.order(client::VdiAlterCopy{"vol0", 3}, 0), "");
  s.machine(0).order(late);
  return has_ended(s, 0) ? s.settle() : "it does not end" + s.trouble();
}

TEST(CancelledConversion, CannotAdvanceTheNextOne) { EXPECT_EQ(late_step(), ""); }

TEST(CancelledConversion, NeedsTheFormatLevel) {
  Scenario s({.nodes = 3, .copies = 2, .release = 4});
  ASSERT_TRUE(s.write_all(0, 4));
  ASSERT_EQ(s.order(client::VdiAlterCopy{"vol0", 3}, 0), "");
  EXPECT_TRUE(s.order(cancel, 0).contains("format level 5"));
}

// vol0 moves to the pool of vol1, which has space for a part of it.
TEST(MoveThatDoesNotFit, SparesTheReserveAndCanGoBack) {
  Scenario s({.nodes = 4, .copies = 2, .vdis = 2, .objects = objects, .labels = "ssd/r0 ssd/r1 hdd/r0 hdd/r1"});
  ASSERT_EQ(s.order(client::PoolSet{"fast", true, "ssd", "rack"}), "");
  ASSERT_EQ(s.order(client::PoolSet{"bulk", true, "hdd", "rack"}), "");
  ASSERT_EQ(s.order(client::VdiAlterCopy{"vol0", 0, 0, "fast"}), "");
  ASSERT_EQ(s.order(client::VdiAlterCopy{"vol1", 0, 0, "bulk"}), "");
  for (std::uint32_t i = 0; i < objects; ++i) ASSERT_EQ(s.write(0, i * Scenario::object, 256), Answer::ok);
  for (const std::uint32_t node : {2, 3}) {
    s.disk(node).config.capacity = s.disk(node).used() + 2 * s.machine(node).options().reserve_bytes + (1500u << 10);
    s.machine(node).tell_space();
  }
  ASSERT_EQ(s.order(client::VdiAlterCopy{"vol0", 0, 0, "bulk"}), "");
  s.run(seconds(90));
  EXPECT_GT(vdi_of(s, 0).moved, 0u);
  EXPECT_LT(vdi_of(s, 0).moved, objects);
  EXPECT_FALSE(s.status(2).full);
  EXPECT_EQ(s.write(0, 0, 64, 1), Answer::ok) << "the pool's own guest";
  EXPECT_EQ(s.write(0, 0, 8), Answer::ok);

  for (const std::uint32_t node : {2, 3}) s.fill_disk_to_reserve(node);
  ASSERT_EQ(s.order(client::VdiAlterCopy{"vol0", 0, 0, "fast"}), "");
  ASSERT_TRUE(has_ended(s, 0)) << s.troubles();
  EXPECT_EQ(s.state(0).pools.at(vdi_of(s, 0).pool).name, "fast");
  EXPECT_EQ(s.settle(), "");
}

TEST(ConversionThatFreesSpace, MayUseTheReserve) {
  Scenario s({.nodes = 3, .copies = 3});
  ASSERT_TRUE(s.write_all(0, 8));
  for (const std::uint32_t node : {0, 1, 2}) {
    s.disk(node).config.capacity = s.disk(node).used() + s.machine(node).options().reserve_bytes * 7 / 4;
    s.machine(node).tell_space();
  }
  ASSERT_EQ(s.order(client::VdiAlterCopy{"vol0", 2}, 0), "");
  EXPECT_TRUE(has_ended(s, 0));
}

#ifdef SD_SIM_BUGS
TEST(CancelledConversion, PlantedBugsAreFound) {
  EXPECT_NE(with_bug(SimBug::cancel_drops_moved, [] { return cancel_and_lose_the_owner(0); }), "");
  EXPECT_NE(with_bug(SimBug::cancel_forgets_writes, retry_after_the_return), "");
  EXPECT_NE(with_bug(SimBug::move_across_cancel, late_step), "");
}
#endif

}  // namespace scenario_cancel_test
}  // namespace sd::sim
