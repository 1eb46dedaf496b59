#include "runtime/node/disk_driver.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <iterator>

#include "core/base/assert.hpp"
#include "runtime/node/salvage.hpp"

namespace sd::runtime {

namespace {

constexpr std::size_t alignment = 4096;
constexpr std::size_t least_read_batch = 3;  // fewer reads are cheaper one by one
constexpr unsigned image_threads = 8;        // without io_uring and a page cache, this is the queue depth
constexpr unsigned immediate_retries = 3;
constexpr std::size_t max_idle_tasks = 256;
constexpr std::size_t max_given_up = 16;  // files; a disk with more that cannot be written has failed
// Writes up to this size are copied into the page cache in place; larger ones keep the loop free for others meanwhile.
constexpr std::size_t max_write_in_place = 256u << 10;
// A write into the page cache that took this long was throttled by the kernel, which has too much left to write back;
// or this thread lost the processor, which looks the same. Writes then go to the engine for a while, so that the loop
// goes on: for ten times as long, since the engine costs two switches of thread for each write, and a busy machine is
// no reason to pay them for a whole second.
constexpr std::uint64_t throttled_ns = 5'000'000, throttled_factor = 10, throttled_for_most_ns = 1'000'000'000;

std::uint64_t now_ns() {
  timespec t;
  ::clock_gettime(CLOCK_MONOTONIC, &t);
  return static_cast<std::uint64_t>(t.tv_sec) * 1'000'000'000 + static_cast<std::uint64_t>(t.tv_nsec);
}

bool aligned(std::uint64_t n) { return n % alignment == 0; }

bool aligned(const DiskTask& task) {
  if (!aligned(task.offset) || !aligned(task.remaining)) return false;
  for (std::size_t i = task.first_iov; i < task.iov.size(); ++i)
    if (!aligned(reinterpret_cast<std::uintptr_t>(task.iov[i].iov_base)) || !aligned(task.iov[i].iov_len)) return false;
  return true;
}

std::string_view name_of(DiskOp::Kind kind) {
  switch (kind) {
    case DiskOp::Kind::read: return "reading";
    case DiskOp::Kind::write: return "writing";
    case DiskOp::Kind::sync: return "syncing";
    case DiskOp::Kind::sync_directory: return "syncing the directory of";
    case DiskOp::Kind::remove: return "removing";
    case DiskOp::Kind::punch: return "punching a hole in";
    case DiskOp::Kind::truncate: return "truncating";
    case DiskOp::Kind::list: break;
  }
  return "listing";
}

secure::FileNumber number_of(const FileId& file) {
  return {file.id, static_cast<std::uint16_t>(static_cast<unsigned>(file.kind) << 8 | file.strip)};
}

}  // namespace

std::expected<std::unique_ptr<DiskDriver>, std::string> DiskDriver::create(DiskDriverOptions options, BufferPool& pool,
                                                                           Log log) {
  if (options.journal_directory.empty()) options.journal_directory = options.directory + "/journal";
  std::unique_ptr<DiskEngine> engine;
  if (options.ring) {
    engine = make_uring_engine(options.ring, true);
  } else if (options.engine != DiskEngineKind::threads) {
    auto uring = Uring::create();
    if (uring)
      engine = make_uring_engine(std::move(*uring), false);
    else if (options.engine == DiskEngineKind::uring)
      return std::unexpected(std::move(uring.error()));
    else
      log.info(uring.error());
  }
  if (!engine) engine = make_thread_engine(options.image ? image_threads : 2);
  const int for_syncs = options.image && options.ring ? options.image->open_for_syncs() : -1;
  if (options.image) engine = make_image_engine(std::move(engine), for_syncs >= 0);
  auto driver = std::make_unique<DiskDriver>(std::move(options), pool, std::move(log), std::move(engine));
  driver->for_syncs_.fd = for_syncs;
  return driver;
}

std::unique_ptr<DiskDriver> DiskDriver::create_nowait(DiskDriverOptions options, BufferPool& pool, Log log) {
  auto engine = make_uring_engine(options.ring, true);
  auto driver = std::make_unique<DiskDriver>(std::move(options), pool, std::move(log), std::move(engine));
  driver->nowait_ = Nowait::on;
  return driver;
}

bool DiskDriver::may_try(const DiskOp& op) const {
  return nowait_ == Nowait::on && (op.kind == DiskOp::Kind::read || op.kind == DiskOp::Kind::write);
}

DiskDriver::DiskDriver(DiskDriverOptions options, BufferPool& pool, Log log, std::unique_ptr<DiskEngine> engine)
    : options_(std::move(options)),
      pool_(pool),
      log_(std::move(log)),
      files_(options_.directory, options_.journal_directory,
             options_.image ? StoreLayout::extent : layout_of(options_.directory), options_.direct,
             options_.max_open_files),
      engine_(std::move(engine)) {
  files_.follow(options_.tree_wanted);
  if (options_.key) cipher_.emplace(*options_.key);
}

DiskDriver::~DiskDriver() {
  noted_.clear();
  starved_.clear();
  while (!in_flight_.empty()) {
    engine_->submit();
    if (options_.ring) options_.ring->start();
    pollfd waits[] = {{engine_->wait_fd(), POLLIN, 0}, {options_.ring ? options_.ring->fd() : -1, POLLIN, 0}};
    ::poll(waits, std::size(waits), 100);
    if (options_.ring) options_.ring->submit();
    ended_.clear();
    engine_->reap(ended_);
    for (DiskTask* task : ended_) {
      left_engine(task);
      recycle(task);
    }
  }
}

void DiskDriver::start(DiskOp&& op) { noted_.push_back(std::move(op)); }

void DiskDriver::poll(std::vector<DiskDone>& done, std::size_t budget) {
  if (noted_.empty() && in_flight_.empty() && !starved()) return;
  std::size_t spent = 0;
  if (starved() && now_ns() >= starved_until_) {
    noted_.insert(noted_.begin() + static_cast<std::ptrdiff_t>(next_noted_), std::make_move_iterator(starved_.begin()),
                  std::make_move_iterator(starved_.end()));
    starved_.clear();
  }
  batching_ = noted_.size() - next_noted_ >= least_read_batch && engine_->batches_reads();
  while (next_noted_ < noted_.size() && spent < budget) {
    DiskOp op = std::move(noted_[next_noted_++]);
    spent += 4096;
    if (op.kind == DiskOp::Kind::read) spent += op.length;
    for (const Slice& slice : op.slices) spent += slice.size();
    begin(std::move(op), done);
  }
  if (2 * next_noted_ >= noted_.size())
    noted_.erase(noted_.begin(), noted_.begin() + static_cast<std::ptrdiff_t>(std::exchange(next_noted_, 0)));
  begin_again(done);
  engine_->submit();
  if (in_flight_.empty()) return;
  ended_.clear();
  engine_->reap(ended_);
  if (ended_.empty()) return;
  for (DiskTask* task : ended_) on_ended(task, done);
  begin_again(done);
  engine_->submit();  // what was short and goes on
}

// What fails again is not begun again, so this ends.
void DiskDriver::begin_again(std::vector<DiskDone>& done) {
  while (!again_.empty())
    for (DiskOp& op : std::exchange(again_, {})) begin(std::move(op), done);
}

DiskTask* DiskDriver::new_task(DiskOp&& op) {
  std::unique_ptr<DiskTask> task;
  if (idle_.empty()) {
    task = std::make_unique<DiskTask>();
  } else {
    task = std::move(idle_.back());
    idle_.pop_back();
  }
  task->op = std::move(op);
  task->offset = task->op.offset;
  task->remaining = task->transferred = task->first_iov = 0;
  task->began = 0;
  task->retries = 0;
  task->nowait = nowait_ != Nowait::off;
  task->iov.clear();
  return task.release();
}

void DiskDriver::recycle(DiskTask* task) {
  std::unique_ptr<DiskTask> owned(task);
  owned->op.slices.clear();
  owned->file.reset();
  owned->image = nullptr;
  owned->data = {};
  if (idle_.size() < max_idle_tasks) idle_.push_back(std::move(owned));
}

void DiskDriver::begin(DiskOp&& op, std::vector<DiskDone>& done) {
  using Kind = DiskOp::Kind;
  DiskTask* task = new_task(std::move(op));
  const FileId& id = task->op.file;
  if (is_in_image(id.kind)) return begin_in_image(task, done);
  if (task->op.kind == Kind::list) {
    auto files = files_.list(id.kind);
    finish(task, files ? 0 : files.error(), done);
    if (files) done.back().files = std::move(*files);
    return;
  }
  if (task->op.kind == Kind::remove) {
    files_.forget(id);
    task->call = DiskTask::Call::unlink;
    task->path = files_.path(id);
    return to_engine(task);
  }
  if (task->op.kind == Kind::sync_directory) {
    task->call = DiskTask::Call::fsync;
    task->branches = files_.changed_branches(id.kind);
    return sync_next_directory(task, done);
  }
  const bool create = task->op.kind == Kind::write || task->op.kind == Kind::truncate;
  auto file = files_.open(id, create);
  if (!file && !is_shortage(file.error()) && replace_by_file(id)) file = files_.open(id, create);
  if (!file) return finish(task, file.error(), done);
  task->file = std::move(*file);
  task->fd = task->file->fd;
  switch (task->op.kind) {
    case Kind::truncate:
      return finish(task, ::ftruncate(task->fd, static_cast<off_t>(task->offset)) == 0 ? 0 : errno, done);
    case Kind::sync: return begin_sync(task);
    case Kind::punch:
      if (task->op.length == 0) return finish(task, 0, done);
      task->call = DiskTask::Call::punch;
      task->remaining = task->op.length;
      return to_engine(task);
    default: return begin_transfer(task, done);
  }
}

void DiskDriver::begin_sync(DiskTask* task) {
  task->call = DiskTask::Call::fdatasync;
  if (task->op.uncached && options_.after_error && rescued_.insert(task->op.file).second)
    redirty_cached_pages(task->fd);
  // Pages whose write-back lacked memory may count as clean. Writing them again must not race with another write.
  if (unsynced_.contains(task->op.file)) {
    const auto same_file = [&](const DiskTask* other) { return other->op.file == task->op.file; };
    if (std::ranges::any_of(in_flight_, same_file)) return starve(task, ENOMEM);
    unsynced_.erase(task->op.file);
    redirty_cached_pages(task->fd);
  }
  const auto syncs_same_file = [&](const DiskTask* other) {
    return other->call == DiskTask::Call::fdatasync && other->op.file == task->op.file;
  };
  if (std::ranges::none_of(in_flight_, syncs_same_file)) return to_engine(task);
  waiting_syncs_.push_back(std::move(task->op));
  recycle(task);
}

void DiskDriver::end_sync(DiskTask* task, std::vector<DiskDone>& done) {
  const auto same_file = [file = task->op.file](const DiskOp& op) { return op.file == file; };
  std::ranges::copy_if(waiting_syncs_, std::back_inserter(again_), same_file);
  std::erase_if(waiting_syncs_, same_file);
  int error = -task->result;
  if (error == ENOMEM && task->file) unsynced_.insert(task->op.file);
  if (error == 0 && task->op.uncached) error = ::posix_fadvise(task->fd, 0, 0, POSIX_FADV_DONTNEED);
  finish(task, error, done);
}

// In place of a punch; the file keeps its size.
void DiskDriver::write_zeros(DiskTask* task, std::vector<DiskDone>& done) {
  struct stat status;
  if (::fstat(task->fd, &status) != 0) return finish(task, errno, done);
  const std::uint64_t end = std::min(task->op.offset + task->op.length, static_cast<std::uint64_t>(status.st_size));
  if (end <= task->op.offset) return finish(task, 0, done);
  task->op.slices = {pool_.zeros(end - task->op.offset)};
  task->remaining = 0;
  begin_transfer(task, done);
}

void DiskDriver::sync_next_directory(DiskTask* task, std::vector<DiskDone>& done) {
  const FileKind kind = task->op.file.kind;
  if (task->branches.empty()) {
    const auto fd = files_.directory_fd(kind);
    if (!fd) return finish(task, fd.error(), done);
    task->fd = *fd;
  } else {
    auto branch = files_.open_directory(kind, task->branches.back().vid);
    if (!branch) return finish(task, branch.error(), done);
    task->file = std::move(*branch);
    task->fd = task->file->fd;
  }
  task->began = 0;  // many of them are no disk that hangs
  to_engine(task);
}

void DiskDriver::begin_transfer(DiskTask* task, std::vector<DiskDone>& done) {
  if (task->op.kind == DiskOp::Kind::read) {
    task->call = DiskTask::Call::readv;
    task->remaining = task->op.length;
    task->data = pool_.allocate(task->op.length);
    if (task->remaining > 0) task->iov.push_back({task->data.mutable_data(), task->data.size()});
  } else if (cipher_) {
    task->call = DiskTask::Call::writev;
    task->data = encrypted(task->op);
    task->remaining = task->data.size();
    if (task->remaining > 0) task->iov.push_back({task->data.mutable_data(), task->data.size()});
  } else {
    task->call = DiskTask::Call::writev;
    for (Slice& slice : task->op.slices) {
      if (slice.empty()) continue;
      task->iov.push_back({slice.mutable_data(), slice.size()});
      task->remaining += slice.size();
    }
  }
  if (task->remaining == 0) return finish(task, 0, done);
  if (task->image) {
    align_buffers(*task);
    return to_engine(task);
  }
  const bool uncached = goes_past_cache(task->op);
  if (uncached) files_.open_direct(task->op.file, *task->file);
  if ((options_.direct || uncached) && task->file->direct_fd >= 0 && aligned(*task))
    task->fd = task->file->direct_fd;
  else if (options_.in_place && transfer_in_place(*task))
    return finish(task, task->result < 0 ? -task->result : 0, done);
  to_engine(task);
}

// A write takes the way of those that are under way in its file. The kernel cannot drop a page that has become dirty
// during a direct write to another part of it: it keeps the old bytes, and fails the next sync.
bool DiskDriver::goes_past_cache(const DiskOp& op) const {
  if (op.kind == DiskOp::Kind::read || op.file.kind != FileKind::object) return false;
  for (const DiskTask* other : in_flight_)
    if (other->call == DiskTask::Call::writev && other->op.file == op.file) return other->fd != other->file->fd;
  return op.uncached;
}

Slice DiskDriver::encrypted(const DiskOp& write) {
  std::size_t size = 0, at = 0;
  for (const Slice& slice : write.slices) size += slice.size();
  Slice data = pool_.allocate(size);
  for (const Slice& slice : write.slices) {
    cipher_->encrypt(number_of(write.file), write.offset + at, slice.data(), data.mutable_data() + at, slice.size());
    at += slice.size();
  }
  return data;
}

// Tries the page cache. True if the operation is done or has failed; false if the engine must do (the rest of) it.
bool DiskDriver::transfer_in_place(DiskTask& task) {
  if (task.call == DiskTask::Call::readv) {
    if (batching_) return false;
    while (true) {
      const ssize_t n = ::preadv2(task.fd, task.iov_begin(), static_cast<int>(task.iov_count()),
                                  static_cast<off_t>(task.offset), RWF_NOWAIT);
      if (n < 0) return false;  // not in the cache, or the file system cannot tell: the engine finds out
      task.result = static_cast<int>(n);
      if (!advance(task)) return true;
    }
  }
  if (task.remaining > max_write_in_place) return false;
  const std::uint64_t before = now_ns();
  if (before < writes_in_engine_until_) return false;
  while (true) {
    const ssize_t n =
        ::pwritev(task.fd, task.iov_begin(), static_cast<int>(task.iov_count()), static_cast<off_t>(task.offset));
    if (n < 0 && errno == EINTR) continue;
    task.result = n < 0 ? -errno : n == 0 ? -EIO : static_cast<int>(n);
    if (task.result < 0 || !advance(task)) break;
  }
  const std::uint64_t after = now_ns();
  if (const std::uint64_t took = after - before; took > throttled_ns)
    writes_in_engine_until_ = after + std::min(took * throttled_factor, throttled_for_most_ns);
  return true;
}

// Takes `result` bytes as transferred. False if that was the end: nothing remains, or the file ended.
bool DiskDriver::advance(DiskTask& task) {
  std::size_t n = static_cast<std::size_t>(task.result);
  SD_ASSERT(n <= task.remaining, "the kernel transfers no more than asked");
  task.offset += n;
  task.remaining -= n;
  task.transferred += n;
  if (n == 0 || task.remaining == 0) return false;
  while (n > 0) {
    iovec& v = task.iov[task.first_iov];
    if (n < v.iov_len) {
      v.iov_base = static_cast<char*>(v.iov_base) + n;
      v.iov_len -= n;
      break;
    }
    n -= v.iov_len;
    ++task.first_iov;
  }
  if (task.file && task.fd != task.file->fd && !aligned(task))
    task.fd = task.file->fd;  // the tail of a file need not be aligned
  return true;
}

void DiskDriver::to_engine(DiskTask* task) {
  if (task->began == 0) task->began = now_ns();
  task->place = in_flight_.size();
  in_flight_.push_back(task);
  engine_->queue(task);
}

void DiskDriver::left_engine(DiskTask* task) {
  in_flight_.back()->place = task->place;
  in_flight_[task->place] = in_flight_.back();
  in_flight_.pop_back();
}

std::chrono::nanoseconds DiskDriver::oldest() const {
  std::uint64_t first = UINT64_MAX;
  for (const DiskTask* task : in_flight_) first = std::min(first, task->began);
  const std::uint64_t now = now_ns();
  return std::chrono::nanoseconds(first < now ? now - first : 0);
}

void DiskDriver::on_ended(DiskTask* task, std::vector<DiskDone>& done) {
  left_engine(task);
  if (task->nowait && task->result < 0) return refuse(task);
  // The kernel could not start a worker. This thread may wait for the drive, and needs no other.
  if (task->result == -ECANCELED) task->result = perform_blocking(*task);
  if (task->op.kind == DiskOp::Kind::sync) syncs_.add((now_ns() - task->began) / microseconds(1));
  if (task->result == -EINTR || (task->result == -EAGAIN && ++task->retries <= immediate_retries))
    return to_engine(task);
  if (task->call == DiskTask::Call::fdatasync || task->call == DiskTask::Call::sync_image) return end_sync(task, done);
  if (task->call == DiskTask::Call::punch && (task->result == -EOPNOTSUPP || task->result == -ENOSYS))
    return write_zeros(task, done);
  if (task->result == -EINVAL && task->file && task->fd == task->file->direct_fd && task->fd >= 0) {
    task->fd = task->file->fd;  // a device with larger sectors
    return to_engine(task);
  }
  if (task->result < 0 && task->call == DiskTask::Call::unlink && replace_by_file(task->op.file))
    return to_engine(task);
  if (task->result < 0) return finish(task, -task->result, done);
  if (task->call == DiskTask::Call::unlink) files_.note_change(task->op.file);
  if (task->call == DiskTask::Call::fsync && !task->branches.empty()) {
    files_.note_synced(task->branches.back());
    task->branches.pop_back();
    return sync_next_directory(task, done);
  }
  const bool transfer = task->call == DiskTask::Call::readv || task->call == DiskTask::Call::writev;
  if (transfer && advance(*task)) return to_engine(task);
  finish(task, transfer && (task->image || task->call == DiskTask::Call::writev) && task->remaining > 0 ? EIO : 0,
         done);
}

void DiskDriver::finish(DiskTask* task, int error, std::vector<DiskDone>& done) {
  if (is_shortage(error)) return starve(task, error);
  if (task->op.kind == DiskOp::Kind::remove && error == ENOENT) error = 0;
  // Linux gives a dead device the size 0, so that every write lies beyond its end.
  if (error == ENOSPC && task->image && task->image->size() <= task->offset) error = EIO;
  // A change that was in flight while its file was salvaged has gone to the old file.
  const bool changes = task->op.kind != DiskOp::Kind::read && task->op.kind != DiskOp::Kind::sync;
  if ((changes && task->file && task->file->given_up) || (error != 0 && salvage_object(*task, error))) {
    again_.push_back(std::move(task->op));
    return recycle(task);
  }
  DiskDone& result = done.emplace_back();
  result.tag = task->op.tag;
  result.kind = task->op.kind;
  result.disk = task->op.file.disk;
  result.status = error == 0 ? Status::ok : status_of(task->op, error);
  if (error == 0 && task->op.kind == DiskOp::Kind::read) {
    result.data = std::move(task->data);
    result.data.shrink(task->transferred);
    if (cipher_)
      cipher_->decrypt(number_of(task->op.file), task->op.offset, result.data.mutable_data(), result.data.size());
  }
  recycle(task);
}

// True if something else was in the place of an object's file: now there is an empty one. Its checksums do not fit, so
// the object's copy counts as damaged, and others repair it.
bool DiskDriver::replace_by_file(const FileId& file) {
  if (!files_.is_not_a_file(file)) return false;
  const std::string path = files_.path(file);
  const auto aside = salvage(path);
  if (aside)
    log_.error(fmt::format("{} is not a regular file; it was renamed to {}, and this copy of the object is lost", path,
                           aside->old_name));
  else
    log_.error(fmt::format("{} is not a regular file and cannot be renamed: {}", path, std::strerror(aside.error())));
  return aside.has_value();
}

// An error may concern one file only: bad blocks under it, damaged file system metadata, a changed mode. A copy then
// takes its place. A drive that has failed refuses that too, or fails again, or fails for many files. True if the
// operation is to be retried on the copy. After a failed sync it never is: unsynced writes may be lost, which the store
// must learn. The copy then serves the next start.
bool DiskDriver::salvage_object(const DiskTask& task, int error) {
  using Kind = DiskOp::Kind;
  const DiskOp& op = task.op;
  if (op.file.kind != FileKind::object && op.file.kind != FileKind::object_meta) return false;
  if (op.kind != Kind::write && op.kind != Kind::sync && op.kind != Kind::punch && op.kind != Kind::truncate &&
      op.kind != Kind::remove)
    return false;
  if (error != EIO && error != EACCES && error != EPERM && error != EUCLEAN) return false;
  if (given_up_.size() >= max_given_up || !given_up_.insert(op.file).second) return false;
  const std::string path = files_.path(op.file);
  files_.forget(op.file);
  const auto copy = salvage(path);
  if (!copy) return false;
  log_.error(fmt::format("{} {}: {}; a copy of its readable blocks replaces it, and the original is now {}",
                         name_of(op.kind), path, std::strerror(error), copy->old_name));
  for (const DiskTask* other : in_flight_)
    if (other->file && other->call != DiskTask::Call::fsync && other->op.file == op.file) other->file->given_up = true;
  return op.kind != Kind::sync && !copy->sync_failed;
}

// Whatever the error is, a call that may block gives the verdict.
void DiskDriver::refuse(DiskTask* task) {
  if (task->result == -EOPNOTSUPP) nowait_ = Nowait::unsupported;
  refused_.push_back(std::move(task->op));
  recycle(task);
}

// Nothing is known of the disk: what another process takes away, it gives back.
void DiskDriver::starve(DiskTask* task, int error) {
  if (!starved() && is_out_of_descriptors(error))
    log_.warning(
        fmt::format("cannot open files: {}; I/O is delayed. Raise the limit of open files", std::strerror(error)));
  else if (!starved())
    log_.warning(fmt::format("I/O is delayed by a lack of memory or threads: {}", std::strerror(error)));
  starved_.push_back(std::move(task->op));
  starved_until_ = now_ns() + std::chrono::nanoseconds(starved_retry).count();
  recycle(task);
}

Status DiskDriver::status_of(const DiskOp& op, int error) {
  using Kind = DiskOp::Kind;
  if (error == ENOENT && (op.kind == Kind::read || op.kind == Kind::sync || op.kind == Kind::punch))
    return Status::not_found;
  if (error == ENOSPC || error == EDQUOT) {
    log_.debug(fmt::format("{} {}: {}", name_of(op.kind), path_of(op.file), std::strerror(error)));
    return Status::no_space;
  }
  log_.error(fmt::format("{} {} (offset {}): {}", name_of(op.kind), path_of(op.file), op.offset, std::strerror(error)));
  return Status::io_error;
}

}  // namespace sd::runtime
