#include "core/replication/room.hpp"

#include "core/base/limits.hpp"
#include "core/base/sim_bug.hpp"
#include "core/replication/object.hpp"

namespace sd::replication {

using member_set::contains;

namespace {

bool all_set(const std::string& blocks, std::uint32_t offset, std::uint32_t length) {
  for (std::uint32_t block = offset / limits::block_size; block * limits::block_size < offset + length; ++block)
    if (block / 8 >= blocks.size() || (blocks[block / 8] >> block % 8 & 1) == 0) return false;
  return true;
}

}  // namespace

Room::Verdict Room::judge(Context& context, Object& object, const Op& op) {
  if (question_ != 0) return Verdict::wait;
  if (op.kind == Op::Kind::zero) blocks_.clear();
  if (op.uses_reserve && !SD_BUG(move_without_reserve)) return judge_move(context, object, op);
  if (op.kind != Op::Kind::write || op.trims || context.full.empty()) return Verdict::go;
  for (const NodeId member : object.acting) {
    if (!contains(context.full, member) || holds(object, member, op)) continue;
    // Only an answer that is newer than the write refuses it: space may have come back.
    if (op.asked_for_room && blocks_.contains(member)) return Verdict::refuse;
    ask(context, object, false);
    return Verdict::wait;
  }
  return Verdict::go;
}

Room::Verdict Room::judge_move(Context& context, Object& object, const Op& write) {
  if (context.shortfall.contains(object.oid)) return Verdict::refuse;  // the data would lose a replica
  if (write.asked_for_room && has_reserve_) return *has_reserve_ ? Verdict::go : Verdict::refuse;
  has_reserve_ = true;
  ask(context, object, true);
  return Verdict::wait;
}

bool Room::holds(const Object& object, NodeId member, const Op& write) const {
  const auto known = blocks_.find(member);
  if (known == blocks_.end()) return false;
  if (!object.redundancy.coded()) return all_set(known->second, write.offset, write.length);
  const std::uint8_t strip = object.strip_of(member);
  const bool parity = strip > object.redundancy.data;
  for (const ec::StripRange& range : ec::Geometry(object.redundancy).ranges(write.offset, write.length))
    if ((parity || range.strip == strip) && !all_set(known->second, range.offset, range.length)) return false;
  return true;
}

void Room::ask(Context& context, Object& object, bool for_reserve) {
  for (const std::uint64_t id : object.waiting)
    if (Op& op = *context.ops.find(id); op.uses_reserve == for_reserve) op.asked_for_room = true;
  Op question;
  question.kind = Op::Kind::room;
  question.uses_reserve = for_reserve;
  question.object = &object;
  for (const NodeId member : object.acting)
    if (for_reserve || contains(context.full, member)) question.waiting_for.push_back(member);
  question_ = context.ops.insert(std::move(question));
  repeat(context, *context.ops.find(question_));
}

void Room::repeat(Context& context, Op& question) const {
  const Object& object = *question.object;
  question.sent = context.now;
  for (const NodeId member : question.waiting_for) {
    peer::ObjectRequest request = context.make(peer::ObjectRequest::Op::read, question_, object.oid);
    if (question.uses_reserve) {
      request.op = peer::ObjectRequest::Op::space;
      request.trims = true;
    } else {
      request.blocks = true;
      if (object.redundancy.coded()) request.strip = object.strip_of(member);
    }
    context.send(member, std::move(request));
  }
}

bool Room::on_reply(Context& context, Op& question, NodeId from, const peer::ObjectReply& reply) {
  if (reply.generation != context.generation) return false;
  const bool told = reply.status == Status::ok && total_size(reply.payload) == limits::blocks_per_object / 8;
  if (!question.uses_reserve)
    blocks_[from] = told ? std::string(joined(reply.payload, context.pool).text()) : std::string();
  else if (reply.status != Status::ok)
    has_reserve_ = false;
  member_set::take(question.waiting_for, from);
  if (!question.waiting_for.empty()) return false;
  context.ops.erase(std::exchange(question_, 0));
  return true;
}

void Room::forget(Context& context) {
  context.ops.erase(question_);
  *this = {};
}

}  // namespace sd::replication
