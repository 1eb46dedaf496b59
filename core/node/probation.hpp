// Decides when a sidelined member returns to the write path (core/cluster/sidelining.hpp).
//
// Every node runs this, and each member on probation has one examiner: the node that reported it, because the fault may
// be in the link between the two, or else the storage node with the lowest id. The examiner keeps the time, so a new
// examiner starts the delays again.
//
// After the delay the member must pass a trial. A round sends the same payload to the member and to a control node,
// which both write and sync it on their drives and send it back. The round is good if the member's link and drives were
// fast, or nearly as fast as the control's. One round runs at the start too, to find out which of the two is slow.
// A member that is needed for redundancy may be slow, as long as it can carry the payload and keep its lease.
#pragma once
#include <map>
#include <optional>
#include <vector>

#include "core/base/log_line.hpp"
#include "core/cluster/state.hpp"
#include "core/peer/outbox.hpp"

namespace sd {

class Probations {
 public:
  Probations(const cluster::State& state, peer::Outbox& outbox, BufferPool& pool, Time lease)
      : state_(state), outbox_(outbox), pool_(pool), lease_(lease) {}

  // While the node is serving. Returns commands to propose; they are repeated until the state shows them.
  std::vector<cluster::CommandBody> tick(Time now, NodeId self, std::vector<LogLine>& log);
  void on_reply(Time now, NodeId from, const peer::TrialReply& reply);

 private:
  struct Timing {
    Time link = 0, drive = 0;
    bool ok = false;
    std::string path = {};
  };
  struct Round {
    std::uint64_t id = 0;
    Time sent = 0;
    NodeId control = 0;  // 0: there is no third node
    std::size_t bytes = 0;
    std::optional<Timing> of_member = {}, of_control = {};
  };
  // What this node has seen of one member. It starts again when the member's standing changes.
  struct Case {
    bool up = false, sidelined = false;
    unsigned strikes = 0;
    Time since = 0;
    Time out_since = never;  // of the write path, up or not
    Time next_round = 0, next_proposal = 0;
    unsigned score = 0;
    bool needed = false;  // for redundancy, as of the log index `judged_at`
    std::uint64_t judged_at = 0;
    std::optional<Round> round = {};
    std::optional<cluster::Sideline> diagnosis = {};
  };

  void observe(Time now, const cluster::Member& member, Case& seen, std::vector<LogLine>& log) const;
  Time delay_end(const cluster::Member& member, const Case& seen) const;
  NodeId examiner_of(const cluster::Member& member) const;
  std::optional<cluster::CommandBody> decision(Time now, const cluster::Member& member, const Case& seen) const;
  void run_trial(Time now, NodeId self, const cluster::Member& member, Case& seen);
  void begin_round(Time now, NodeId self, NodeId member, Case& seen);
  void end_round(Time now, const cluster::Member& member, Case& seen) const;

  const cluster::State& state_;
  peer::Outbox& outbox_;
  BufferPool& pool_;
  const Time lease_;
  std::map<NodeId, Case> cases_;
  std::uint64_t rounds_ = 0;
};

}  // namespace sd
