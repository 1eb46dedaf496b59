// What a node reports about its data drives when it starts.
#include "core/node/further_disks.hpp"

#include "core/base/planted_bug_test.hpp"
#include "core/store/testing/memory_disk.hpp"

namespace sd::further_disks_test {

// Old format levels record no paths, so the node cannot tell which of its drives is the unreadable one.
TEST(DataDrives, AnUnreadableDriveWithoutARecordedPathIsReportedOnce) {
  expect_only_bug_breaks(SimBug::lost_drive_warns_twice, [] {
    BufferPool pool;
    Random random(1);
    testing::MemoryDisk disk(pool, 1);
    disk.inject = [](const DiskOp& op) { return op.file.disk == 1 ? Status::io_error : Status::ok; };
    control::Identity identity(1);
    FurtherDisks drives(identity, pool, random);
    std::vector<DiskOp> ops;
    const auto run = [&] {
      while (!ops.empty() || disk.in_flight() > 0) {
        for (DiskOp& op : std::exchange(ops, {})) disk.submit(std::move(op));
        DiskDone done = disk.complete_any();
        if (done.disk == 1)
          drives.on_disk(std::move(done), ops);
        else
          identity.on_disk(std::move(done), pool, random, ops);
      }
    };
    identity.start(ops);
    run();
    identity.set_disks({{.id = 7, .stamp = identity.incarnation()}}, pool, ops);
    run();

    FurtherDisks::Entry drive;
    drive.number = 1;
    drive.path = "/drives/b";
    drives.start({drive}, false, false, ops);
    run();
    EXPECT_TRUE(drives.needs_operator(drives.entries().at(0)));
    return drives.failed_without_entry().empty();
  });
}

}  // namespace sd::further_disks_test
