#include "apps/csi/node/mapper.hpp"

#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <csignal>

#include "apps/csi/protocol/refusal.hpp"
#include "runtime/backup/error.hpp"
#include "runtime/map/kernel_device.hpp"
#include "runtime/map/operations.hpp"

namespace sd::csi {

namespace {

// A request is an Action and a record. A reply is a Code, and a record or a message.
void send_packet(int socket, auto kind, const std::string& text) {
  const std::string packet = static_cast<char>(kind) + text;
  ::send(socket, packet.data(), packet.size(), MSG_NOSIGNAL);
}

std::string receive_packet(int socket) {
  std::string packet(std::max<ssize_t>(TEMP_FAILURE_RETRY(::recv(socket, nullptr, 0, MSG_PEEK | MSG_TRUNC)), 0), 0);
  if (packet.empty() || ::recv(socket, packet.data(), packet.size(), 0) != std::ssize(packet))
    refuse(Code::UNAVAILABLE, "the process that maps devices was killed; retry");
  return packet;
}

map::UniqueFd packet_socket(const std::string& path, int (*bind_or_connect)(int, const sockaddr*, socklen_t)) {
  sockaddr_un address{AF_UNIX, {}};
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  map::UniqueFd socket(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
  if (!socket || bind_or_connect(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    map::throw_errno("cannot use " + path);
  return socket;
}

map::Mapping perform(Mapper::Action action, const map::Mapping& mapping, int timeout_s) {
  using Action = Mapper::Action;
  map::Registry registry;
  // A child of the previous plugin may still be at work.
  if (action == Action::map && !registry.try_lock(mapping, map::Registry::Role::command))
    throw std::runtime_error("another command is mapping or unmapping the volume; retry");
  if (std::ranges::count(registry.list(), mapping.name, &map::Mapping::name) == 0)
    map::KernelDevice::remove_orphans(mapping);
  if (action == Action::map) return map::map_device(registry, mapping, {timeout_s});
  if (!registry.load(mapping)) return mapping;
  if (action == Action::supervise)
    map::expect_supervisor(timeout_s, registry, mapping);
  else
    map::unmap_device(registry, mapping, timeout_s, action == Action::unmap_by_force);
  return mapping;
}

void reply_to(int client, int timeout_s) try {
  const std::string request = receive_packet(client);
  const auto action = static_cast<Mapper::Action>(request.front());
  send_packet(client, Code::OK, map::to_record(perform(action, map::from_record(request.substr(1)), timeout_s)));
} catch (const backup::CommandError& error) {
  const bool lasting = error.code == backup::exit_code::in_use || error.code == backup::exit_code::exists;
  send_packet(client, lasting ? Code::FAILED_PRECONDITION : Code::UNAVAILABLE, error.what());
} catch (const std::exception& error) {
  send_packet(client, Code::UNAVAILABLE, error.what());
}

}  // namespace

Mapper::Mapper(const std::filesystem::path& directory, int timeout_s) : socket_(directory / "mapper.sock") {
  std::filesystem::remove(socket_);
  const map::UniqueFd listener = packet_socket(socket_, ::bind);
  if (::listen(listener.get(), SOMAXCONN) != 0 || (process_ = ::fork()) < 0)
    map::throw_errno("cannot start the mapper");
  if (process_ > 0) return;
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  ::prctl(PR_SET_CHILD_SUBREAPER, 1L);  // the plugin may be process 1, and does not wait for orphans
  std::signal(SIGCHLD, SIG_IGN);
  for (;;) {
    const map::UniqueFd client(::accept(listener.get(), nullptr, nullptr));
    if (!client || ::fork() != 0) continue;
    std::signal(SIGCHLD, SIG_DFL);
    reply_to(client.get(), timeout_s);
    ::_exit(0);
  }
}

void Mapper::wait_for_exit() const { TEMP_FAILURE_RETRY(::waitpid(process_, nullptr, 0)); }

map::Mapping Mapper::run(Action action, const map::Mapping& mapping) const {
  const map::UniqueFd socket = packet_socket(socket_, ::connect);
  send_packet(socket.get(), action, map::to_record(mapping));
  const std::string reply = receive_packet(socket.get());
  if (reply.front() != Code::OK) throw Refusal(static_cast<Code>(reply.front()), reply.substr(1));
  return map::from_record(reply.substr(1));
}

}  // namespace sd::csi
