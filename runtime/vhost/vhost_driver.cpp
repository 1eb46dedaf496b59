#include "runtime/vhost/vhost_driver.hpp"

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstring>

#include "runtime/net/unix_listener.hpp"
#include "runtime/os/clock.hpp"

namespace sd::runtime {

VhostDriver::~VhostDriver() {
  for (const auto& [name, listener] : listeners_) ::unlink(path_of(name).c_str());
}

vhost::Result<> VhostDriver::listen(const std::string& name) {
  const char* const directory = options_.directory.c_str();
  // The sockets have their own modes.
  if (::mkdir(directory, 0755) == 0 ? ::chmod(directory, 0755) != 0 : errno != EEXIST)
    return std::unexpected(fmt::format("cannot create the directory {}: {}", directory, std::strerror(errno)));
  const auto fd = listen_on_path(path_of(name), options_.group ? 0660 : 0600, options_.group);
  if (!fd) return std::unexpected(fd.error());
  boost::system::error_code error;
  listeners_.try_emplace(name, io_).first->second.socket.assign(*fd, error);
  if (error) {
    ::close(*fd);
    remove(name);
    return std::unexpected(fmt::format("cannot listen on {}: {}", path_of(name), error.message()));
  }
  listeners_.at(name).socket.async_wait(boost::asio::posix::stream_descriptor::wait_read,
                                        [this, name](boost::system::error_code cancelled) {
                                          if (!cancelled) accept(name);
                                        });
  return {};
}

void VhostDriver::remove(const std::string& name) {
  // The name goes first: another shard may take it as soon as nobody listens.
  if (const auto listener = listeners_.extract(name)) ::unlink(path_of(name).c_str());
}

void VhostDriver::accept(const std::string& name) {
  const auto at = listeners_.find(name);
  if (at == listeners_.end()) return;
  Listener& listener = at->second;
  const auto again = [this, name](boost::system::error_code error) {
    if (!error) accept(name);
  };
  const int fd = ::accept4(listener.socket.native_handle(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
  if (fd < 0 && errno == EAGAIN)
    return listener.socket.async_wait(boost::asio::posix::stream_descriptor::wait_read, again);
  // Each connection costs entries in the cluster log, and a failure is a lack of resources: neither may loop freely.
  listener.pause.expires_after(std::chrono::milliseconds(20));
  listener.pause.async_wait(again);
  if (fd >= 0) adopt(name, fd);
}

void VhostDriver::adopt(const std::string& name, int fd) {
  hang_ups_.poll();  // the socket's previous guest may have just left
  auto link = std::make_unique<GuestLink>(io_, fd, signals_);
  const StreamId stream = node_->on_guest(steady_now(), name, *link, effects_);
  if (stream == 0) return;
  link->on_kick = [this, stream](std::uint32_t queue) { node_->on_kick(stream, queue); };
  connections_[stream].link = std::move(link);
  if (!hang_ups_.watch(fd, stream)) return close(stream);
  resume(stream);
}

void VhostDriver::resume(StreamId stream) {
  const auto at = connections_.find(stream);
  if (at == connections_.end() || std::exchange(at->second.waiting, true)) return;
  if (!at->second.link->wait([this, stream] { read(stream); })) close(stream);
}

void VhostDriver::read(StreamId stream) {
  constexpr int reads_per_turn = 32;
  const auto at = connections_.find(stream);
  if (at == connections_.end()) return;
  at->second.waiting = false;
  for (int i = 0; i < reads_per_turn; ++i) {
    const std::span<std::byte> buffer = node_->receive_buffer(stream);
    if (buffer.empty()) return;
    const auto got = at->second.link->receive(buffer);
    if (!got) return close(stream);
    if (*got == 0) break;
    node_->on_received(steady_now(), stream, *got, effects_);
  }
  resume(stream);
}

void VhostDriver::close(StreamId stream) {
  if (const auto closed = connections_.extract(stream)) node_->on_closed(steady_now(), stream, effects_);
}

}  // namespace sd::runtime
