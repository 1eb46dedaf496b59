// Flushes of one disk: every member that holds acknowledged writes which no flush covers yet makes them durable.
//
// A flush waits for the members that are up when it begins, and for those of flushes still under way: what another
// flush has yet to make durable counts too. A member that is down or sidelined is skipped, and flushed when it returns.
// flush_checks.hpp decides whether the others suffice.
#pragma once
#include <optional>
#include <vector>

#include "core/replication/context.hpp"

namespace sd::volume_detail {

class Flushes {
 public:
  explicit Flushes(replication::Context& context) : context_(context) {}

  // True if there is nothing to wait for.
  bool start(std::uint64_t io);
  // The request whose flush has ended with this answer.
  std::optional<std::uint64_t> on_reply(std::uint64_t id, replication::Op& op, NodeId from,
                                        const peer::ObjectReply& reply);
  // A new generation: the others are asked anew. Returns the requests whose flush has ended.
  std::vector<std::uint64_t> on_generation();
  void send(std::uint64_t id, replication::Op& op);
  bool wait_for(NodeId member) const;
  // A flush would have nothing to wait for.
  bool all_synced() const { return ops_.empty() && context_.dirty.empty(); }
  void clear() { ops_.clear(); }

 private:
  bool must_wait_for(NodeId member);
  std::uint64_t end(std::uint64_t id, const replication::Op& op);

  replication::Context& context_;
  std::vector<std::uint64_t> ops_;
  std::vector<NodeId> passed_over_;  // skipped members with writes that no flush covers, ordered
};

}  // namespace sd::volume_detail
