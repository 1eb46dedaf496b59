#include "core/drives/disk_ring.hpp"

#include <gtest/gtest.h>

namespace sd::disks {
namespace disk_ring_test {

TEST(DiskRing, ALargeDrainedDriveDoesNotFlattenTheWeightsOfTheOthers) {
  DiskRing ring;
  for (const std::uint64_t gigabytes : {1000, 1, 3}) {
    Disk& disk = ring.all.emplace_back();
    disk.id = disk.number = static_cast<std::uint8_t>(ring.all.size());
    disk.used = true;
    disk.emptying = gigabytes == 1000;
    disk.weighed = gigabytes << 30;
  }
  ring.lay_out();
  int on_small = 0;
  for (std::uint32_t i = 0; i < 1000; ++i) on_small += ring.better_place(Oid::data(7, i), ring.all[0]) == &ring.all[1];
  EXPECT_NEAR(on_small, 250, 60);
}

}  // namespace disk_ring_test
}  // namespace sd::disks
