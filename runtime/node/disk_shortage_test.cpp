// A lack of threads or memory delays an operation, and never fails it.
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <thread>

#include "runtime/node/disk_driver.hpp"
#include "runtime/node/drive.hpp"

namespace sd::runtime {
namespace disk_shortage_test {

// Ends the next `failures` calls with `error`, and makes the others.
struct FailingEngine final : DiskEngine {
  [[nodiscard]] const char* name() const override { return "failing"; }
  void queue(DiskTask* task) override {
    task->result = failures-- > 0 ? -error : perform_blocking(*task);
    tasks.push_back(task);
  }
  void submit() override {}
  void reap(std::vector<DiskTask*>& ended) override {
    for (DiskTask* task : std::exchange(tasks, {})) ended.push_back(task);
  }
  [[nodiscard]] int wait_fd() const override { return -1; }

  int error = 0;
  int failures = 0;
  std::vector<DiskTask*> tasks;
};

class Shortage : public ::testing::TestWithParam<StoreLayout> {
 protected:
  void SetUp() override {
    ASSERT_NE(::mkdtemp(path_.data()), nullptr);
    const auto drive = open_data_drive(path_, {.layout = GetParam(), .image_bytes = min_image_bytes}, Log::none());
    ASSERT_TRUE(drive) << drive.error();
    std::unique_ptr<DiskEngine> engine(engine_ = new FailingEngine);
    if (drive->image) engine = make_image_engine(std::move(engine), true);
    disk_.emplace(
        DiskDriverOptions{
            .directory = path_, .journal_directory = path_ + "/journal", .in_place = false, .image = drive->image},
        pool_, Log::none(), std::move(engine));
  }
  void TearDown() override { std::filesystem::remove_all(path_); }

  DiskDone run(DiskOp::Kind kind, int error, int failures) {
    engine_->error = error;
    engine_->failures = failures;
    DiskOp op{kind, {FileKind::journal}, 0, 0, 4096, {}};
    if (kind == DiskOp::Kind::write) op.slices.push_back(pool_.copy_of(std::string(4096, 'x')));
    disk_->start(std::move(op));
    std::vector<DiskDone> done;
    for (disk_->poll(done, SIZE_MAX); done.empty(); disk_->poll(done, SIZE_MAX)) {
      if (!disk_->starved()) continue;
      EXPECT_EQ(disk_->oldest().count(), 0) << "the wait does not count against the drive";
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
    }
    return std::move(done.front());
  }

  std::string path_ = "/var/tmp/sd-shortage-XXXXXX";
  BufferPool pool_;
  FailingEngine* engine_ = nullptr;
  std::optional<DiskDriver> disk_;
};

TEST_P(Shortage, FailsNoOperation) {
  for (const auto& [error, failures] : {std::pair(ECANCELED, 1000), std::pair(ENOMEM, 1), std::pair(EAGAIN, 4)}) {
    SCOPED_TRACE(error);
    EXPECT_EQ(run(DiskOp::Kind::write, error, failures).status, Status::ok);
    EXPECT_EQ(run(DiskOp::Kind::sync, error, failures).status, Status::ok);
    EXPECT_EQ(run(DiskOp::Kind::read, error, failures).data.text(), std::string(4096, 'x'));
  }
  EXPECT_EQ(run(DiskOp::Kind::sync, EIO, 1).status, Status::io_error);
}

INSTANTIATE_TEST_SUITE_P(Stores, Shortage, ::testing::Values(StoreLayout::plain, StoreLayout::extent));

}  // namespace disk_shortage_test
}  // namespace sd::runtime
