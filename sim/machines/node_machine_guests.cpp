// The vhost-user connections of a node's machine.
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

StreamId NodeMachine::accept_guest(const std::string& socket, const std::shared_ptr<vhost::FakeLink>& link) {
  const StreamId stream = node_->on_guest(local_time(), socket, *link, effects_);
  if (stream != 0) guest_links_[stream] = link;
  after_step(6);
  return stream;
}

bool NodeMachine::has_guest(StreamId stream, const vhost::FakeLink& link) const {
  const auto at = guest_links_.find(stream);
  return at != guest_links_.end() && at->second.get() == &link;
}

void NodeMachine::close_guest(StreamId stream) {
  const auto link = guest_links_.extract(stream);
  closed(stream);
}

void NodeMachine::kick(StreamId stream, std::uint32_t queue) {
  node_->on_kick(stream, queue);
  serve_guests();
}

void NodeMachine::serve_guests() {
  if (world_.failed() || guest_links_.empty() || !responds() || node_->let_guests_sleep()) return;
  node_->poll_guests(local_time(), effects_);
  after_step(16);
}

}  // namespace sd::sim
