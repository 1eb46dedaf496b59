// Checks the rules of docs/design/retries.md when they are broken, which is long before a retry would show it. While a
// gateway may retry a change that has reached a replica, and has no receipt for it:
// - later writes do not displace its record;
// - its object is not removed, and its snapshot is not released;
// - if it is a trim, no write to its range starts.
// A deleted snapshot is released only after every member has passed its horizon, unless it has rejoined since: it
// then has no clients from before.
// If an owner has returned a change for an absent replica, it peers each object that has changed before the retry.
// And a gateway does not retry the request of a client that is gone.
#pragma once
#include <deque>
#include <set>

#include "sim/io_path/cluster.hpp"

namespace sd::sim::io_path {

class RetryChecker final : public Observer {
 public:
  RetryChecker(Context& context, Cluster& cluster) : context_(context), cluster_(cluster) {}

 private:
  struct Change {
    Origin origin;
    Version version;
    std::uint32_t offset = 0, length = 0;
    bool is_trim = false;
  };
  struct Object {
    std::vector<Change> changes;  // those that were answered may be missing
    Version newest;
    std::deque<Origin> recorded;   // in the peering round of `newest`
    bool is_missing = false;       // at an acting replica, which has not been sent a copy or a change since
    std::uint64_t changed_in = 0;  // the generation of the last change of a guest; 0: it was peered since
    std::set<Origin> to_look_up;   // returned changes that have come again since
  };

  void on_sent(const Host& from, const Packet& packet) override;
  void on_delivered(const Host& to, const Packet& packet) override;
  void on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) override;
  void on_proposed(const cluster::State& state, const cluster::CommandBody& command) override;
  void on_stopped(const Host& at, bool power) override;
  void on_committed(const cluster::CommandBody& command) override;
  void forget_changes();
  void on_hung_up(const Host& at) override;
  void on_change(const cluster::State& state, const peer::ObjectRequest& request);
  void drop_changes_after(Oid oid, Version kept);
  void expect_no_retries(const cluster::State& state, Oid oid, const char* step);
  void check_horizon(const cluster::State& state, Vid vid);
  bool needs_record(const cluster::State& state, Oid oid, Origin origin);

  Context& context_;
  Cluster& cluster_;
  std::map<Oid, Object> objects_;
  std::map<Origin, bool> forwarded_;                              // true: its client is gone
  std::uint64_t power_lost_at_ = 0;                               // log index
  std::set<std::tuple<NodeId, NodeId, std::uint64_t>> returned_;  // by owner, gateway and id
  std::set<NodeId> without_power_;
  std::map<NodeId, std::uint64_t> joined_at_;  // log index
};

}  // namespace sd::sim::io_path
