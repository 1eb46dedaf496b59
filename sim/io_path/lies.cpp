#include "sim/io_path/lies.hpp"

#include <cstring>

#include "sim/io_path/cluster.hpp"

namespace sd::sim::io_path {

void Lies::alter(Packet& packet) {
  if (const peer::ObjectRequest* request = cluster_.request_of(packet)) {
    auto& reply = std::get<peer::ObjectReply>(packet.message);
    if (request->asker == peer::Asker::owner && request->op == ObjectOp::read && !request->blocks &&
        request->length > 0 && reply.status == Status::ok)
      alter_read(packet.from, *request, reply);
    if (context_.plan.misreads && request->asker == peer::Asker::collector && packet.from != packet.to) {
      const std::tuple copy{packet.to, packet.from, request->oid};
      if (request->op == ObjectOp::repair) repaired_.insert(copy);
      if (request->op == ObjectOp::query && !repaired_.contains(copy)) reply.lossy = true;
    }
    return;
  }
  auto* write = std::get_if<peer::ObjectRequest>(&packet.message);
  if (write && write->op == ObjectOp::write && write->origin != Origin{} && write->length > 0 &&
      std::exchange(falsifies_, false))
    set_first_word(write->payload, 0xbad);
}

bool Lies::misreads(NodeId replica) {
  return context_.plan.misreads && !context_.calm && replica == damaged_node && cluster_.is_whole() &&
         context_.one_in(2);
}

Status Lies::refusal(NodeId replica, const peer::ObjectRequest& request) {
  if (request.op != ObjectOp::write || request.length == 0 || context_.calm) return Status::ok;
  if (context_.plan.full && context_.one_in(request.oid.is_data() ? 64 : 12)) return Status::no_space;
  if (context_.plan.full && !request.oid.is_data()) {
    if (context_.now >= refuses_until_ && context_.one_in(5))
      refuses_until_ = context_.now + context_.some_time(seconds(3));
    if (context_.now < refuses_until_) return Status::no_space;
  }
  return request.delta && misreads(replica) ? Status::damaged : Status::ok;
}

void Lies::alter_read(NodeId replica, const peer::ObjectRequest& request, peer::ObjectReply& reply) {
  if (context_.plan.bad_index && !request.oid.is_data()) {
    if (!context_.calm && context_.now >= garbles_until_ && context_.one_in(4))
      garbles_until_ = context_.now + context_.random.below(seconds(3));
    if (context_.now >= garbles_until_) return;
    context_.index_was_garbled = true;
    context_.trace("fault", [] { return "an index page names another VDI"; });
    return set_first_word(reply.payload, request.vid ^ 1U << 20);
  }
  if (context_.plan.misreads && !context_.calm && replica != damaged_node && context_.one_in(8))
    reply.generation = 0;  // ignored
  if (!misreads(replica)) return;
  context_.trace("fault", [] { return "a read fails, or returns an old copy"; });
  if (context_.one_in(4)) {
    reply.version = {1, 1};
    reply.payload = {context_.pool.zeros(request.length)};
  } else {
    reply.status = Status::io_error;
    reply.payload.clear();
  }
}

// Other packets may share the bytes.
void Lies::set_first_word(Payload& payload, std::uint32_t word) {
  Slice bytes = context_.pool.copy_of(joined(payload, context_.pool).text());
  std::memcpy(bytes.mutable_data(), &word, sizeof word);
  payload = {std::move(bytes)};
}

}  // namespace sd::sim::io_path
