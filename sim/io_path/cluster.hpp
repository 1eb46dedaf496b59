// Drives the hosts: messages, drive operations and the cluster log advance in random order. The log has no Raft. A host
// applies it in order, as late as it likes, and keeps it through a restart.
#pragma once
#include <deque>

#include "sim/io_path/host.hpp"
#include "sim/io_path/lies.hpp"

namespace sd::sim::io_path {

constexpr NodeId damaged_node = 1;  // with Plan::damage or Plan::misreads

// A request that has reached a replica.
struct Arrival {
  std::uint64_t number = 0;  // in the order of all arrivals, from 1
  NodeId from = 0;
  peer::ObjectRequest request;  // without its payload
  bool superseded = false;      // the replica knew of a later generation
};

// Called in the middle of a step, so it must not call the cluster's machines.
class Observer {
 public:
  // Anything at which a fault or a request can be aimed. `other` is the node that it concerns, or `at`.
  virtual void on_event(const std::string& /*kind*/, NodeId /*at*/, NodeId /*other*/) {}
  virtual void on_submitted(const Host&, std::uint64_t /*ticket*/, const IoRequest&) {}
  virtual void on_answered(const Host&, const IoDone&) {}
  virtual void on_hung_up(const Host&) {}  // all its guests have
  virtual void on_sent(const Host& /*from*/, const Packet&) {}
  virtual void on_delivered(const Host& /*to*/, const Packet&) {}
  virtual void on_arrived(const Host&, const Arrival&) {}
  virtual void on_replied(const Host&, const Arrival&, const peer::ObjectReply&) {}
  virtual void on_proposed(const cluster::State& /*of_proposer*/, const cluster::CommandBody&) {}
  virtual void on_committed(const cluster::CommandBody&) {}  // with success
  virtual void on_removed(Host&) {}                          // it has learned so, and must drop its clients
  virtual void on_stopped(const Host&, bool /*power*/) {}
  virtual void on_lost_drive(const Host&) {}
  virtual void on_snag(const Packet&) {}              // one begins with it
  virtual void on_handover(const Host& /*owner*/) {}  // likewise

 protected:
  ~Observer() = default;
};

class Cluster {
 public:
  using Done = std::function<void(const IoDone&)>;  // called like an Observer

  // The hosts run, and have not joined.
  explicit Cluster(Context& context);
  void observe(Observer& observer) { observers_.push_back(&observer); }

  // Delivers a message, ends drive operations, or advances the log. False: nothing can happen before time passes.
  bool advance();
  void tick();
  // Carries the host's effects, and checks its invariants. Call it after every call of its machines.
  void settle(Host& at);

  void propose(const cluster::State& of_proposer, cluster::CommandBody&& command);
  bool commit(cluster::CommandBody&& command);  // false: the state has refused it
  // `done` is not called if the host stops first. The ticket of the next request is `next_ticket()`.
  void submit(Host& at, IoRequest&& request, Done done);
  std::uint64_t next_ticket() const { return next_ticket_; }
  void stop(Host& at, bool power);
  bool lose_drive(Host& at);  // false: it has only one left
  void hand_over(Host& owner, Vid vid, NodeId to);
  void note_hang_up(const Host& at);
  // Asks a member behind the back of the observers, and runs its drives until it replies.
  std::optional<peer::ObjectReply> inspect(Host& at, peer::ObjectRequest&& request);
  void announce(const std::string& kind, NodeId at, NodeId other);

  Host& host(NodeId id) { return hosts[id - 1]; }
  Host* some_host(const std::function<bool(const Host&)>& wanted);  // that is alive; null if there is none
  const cluster::State& state() const { return state_; }            // of the whole log
  ActingSet acting(Oid oid) const;                                  // likewise
  bool is_idle() const;                                             // no request or message is in flight
  bool is_whole() const;  // all hosts serve and know the whole log, and recovery has ended
  // Null unless the packet is a replica's reply.
  const peer::ObjectRequest* request_of(const Packet& packet) const {
    return packet.arrival == 0 ? nullptr : &arrivals_[packet.arrival - 1].request;
  }
  const std::string& last_notice() const { return last_notice_; }

  Network network;
  Lies lies;
  const HostOptions options;
  std::deque<Host> hosts;

 private:
  static constexpr NodeId inspector = 1000;

  bool take_effects(Host& at);
  void send(Host& from, Packet&& packet, const std::string& kind);
  void send_reply(Host& from, NodeId to, peer::ObjectReply&& reply);
  void deliver(Packet&& packet);
  void follow_log(Host& at);

  Context& context_;
  std::vector<Observer*> observers_;
  std::vector<cluster::Command> log_;  // the first has index 1
  cluster::State state_;
  cluster::Placement placement_;
  std::multimap<Time, cluster::CommandBody> proposals_;  // by the time from which each can commit
  std::deque<Packet> local_;                             // from a host to itself: in order, and at once
  std::map<std::uint64_t, Done> requests_;               // by ticket
  std::uint64_t next_ticket_ = 1;
  // Retries share an id. So a replica sees the number of the arrival instead, and its reply gets the id back.
  std::deque<Arrival> arrivals_;
  std::uint64_t inspections_ = 0;
  std::optional<peer::ObjectReply> inspected_;
  std::string last_notice_;
};

}  // namespace sd::sim::io_path
