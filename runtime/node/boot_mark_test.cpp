// scripts/tests/drives/boot_mark_test.py has the cases that need mounts and devices.
#include "runtime/node/boot_mark.hpp"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace sd::runtime {
namespace boot_mark_test {

class BootMarks : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(::mkdtemp(path_.data()), nullptr); }
  void TearDown() override { std::filesystem::remove_all(path_); }

  BootMark start(std::uint64_t boot = 1, BootMark::Drives drives = {{0, 10}, {1, 11}}) const {
    return {path_, boot, std::move(drives)};
  }
  [[nodiscard]] std::string file() const { return path_ + "/.boot"; }
  [[nodiscard]] std::uint64_t as_older_releases_read_it() const {
    std::uint64_t number = 0;
    std::ifstream(file()).read(reinterpret_cast<char*>(&number), sizeof number);
    return number;
  }

  std::string path_ = "/var/tmp/sd-mark-XXXXXX";
};

TEST_F(BootMarks, StaysAfterAKillAndAdvancesAfterAReboot) {
  const std::uint64_t first = start().number();
  EXPECT_EQ(start().number(), first);
  EXPECT_EQ(start(2).number(), first + 1);
  EXPECT_EQ(start(2).number(), first + 1);
  EXPECT_FALSE(start(3).after_error());
}

TEST_F(BootMarks, ACleanStopCoversOneRebootAndNewMounts) {
  BootMark first = start();
  first.note_clean_stop();
  EXPECT_EQ(start(2, {{0, 20}}).number(), first.number());
  EXPECT_EQ(start(3, {{0, 20}}).number(), first.number() + 1);
}

TEST_F(BootMarks, AdvancesOnceAfterAnError) {
  BootMark first = start();
  EXPECT_NE(as_older_releases_read_it(), 0U);
  first.note_error();
  EXPECT_EQ(as_older_releases_read_it(), 0U);
  const BootMark second = start();
  EXPECT_EQ(second.number(), first.number() + 1);
  EXPECT_TRUE(second.after_error());
  const BootMark third = start();
  EXPECT_EQ(third.number(), second.number());
  EXPECT_FALSE(third.after_error());
}

TEST_F(BootMarks, AdvancesIfADriveIsMissingOrAttachedAgain) {
  const std::uint64_t first = start().number();
  EXPECT_EQ(start(1, {{0, 10}, {1, 12}, {2, 11}}).number(), first) << "a new drive, and another order";
  EXPECT_EQ(start(1, {{0, 10}, {1, 13}, {2, 11}}).number(), first + 1);
  EXPECT_EQ(start().number(), first + 2);
}

TEST_F(BootMarks, FollowsDrivesThatComeAndGoWhileTheNodeRuns) {
  BootMark plugged = start();
  plugged.add_drive(2, 12);
  BootMark drained = start();
  EXPECT_EQ(drained.number(), plugged.number() + 1);
  drained.remove_drive(1, false);
  EXPECT_EQ(start(1, {{0, 10}}).number(), drained.number());
  BootMark failed = start();
  failed.remove_drive(1, true);
  EXPECT_EQ(start().number(), failed.number() + 1);
}

TEST_F(BootMarks, ContinuesTheNumberOfAnOlderRelease) {
  std::ofstream(file()) << "\x11\x11\x11\x11\x11\x11\x11\x11";
  const BootMark mark = start(0x22);
  EXPECT_EQ(mark.number(), 0x1111111111111133U);
  EXPECT_FALSE(mark.after_error());
}

TEST_F(BootMarks, ADamagedFileIsNotTrusted) {
  BootMark first = start();
  first.note_clean_stop();
  std::fstream(file()).seekp(4000) << 'x';
  const BootMark second = start();
  EXPECT_NE(second.number(), first.number());
  EXPECT_TRUE(second.after_error());
}

TEST_F(BootMarks, EachStartGetsAnotherNumberIfNoneCanBeStored) {
  std::filesystem::create_directory(file());
  EXPECT_NE(start().number(), start().number());
}

TEST_F(BootMarks, AnAttachmentNamesItsDirectory) {
  EXPECT_EQ(attachment_of(path_), attachment_of(path_ + "/."));
  EXPECT_NE(attachment_of(path_), attachment_of(path_ + "/.."));
  EXPECT_NE(attachment_of(path_ + "/missing"), attachment_of(path_ + "/missing"));
}

}  // namespace boot_mark_test
}  // namespace sd::runtime
