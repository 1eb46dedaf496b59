#include "core/volume/inventory.hpp"

namespace sd::volume_detail {

Inventory::Inventory(replication::Context& context, std::uint32_t first) : context_(context), first_(first) {
  replication::Op op;
  op.kind = replication::Op::Kind::inventory;
  for (const auto& member : context.placement.current().record.members)
    if (member.up) op.waiting_for.push_back(member.id);
  op_ = context.ops.insert(std::move(op));
  ask();
}

void Inventory::ask() {
  replication::Op& op = *context_.ops.find(op_);
  op.sent = context_.now;
  for (const NodeId member : op.waiting_for) {
    auto request = context_.make(peer::ObjectRequest::Op::query, op_, Oid::data(context_.vid, first_));
    request.blocks = true;
    context_.send(member, std::move(request));
  }
}

void Inventory::on_reply(NodeId from, const peer::ObjectReply& reply) {
  if (reply.generation != context_.generation) return;
  if (reply.status == Status::ok && total_size(reply.payload) == peer::inventory_objects / 8)
    for (const Slice& slice : reply.payload) bits_[from] += slice.text();
  ActingSet& waiting_for = context_.ops.find(op_)->waiting_for;
  member_set::take(waiting_for, from);
  if (waiting_for.empty()) context_.ops.erase(std::exchange(op_, 0));
}

bool Inventory::all_have(const ActingSet& members, std::uint32_t index) const {
  const std::uint32_t bit = index - first_;
  return std::ranges::all_of(members, [&](NodeId member) {
    const auto at = bits_.find(member);
    return at != bits_.end() && (at->second[bit / 8] >> bit % 8 & 1) != 0;
  });
}

}  // namespace sd::volume_detail
