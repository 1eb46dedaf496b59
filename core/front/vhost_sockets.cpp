#include "core/front/vhost_sockets.hpp"

namespace sd::front {

void VhostSockets::follow(Host& host) {
  const cluster::State& state = host.state();
  const NodeId self = host.holder(0).node;
  version_ = state.attachments_version;
  std::map<std::string, Socket> wanted;
  for (const auto& [known_as, of_vdi] : state.attachments) {
    for (const cluster::Attachment& attachment : of_vdi.list) {
      if (attachment.node != self) continue;
      if (const cluster::Vdi* vdi = state.disk(of_vdi.vid, known_as); vdi && !host.is_here(*vdi)) continue;
      const Socket* old = find(attachment.socket);
      if (old && old->attachment.id == attachment.id) wanted.insert(sockets_.extract(attachment.socket));
      Socket& socket = wanted[attachment.socket];
      socket.attachment = attachment;
      socket.vid = of_vdi.vid;
      socket.known_as = known_as;
    }
  }
  remove_all();
  sockets_ = std::move(wanted);
}

void VhostSockets::remove_all() {
  for (auto& [name, socket] : sockets_)
    if (std::exchange(socket.listening, false)) directory_->remove(name);
}

vhost::Result<> VhostSockets::open(const std::string& name) {
  if (!directory_) return std::unexpected("this node does not serve VDIs");
  return directory_->listen(name);
}

void VhostSockets::listen(Time now, StreamEffects& fx) {
  for (auto& [name, socket] : sockets_) {
    if (socket.listening) continue;
    auto opened = open(name);
    socket.listening = opened.has_value();
    if (opened)
      socket.problem.clear();
    else
      report(now, socket, std::move(opened.error()), fx);
  }
}

vhost::Result<> VhostSockets::check(const std::string& name) {
  auto opened = open(name);
  if (opened) directory_->remove(name);
  return opened;
}

VhostSockets::Socket* VhostSockets::find(const std::string& name) {
  const auto at = sockets_.find(name);
  return at == sockets_.end() ? nullptr : &at->second;
}

void VhostSockets::report(Time now, Socket& socket, std::string problem, StreamEffects& fx) const {
  constexpr Time repeat_interval = seconds(60), new_interval = seconds(1);
  const Time early = problem == socket.problem ? 0 : repeat_interval - new_interval;
  socket.problem = std::move(problem);
  if (now + early < socket.next_log) return;
  socket.next_log = now + repeat_interval;
  fx.log.push_back({LogLine::Level::warning,
                    "problem on the vhost-user socket " + path_of(socket.attachment.socket) + ": " + socket.problem});
}

}  // namespace sd::front
