// Extent stores in a cluster: conversion while guests write, and drives that fill up.
#include <gtest/gtest.h>

#include <algorithm>

#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_extent_test {

using Answer = Scenario::Answer;
using client::DiskChange;
constexpr std::uint64_t object = Scenario::object;
constexpr std::uint8_t plugged = 2;

void begin_conversion(Scenario& s, std::uint32_t node, ExtentDrive to) {
  const auto change = [&](std::uint8_t drive, DiskChange what) {
    return s.order(client::NodeDiskChange{NodeMachine::drive_path(drive), what}, node);
  };
  s.disk(node).format(plugged, to);
  ASSERT_EQ(change(plugged, DiskChange::plug), "");
  ASSERT_TRUE(s.until([&] { return s.status(node).disks.at(plugged).state == DiskStatus::State::used; }));
  ASSERT_EQ(change(0, DiskChange::drain), "");
  ASSERT_EQ(change(1, DiskChange::drain), "");
}

bool is_converted(const Scenario& s, std::uint32_t node) {
  return std::ranges::all_of(s.status(node).disks,
                             [](const DiskStatus& drive) { return (drive.objects > 0) == (drive.number == plugged); });
}

// Converts one node after the other while a guest overwrites data that a snapshot shares.
void convert_cluster(const Shape& shape, ExtentDrive to) {
  const std::uint64_t objects = shape.objects;
  if (objects == 0) FAIL() << "the guest needs objects to write";
  Scenario s(shape);
  for (std::uint64_t i = 0; i < objects; ++i) ASSERT_EQ(s.write(0, i * object, 256), Answer::ok);
  ASSERT_EQ(s.snapshot_disk(0, "before", 1), "");
  std::uint64_t writes = 0;
  for (std::uint32_t node = 0; node < shape.nodes; ++node) {
    ASSERT_NO_FATAL_FAILURE(begin_conversion(s, node, to));
    const Time limit = s.now() + seconds(60);
    for (; !is_converted(s, node); ++writes) {
      ASSERT_LT(s.now(), limit) << "node " << node;
      ASSERT_EQ(s.write(0, writes % objects * object + writes % 200, 24), Answer::ok) << s.trouble();
      s.run(milliseconds(20));
    }
  }
  EXPECT_GE(writes, shape.nodes);
  ASSERT_EQ(s.flush(0), Answer::ok);
  s.power_off_all();
  for (std::uint32_t node = 0; node < shape.nodes; ++node) s.start({node});
  ASSERT_TRUE(s.until([&] { return s.redundant(); })) << s.trouble();
  EXPECT_EQ(s.settle(), "");
}

// If other files crowd a drive, a drain needs room for all its objects at their full size.
constexpr ExtentDrive roomy{4u << 20, 128u << 20};

TEST(ExtentDrives, ReplaceFileStoresOnline) { convert_cluster({.disks = 2, .vdis = 2}, roomy); }

TEST(ExtentDrives, ReplaceFileStoresOnlineWithErasureCoding) {
  convert_cluster({.copies = 2, .data_strips = 2, .disks = 2, .vdis = 2, .loops = 2}, roomy);
}

TEST(ExtentDrives, AreReplacedByFileStoresOnline) {
  convert_cluster({.copies = 2, .data_strips = 2, .disks = 2, .extent_bytes = 64u << 20, .vdis = 2}, {});
}

// Returns the sectors that were written before the first error.
std::uint64_t fill(Scenario& s) {
  std::uint64_t sectors = 0;
  while (sectors < 8 * object && s.write(0, sectors, 128) == Answer::ok && s.flush(0) == Answer::ok) sectors += 128;
  return sectors;
}

TEST(ExtentDrives, ThatAreFullTakeOverwritesAndRegainTheSpaceOfADeletedVdi) {
  for (const std::uint32_t data_strips : {1u, 2u}) {
    SCOPED_TRACE(data_strips);
    Scenario s({.copies = 4 - data_strips, .data_strips = data_strips, .extent_bytes = 4u << 20});
    const std::uint64_t free_at_first = s.status(0).space_free;
    const std::uint64_t sectors = fill(s);
    EXPECT_GT(sectors * 512 / data_strips, 2u << 20);
    ASSERT_LT(sectors * 512 / data_strips, 4u << 20);
    s.kill({1});
    s.start({1});
    ASSERT_TRUE(s.until([&] { return s.redundant(); })) << s.trouble() << s.troubles();
    for (std::uint64_t at = 0; at < sectors; at += 128) ASSERT_EQ(s.write(0, at, 128), Answer::ok) << at << s.trouble();
    EXPECT_TRUE(s.read_all(0)) << s.trouble();

    ASSERT_EQ(s.delete_disk("vol0"), "");
    EXPECT_TRUE(s.until([&] { return s.status(0).space_free >= free_at_first; })) << s.status(0).space_free;
    ASSERT_EQ(s.create_disk("next"), "");
    s.use_disk(0, "next");
    s.run(seconds(2));
    EXPECT_GT(fill(s), sectors * 3 / 4);
    EXPECT_EQ(s.settle(), "");
  }
}

}  // namespace scenario_extent_test
}  // namespace sd::sim
