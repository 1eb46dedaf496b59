// The VDIs of one shard, from their clients' connections to the requests for replicas: fronts, locks, I/O limits,
// keepers, gateway and cache. The Node has one, and so has each Worker.
//
// After any input, call the `carry_` functions until all return false.
#pragma once
#include "core/front/nbd_front.hpp"
#include "core/front/vhost_front.hpp"
#include "core/gateway/gateway.hpp"
#include "core/keeper/keepers.hpp"
#include "core/node/io_counters.hpp"
#include "core/node/latency_watch.hpp"
#include "core/node/shards/router.hpp"
#include "core/qos/fair_share.hpp"
#include "core/qos/permits.hpp"
#include "core/qos/throttle.hpp"

namespace sd {

class VdiShard final : public front::Host {
 public:
  using Requests = std::vector<std::pair<NodeId, peer::ObjectRequest>>;
  static constexpr Time housekeeping_interval = milliseconds(100);

  // The rest of the node.
  class Uplink {
   public:
    // `to` may be this node, and the message may come back during the call.
    virtual void send(NodeId to, peer::Message&& message) = 0;
    virtual void send_to_own_replica(peer::ObjectRequest&& request) = 0;
    virtual void suggest(cluster::CommandBody body) = 0;  // see front::Host, also for the next two
    virtual bool knows_disks(Time since) = 0;
    virtual std::string origin_of(StreamId stream) const = 0;
    virtual void on_use(Vid vid, std::uint64_t known_as) = 0;                 // each read or change of a client
    virtual bool is_used(const cluster::Vdi& vdi) const = 0;                  // see OwnerPolicy
    virtual void on_checked(const front::Ticket& ticket, IoDone&& done) = 0;  // a ticket without a front
    virtual void on_moved_away(StreamId stream) = 0;

   protected:
    ~Uplink() = default;
  };

  VdiShard(const NodeOptions& options, const cluster::State& state, const cluster::Placement& placement,
           BufferPool& pool, Router& router, Uplink& uplink);
  // Before this, only the fronts, `counts` and `clients` may be used.
  void open(const shard_message::Start& start);
  bool is_open() const { return gateway_ != nullptr; }

  // --- Inputs

  void set_time(Time now) { now_ = now; }
  void set_serving(bool serving);
  void on_state();
  void on_removed(StreamEffects& fx);  // from the cluster: no request that its clients made before may start
  bool on_message(NodeId from, peer::Message& message);  // false if it is for the rest of the node
  void on_reply(NodeId from, peer::ObjectReply&& reply);
  void on_cache_disk(DiskDone&& done) { cache_->file()->on_disk(std::move(done)); }
  void on_unreadable(Oid oid);
  void stop(StreamEffects& fx);
  void tick();
  Time next_deadline() const { return std::min(gateway_->next_deadline(), permits_->next_deadline()); }
  // These two every housekeeping_interval.
  void tick_fronts(StreamEffects& fx);
  void work_in_background();
  // Answers the NBD clients that wait for their VDI, or sends them to its shard.
  void resolve_clients(StreamEffects& fx);

  bool recover(bool adopt);  // see Gateway
  void ask_for_ownership(const cluster::Vdi& vdi) { gateway_->ask_for_ownership(now_, vdi, gateway_fx_); }
  bool hand_over(shard_message::HandOver&& move, StreamEffects& fx);
  // Fails the request with this Ticket::id, if it still waits for its I/O limit.
  void drop_throttled(const front::Requester& front, std::uint64_t id);
  void empty_cache();

  // --- Outputs

  bool carry_requests() { return send_all(gateway_fx_.volume.requests); }
  bool send_all(Requests& requests);
  bool carry_messages();
  bool carry_answers(Effects& fx);
  bool carry_cached(Effects& fx);

  // --- front::Host

  const cluster::State& state() const override { return state_; }
  bool knows_disks(Time since) override { return uplink_.knows_disks(since); }
  std::uint64_t submit(const front::Ticket& ticket, IoRequest&& io) override;
  std::string origin_of(StreamId stream) const override { return uplink_.origin_of(stream); }
  cluster::DiskLock holder(StreamId stream) const override { return {router_.self, incarnation_, stream, 0}; }
  void suggest(cluster::CommandBody body) override { uplink_.suggest(std::move(body)); }
  void abandon(const front::Requester& front, StreamId stream) override;
  bool is_throttled(std::uint64_t known_as) const override { return throttle_->is_throttled(now_, known_as); }
  bool is_here(const cluster::Vdi& vdi) override { return router_.map.is_here(vdi); }
  bool may_stall(const cluster::Vdi& vdi) override { return stalls_.may_stall(vdi); }

  // --- What is so

  bool serving() const { return serving_; }
  bool stopping() const { return stopping_; }
  bool is_pacing() const { return shares_ && shares_->is_pacing(); }
  std::size_t requests() const { return gateway_->under_way() + throttle_->waiting() + keepers_->held(); }
  // Of a stopping node: the log has all that it needs to know.
  bool may_leave() const { return locks.settled() && keepers_->has_resigned(); }
  const Gateway& gateway() const { return *gateway_; }
  const IoCounters& counters() const { return counters_; }
  IoCounters& counters() { return counters_; }
  ShardCounts counts() const;
  ShardClients clients() const;
  client::SocketStatus status_of(const front::VhostSockets::Socket& socket) const;
  std::string_view check_state() const;

  front::Locks locks{*this};
  front::NbdFront nbd;
  front::VhostFront guests;
  LatencyWatch latency;

 private:
  struct KeeperHost final : keeper::Host {
    explicit KeeperHost(VdiShard& of) : shard(of) {}
    void send(std::uint64_t id, IoRequest&& io) override {
      shard.gateway_->submit(shard.now_, id, std::move(io), shard.gateway_fx_);
    }
    void abandon(std::uint64_t id) override { shard.gateway_->abandon(id, shard.gateway_fx_); }
    void suggest(cluster::CommandBody command) override { shard.gateway_fx_.proposals.push_back(std::move(command)); }
    bool is_here(const cluster::Vdi& vdi) override { return shard.is_here(vdi); }
    VdiShard& shard;
  };

  // vdi_shard_requests.cpp
  void start_permitted(std::uint64_t ticket, IoRequest&& io);
  void on_done(IoDone&& done, StreamEffects& fx);
  void follow_limits();
  void tick_limits();
  bool on_permit_message(NodeId from, const peer::Message& message);
  void carry_limits();

  const NodeOptions& options_;
  const cluster::State& state_;
  const cluster::Placement& placement_;
  BufferPool& pool_;
  Router& router_;
  Uplink& uplink_;
  Incarnation incarnation_ = 0;
  Time now_ = 0, tick_limits_at_ = 0;
  bool serving_ = false, stopping_ = false;
  std::unique_ptr<BlockCache> cache_;
  std::unique_ptr<Gateway> gateway_;
  KeeperHost keeper_host_{*this};
  keeper::Effects keeper_fx_;
  std::unique_ptr<keeper::Keepers> keepers_;
  cluster::Stalls stalls_{state_, placement_};
  std::unique_ptr<qos::Throttle> throttle_;
  std::unique_ptr<qos::Permits> permits_;
  std::unique_ptr<qos::FairShare> shares_;
  SlotTable<front::Ticket> tickets_;
  IoCounters counters_;
  std::uint64_t replica_requests_ = 0;
  GatewayEffects gateway_fx_, carried_;  // the second is empty between calls
  qos::Effects qos_fx_;
};

}  // namespace sd
