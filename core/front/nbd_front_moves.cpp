// Moves a connection to the front of another shard, at the point of its handshake where it has named its VDI.
#include "core/front/nbd_front.hpp"

namespace sd::front {

NbdFront::Connection::Connection(NbdFront& front_, Connection& from)
    : front(front_),
      stream(from.stream),
      session(from.session, front_.pool_, this),
      who(std::move(from.who)),
      stalled(!from.hung_up),
      wanted(std::move(from.wanted)),
      wanted_deadline(from.wanted_deadline),
      attaches(true),
      since(std::move(from.since)),
      locked_until(from.locked_until),
      hung_up(from.hung_up),
      rest(std::move(from.rest)),
      rest_taken(from.rest_taken) {}

std::shared_ptr<NbdFront::Moving> NbdFront::release() {
  for (const StreamId stream : resolving_) {
    const auto at = connections_.find(stream);
    if (at == connections_.end() || at->second.moves_for == 0 || at->second.session.closed()) continue;
    budget_.close(stream, 0);
    locks_.cancel(stream);
    auto moving = std::make_shared<Moving>();
    moving->connection_ = connections_.extract(at);
    return moving;
  }
  return nullptr;
}

void NbdFront::adopt(Time now, Moving& moving, StreamEffects& fx) {
  const StreamId stream = moving.stream();
  budget_.open(stream);
  Connection& connection = connections_.try_emplace(stream, *this, moving.connection_.mapped()).first->second;
  resolving_.push_back(stream);
  nbd::Effects nfx;
  if (stopping_) connection.session.shutdown(nfx);
  carry_out(now, stream, connection, nfx, fx);
}

}  // namespace sd::front
