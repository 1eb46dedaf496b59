// The engine of a drive with an extent image. One sync runs at a time, and serves all that were waiting when it began.
//
// A discard is an ioctl, so it runs on a thread. So does a sync without the reactor's ring, which takes the image's
// lock. Each has a thread of its own: a slow discard delays no sync.
#include <sys/epoll.h>

#include <algorithm>

#include "core/base/assert.hpp"
#include "runtime/node/disk_engine.hpp"
#include "runtime/node/extent_image.hpp"

namespace sd::runtime {

namespace {

class ImageEngine final : public DiskEngine {
 public:
  ImageEngine(std::unique_ptr<DiskEngine> transfers, bool takes_syncs) : sync_lane_(takes_syncs ? 0 : 2) {
    lanes_.push_back({std::move(transfers)});
    lanes_.push_back({make_thread_engine(1)});
    if (!takes_syncs) lanes_.push_back({make_thread_engine(1)});
    events_.fd = ::epoll_create1(EPOLL_CLOEXEC);
    for (const Lane& lane : lanes_) {
      if (lane.engine->wait_fd() < 0) continue;
      epoll_event readable{EPOLLIN, {}};
      const int result = ::epoll_ctl(events_.fd, EPOLL_CTL_ADD, lane.engine->wait_fd(), &readable);
      SD_ASSERT(result == 0, "a process can watch its engines");
    }
  }

  const char* name() const override { return lanes_[0].engine->name(); }
  bool batches_reads() const override { return lanes_[0].engine->batches_reads(); }
  int wait_fd() const override { return events_.fd; }

  void queue(DiskTask* task) override {
    if (task->call == DiskTask::Call::sync_image)
      waiting_.push_back(task);
    else
      lanes_[task->call == DiskTask::Call::discard ? 1 : 0].queue(task);
  }

  void submit() override {
    if (syncing_.empty() && !waiting_.empty()) {
      syncing_.swap(waiting_);
      lanes_[sync_lane_].queue(syncing_.front());
    }
    for (const Lane& lane : lanes_)
      if (lane.in_flight > 0) lane.engine->submit();
  }

  void reap(std::vector<DiskTask*>& ended) override {
    for (Lane& lane : lanes_) {
      const std::size_t before = ended.size();
      if (lane.in_flight > 0) lane.engine->reap(ended);
      lane.in_flight -= ended.size() - before;
    }
    if (syncing_.empty() || std::ranges::find(ended, syncing_.front()) == ended.end()) return;
    const int error = syncing_.front()->image->note_sync(-syncing_.front()->result);
    for (DiskTask* task : syncing_) task->result = -error;
    ended.insert(ended.end(), syncing_.begin() + 1, syncing_.end());
    syncing_.clear();
  }

 private:
  struct Lane {
    std::unique_ptr<DiskEngine> engine;
    std::size_t in_flight = 0;

    void queue(DiskTask* task) {
      ++in_flight;
      engine->queue(task);
    }
  };
  std::vector<Lane> lanes_;
  const std::size_t sync_lane_;
  std::vector<DiskTask*> syncing_, waiting_;
  OpenFile events_;
};

}  // namespace

std::unique_ptr<DiskEngine> make_image_engine(std::unique_ptr<DiskEngine> transfers, bool takes_syncs) {
  return std::make_unique<ImageEngine>(std::move(transfers), takes_syncs);
}

}  // namespace sd::runtime
