// Sends requests to the client ports of one cluster, each on a connection of its own. It never retries.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "core/api/protocol.hpp"
#include "core/compat/report.hpp"
#include "sim/scheduler.hpp"

namespace sd::sim::protection {

// Empty after a timeout or a lost connection. The request may then still take effect.
using Reply = std::optional<client::ResponseResult>;
using OnReply = std::function<void(const Reply&)>;

std::string error_of(const Reply& reply);  // empty: it succeeded
inline const client::Data* data_of(const Reply& reply) { return reply ? std::get_if<client::Data>(&*reply) : nullptr; }
template <typename T>
std::optional<T> decoded(const Reply& reply) {
  const client::Data* data = data_of(reply);
  return data ? client::report_from<T>(*data) : std::nullopt;
}

class Caller final : public Host {
 public:
  static constexpr Time timeout = seconds(4);

  Caller(Scheduler& context, World& world);
  // `body` is an encoded request. `done` is called once, from a timer.
  void send(MachineId node, std::string_view body, OnReply done);
  void drop_all() { calls_.clear(); }

  StreamId accept(Service) override { return 0; }
  void dialed(StreamId stream, DialResult result) override;
  std::span<std::byte> receive_buffer(StreamId) override { return buffer_; }
  void received(StreamId stream, std::size_t bytes) override;
  OutQueue* output(StreamId stream) override;
  void drained(StreamId) override {}
  void closed(StreamId stream) override { finish(stream, {}); }

 private:
  struct Call {
    explicit Call(BufferPool& pool) : out(pool) {}
    OutQueue out;
    std::string in;
    OnReply done;
  };
  void finish(StreamId stream, Reply reply);

  Scheduler& context_;
  World& world_;
  MachineId id_;
  StreamId last_stream_ = 0;
  std::map<StreamId, Call> calls_;
  std::vector<std::byte> buffer_;
};

}  // namespace sd::sim::protection
