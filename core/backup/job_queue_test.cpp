#include "core/backup/job_queue.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <vector>

namespace sd::backup {
namespace job_queue_test {

client::BackupJob job(std::uint64_t run, bool removal = false) {
  client::BackupJob made;
  made.run = run;
  made.removal = removal;
  return made;
}

class BackupJobs : public ::testing::Test {
 protected:
  std::uint64_t next_run(Time now) { return queue.next(offered, now).value_or(job(0)).run; }
  JobQueue queue;
  std::vector<client::BackupJob> offered = {job(5)};
};

TEST_F(BackupJobs, SavesComeFirstButDoNotStarveRemovals) {
  offered = {job(1, true), job(5)};
  EXPECT_EQ(next_run(0), 5u);
  queue.on_finished(job(5), {}, 0);
  offered = {job(1, true), job(6)};
  EXPECT_EQ(next_run(1), 1u);
}

TEST_F(BackupJobs, EachEndpointRunsOneAtATime) {
  offered = {job(1), job(2), job(3)};
  offered[0].destination = "s3+http://silent/bucket/a";
  offered[1].destination = "s3+http://silent/bucket/b";
  offered[2].destination = "s3+http://silent:81/bucket/a";
  EXPECT_EQ(next_run(0), 1u);
  EXPECT_EQ(next_run(0), 3u);
  EXPECT_EQ(next_run(0), 0u);
  queue.on_finished(offered[0], {"timed out"}, 0);
  EXPECT_EQ(next_run(0), 2u);
}

TEST_F(BackupJobs, RetriesBackOffUpToALimit) {
  Time now = 0, delay = JobQueue::first_delay;
  for (int i = 0; i < 100; ++i, delay = std::min(2 * delay, JobQueue::max_delay)) {
    ASSERT_EQ(next_run(now), 5u);
    EXPECT_EQ(queue.on_finished(job(5), {"full"}, now).value_or(client::ReportBackup{}).error, "full");
    now += delay;
    ASSERT_EQ(next_run(now - 1), 0u);
  }
}

TEST_F(BackupJobs, AFailingSaveLetsARemovalFreeSpace) {
  offered.push_back(job(1, true));
  ASSERT_EQ(next_run(0), 5u);
  queue.on_finished(job(5), {"full"}, 0);
  EXPECT_EQ(next_run(seconds(1000)), 1u);
}

TEST_F(BackupJobs, NewCredentialsAreTriedAtOnce) {
  queue.on_finished(job(5), {"denied"}, 0);
  EXPECT_EQ(next_run(0), 0u);
  offered[0].credentials = "other";
  EXPECT_EQ(next_run(0), 5u);
}

TEST_F(BackupJobs, ABusyArchiveIsReportedOnlyIfItStaysBusy) {
  for (unsigned i = 0; i < JobQueue::unreported_busy_attempts; ++i)
    EXPECT_FALSE(queue.on_finished(job(5), {"busy", true}, 0));
  EXPECT_TRUE(queue.on_finished(job(5), {"busy", true}, 0));
}

}  // namespace job_queue_test
}  // namespace sd::backup
