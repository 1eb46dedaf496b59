// What the shards of a node say to each other (docs/design/shards.md).
//
// A driver takes all that a shard has for another as one batch. It delivers the batches of each pair whole and in
// order, and loses none. Each pair may be delayed separately.
#pragma once
#include <memory>
#include <variant>

#include "core/cluster/shard_map.hpp"
#include "core/front/nbd_front.hpp"
#include "core/member/direct_replica.hpp"
#include "core/node/shards/summary.hpp"
#include "core/peer/receiver.hpp"

namespace sd {

// A stream on its way to another shard. The sender has forgotten it.
struct MovingStream {
  struct Client {
    std::shared_ptr<front::NbdFront::Moving> connection;
    std::string origin;  // for people
  };
  struct FromNode {  // after its handshake
    NodeId node = 0;
    peer::Receiver receiver;
  };
  struct ToNode {  // nothing was sent on it yet
    NodeId node = 0;
    std::string handshake;
  };
  StreamId stream = 0;
  std::variant<Client, FromNode, ToNode> what;
  std::shared_ptr<void> socket = {};  // the drivers'
};

namespace shard_message {

// --- Between any two shards

struct Request {  // for this node's replica
  Request(NodeId sender, peer::ObjectRequest&& made, bool is_passed = false)
      : from(sender), request(std::move(made)), passed(is_passed) {}
  NodeId from = 0;
  peer::ObjectRequest request;
  bool passed = false;  // by a DirectReplica
};
struct Reply {  // of this node's replica
  Reply(NodeId asker, peer::ObjectReply&& made) : to(asker), reply(std::move(made)) {}
  NodeId to = 0;
  peer::ObjectReply reply;
};
struct Inbound {
  NodeId from = 0;  // may be this node
  peer::Message message;
  bool for_each = false;  // it goes through all shards in their order
};
using Stream = std::shared_ptr<MovingStream>;

// --- From shard 0

struct Start {
  NodeId self = 0;
  Incarnation incarnation = 0;
  bool spreads = true;  // false: shard 0 serves all VDIs, and has all their memory
};
// What the control plane allows. It holds for the state that comes with it.
struct Lease {
  Time serves_until = 0;
  Time member_until = 0;
  Time current_as_of = 0;  // the state has all that was decided before
  friend bool operator==(const Lease&, const Lease&) = default;
};
struct StateChange {
  std::optional<cluster::State> whole;  // or else:
  std::vector<std::pair<std::uint64_t, std::optional<cluster::Command>>> entries;
  bool removed = false;  // see control::Effects
};
struct Update {
  std::uint64_t number = 0;
  Lease lease;
  std::shared_ptr<const StateChange> change;  // may be null
};
using Assignment = cluster::ShardMap::Assignment;
// Hints that affect only speed.
struct Advice {
  std::vector<std::uint64_t> used;  // OwnerPolicy::used
  std::vector<NodeId> slow;
  std::uint64_t remote_bytes = 0;  // of the other shards
};
struct Submit {  // for the client port or the scrub
  std::uint64_t ticket = 0;
  bool of_client = false;
  IoRequest io;
};
struct DropThrottled {
  std::uint64_t ticket = 0;
};
struct HandOver {
  Vid vid = 0;
  NodeId to = 0;
  Time pause_limit = 0;
  std::string notice;  // for the log, if it starts
};
struct Close {
  StreamId stream = 0;
};
struct EmptyCache {};
struct Stop {};

// --- To shard 0

struct Outbound {
  NodeId to = 0;
  peer::Message message;
};
struct Propose {
  cluster::CommandBody body;
};
struct FirstUse {
  Vid vid = 0;
  std::uint64_t known_as = 0;
};
struct HandOverRefused {
  Vid vid = 0;
};
struct AskCurrent {};  // for a later Lease::current_as_of
struct AskLink {
  NodeId to = 0;
};
struct Closed {
  StreamId stream = 0;
};
using Summary = std::unique_ptr<ShardSummary>;

using Any = std::variant<Request, Reply, Inbound, Stream, Start, Update, Assignment, Advice, Submit, DropThrottled,
                         HandOver, Close, EmptyCache, Stop, LoopOrder, DirectRules, Outbound, Propose, FirstUse,
                         HandOverRefused, AskCurrent, AskLink, Closed, Summary, IoDone, LoopReport, DirectReport>;

}  // namespace shard_message

struct ShardMessage {
  template <typename T, typename... Fields>
  explicit ShardMessage(std::in_place_type_t<T> type, Fields&&... fields)
      : what(type, std::forward<Fields>(fields)...) {}
  shard_message::Any what;
};

struct ShardOutbox {
  explicit ShardOutbox(std::size_t shards) : to(shards) {}

  template <typename T>
  void send(ShardIndex shard, T&& message) {
    emplace<std::decay_t<T>>(shard, std::forward<T>(message));
  }
  template <typename T>
  void emplace(ShardIndex shard, auto&&... fields) {
    to[shard].emplace_back(std::in_place_type<T>, std::forward<decltype(fields)>(fields)...);
  }
  void move(ShardIndex shard, MovingStream&& stream) {
    send(shard, leaving.emplace_back(std::make_shared<MovingStream>(std::move(stream))));
  }

  std::vector<std::vector<ShardMessage>> to;  // by shard
  // The driver gives each its `socket` before it sends a batch, or none if the stream has ended.
  std::vector<shard_message::Stream> leaving;
  // The driver takes each `socket` before it performs effects, and calls on_closed if there is none.
  std::vector<shard_message::Stream> arrived;
};

}  // namespace sd
