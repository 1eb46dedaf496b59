#include "sim/protection/caller.hpp"
#include "core/compat/frames.hpp"

namespace sd::sim::protection {

std::string error_of(const Reply& reply) {
  if (!reply) return "no reply";
  if (const auto* failure = std::get_if<client::Failure>(&*reply)) return failure->message;
  if (const auto* error = std::get_if<client::Error>(&*reply)) return std::string(client::to_string(error->error));
  return {};
}

Caller::Caller(Scheduler& context, World& world)
    : context_(context), world_(world), id_(world.network.add_machine()), buffer_(64u << 10) {
  world.network.process_started(id_, this);
}

void Caller::send(MachineId node, std::string_view body, OnReply done) {
  const StreamId stream = ++last_stream_;
  Call& call = calls_.try_emplace(stream, world_.pool).first->second;
  call.out.append_copy(client::frame(body));
  call.done = std::move(done);
  world_.network.dial(id_, stream, node, Service::client);
  context_.after(timeout, [this, stream] { finish(stream, {}); });
}

void Caller::finish(StreamId stream, Reply reply) {
  const auto at = calls_.find(stream);
  if (at == calls_.end()) return;
  context_.after(0, [done = std::move(at->second.done), result = std::move(reply)] { done(result); });
  world_.network.close(id_, stream);
  calls_.erase(at);
}

void Caller::dialed(StreamId stream, DialResult result) {
  if (result != DialResult::connected) finish(stream, {});
}

void Caller::received(StreamId stream, std::size_t bytes) {
  std::string& in = calls_.at(stream).in;
  in.append(reinterpret_cast<const char*>(buffer_.data()), bytes);
  if (in.size() < 4 || in.size() - 4 < BigEndianReader(in).u32()) return;
  auto response = client::decode_response(std::string_view(in).substr(4));
  if (!response) return context_.fail("a node's reply cannot be decoded");
  finish(stream, std::move(response->result));
}

OutQueue* Caller::output(StreamId stream) {
  const auto at = calls_.find(stream);
  return at == calls_.end() ? nullptr : &at->second.out;
}

}  // namespace sd::sim::protection
