#include "runtime/node/file_system.hpp"

#include <gtest/gtest.h>
#include <linux/magic.h>

namespace sd::runtime {
namespace file_system_test {

constexpr std::uint64_t mb = 1 << 20;

// Of 10,000 MB, half of them free.
UsableSpace space_of(unsigned type, std::uint64_t inodes, std::uint64_t free_inodes) {
  struct statfs file_system{};
  file_system.f_type = type;
  file_system.f_frsize = mb;
  file_system.f_blocks = 10'000;
  file_system.f_bavail = 5'000;
  file_system.f_files = inodes;
  file_system.f_ffree = free_inodes;
  return usable_space(file_system);
}

TEST(FileSystem, FreeSpaceIsLimitedByFreeInodes) {
  EXPECT_EQ(space_of(EXT4_SUPER_MAGIC, 100'000, 50'000).free, 5'000 * mb);
  EXPECT_FALSE(space_of(EXT4_SUPER_MAGIC, 100'000, 50'000).limited_by_inodes);
  EXPECT_EQ(space_of(EXT4_SUPER_MAGIC, 100'000, 36).free, 40 * mb);
  EXPECT_TRUE(space_of(EXT4_SUPER_MAGIC, 100'000, 36).limited_by_inodes);
  EXPECT_EQ(space_of(EXT4_SUPER_MAGIC, 100'000, 3).free, 0u);
  EXPECT_EQ(space_of(TMPFS_MAGIC, 0, 0).free, 5'000 * mb) << "no inode count means no limit";
}

TEST(FileSystem, CopyOnWriteKeepsSpaceForOverwrites) { EXPECT_EQ(space_of(BTRFS_SUPER_MAGIC, 0, 0).free, 4'500 * mb); }

}  // namespace file_system_test
}  // namespace sd::runtime
