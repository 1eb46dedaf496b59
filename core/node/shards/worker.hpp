// A shard other than 0 (docs/design/shards.md). It serves some VDIs and runs some stores, by its own copy of the
// cluster state. It serves only until the end of the last lease that it was told of.
//
// One whose index is NodeOptions::shards or more gets no state, and only runs stores.
#pragma once
#include <boost/container/flat_set.hpp>

#include "core/node/shards/shard_links.hpp"
#include "core/node/shards/vdi_shard.hpp"

namespace sd {

class Worker final : public Shard, private VdiShard::Uplink, private front::Requester {
 public:
  // `options` are the node's, but with this shard's `vhost_sockets`. The pool must outlive all shards.
  Worker(NodeOptions options, ShardIndex index, BufferPool& pool);

  void tick(Time now, Effects& effects) override;
  Time next_deadline() const override;
  void on_disk(Time now, std::span<DiskDone> results, Effects& effects) override;
  ShardOutbox& outbox() override;
  void on_messages(Time now, ShardIndex from, std::vector<ShardMessage>& batch, Effects& effects) override;
  void on_secured(Time now, StreamId stream, const access::Principal& who, Effects& effects) override;
  std::span<std::byte> receive_buffer(StreamId stream) override;
  bool on_received(Time now, StreamId stream, std::size_t bytes, Effects& effects) override;
  OutQueue* output(StreamId stream) override;
  bool on_drained(Time now, StreamId stream, Effects& effects) override;
  void on_closed(Time now, StreamId stream, Effects& effects, bool in_order = false) override;
  void on_hung_up(Time now, StreamId stream, std::vector<std::byte> rest, Effects& effects) override;
  StreamId on_guest(Time now, const std::string& socket, vhost::Link& link, Effects& effects) override;
  void poll_guests(Time now, Effects& effects) override;

  // For checkers.
  const cluster::State& state() const { return state_; }
  const StoreLoop& stores() const { return stores_; }
  bool may_serve(Time now) const;

 private:
  void begin(Time now, Effects& fx);
  void refresh();
  void settle();
  bool carry_stores();
  void send_summary();
  void close_plain_clients();
  void deliver(NodeId from, peer::Message&& message);
  void serve(NodeId from, peer::ObjectRequest&& request);
  void on_own_reply(NodeId to, peer::ObjectReply&& reply);
  void tell_node(auto&& message) { router_.outbox.send(0, std::forward<decltype(message)>(message)); }

  // worker_messages.cpp
  void on(shard_message::Request& message);
  void on(shard_message::Reply& message);
  void on(shard_message::Inbound& message);
  void on(shard_message::Stream& message);
  void on(shard_message::Start& message);
  void on(shard_message::Update& message);
  void on(shard_message::Assignment& message);
  void on(shard_message::Advice& message);
  void on(shard_message::Submit& message);
  void on(shard_message::DropThrottled& message);
  void on(shard_message::HandOver& message);
  void on(shard_message::Close& message);
  void on(shard_message::EmptyCache& message);
  void on(shard_message::Stop& message);
  void on(LoopOrder& message);
  void on(DirectRules& message);
  void on(auto&) { SD_ASSERT(false, "the other messages are for shard 0"); }

  // VdiShard::Uplink and front::Requester
  void send(NodeId to, peer::Message&& message) override;
  void send_to_own_replica(peer::ObjectRequest&& request) override;
  void suggest(cluster::CommandBody body) override;
  bool knows_disks(Time since) override;
  std::string origin_of(StreamId stream) const override { return origins_.at(stream); }
  void on_use(Vid vid, std::uint64_t known_as) override;
  bool is_used(const cluster::Vdi& vdi) const override;
  void on_checked(const front::Ticket& ticket, IoDone&& done) override;
  void on_moved_away(StreamId stream) override;
  void on_io(Time, front::Ticket ticket, IoDone&& done, StreamEffects&) override {
    on_checked(ticket, std::move(done));
  }

  const NodeOptions options_;
  cluster::State state_;
  cluster::Placement placement_;
  shard_message::Lease lease_;
  std::uint64_t update_ = 0;
  Router router_;
  StreamTable streams_;
  std::map<StreamId, std::string> origins_;  // of NBD clients
  std::map<StreamId, Time> in_handshake_;    // some of those; see Places
  StreamId guests_ = 0;                      // so many have connected
  VdiShard vdis_;
  ShardLinks links_;
  StoreLoop stores_;
  StoreLoop::Effects store_fx_;
  std::optional<DirectReplica> replica_;
  std::vector<std::pair<NodeId, peer::ObjectReply>> replies_;  // empty between calls
  std::vector<std::uint64_t> used_;                            // see shard_message::Advice
  boost::container::flat_set<Vid> reported_;                   // as used, since the last housekeeping
  bool asked_current_ = false;
  bool summary_due_ = false;
  Time housekeeping_at_ = never;
  // Of the current call:
  Time now_ = 0;
  Effects* fx_ = nullptr;
};

}  // namespace sd
