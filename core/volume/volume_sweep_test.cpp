// How an owner sees to all objects of a large disk of which little was ever written, with make-believe members.
#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "core/volume/sparse_disk_test.hpp"

namespace sd {
namespace volume_sweep_test {

using sparse_disk_test::SparseDisk;

TEST(VolumeSweep, PassesOverWhatWasNeverWritten) {
  SparseDisk disk;
  disk.write(0);
  disk.write(5000 * limits::object_size);
  disk.write(limits::max_vdi_size - limits::object_size);
  for (std::uint32_t number = 1; number <= 8; ++number) disk.make_empty_index(number);
  disk.restart();
  EXPECT_TRUE(disk.recovers_within(seconds(5)));
  EXPECT_EQ(disk.queried.size(), 3u);
  EXPECT_LT(disk.round_trips, 4096u) << "half as many as the index has objects";
}

TEST(VolumeSweep, OfAnIdleDiskIsAsFastAsItsMembers) {
  SparseDisk disk;
  for (std::uint64_t i = 0; i < 1000; ++i) disk.write(i * limits::object_size);
  disk.restart();
  EXPECT_TRUE(disk.recovers_within(seconds(1))) << "16 objects for each look would take six";
  EXPECT_EQ(disk.queried.size(), 1000u);
}

TEST(VolumeSweep, DoesNotRetryAnUnusableIndexPageAtOnce) {
  expect_only_bug_breaks(SimBug::scan_retries_at_once, [] {
    SparseDisk disk;
    disk.set_entry(0, {disk.vid() + 1});
    int reads = 0;
    disk.before_reply = [&](const peer::ObjectRequest& request, peer::ObjectReply&) {
      return request.op != peer::ObjectRequest::Op::read || ++reads < 100;
    };
    EXPECT_FALSE(disk.recovers_within(seconds(1)));
    return reads <= 20;
  });
}

TEST(VolumeSweep, DoesNotRetryAnUnusablePageOfItsParentAtOnce) {
  expect_only_bug_breaks(SimBug::scan_retries_at_once, [] {
    SparseDisk disk;
    disk.snapshot("s");
    disk.follow_snapshot();
    disk.set_entry(0, {disk.vid()});
    int questions = 0;
    disk.parents_reply = [&] { return ++questions < 100 ? Status::damaged : Status::ok; };
    disk.recovers_within(seconds(1));
    return questions > 0 && questions <= 20;
  });
}

}  // namespace volume_sweep_test
}  // namespace sd
