// The io_uring engine: one ring, filled during a turn of the loop and submitted once at its end.
#include <fcntl.h>
#include <liburing.h>
#include <linux/falloc.h>
#include <sys/uio.h>

#include <deque>

#include "core/base/assert.hpp"
#include "runtime/node/disk_engine.hpp"

namespace sd::runtime {

namespace {

constexpr std::size_t max_in_flight = 512;

class UringEngine final : public DiskEngine {
 public:
  UringEngine(std::shared_ptr<Uring> ring, bool shared) : ring_(std::move(ring)), shared_(shared) {}

  const char* name() const override { return "io_uring"; }
  bool batches_reads() const override { return true; }
  int wait_fd() const override { return shared_ ? -1 : ring_->fd(); }

  void queue(DiskTask* task) override {
    if (in_flight_ >= max_in_flight) {
      backlog_.push_back(task);
      return;
    }
    task->ended = &ended_;
    io_uring_sqe* sqe = ring_->add(*task);
    prepare(sqe, *task);
    if (task->nowait) sqe->rw_flags = RWF_NOWAIT;
    ++in_flight_;
  }

  void submit() override {
    if (!shared_) ring_->start();
  }

  void reap(std::vector<DiskTask*>& ended) override {
    if (!shared_) ring_->submit();
    for (UringRequest* request : ended_) ended.push_back(static_cast<DiskTask*>(request));
    in_flight_ -= ended_.size();
    ended_.clear();
    while (!backlog_.empty() && in_flight_ < max_in_flight) {
      DiskTask* task = backlog_.front();
      backlog_.pop_front();
      queue(task);
    }
  }

 private:
  static void prepare(io_uring_sqe* sqe, const DiskTask& task) {
    switch (task.call) {
      case DiskTask::Call::readv:
        if (const iovec& only = *task.iov_begin(); task.iov_count() == 1)
          return ::io_uring_prep_read(sqe, task.fd, only.iov_base, static_cast<unsigned>(only.iov_len), task.offset);

        return ::io_uring_prep_readv(sqe, task.fd, task.iov_begin(), task.iov_count(), task.offset);
      case DiskTask::Call::writev:
        return ::io_uring_prep_writev(sqe, task.fd, task.iov_begin(), task.iov_count(), task.offset);
      case DiskTask::Call::sync_image:
      case DiskTask::Call::fdatasync: return ::io_uring_prep_fsync(sqe, task.fd, IORING_FSYNC_DATASYNC);
      case DiskTask::Call::fsync: return ::io_uring_prep_fsync(sqe, task.fd, 0);
      case DiskTask::Call::punch:
        return ::io_uring_prep_fallocate(sqe, task.fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                                         static_cast<off_t>(task.offset), static_cast<off_t>(task.remaining));
      case DiskTask::Call::unlink: return ::io_uring_prep_unlinkat(sqe, AT_FDCWD, task.path.c_str(), 0);
      case DiskTask::Call::discard: SD_ASSERT(false, "the image engine gives discards to a thread");
    }
  }

  const std::shared_ptr<Uring> ring_;
  const bool shared_;
  std::size_t in_flight_ = 0;
  std::vector<UringRequest*> ended_;
  std::deque<DiskTask*> backlog_;
};

}  // namespace

std::unique_ptr<DiskEngine> make_uring_engine(std::shared_ptr<Uring> ring, bool shared) {
  return std::make_unique<UringEngine>(std::move(ring), shared);
}

}  // namespace sd::runtime
