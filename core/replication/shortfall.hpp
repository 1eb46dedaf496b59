// The objects of one VDI that lack a copy because a replica has no space, and the schedule for retrying them.
//
// The recovery scan passes over these objects, and the VDI is not recovered while there is one. Retrying an object
// means peering it, which delays its requests. So the owner first asks the replica whether it has space again: one
// small request for each replica, at growing intervals. Then it retries a few objects at a time until one fails.
//
// The table takes one bit for each object and replica, and lives for one generation.
#pragma once
#include <functional>
#include <map>
#include <vector>

#include "core/base/object_range.hpp"
#include "core/base/time.hpp"
#include "core/peer/message.hpp"
#include "core/ring/ring.hpp"

namespace sd::replication {

struct Context;

class Shortfall {
 public:
  // Exactly these replicas lack the object; none, if it is redundant or gone.
  void set(Time now, Oid oid, const ActingSet& lacking);
  void on_generation(Context& context);

  bool empty() const { return replicas_.empty(); }
  bool contains(Oid oid) const;
  ObjectRange extent(ObjectRange range) const;  // includes all that it has of the range
  // The most replicas that any object has lacked, in any generation.
  std::size_t most_lacking() const { return most_lacking_; }

  // Sends the questions that are due, and returns the objects to peer now. `peering`: an attempt is in flight.
  std::vector<Oid> advance(Context& context, const std::function<bool(Oid)>& peering);
  // The reply to an operation of kind `space`.
  void on_reply(Context& context, NodeId from, const peer::ObjectReply& reply);
  Time next_deadline() const;

 private:
  static constexpr Time first_pause = seconds(1), longest_pause = seconds(8);
  static constexpr std::size_t retries_at_once = 2;

  struct Backlog {
    std::map<std::uint64_t, std::uint64_t> words;  // by oid / 64, a bit for each object; no word is 0
    std::uint64_t cursor = 0;                      // the oid from which the next retry is looked for
    std::vector<Oid> retrying;
    bool has_space = false;  // it said so, and no retry has failed since
    Time ask_at = 0, pause = first_pause;
    std::uint64_t question = 0;  // the operation; 0: none

    bool has(Oid oid) const;
    Oid take_next();
  };
  static void ask(Context& context, NodeId replica, Backlog& backlog);
  static void end_retries(Time now, Backlog& backlog, const std::function<bool(Oid)>& peering);

  std::map<NodeId, Backlog> replicas_;
  std::size_t most_lacking_ = 0;
};

}  // namespace sd::replication
