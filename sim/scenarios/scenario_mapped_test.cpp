// Clients that cannot handle ENOSPC or that never flush: mapped devices, and Proxmox when it saves a guest's RAM.
#include <gtest/gtest.h>

#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_mapped_test {

using Answer = Scenario::Answer;

// A write waits on a full cluster while `meanwhile` runs. Returns what went wrong.
std::string wait_for_space(Shape shape, const std::function<void(Scenario&)>& meanwhile) {
  shape.tune = [](Config& config) { config.guests_wait_for_space = true; };
  Scenario s(shape);
  if (!s.write_all(0, 1) || s.flush(0) != Answer::ok) return "the first write failed";
  s.run(seconds(10));
  for (std::uint32_t node = 0; node < shape.nodes; ++node) s.fill_disk_to_reserve(node);
  s.run(seconds(1));
  const auto asked = s.ask(OpClass::write, 0, Scenario::object - 64, 128);
  if (s.wait(asked, seconds(5)) != Answer::pending) return "the write did not wait";
  if (s.read(0, 0, 8) != Answer::ok) return "a read failed meanwhile";
  meanwhile(s);
  for (std::uint32_t node = 0; node < shape.nodes; ++node) s.empty_disk(node);
  const Answer expected = s.machine(0).running() ? Answer::ok : Answer::unknown;
  if (s.wait(asked) != expected) return "the write failed: " + s.trouble();
  return s.settle();
}

void nothing(Scenario&) {}

TEST(MappedDevice, AWriteWaitsForSpace) {
  EXPECT_EQ(wait_for_space({}, nothing), "");
  EXPECT_EQ(wait_for_space({.copies = 2, .data_strips = 2}, nothing), "");
}

TEST(MappedDevice, ItWaitsThroughASnapshotAndAResize) {
  const auto change = [](Scenario& s) {
    EXPECT_EQ(s.grow_disk(0, 16), "");
    EXPECT_EQ(s.snapshot_disk(0, "full", 1), "");
  };
  EXPECT_EQ(wait_for_space({.vdis = 2}, change), "");
}

TEST(MappedDevice, ItWaitsWhileOneNodeIsAwayAndAnotherRestarts) {
  const auto faults = [](Scenario& s) {
    s.kill({3});
    s.run(seconds(3));
    s.cut_power({4});
    s.start({4});
    s.run(seconds(3));
  };
  EXPECT_EQ(wait_for_space({.nodes = 5}, faults), "");
}

TEST(MappedDevice, ItsNodeStopsWithoutFailingTheWrite) {
  EXPECT_EQ(wait_for_space({}, [](Scenario& s) { s.stop({0}); }), "");
}

std::string lose_power_after_a_disconnect() {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    Scenario s({.copies = 2, .data_strips = seed % 2 == 0 ? 2u : 1u, .seed = seed});
    if (!s.write_all(0, 1) || s.flush(0) != Answer::ok) return "the first write failed";
    const auto asked = s.ask(OpClass::write, 0, 1024, 256);
    if (s.wait(asked) != Answer::ok) return "the write failed";
    asked.guest->disconnect_cleanly();
    if (!s.until([&] { return !asked.guest->connected(); })) return "the connection stays open";
    s.power_off_all();
    s.start({0, 1, 2});
    if (s.status_of(0, 1024, 256) != "131072 data") return "the write is lost";
    if (std::string trouble = s.settle(); !trouble.empty()) return trouble;
  }
  return "";
}

TEST(CleanDisconnect, MakesWritesDurable) { EXPECT_EQ(lose_power_after_a_disconnect(), ""); }

#ifdef SD_SIM_BUGS
TEST(PlantedBugs, OfMappedDevicesAndDisconnectsAreNoticed) {
  EXPECT_EQ(with_bug(SimBug::mapped_write_fails_when_full, [] { return wait_for_space({}, nothing); }),
            "the write did not wait");
  EXPECT_EQ(with_bug(SimBug::disconnect_without_flush, lose_power_after_a_disconnect), "the write is lost");
}
#endif

}  // namespace scenario_mapped_test
}  // namespace sd::sim
