#include "core/volume/flushes.hpp"

#include <algorithm>
#include <utility>

#include "core/base/sim_bug.hpp"

namespace sd::volume_detail {

using member_set::add_sorted;
using member_set::take;
using replication::Op;

bool Flushes::must_wait_for(NodeId member) {
  if (context_.takes_writes(member)) return true;
  const auto knows = [&](const auto& period) { return period.incarnation(member) != 0; };
  if (std::ranges::any_of(context_.placement.periods(), knows)) add_sorted(passed_over_, member);
  return false;
}

bool Flushes::start(std::uint64_t io) {
  Op op;
  op.kind = Op::Kind::flush;
  op.cause.io = io;
  op.sent = context_.now;
  for (const std::uint64_t other : ops_)
    for (const NodeId member : context_.ops.find(other)->waiting_for) add_sorted(context_.dirty, member);
  for (const NodeId member : context_.dirty) {
    if (SD_BUG(flush_one_member) && member != context_.self) continue;
    if (must_wait_for(member)) op.waiting_for.push_back(member);
  }
  // What is acknowledged from now on makes its members dirty anew.
  context_.dirty.clear();
  if (op.waiting_for.empty()) return true;
  const std::uint64_t id = context_.ops.insert(std::move(op));
  ops_.push_back(id);
  send(id, *context_.ops.find(id));
  return false;
}

void Flushes::send(std::uint64_t id, Op& op) {
  op.sent = context_.now;
  for (const NodeId member : op.waiting_for)
    context_.send(member, context_.make(peer::ObjectRequest::Op::flush, id, Oid::inode(context_.vid)));
}

bool Flushes::wait_for(NodeId member) const {
  return std::ranges::any_of(
      ops_, [&](std::uint64_t id) { return member_set::contains(context_.ops.find(id)->waiting_for, member); });
}

std::uint64_t Flushes::end(std::uint64_t id, const Op& op) {
  const std::uint64_t io = op.cause.io;
  std::erase(ops_, id);
  context_.ops.erase(id);
  return io;
}

std::optional<std::uint64_t> Flushes::on_reply(std::uint64_t id, Op& op, NodeId from, const peer::ObjectReply& reply) {
  if (reply.status != Status::ok || reply.generation != context_.generation) return {};  // asked again
  take(op.waiting_for, from);
  if (!op.waiting_for.empty()) return {};
  return end(id, op);
}

std::vector<std::uint64_t> Flushes::on_generation() {
  std::vector<NodeId> returned = std::exchange(passed_over_, {});
  std::erase_if(returned, [&](NodeId member) { return !must_wait_for(member); });
  for (const NodeId member : returned) add_sorted(context_.dirty, member);
  std::vector<std::uint64_t> ended;
  for (const std::uint64_t id : std::vector(ops_)) {
    Op& op = *context_.ops.find(id);
    for (const NodeId member : returned)
      if (!member_set::contains(op.waiting_for, member)) op.waiting_for.push_back(member);
    const auto gone = [&](NodeId member) { return !must_wait_for(member); };
    op.waiting_for.erase(std::remove_if(op.waiting_for.begin(), op.waiting_for.end(), gone), op.waiting_for.end());
    if (op.waiting_for.empty())
      ended.push_back(end(id, op));
    else
      send(id, op);
  }
  return ended;
}

}  // namespace sd::volume_detail
