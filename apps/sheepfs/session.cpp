// The way to the kernel: requests are read on the event loop, and handed to the file system.
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <fstream>

#include "apps/sheepfs/filesystem_impl.hpp"

namespace sd::sheepfs {

namespace {

constexpr std::size_t request_buffer = 2u << 20;  // what libfuse wants for requests of 1 MB, and a bit
constexpr unsigned requests_in_flight = 128;      // that the kernel sends ahead
constexpr int requests_at_once = 32;              // then the connections have their turn

}  // namespace

void Filesystem::Impl::wait_requests() {
  device.async_wait(asio::posix::stream_descriptor::wait_read, [this](const boost::system::error_code& error) {
    if (!error) take_requests();
  });
}

void Filesystem::Impl::take_requests() {
  for (int i = 0; i < requests_at_once; ++i) {
    if (buffer.empty()) buffer = pool.allocate(request_buffer);
    fuse_buf request{};
    request.mem = buffer.mutable_data();
    request.size = buffer.size();
    const int n = fuse_session_receive_buf(session, &request);
    if (n == -EAGAIN || n == -EINTR) break;
    if (n <= 0) return end();  // unmounted
    kept = false;
    fuse_session_process_buf(session, &request);
    if (kept) buffer = {};
  }
  if (fuse_session_exited(session)) return end();
  wait_requests();
}

void Filesystem::Impl::watch_idle() {
  idle_timer.expires_after(std::chrono::seconds(5));
  idle_timer.async_wait([this](const boost::system::error_code& error) {
    if (error) return;
    for (const auto& [name, file] : by_name) file->close_if_idle(runtime::steady_now());
    watch_idle();
  });
}

void Filesystem::Impl::end() { io.stop(); }

// libfuse's table of functions, each of which passes on what it was given.
struct Filesystem::Operations {
  static Impl& of(fuse_req_t req) { return *static_cast<Filesystem*>(fuse_req_userdata(req))->impl_; }
  static fuse_file_info copy(const fuse_file_info* info) { return info ? *info : fuse_file_info{}; }

  static void init(void* self, fuse_conn_info* connection) {
    // Without ATOMIC_O_TRUNC the kernel turns O_TRUNC into a setattr.
    connection->want &=
        ~static_cast<unsigned>(FUSE_CAP_SPLICE_READ | FUSE_CAP_AUTO_INVAL_DATA | FUSE_CAP_ATOMIC_O_TRUNC);
    connection->want |= connection->capable & (FUSE_CAP_ASYNC_READ | FUSE_CAP_ASYNC_DIO | FUSE_CAP_PARALLEL_DIROPS);
    if (static_cast<Filesystem*>(self)->options_.write_back)
      connection->want |= connection->capable & FUSE_CAP_WRITEBACK_CACHE;
    connection->max_background = requests_in_flight;
    connection->congestion_threshold = requests_in_flight * 3 / 4;
  }
  static fuse_lowlevel_ops table() {
    fuse_lowlevel_ops ops{};
    ops.init = init;
    ops.lookup = [](fuse_req_t req, fuse_ino_t parent, const char* name) { of(req).lookup(req, parent, name); };
    ops.forget = [](fuse_req_t req, fuse_ino_t inode, std::uint64_t count) {
      of(req).forget(inode, count);
      fuse_reply_none(req);
    };
    ops.getattr = [](fuse_req_t req, fuse_ino_t inode, fuse_file_info*) { of(req).getattr(req, inode); };
    ops.setattr = [](fuse_req_t req, fuse_ino_t inode, struct stat* wanted, int which, fuse_file_info* info) {
      of(req).setattr(req, inode, *wanted, which, info == nullptr);
    };
    ops.opendir = [](fuse_req_t req, fuse_ino_t inode, fuse_file_info* info) { of(req).opendir(req, inode, *info); };
    ops.readdir = [](fuse_req_t req, fuse_ino_t, std::size_t size, off_t offset, fuse_file_info* info) {
      of(req).readdir(req, size, static_cast<std::size_t>(offset), *reinterpret_cast<const Listing*>(info->fh));
    };
    ops.releasedir = [](fuse_req_t req, fuse_ino_t, fuse_file_info* info) {
      delete reinterpret_cast<Listing*>(info->fh);
      fuse_reply_err(req, 0);
    };
    ops.open = [](fuse_req_t req, fuse_ino_t inode, fuse_file_info* info) { of(req).open(req, inode, *info); };
    ops.create = [](fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode, fuse_file_info* info) {
      of(req).create(req, parent, name, mode, *info);
    };
    ops.mknod = [](fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode, dev_t) {
      S_ISREG(mode) ? of(req).create(req, parent, name, mode, std::nullopt) : void(fuse_reply_err(req, EPERM));
    };
    ops.release = [](fuse_req_t req, fuse_ino_t inode, fuse_file_info* info) { of(req).release(req, inode, *info); };
    ops.unlink = [](fuse_req_t req, fuse_ino_t parent, const char* name) { of(req).unlink(req, parent, name); };
    ops.rename = [](fuse_req_t req, fuse_ino_t parent, const char* name, fuse_ino_t new_parent, const char* new_name,
                    unsigned flags) {
      const bool known = (flags & ~static_cast<unsigned>(RENAME_NOREPLACE)) == 0;
      if (!known || parent != vdi_dir || new_parent != vdi_dir)
        fuse_reply_err(req, known ? EPERM : EINVAL);
      else
        of(req).rename(req, name, new_name, flags == 0);
    };
    ops.read = [](fuse_req_t req, fuse_ino_t inode, std::size_t size, off_t offset, fuse_file_info* info) {
      of(req).read(req, inode, size, static_cast<std::uint64_t>(offset), *info);
    };
    ops.write = [](fuse_req_t req, fuse_ino_t inode, const char* bytes, std::size_t size, off_t offset,
                   fuse_file_info*) { of(req).write(req, inode, bytes, size, static_cast<std::uint64_t>(offset)); };
    ops.fsync = [](fuse_req_t req, fuse_ino_t inode, int, fuse_file_info*) { of(req).fsync(req, inode); };
    ops.fallocate = [](fuse_req_t req, fuse_ino_t inode, int mode, off_t offset, off_t length, fuse_file_info*) {
      of(req).fallocate(req, inode, mode, static_cast<std::uint64_t>(offset), static_cast<std::uint64_t>(length));
    };
    ops.lseek = [](fuse_req_t req, fuse_ino_t inode, off_t offset, int whence, fuse_file_info*) {
      of(req).seek(req, inode, static_cast<std::uint64_t>(offset), whence);
    };
    ops.statfs = [](fuse_req_t req, fuse_ino_t) { of(req).statfs(req); };
    return ops;
  }
};

Filesystem::Filesystem(FilesystemOptions options) : options_(std::move(options)) {}
Filesystem::~Filesystem() = default;

fuse_session* Filesystem::make_session(const std::vector<std::string>& arguments) {
  fuse_args args = FUSE_ARGS_INIT(0, nullptr);
  for (const std::string& argument : arguments) fuse_opt_add_arg(&args, argument.c_str());
  const fuse_lowlevel_ops ops = Operations::table();
  fuse_session* session = fuse_session_new(&args, &ops, sizeof ops, this);
  fuse_opt_free_args(&args);
  return session;
}

void Filesystem::run(fuse_session* session) {
  impl_ = std::make_unique<Impl>(options_);
  Impl& impl = *impl_;
  ::clock_gettime(CLOCK_REALTIME, &impl.mounted);
  impl.session = session;
  const int fd = fuse_session_fd(session);
  ::fcntl(fd, F_SETFL, ::fcntl(fd, F_GETFL) | O_NONBLOCK);
  impl.device.assign(fd);
  impl.signals.async_wait([&impl](const boost::system::error_code& error, int) {
    if (!error) impl.end();
  });
  impl.wait_requests();
  impl.watch_idle();
  impl.io.run();
  impl.device.release();  // libfuse closes it
  impl.worker.join();
  impl_.reset();
}

}  // namespace sd::sheepfs
