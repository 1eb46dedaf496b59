// The peer port: the connections from and to other nodes, and who they are. Messages of those that have introduced
// themselves, and are who the cluster knows, go to a Sink.
//
// Promises:
// - Nothing that a node says is looked at before its introduction, nor if the cluster knows an incarnation of it that
//   its disk has never seen (see core/peer/introduction.hpp).
// - A node that learns that its own disk is older than what the cluster knows of it stops.
// - In a cluster with keys nobody is listened to who has none, and whose certificate names a node speaks as that one.
//
// Two nodes that both have a data plane (NodeOptions::data_address) speak about objects by datagrams while a session
// stands, and over TCP otherwise; about everything else over TCP. A session is a stream like any other, and begins with
// an introduction. Messages may overtake each other when the way changes, and some may be lost, as on a connection that
// breaks and is dialled anew.
//
// A node tells where it takes datagrams on each connection that it dials. If that one has a key, so have the sessions
// that the other node opens there, and whoever is at the other end of the connection is at theirs.
#pragma once
#include <memory>

#include "core/base/stream_handler.hpp"
#include "core/control/control_plane.hpp"
#include "core/node/shards/router.hpp"
#include "core/peer/detours.hpp"
#include "core/peer/links.hpp"

namespace sd {

class Peers final : public StreamHandler, private Links::Transport {
 public:
  class Sink {
   public:
    virtual void on_message(Time now, const peer::Hello& from, peer::Message&& message, StreamEffects& fx) = 0;
    virtual std::string origin_of(StreamId stream) const = 0;  // for people
    virtual void free_place(StreamId stream) = 0;              // it does not count towards the bound of connections

   protected:
    ~Sink() = default;
  };

  // `control` may be made later than this, but before it is used.
  Peers(Sink& sink, Router& router, StreamTable& streams, control::Identity& identity, control::ControlPlane& control,
        peer::Outbox& outbox, BufferPool& pool, const Endpoint& advertised, const Endpoint& data_address,
        std::size_t ahead, Time lease, bool takes_plain, const Levels& can)
      : sink_(sink),
        router_(router),
        streams_(streams),
        identity_(identity),
        control_(control),
        outbox_(outbox),
        pool_(pool),
        advertised_(advertised),
        data_address_(data_address),
        takes_plain_(takes_plain),
        can_(can),
        links_(pool, *this, ahead, lease),
        by_datagrams_(*this),
        data_links_(pool, by_datagrams_, ahead, lease),
        ping_interval_(lease / 2) {}

  // --- Connections that others made

  void open(StreamId stream, StreamEffects& fx) override;
  void on_secured(Time now, StreamId stream, const access::Principal& who, StreamEffects& fx) override;
  std::span<std::byte> receive_buffer(StreamId stream) override;
  bool on_received(Time now, StreamId stream, std::size_t bytes, StreamEffects& fx) override;
  OutQueue* output(StreamId stream) override;
  void on_drained(Time, StreamId, StreamEffects&) override {}
  void on_closed(Time now, StreamId stream, StreamEffects& fx) override;
  // Said before on_closed: the system at the other end ended the connection in order. It does that for a process that
  // is over. A node that lives resets what it gives up, and so does whoever stands in its way.
  void on_ended(StreamId stream);
  Introduction introduction(StreamId stream) const override {
    const auto at = in_.find(stream);
    return at == in_.end() || at->second.hello ? Introduction::done : Introduction::awaited;
  }
  // Those who introduced themselves before the cluster state said who they are.
  void turn_away_old_disks(Time now);
  // Those whose programs cannot do the cluster's level, which has just been raised.
  void turn_away_misfits(StreamEffects& fx);
  // Handshakes in both directions are valid only for the Raft group that this node had at the time. Restarts all
  // connections if that has changed: the node has founded or joined a cluster, or a recovery was forced.
  void follow_group(Time now, StreamEffects& fx);
  // This node is known there by that incarnation.
  void on_known_incarnation(Time now, Incarnation incarnation, const Endpoint& from, StreamEffects& fx);

  // --- Connections that this node made

  void on_dialed(Time now, StreamId stream, DialResult result, StreamEffects& fx);
  void flush_outbox(Time now, StreamEffects& fx);
  void drop_stuck(Time now, StreamEffects& fx) {
    links_for(fx).drop_stuck(now);
    data_links_.drop_stuck(now);
  }
  // Who has proved to be at the other end; null: nobody has, or there is no such connection.
  const access::Principal* other_end(StreamId stream) const;
  Links& links() { return links_; }
  void watch_links(Time now, StreamEffects& fx);
  const std::vector<peer::Detours::Detour>& cut_links() const { return cut_links_; }

  // --- Connections of other shards: see ShardLinks

  void dial_for(ShardIndex shard, NodeId to, StreamEffects& fx);
  // Closes those whose node this one no longer trusts or reaches directly.
  void check_shard_links(StreamEffects& fx);

  std::size_t connected() const { return in_.size() - from_shards_.size(); }
  // Nodes that are spoken to by datagrams now.
  bool has_data_plane() const { return data_address_.port != 0; }
  std::size_t reached_by_datagrams() const;
  const std::string& fatal() const { return fatal_; }  // why this node has to stop; empty if it has not
  std::string_view check_state() const;

 private:
  struct Dialled {
    Endpoint to;
    bool datagrams = false;
    access::Principal who;
    std::unique_ptr<InLink> in;  // nothing is ever said on it, but its end must be noticed
  };

  struct ShardLink {
    NodeId to = 0;
    ShardIndex shard = 0;
    StreamId beside = 0;  // shard 0's connection to that node, with which it ends
  };

  // Sessions differ from connections in how they are dialled.
  class ByDatagrams final : public Links::Transport {
   public:
    explicit ByDatagrams(Peers& peers) : peers_(peers) {}
    StreamId dial(const Endpoint& to) override { return peers_.dial(to, true); }
    void close(StreamId stream) override { peers_.close(stream); }
    void has_output(StreamId stream) override { peers_.has_output(stream); }
    void hello(StreamId stream, Incarnation asked_for, std::string& out) const override {
      peers_.hello(stream, asked_for, out);
    }
    Level level() const override { return peers_.level(); }
    void log(std::string text) override { peers_.log(std::move(text)); }

   private:
    Peers& peers_;
  };
  // As a node that is connected has said.
  struct DataPlane {
    Endpoint at;
    StreamId said_on = 0;
    Endpoint client;      // the node's client port
    bool sealed = false;  // by the key of the connection that it was said on
  };

  StreamId dial(const Endpoint& to) override { return dial(to, false); }
  StreamId dial(const Endpoint& to, bool datagrams);
  void close(StreamId stream) override;
  void has_output(StreamId stream) override;
  void hello(StreamId stream, Incarnation asked_for, std::string& out) const override;
  Level level() const override;
  void log(std::string text) override;

  Links& links_for(StreamEffects& fx, bool datagrams = false) {
    fx_ = &fx;
    return datagrams ? data_links_ : links_;
  }
  // False: there is no session to it now.
  bool send_by_datagrams(Time now, NodeId to, const peer::Message& message, StreamEffects& fx);
  // False: the connection is closed.
  bool introduce(Time now, StreamId stream, InLink& in, const peer::Hello* hello, StreamEffects& fx);
  std::vector<Incarnation> past_of(NodeId node) const;
  Endpoint up_elsewhere(Time now, const peer::Hello& hello) const;
  void turn_away(Time now, InLink& in, const peer::Hello& hello);
  void drop(StreamId stream, StreamEffects& fx);
  void end_key(StreamId stream, StreamEffects& fx) const {
    if (data_address_.port != 0) fx.ended_keys.push_back(stream);
  }
  bool takes_plain() const { return takes_plain_ && !control_.state().secure; }
  // peers_shards.cpp
  const OutLink* direct_link(NodeId to);
  void on_dialed_for_shard(StreamId stream, DialResult result, StreamEffects& fx);
  bool on_from_shard(StreamId stream, InLink& in, ShardIndex shard, StreamEffects& fx);  // false: do not read on
  bool forget_shard_link(StreamId stream);
  void close_anywhere(StreamId stream, StreamEffects& fx);
  // peers_detours.cpp
  std::vector<NodeId> relays() const;
  void take_detour(NodeId& to, peer::Message& message);
  void on_ping(NodeId from, NodeId via, const peer::Ping& ping);
  void on_relayed(Time now, NodeId sender, peer::Relayed&& relayed, StreamEffects& fx);

  Sink& sink_;
  Router& router_;
  StreamTable& streams_;
  control::Identity& identity_;
  control::ControlPlane& control_;
  peer::Outbox& outbox_;
  BufferPool& pool_;
  const Endpoint advertised_;
  const Endpoint data_address_;  // port 0: none
  const bool takes_plain_;       // unless the cluster says otherwise
  const Levels can_;
  Links links_;  // to peer ports
  ByDatagrams by_datagrams_;
  Links data_links_;  // to data addresses
  const Time ping_interval_;
  Time ping_at_ = 0;
  peer::Detours detours_;
  std::vector<peer::Detours::Detour> cut_links_;  // as of the last pings
  std::map<NodeId, DataPlane> data_planes_;
  std::map<StreamId, InLink> in_;
  std::map<StreamId, Dialled> out_;
  std::map<StreamId, ShardLink> for_shards_;    // of `out_`
  std::map<StreamId, ShardIndex> from_shards_;  // of `in_`: the sender's shard
  std::map<StreamId, ShardIndex> moved_;        // of both: the shard of this node that has it
  Time greet_at_ = 0;                           // a node of another cluster, not before
  StreamEffects* fx_ = nullptr;                 // of the current call of `links_`
  std::string fatal_;
  std::pair<std::uint64_t, std::uint64_t> groups_;  // current and replaced, as of follow_group()
  Time report_old_release_at_ = 0;                  // not before
};

}  // namespace sd
