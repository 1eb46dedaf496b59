// The messages between nodes. Each reaches the process that it was sent to, or nobody. It may be overtaken, delayed for
// seconds, lost or repeated, and a repeated request may reach another node. A run picks a few kinds of message to which
// that happens often. In a jam, all messages of one kind to one node are held or lost for a while.
#pragma once
#include <deque>
#include <set>

#include "core/cluster/state.hpp"
#include "core/peer/message_log.hpp"
#include "sim/io_path/snags.hpp"

namespace sd::sim::io_path {

using ObjectOp = peer::ObjectRequest::Op;
inline bool is_change(const peer::ObjectRequest& request) {
  return request.op == ObjectOp::write || request.op == ObjectOp::zero;
}

struct Packet {
  NodeId from = 0, to = 0;
  peer::Message message;
  Time not_before = 0;
  std::uint64_t arrival = 0;  // of the request to which a replica replies; 0: it is no such reply
};

// Such as "write index of successor". `state`: the sender's.
std::string kind_of(const cluster::State& state, const peer::ObjectRequest& request);
std::string kind_of(const cluster::State& state, const peer::Message& message);
using peer::describe;
std::string describe(const Packet& packet);

class Network {
 public:
  explicit Network(Context& context) : context_(context) {}

  void begin_episode();
  void send(Packet&& packet, const std::string& kind, const std::function<void(const Packet&)>& on_snag);
  // The number of packets that can arrive now. `take` removes one of them, and must follow directly.
  std::size_t count_ready();
  Packet take(std::size_t number);
  bool is_idle() const { return packets_.empty() && context_.now >= jam_.until; }

  void drop(const std::function<bool(const Packet&)>& lost) {
    std::erase_if(packets_, lost);
    std::erase_if(sent_, lost);
  }
  void hold(NodeId node, Time until, bool outgoing_too);
  void release_delayed();
  [[nodiscard]] Time last_loss() const { return last_loss_; }  // of a single message; 0: none

 private:
  void transmit(Packet&& packet, const std::string& kind);
  void lose(const Packet& packet);
  void stray(const Packet& packet);
  void echo(Packet packet);

  struct Held {
    Time incoming = 0, outgoing = 0;  // until then
  };

  struct Jam {
    std::string kind;
    NodeId to = 0;
    Time until = 0;
    bool loses = false;
  };

  Context& context_;
  std::deque<Packet> sent_;  // recent requests; `not_before` says when
  Jam jam_;
  Snags snags_{context_};
  Time last_loss_ = 0;
  Rarity rarity_;
  NodeId slow_ = 0;                                    // its messages wait for the next tick
  const std::uint64_t salt_ = context_.random.next();  // picks the kinds
  std::vector<Packet> packets_;
  std::vector<std::size_t> ready_;
  std::vector<Held> held_{context_.plan.members + context_.plan.gateways + 1};  // by node
};

}  // namespace sd::sim::io_path
