// The driver's calls for vhost-user guests.
#include "core/node/node_impl.hpp"

namespace sd {

StreamId Node::on_guest(Time now, const std::string& socket, vhost::Link& link, Effects& effects) {
  Impl& n = *impl_;
  if (n.phase != Impl::Phase::running) return 0;
  n.begin(now, effects);
  StreamId stream = n.streams.add(n.fronts.guests);
  if (n.fronts.guests.accept(now, stream, socket, link, effects))
    n.proved.insert(stream);  // by the permissions of its socket
  else
    n.streams.erase(std::exchange(stream, 0));
  n.settle(now, effects);
  return stream;
}

void Node::on_kick(StreamId stream, std::uint32_t queue) { impl_->fronts.guests.on_kick(stream, queue); }

bool Node::polls_guests() const { return impl_->fronts.guests.is_polling(); }

bool Node::guests_have_work() const { return impl_->phase == Impl::Phase::running && impl_->fronts.guests.has_work(); }

void Node::poll_guests(Time now, Effects& effects) {
  impl_->begin(now, effects);
  impl_->fronts.guests.poll(now, effects);
  impl_->settle(now, effects);
}

bool Node::let_guests_sleep() { return impl_->phase != Impl::Phase::running || impl_->fronts.guests.sleep(); }

std::string Node::Impl::Fronts::check_socket(const std::string& name) {
  const auto usable = guests.sockets().check(name);
  return usable ? std::string() : usable.error();
}

client::SocketStatus Node::Impl::Fronts::socket_status(const std::string& name) {
  const auto* socket = guests.sockets().find(name);
  if (!socket) return {guests.sockets().path_of(name), false, 0, "the node is not serving yet"};
  return {guests.sockets().path_of(name), socket->listening, socket->guest, socket->problem};
}

}  // namespace sd
