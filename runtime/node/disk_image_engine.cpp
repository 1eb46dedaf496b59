// The engine of a drive with an extent image. Syncs of the image take a lock that the drive's other driver shares, and
// a discard is an ioctl, so neither can go to io_uring. Each has a thread of its own: a slow discard delays no sync.
#include <sys/epoll.h>

#include <array>

#include "core/base/assert.hpp"
#include "runtime/node/disk_engine.hpp"

namespace sd::runtime {

namespace {

class ImageEngine final : public DiskEngine {
 public:
  explicit ImageEngine(std::unique_ptr<DiskEngine> transfers)
      : lanes_{{{std::move(transfers)}, {make_thread_engine(1)}, {make_thread_engine(1)}}} {
    events_.fd = ::epoll_create1(EPOLL_CLOEXEC);
    for (const Lane& lane : lanes_) {
      epoll_event readable{EPOLLIN, {}};
      const int result = ::epoll_ctl(events_.fd, EPOLL_CTL_ADD, lane.engine->wait_fd(), &readable);
      SD_ASSERT(result == 0, "a process can watch its engines");
    }
  }

  const char* name() const override { return lanes_[0].engine->name(); }
  bool batches_reads() const override { return lanes_[0].engine->batches_reads(); }
  int wait_fd() const override { return events_.fd; }

  void queue(DiskTask* task) override {
    using Call = DiskTask::Call;
    Lane& lane = lanes_[task->call == Call::sync_image ? 1 : task->call == Call::discard ? 2 : 0];
    ++lane.in_flight;
    lane.engine->queue(task);
  }

  void submit() override {
    for (const Lane& lane : lanes_)
      if (lane.in_flight > 0) lane.engine->submit();
  }

  void reap(std::vector<DiskTask*>& ended) override {
    for (Lane& lane : lanes_) {
      const std::size_t before = ended.size();
      if (lane.in_flight > 0) lane.engine->reap(ended);
      lane.in_flight -= ended.size() - before;
    }
  }

 private:
  struct Lane {
    std::unique_ptr<DiskEngine> engine;
    std::size_t in_flight = 0;
  };
  std::array<Lane, 3> lanes_;
  OpenFile events_;
};

}  // namespace

std::unique_ptr<DiskEngine> make_image_engine(std::unique_ptr<DiskEngine> transfers) {
  return std::make_unique<ImageEngine>(std::move(transfers));
}

}  // namespace sd::runtime
