// What each replica has promised, as far as its replies and the owner's requests show. The rules read it.
#pragma once
#include <deque>

#include "sim/replicas/context.hpp"

namespace sd::sim::replicas {

// Of one object at one node. Versions are {0, 0} if there is no such promise or request.
struct Copy {
  Version floor;     // the newest version that the replica has acknowledged or reported
  Version durable;   // likewise, before a flush
  Version excluded;  // it has acknowledged that it lacks the writes after this one
  // It has replied to a query of this round, and has reported this version.
  std::uint64_t fenced_round = 0;
  Version fenced_at;

  // The newest that the owner has sent.
  Version offered;    // write or pull
  Version replaced;   // pull or exclusion: an older copy may become incomplete
  Version committed;  // of a strip

  // Nothing is promised while the last removal or first write, which is of this round, may still take effect.
  std::uint64_t void_round = 0;
  bool is_void = false;
  std::uint64_t since = 0;     // replies to earlier arrivals promise nothing
  bool lost_metadata = false;  // at some time
  bool on_lost_drive = false;  // perhaps, and the object has not been clean since

  [[nodiscard]] bool may_be_incomplete() const { return lost_metadata || floor < replaced; }
  [[nodiscard]] bool is_stored() const { return floor != Version{} || excluded != Version{}; }
  [[nodiscard]] bool is_whole_at(Version version) const {
    return floor == version && offered == version && !may_be_incomplete();
  }
};

// What a node has lost since the cluster was last clean.
struct Losses {
  std::uint64_t writes_through = 0;  // the log index of the last epoch whose writes it may lack
  bool drive = false;
  bool was_clean_alone = false;  // after it had lost the drive
  std::uint64_t started_at = 0;  // the log index of the first epoch of its process
};

// A request as it has reached a replica. One that is repeated arrives several times.
struct Arrival {
  std::uint64_t number = 0;  // from 1
  NodeId from = 0, at = 0;
  Request request;              // without its payload
  Copy before;                  // at that time
  std::vector<Version> floors;  // of a flush: of all objects
};

class Model {
 public:
  explicit Model(Context& context) : context_(context), copies_(context.plan.objects) {}

  Copy& copy(Vid vid, NodeId node) { return copies_[vid - 1][node - 1]; }
  Losses& losses(NodeId node) { return losses_[node - 1]; }
  [[nodiscard]] const Arrival& arrival(std::uint64_t number) const { return arrivals_[number - 1]; }
  // Whether the promises of `arrival.before` still hold.
  bool binds(const Arrival& arrival);

  void on_sent(NodeId to, const Request& request);  // by the owner, for the first time
  const Arrival& on_arrived(NodeId from, NodeId at, const Request& request);
  void on_replied(const Arrival& arrival, const Reply& reply);

  void on_power_loss(NodeId node);
  void on_lost_drive(NodeId node);
  void on_deleted(Vid vid);
  // `alone`: only this node was up; 0: all were.
  void on_clean(NodeId alone);

 private:
  void release(Copy& copy);
  void on_query_reply(const Arrival& arrival, const Reply& reply);
  void on_flushed(const Arrival& arrival);

  Context& context_;
  std::vector<std::array<Copy, max_nodes>> copies_;
  std::array<Losses, max_nodes> losses_;
  std::deque<Arrival> arrivals_;
};

inline bool is_change(const Request& request) { return request.op == Op::write || request.op == Op::zero; }

}  // namespace sd::sim::replicas
