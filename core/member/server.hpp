// Requests that one or two calls of the store answer: writes, reads, queries, flushes, what a puller asks for, removal.
//
// - A first write of an object is looked into: its owner knows that nothing was ever there, so whatever an earlier
//   generation left is void. Writes and queries that follow wait behind it.
// - A repeated first write does not create a copy again that was lost since: that would hide the loss of later writes.
// - A write of a strip stays pending until its owner says that all members have it for good, or that it never happened.
// - A query may open a new round of its generation: writes and removals of earlier rounds are refused from then on.
// - So may a removal, in `previous`: a delayed first write would create the object again. Only recent removals are
//   remembered, because garbage collection also finds such an object.
#pragma once
#include <deque>
#include <map>
#include <vector>

#include "core/member/context.hpp"

namespace sd::member_detail {

class Server {
 public:
  explicit Server(Context& context) : context_(context) {}

  // Any request but a pull, a repair and `lost`. `copying`: the object is being pulled or repaired.
  void start(NodeId from, Request&& request, bool copying);
  // The store's answer to the job `id`, which is over unless another call of the store was made for it. Returns whether
  // it is over.
  bool on_store(std::uint64_t id, Served& served, StoreDone&& done);
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;
  std::vector<Oid> first_writes() const;  // objects with an accepted write that the store has not seen yet

 private:
  bool refused(const Request& request);
  bool waits_for_first(NodeId from, Request& request);
  void begin(std::uint64_t id, Served& served);
  void write(std::uint64_t id, Served& served);
  void remove_strip(std::uint64_t id, Served& served);
  bool next_strip(std::uint64_t id, Served& served, StoreDone&& done);
  bool on_looked_before_write(std::uint64_t id, Served& served, const StoreDone& done);
  void end_looking(Oid oid);
  bool on_looked_for_puller(std::uint64_t id, Served& served, StoreDone& done);
  void take_block_map(const Request& request, StoreDone& done) const;
  void answer(Served& served, Status status, const StoreDone& done);
  void answer_fetch(const Request& request, const StoreDone& done, Reply& reply) const;

  Context& context_;
  // requests behind a first write that is being looked into
  std::map<Oid, std::vector<std::pair<NodeId, Request>>> looking_;
  Fences fences_;
  Time incomplete_replaced_at_ = 0;
  std::deque<Fences::Fence> removed_;  // by removals
  std::deque<Fences::Fence> begun_;    // by first writes, and not removed since
};

}  // namespace sd::member_detail
