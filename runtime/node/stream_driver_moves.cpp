// The part of StreamDriver that moves an established stream to another thread.
#include "runtime/node/file_cache.hpp"
#include "runtime/node/stream_state.hpp"

namespace sd::runtime {

struct StreamDriver::Released {
  OpenFile socket;
  std::vector<std::byte> unread;
  Endpoint dialed, from;
  bool watched = false, hung_up = false;
  std::unique_ptr<secure::Channel> channel;
};

std::shared_ptr<void> StreamDriver::release(StreamId id) {
  const StreamPtr stream = find(id);
  if (!stream || stream->closing) return nullptr;
  if (stream->watched) hang_ups_.unwatch(stream->fd());
  auto released = std::make_shared<Released>();
  released->socket.fd = stream->socket.release(released->unread);
  released->dialed = stream->dialed;
  released->from = stream->from;
  released->watched = stream->watched && !stream->hung_up;
  released->hung_up = stream->hung_up;
  released->channel = std::move(stream->channel);
  stream->gone = true;
  streams_.erase(id);
  return released;
}

void StreamDriver::adopt(StreamId id, const std::shared_ptr<void>& released) {
  if (!released) return node_.on_closed(steady_now(), id, effects_);
  Released& from = *static_cast<Released*>(released.get());
  const StreamPtr stream = streams_[id] = std::make_shared<Stream>(reactor_, std::exchange(from.socket.fd, -1), id);
  stream->socket.put_back(from.unread);
  stream->dialed = from.dialed;
  stream->from = from.from;
  stream->watched = from.watched;
  stream->hung_up = from.hung_up;
  stream->channel = std::move(from.channel);
  stream->proved = stream->channel != nullptr;
  if (stream->watched && !hang_ups_.watch(stream->fd(), id)) return end(stream);
  if (stream->proved) {
    stream->channel->use_pool(pool_);
    if (!stream->channel->believed_by(*keys_)) return end(stream);  // the keys have changed meanwhile
  }
  note_output(id);
  read_soon(stream);
}

}  // namespace sd::runtime
