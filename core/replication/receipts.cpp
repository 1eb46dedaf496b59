#include "core/replication/receipts.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/replication/object.hpp"

namespace sd::replication {

namespace {

bool is_unrecorded_change(const Object& object, const Op& op) {
  return (op.kind == Op::Kind::write || op.kind == Op::Kind::zero) && op.origin.gateway != 0 &&
         !object.held.contains(op.origin);
}

bool may_have_receipt(const Object& object, const Op& op) {
  return op.exactly_once && op.attempt != Attempt::first && is_unrecorded_change(object, op);
}

// A gateway drops its requests before it joins again.
bool is_gone(const Context& context, NodeId gateway) { return gateway != context.self && !context.is_up(gateway); }

}  // namespace

void Receipts::inherit(const Context& context, std::span<const Origin> recorded) {
  open_.clear();
  for (const Origin& origin : recorded) on_sent(context, origin);
}

void Receipts::on_sent(const Context& context, const Origin& origin) {
  if (origin.gateway == 0 || context.state.level < retries_level) return;
  ++recorded_;
  if (!context.is_below_watermark(origin)) open_.push_back({origin, recorded_});
}

bool Receipts::any_open(const Context& context) {
  const auto is_open = [&](const Record& record) {
    return !context.is_below_watermark(record.origin) && !is_gone(context, record.origin.gateway);
  };
  open_.erase(open_.begin(), std::ranges::find_if(open_, is_open));
  return !open_.empty();
}

bool Receipts::holds(Context& context, Object& object, const Op& op) {
  if (may_have_receipt(object, op)) {
    if (op_ == 0) look_up(context, object, op.origin.gateway);
    return true;
  }
  const std::uint64_t oldest = any_open(context) ? open_.front().position : recorded_ + 1;
  if (recorded_ + object.preparing.size() + 1 - oldest < context.limits.remembered_writes ||
      !is_unrecorded_change(object, op) || SD_BUG(forget_silently) || SD_BUG(displace_without_receipt))
    return false;
  if (op_ == 0 && !open_.empty()) check_oldest(context, object);
  return true;
}

void Receipts::look_up(Context& context, Object& object, NodeId gateway) {
  gateway_ = gateway;
  numbers_.clear();
  for (const std::uint64_t id : object.waiting)
    if (const Op& op = *context.ops.find(id);
        op.origin.gateway == gateway && numbers_.size() < peer::max_have && may_have_receipt(object, op))
      numbers_.push_back(op.origin.number);
  enter(context, object, Stage::looking_up);
}

// A write in flight can get no receipt. Its acknowledgement pumps the queue again.
void Receipts::check_oldest(Context& context, Object& object) {
  const auto in_flight = static_cast<std::uint64_t>(std::ranges::count_if(
      object.writes, [&](std::uint64_t id) { return context.ops.find(id)->origin.gateway != 0; }));
  gateway_ = open_.front().origin.gateway;
  numbers_.clear();
  for (const Record& record : open_)
    if (record.origin.gateway == gateway_ && record.position + in_flight <= recorded_ &&
        numbers_.size() < peer::max_have)
      numbers_.push_back(record.origin.number);
  if (!numbers_.empty()) enter(context, object, Stage::checking);
}

void Receipts::enter(Context& context, Object& object, Stage stage) {
  SD_SOMETIMES(stage == Stage::issuing, receipt_issued);
  stage_ = stage;
  Op op;
  op.kind = Op::Kind::receipts;
  op.object = &object;
  op.waiting_for = stage == Stage::flushing ? object.acting : ActingSet{gateway_};
  op_ = context.ops.insert(std::move(op));
  send(context, object);
}

void Receipts::send(Context& context, const Object& object) const {
  using Kind = peer::ObjectRequest::Op;
  Op& op = *context.ops.find(op_);
  op.sent = context.now;
  if (stage_ == Stage::flushing) {
    for (const NodeId node : op.waiting_for)
      context.send(node, context.make(Kind::flush, op_, Oid::inode(context.vid)));
    return;
  }
  auto request = context.make(stage_ == Stage::issuing ? Kind::keep_receipts : Kind::show_receipts, op_, object.oid);
  request.have = numbers_;
  context.send(gateway_, std::move(request));
}

void Receipts::repeat(Context& context, Object& object) {
  if (!is_gone(context, gateway_)) return send(context, object);
  cancel(context);
  if (stage_ == Stage::looking_up) finish_retries(context, object, {});
}

std::uint32_t Receipts::bit_of(const Origin& origin) const {
  const auto at = std::ranges::find(numbers_, origin.number);
  return origin.gateway == gateway_ && at != numbers_.end() ? 1u << (at - numbers_.begin()) : 0;
}

void Receipts::on_reply(Context& context, Object& object, NodeId from, const peer::ObjectReply& reply) {
  if (reply.generation != context.generation || reply.status != Status::ok) return;
  ActingSet& waiting_for = context.ops.find(op_)->waiting_for;
  member_set::take(waiting_for, from);
  if (!waiting_for.empty()) return;
  cancel(context);
  if (stage_ == Stage::flushing) return enter(context, object, Stage::issuing);
  if (stage_ == Stage::looking_up) return finish_retries(context, object, reply.receipts);
  const std::uint32_t closed = ~reply.receipts.unanswered | reply.receipts.kept;
  const auto is_closed = [&](const Record& record) { return (bit_of(record.origin) & closed) != 0; };
  open_.erase(std::ranges::remove_if(open_, is_closed).begin(), open_.end());
  if ((closed & 1) == 0 && stage_ != Stage::issuing)
    enter(context, object, stage_ == Stage::checking ? Stage::checking_again : Stage::flushing);
}

// A retry that its gateway has given up may have lost its record without a receipt, so it is not applied.
void Receipts::finish_retries(Context& context, Object& object, const peer::ReceiptFlags& flags) const {
  std::vector<std::pair<std::uint64_t, Status>> finished;
  for (const std::uint64_t id : object.waiting) {
    Op& op = *context.ops.find(id);
    const std::uint32_t bit = may_have_receipt(object, op) ? bit_of(op.origin) : 0;
    if (bit == 0) continue;
    if ((flags.unanswered & bit) == 0)
      finished.emplace_back(id, Status::stale);
    else if ((flags.kept & bit) != 0)
      finished.emplace_back(id, Status::ok);
    else
      op.attempt = Attempt::first;
  }
  for (const auto& [id, status] : finished) erase_id(object.waiting, id);
  for (const auto& [id, status] : finished) context.finish(id, status);
}

}  // namespace sd::replication
