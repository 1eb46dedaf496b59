// How system calls on files are made without blocking the loop. An engine knows nothing of nodes: it takes tasks, runs
// one system call for each, and gives them back with its result.
#pragma once
#include <sys/uio.h>

#include <boost/container/small_vector.hpp>
#include <memory>
#include <string>
#include <vector>

#include "core/file_io/disk.hpp"
#include "runtime/node/file_cache.hpp"
#include "runtime/node/uring.hpp"

namespace sd::runtime {

class ExtentImage;

// One DiskOp on its way. The iovecs point into op.slices or data.
struct DiskTask : UringRequest {
  enum class Call : std::uint8_t { readv, writev, fdatasync, fsync, punch, unlink, sync_image, discard } call{};
  DiskOp op;
  std::shared_ptr<OpenFile> file;
  ExtentImage* image = nullptr;         // in place of `file`
  std::string path;                     // unlink only
  std::vector<ChangedBranch> branches;  // fsync only: left to do, from the back; then the directory above them
  int fd = -1;
  std::uint64_t offset = 0;  // of the next byte
  std::size_t remaining = 0, transferred = 0;
  boost::container::small_vector<iovec, 16> iov;
  std::size_t first_iov = 0;  // those before it are done with
  Slice data;                 // of a read; of a write, if it is encrypted or was not aligned
  std::uint64_t began = 0;    // nanoseconds, of the monotonic clock
  unsigned retries = 0;
  bool nowait = false;    // RWF_NOWAIT
  std::size_t place = 0;  // among those in the engine

  const iovec* iov_begin() const { return iov.data() + first_iov; }
  unsigned iov_count() const { return static_cast<unsigned>(std::min<std::size_t>(iov.size() - first_iov, 1024)); }
};

// Makes the task's call on this thread. Returns what it returned, or -errno.
int perform_blocking(const DiskTask& task);

class DiskEngine {
 public:
  virtual ~DiskEngine() = default;  // only when nothing is in flight
  virtual const char* name() const = 0;
  // Whether `submit` itself serves reads from the page cache, all with one system call.
  virtual bool batches_reads() const { return false; }
  // The task stays valid until `reap` returns it. Not started before `submit`.
  virtual void queue(DiskTask* task) = 0;
  virtual void submit() = 0;
  // Appends what has ended; never blocks.
  virtual void reap(std::vector<DiskTask*>& ended) = 0;
  // Readable (poll, level-triggered) while `reap` has something to return. -1: the engine is on a shared ring.
  virtual int wait_fd() const = 0;
};

// `shared`: the loop submits the ring's entries and waits for them.
std::unique_ptr<DiskEngine> make_uring_engine(std::shared_ptr<Uring> ring, bool shared);
// Starts threads as they are needed. While it cannot start any, `submit` makes the calls itself.
std::unique_ptr<DiskEngine> make_thread_engine(unsigned threads);
// Adds the calls sync_image and discard to an engine. `takes_syncs`: that one performs the syncs.
std::unique_ptr<DiskEngine> make_image_engine(std::unique_ptr<DiskEngine> transfers, bool takes_syncs);

}  // namespace sd::runtime
