// Finds the shard that a message is for, and sends it there. Each shard has a router, and asks it again about what it
// receives: one that knows too little sends the message to shard 0.
#pragma once
#include "core/node/node.hpp"
#include "core/node/shards/messages.hpp"

namespace sd {

class Router {
 public:
  Router(const cluster::State& state, const NodeOptions& options, ShardIndex here)
      : map(state, here, options.shards), outbox(options.shards + options.store_loops), state_(state) {}

  // These return false if the message is for this shard. Otherwise they take it.
  bool forward(NodeId from, peer::Message& message);
  bool forward_to_drive(NodeId from, peer::ObjectRequest& request);
  bool forward_reply(NodeId to, peer::ObjectReply& reply);    // of this node's replica
  bool forward_to_next(NodeId from, peer::Message& message);  // false in the last shard

  static bool is_for_replica(const peer::ObjectRequest& request) {
    return !request.is_for_gateway() && request.op != peer::ObjectRequest::Op::lost;
  }

  NodeId self = 0;
  cluster::ShardMap map;
  std::shared_ptr<const disks::DriveMap> drives;  // may be null
  ShardOutbox outbox;

 private:
  std::optional<ShardIndex> shard_for(const peer::Message& message);
  std::optional<ShardIndex> shard_for(const peer::ObjectRequest& request);
  ShardIndex shard_of(const cluster::Vdi* vdi) { return vdi ? map.shard_of(*vdi) : 0; }
  ShardIndex of_asker(ShardIndex shard) const { return shard % map.count(); }

  const cluster::State& state_;
};

}  // namespace sd
