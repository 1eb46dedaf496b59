#include "runtime/vhost/pending_signals.hpp"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <ctime>

namespace sd::runtime {

namespace {
constexpr std::size_t signals_at_once = 64, aio_capacity = 4 * signals_at_once;
}  // namespace

PendingSignals::~PendingSignals() {
  if (const aio_context_t context = context_.value_or(0)) ::syscall(SYS_io_destroy, context);
}

void PendingSignals::add(int fd) {
  if (std::ranges::find(fds_, fd) == fds_.end()) fds_.push_back(fd);
}

void PendingSignals::send_to(int fd) {
  if (std::erase(fds_, fd) > 0) send({&fd, 1});
}

void PendingSignals::send() {
  for (std::size_t at = 0; at < fds_.size(); at += signals_at_once)
    send(std::span(fds_).subspan(at, std::min(signals_at_once, fds_.size() - at)));
  fds_.clear();
}

void PendingSignals::send(std::span<const int> fds) {
  if (!context_) ::syscall(SYS_io_setup, aio_capacity, &context_.emplace(0));
  std::array<iocb, signals_at_once> requests;
  std::array<iocb*, signals_at_once> list;
  for (std::size_t i = 0; i < fds.size(); ++i) {
    iocb& request = requests[i] = {};
    request.aio_lio_opcode = IOCB_CMD_POLL;
    request.aio_buf = POLLIN | POLLOUT;  // an eventfd is always one or the other, so it completes at once
    request.aio_flags = IOCB_FLAG_RESFD;
    request.aio_fildes = request.aio_resfd = static_cast<unsigned>(fds[i]);
    list[i] = &request;
  }
  const long sent = *context_ == 0 ? 0 : std::max(::syscall(SYS_io_submit, *context_, fds.size(), list.data()), 0L);
  for (const int fd : fds.subspan(static_cast<std::size_t>(sent))) ::eventfd_write(fd, 1);
  unreaped_ += sent;
  if (unreaped_ < std::ssize(requests)) return;
  std::array<io_event, aio_capacity> events;
  timespec no_wait{};
  unreaped_ -= std::max(::syscall(SYS_io_getevents, *context_, 0L, events.size(), events.data(), &no_wait), 0L);
}

}  // namespace sd::runtime
