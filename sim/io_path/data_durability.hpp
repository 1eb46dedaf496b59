// Checks durability when a promise is made, not when the power fails: a missing flush shows in every run.
//
// The checker sees every request to a member and every reply. A write is volatile at a member until the member has
// answered a flush of that VDI which arrived after it had acknowledged the write, or until it has acknowledged an FUA
// write. These steps must not rely on a write that is volatile at an acting member:
//
//   step                                   relies on
//   an index entry: a piece is complete    the writes to that piece
//   MoveOn                                 the successor's objects in that range, and their index entries
//   SealVdi                                all writes of the snapshot, and a sealed parent
//   trimming or dropping an object of a    the writes and index entries with which its children first covered the
//   deleted snapshot, ReleaseVdi           blocks that it holds there
//   MarkClean, MarkRangesClean             all writes of earlier epochs, to those ranges
//
// A flush skips members that have stopped. Their volatile writes count against a step until the object has been peered
// again, except for SealVdi and MarkClean, which promise no more than a guest's flush does.
//
// Not checked: whether a member's flush really syncs (the store's tests do that), and copies made by recovery.
#pragma once
#include <functional>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "core/cluster/state.hpp"
#include "core/peer/message.hpp"
#include "core/volume/layer.hpp"

namespace sd::sim {

class DurabilityChecker {
 public:
  // `state`: as the sender knows it.
  void on_sent(const cluster::State& state, NodeId member, const peer::ObjectRequest& request);
  void on_arrived(NodeId member, const peer::ObjectRequest& request);
  void on_reply(NodeId member, const peer::ObjectReply& reply);
  // The member has sent a digest, for which it has flushed the writes of earlier epochs.
  void on_digest(const cluster::State& state, NodeId member);
  void on_stopped(NodeId member);
  void on_proposed(const cluster::State& state, const cluster::CommandBody& command);
  // A guest trims these pieces whole. Their index entry then needs no copy.
  void on_trim(std::uint32_t object, Pieces pieces) { trimmed_[object] |= pieces; }

  const std::string& violation() const { return violation_; }  // the first one; empty if there is none

 private:
  using Exchange = std::tuple<NodeId, Vid, std::uint64_t, std::uint64_t>;  // member, VDI, id, generation
  struct Write {
    Exchange exchange;
    NodeId member = 0;
    Oid oid;
    Version version;
    std::uint32_t offset = 0, length = 0;
    std::uint64_t generation = 0;
    bool of_guest = false;
    std::uint64_t acknowledged = 0;  // by clock_; 0: in flight
    bool member_stopped = false;
    Blocks covers =
        {};  // of the data object, or of the one that the entry is for: blocks that it is the first to cover
    bool fua = false;
  };
  struct Arrival {
    peer::ObjectRequest::Op op{};
    Oid oid;
    std::uint64_t at = 0;
  };
  // Of one erasure-coded write.
  struct Rows {
    std::uint32_t offset = 0, length = 0;
    std::uint32_t sent = 0;  // a bit for each strip
  };
  using Filter = std::function<bool(const Write&)>;

  static bool is_entry(const Write& write, Vid vid, std::uint64_t first, std::uint64_t end);
  void acknowledge(NodeId member, Oid oid, Version up_to);
  void on_entry(const cluster::State& state, const peer::ObjectRequest& request);
  void check_children(const cluster::State& state, Vid hidden, std::uint32_t object, const Blocks& freed,
                      const char* step);
  Blocks note_coverage(const cluster::State& state, const peer::ObjectRequest& request);
  Blocks in_parity_only(Oid oid, Redundancy redundancy);
  void expect_durable(const cluster::State& state, const char* step, const Filter& relied_on);
  void fail(std::string what);

  std::vector<Write> volatile_;
  std::map<Exchange, Arrival> arrivals_;  // of flushes and queries
  std::set<std::tuple<NodeId, Oid, Version>> sent_;
  std::set<std::pair<Oid, Version>> entries_seen_;
  std::map<Oid, Pieces> missing_;                     // by data object: what the last index entry said
  std::map<Oid, Blocks> written_, covered_;           // by data object
  std::map<std::pair<Oid, Version>, Blocks> covers_;  // Write::covers
  std::map<Oid, std::map<Version, Rows>> rows_;
  std::set<Oid> dropped_;
  std::set<std::tuple<Vid, std::uint64_t, std::uint64_t>> moves_;
  std::map<std::uint32_t, Pieces> trimmed_;
  std::uint64_t clock_ = 0;
  std::string violation_;
};

}  // namespace sd::sim
