#include "core/node/drive_trial.hpp"

#include <gtest/gtest.h>

namespace sd {
namespace drive_trial_test {

// The drives that a trial writes to, of a node with --disks-only whose only data drive is in this state.
std::vector<int> tried_drives(DiskStatus::State data_drive) {
  std::vector<DiskStatus> drives(2);
  drives[0].state = DiskStatus::State::emptying;
  drives[1].number = 1;
  drives[1].state = data_drive;
  BufferPool pool;
  peer::Outbox outbox;
  std::vector<DiskOp> ops;
  DriveTrial(outbox).on_request(0, 7, {1, {pool.zeros(limits::block_size)}}, drives, ops);
  std::vector<int> numbers(ops.size());
  for (std::size_t i = 0; i < ops.size(); ++i) numbers[i] = ops[i].file.disk;
  return numbers;
}

TEST(DriveTrial, UsesTheDataDirectoryOnlyIfNoDataDriveIsLeft) {
  EXPECT_EQ(tried_drives(DiskStatus::State::used), std::vector{1});
  EXPECT_EQ(tried_drives(DiskStatus::State::gone), std::vector{0});
}

}  // namespace drive_trial_test
}  // namespace sd
