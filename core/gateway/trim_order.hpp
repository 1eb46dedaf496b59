// Makes the retry of a trim harmless (docs/design/retries.md). A trim of shared data takes effect in the index, where
// it leaves no record. So the owner starts no write while an overlapping trim can still be retried.
#pragma once
#include <boost/container/flat_map.hpp>
#include <vector>

#include "core/cluster/state.hpp"
#include "core/peer/message.hpp"
#include "core/volume/io.hpp"

namespace sd {

// Of one VDI, while this node owns it without a break.
class TrimOrder {
 public:
  enum class Verdict : std::uint8_t { start, wait, refuse };
  struct Queries {
    std::uint64_t& next_id;
    std::vector<std::pair<NodeId, std::uint64_t>> to_send{};  // gateway and id
  };

  // Any member that is up may have sent a trim to an earlier owner.
  TrimOrder(const cluster::State& state, const cluster::Vdi& vdi);
  // False if the VDI is gone or has changed its owner. A quiet order needs only the last state before it is used.
  bool on_state(const cluster::State& state);
  bool has_seen(const cluster::State& state) const { return seen_ == state.applied; }
  bool is_quiet() const { return unheard_.empty() && trims_.empty(); }

  // Of a write or trim. A trim that may start holds back later writes from now on.
  Verdict judge(Time now, const IoRequest& change, bool retried, Queries& queries);
  // Directly after judge(), and when the volume has finished the trim.
  void set_running(const Origin& trim, bool running);
  void on_reply(NodeId from, const peer::TrimsReply& reply);

 private:
  struct Trim {
    NodeId gateway = 0;
    peer::TrimsReply::Trim range;
    unsigned running = 0;
  };
  struct Session {
    std::uint64_t listed_below = 0;  // a trim with a lower number is in `trims_`, or will not be retried
    std::uint64_t query = 0;         // in flight
    Time ask_at = 0;
    bool outdated = false;  // a trim has ended since that query was first sent
  };

  Verdict judge_trim(Time now, const IoRequest& trim, bool retried, Queries& queries);
  void ask(Time now, NodeId gateway, Queries& queries);
  void forget_below(NodeId gateway, std::uint64_t number);
  Trim* find(const Origin& origin);

  Vid vid_;
  std::uint64_t known_as_, owner_since_, seen_;
  std::vector<NodeId> unheard_;
  std::vector<Trim> trims_;
  boost::container::flat_map<NodeId, Session> sessions_;
};

}  // namespace sd
