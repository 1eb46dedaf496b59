// The vhost-user connections of a node's machine.
#include "sim/machines/node_machine.hpp"
#include "sim/world.hpp"

namespace sd::sim {

StreamId NodeMachine::accept_guest(const std::string& socket, const std::shared_ptr<vhost::FakeLink>& link) {
  StreamId stream = 0;
  for (ShardIndex index = 0; index < options_.shards && stream == 0 && node_; ++index) {  // one of them has the socket
    stream = shard(index).on_guest(local_time(), socket, *link, effects_);
    if (stream != 0) {
      guest_links_[stream] = link;
      place(stream, index);
    }
    after_step(6, index);
  }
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
  shard(shard_of(stream)).on_kick(stream, queue);
  serve_guests(shard_of(stream));
}

void NodeMachine::serve_guests(ShardIndex index) {
  if (world_.failed() || guest_links_.empty() || !responds() || shard(index).let_guests_sleep()) return;
  shard(index).poll_guests(local_time(), effects_);
  after_step(16, index);
}

}  // namespace sd::sim
