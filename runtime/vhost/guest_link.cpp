#include "runtime/vhost/guest_link.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>

#include "runtime/vhost/shared_mapping.hpp"

namespace sd::runtime {

class GuestLink::Descriptor final : public vhost::File {
 public:
  using Watch = boost::asio::posix::stream_descriptor;

  Descriptor(GuestLink& link, int fd) : link_(link), fd_(fd) {}
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  ~Descriptor() override {
    link_.signals_.send_to(fd_);
    if (watch_) watch_->release();
    ::close(fd_);
  }

  int fd() const { return fd_; }

  // Null if the system has no resources for it.
  Watch* watched() {
    if (watch_) return watch_.get();
    auto made = std::make_shared<Watch>(link_.io_);
    boost::system::error_code error;
    made->assign(fd_, error);
    if (!error) watch_ = std::move(made);
    return watch_.get();
  }

  vhost::Result<std::unique_ptr<vhost::Mapping>> map(vhost::FileRange range) override {
    return map_shared(fd_, range, link_.memory_lost_);
  }

  bool is_event() override {
    std::array<char, 32> target{};
    return ::readlink(fmt::format("/proc/self/fd/{}", fd_).c_str(), target.data(), target.size() - 1) > 0 &&
           std::string_view(target.data()) == "anon_inode:[eventfd]" && ::fcntl(fd_, F_SETFL, O_NONBLOCK) == 0;
  }

  bool watch(std::uint32_t queue) override {
    if (!watched()) return false;
    read_kicks(queue);
    return true;
  }

  void signal() override { link_.signals_.add(fd_); }

  bool send(std::span<const std::byte> bytes, vhost::File* passed) override {
    iovec part{const_cast<std::byte*>(bytes.data()), bytes.size()};
    alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(int))> control{};
    msghdr message{nullptr, 0, &part, 1, control.data(), passed ? control.size() : 0, 0};
    if (passed) {
      cmsghdr* header = CMSG_FIRSTHDR(&message);
      header->cmsg_len = CMSG_LEN(sizeof(int));
      header->cmsg_level = SOL_SOCKET;
      header->cmsg_type = SCM_RIGHTS;
      std::memcpy(CMSG_DATA(header), &static_cast<Descriptor*>(passed)->fd_, sizeof(int));
    }
    return ::sendmsg(fd_, &message, MSG_DONTWAIT | MSG_NOSIGNAL) == std::ssize(bytes);
  }

 private:
  void read_kicks(std::uint32_t queue) {
    watch_->async_wait(Watch::wait_read, [this, kept = watch_, queue](boost::system::error_code error) {
      if (error || !kept->is_open()) return;
      // The other process can clear O_NONBLOCK, but old kernels have nothing else.
      eventfd_t count = 0;
      const iovec to{&count, sizeof count};
      if (::preadv2(fd_, &to, 1, -1, RWF_NOWAIT) < 0 && errno == EOPNOTSUPP) ::eventfd_read(fd_, &count);
      if (count > 0) link_.on_kick(queue);
      read_kicks(queue);
    });
  }

  GuestLink& link_;
  const int fd_;
  std::shared_ptr<Watch> watch_;  // handlers keep it after the file is closed
};

GuestLink::GuestLink(boost::asio::io_context& io, int fd, PendingSignals& signals)
    : io_(io), signals_(signals), socket_(std::make_unique<Descriptor>(*this, fd)) {}

GuestLink::~GuestLink() = default;

vhost::File& GuestLink::socket() { return *socket_; }

bool GuestLink::wait(std::function<void()> ready) {
  Descriptor::Watch* watch = socket_->watched();
  if (!watch) return false;
  watch->async_wait(boost::asio::posix::stream_descriptor::wait_read,
                    [ready = std::move(ready)](boost::system::error_code error) {
                      if (!error) ready();
                    });
  return true;
}

// The kernel closes the files that do not fit. The session then finds their number wrong.
std::optional<std::size_t> GuestLink::receive(std::span<std::byte> to) {
  iovec part{to.data(), to.size()};
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(int) * (vhost::max_files + 1))> control{};
  msghdr message{nullptr, 0, &part, 1, control.data(), control.size(), 0};
  const ssize_t got = ::recvmsg(socket_->fd(), &message, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
  if (got < 0 && (errno == EAGAIN || errno == EINTR)) return 0;
  if (got <= 0) return std::nullopt;
  for (cmsghdr* header = CMSG_FIRSTHDR(&message); header; header = CMSG_NXTHDR(&message, header)) {
    if (header->cmsg_level != SOL_SOCKET || header->cmsg_type != SCM_RIGHTS) continue;
    for (std::size_t at = 0; CMSG_LEN(at) < header->cmsg_len; at += sizeof(int)) {
      int fd = -1;
      std::memcpy(&fd, CMSG_DATA(header) + at, sizeof fd);
      received_.push_back(std::make_unique<Descriptor>(*this, fd));
    }
  }
  return got;
}

vhost::Result<std::unique_ptr<vhost::File>> GuestLink::create_memory(std::size_t size) {
  const int fd = ::memfd_create("sheepdog-inflight", MFD_CLOEXEC | MFD_ALLOW_SEALING);
  auto file = fd < 0 ? nullptr : std::make_unique<Descriptor>(*this, fd);
  if (!file || ::ftruncate(fd, static_cast<off_t>(size)) != 0 ||
      ::fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) != 0)
    return std::unexpected(fmt::format("cannot create the in-flight record: {}", std::strerror(errno)));
  return file;
}

}  // namespace sd::runtime
