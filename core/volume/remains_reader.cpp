#include "core/volume/remains_reader.hpp"

#include <algorithm>
#include <bit>
#include <utility>

#include "core/base/random.hpp"

namespace sd::volume_detail {

RemainsReader::RemainsReader(replication::Context& context, std::uint64_t asker, Oid oid, LossNote note,
                             ActingSet nodes)
    : context_(context), asker_(asker), oid_(oid), note_(std::move(note)), nodes_(std::move(nodes)) {
  ask(nodes_);
}

void RemainsReader::ask(ActingSet nodes) {
  context_.ops.erase(op_);
  replication::Op op;
  op.kind = replication::Op::Kind::remains;
  op.cause.io = asker_;
  op.waiting_for = std::move(nodes);
  op_ = context_.ops.insert(std::move(op));
  repeat();
}

Remains* RemainsReader::current_of(NodeId node) {
  std::size_t lane = 0;
  for (Remains& each : remains_)
    if (each.node == node && lane++ == lane_) return &each;
  return nullptr;
}

void RemainsReader::repeat() {
  using RequestOp = peer::ObjectRequest::Op;
  replication::Op& op = *context_.ops.find(op_);
  op.sent = context_.now;
  for (const NodeId node : op.waiting_for) {
    peer::ObjectRequest request = context_.make(RequestOp::query, op_, oid_.remains());
    if (step_ == Step::setting_aside) {
      request = context_.make(RequestOp::set_aside, op_, oid_);
      request.note = note_.encode();
      request.removes = true;
    } else if (step_ == Step::querying) {
      request.strip = next_strips_.contains(node) ? next_strips_.at(node) : 0;
    } else {
      const Remains& remains = *current_of(node);
      request.op = step_ == Step::listing ? RequestOp::fetch_info : RequestOp::fetch;
      request.strip = remains.stored_as;
      request.version = remains.version;
      request.offset = chunk_ * limits::chunk_size;
      request.length = limits::chunk_size;
    }
    context_.send(node, std::move(request));
  }
}

bool RemainsReader::on_reply(NodeId from, const peer::ObjectReply& reply) {
  if (reply.generation != context_.generation || reply.status == Status::busy) return false;  // retried
  if (!take(from, reply)) {
    failed_ = true;
    next_strips_.erase(from);
    std::erase_if(remains_, [&](const Remains& each) { return each.node == from; });
  }
  ActingSet& waiting_for = context_.ops.find(op_)->waiting_for;
  member_set::take(waiting_for, from);
  return waiting_for.empty() && next_step();
}

bool RemainsReader::take(NodeId from, const peer::ObjectReply& reply) {
  if (reply.status != Status::ok && (step_ != Step::fetching || reply.status != Status::damaged)) return false;
  if (step_ == Step::setting_aside) return true;
  if (step_ == Step::querying) {
    const Redundancy redundancy = context_.redundancy(oid_);
    const auto strip = static_cast<std::uint8_t>(reply.strip % ObjectKey::strips_per_version);
    const bool fits = redundancy.coded() ? strip >= 1 && strip <= redundancy.size() : strip == 0;
    if (!reply.exists || reply.strip < next_strips_[from] || reply.strip == UINT8_MAX) {
      next_strips_.erase(from);
      return true;
    }
    next_strips_[from] = reply.strip + 1;
    if (!reply.incomplete && fits && reply.version >= note_.base)
      remains_.push_back({from, strip, reply.version, reply.base, RemainsNote::decode(reply.note), {}, reply.strip});
    return true;
  }
  Remains& remains = *current_of(from);
  if (step_ == Step::listing) {
    for (std::uint64_t left = reply.chunks; left != 0; left &= left - 1)
      remains.chunks[static_cast<std::uint32_t>(std::countr_zero(left))];
    return true;
  }
  const auto allocated = static_cast<std::uint16_t>(reply.chunks);
  Remains::Chunk& chunk =
      remains.chunks[chunk_] = {reply.base, allocated, reply.damaged, joined(reply.payload, context_.pool)};
  return chunk.data.size() ==
         std::size_t{limits::block_size} * static_cast<unsigned>(std::popcount(allocated & ~unsigned{reply.damaged}));
}

// True: there is none.
bool RemainsReader::next_step() {
  if (step_ == Step::setting_aside) {
    step_ = Step::querying;
    ask(nodes_);
    return false;
  }
  if (step_ == Step::querying && !next_strips_.empty()) {
    ActingSet nodes;
    for (const auto& [node, strip] : next_strips_) nodes.push_back(node);
    ask(std::move(nodes));
    return false;
  }
  if (step_ == Step::querying) {
    for (const Remains& each : remains_)
      hash_ +=
          Random(each.version.generation ^ Random(each.version.sequence << 8 | each.strip).next() ^ each.note.holder)
              .next();
    if (hash_ == note_.filled_from) remains_.clear();
    std::ranges::stable_sort(remains_, {}, &Remains::node);
    step_ = Step::listing;
    return !ask_lane();
  }
  chunk_ = step_ == Step::fetching ? chunk_ + 1 : 0;
  for (step_ = Step::fetching; chunk_ < limits::chunks_per_object; ++chunk_)
    if (ask_lane()) return false;
  ++lane_;
  chunk_ = 0;
  step_ = Step::listing;
  return !ask_lane();
}

// False: no node has anything for this step.
bool RemainsReader::ask_lane() {
  ActingSet nodes;
  for (const NodeId node : nodes_)
    if (const Remains* each = current_of(node); each && (step_ == Step::listing || each->chunks.contains(chunk_)))
      nodes.push_back(node);
  if (nodes.empty()) return false;
  ask(std::move(nodes));
  return true;
}

}  // namespace sd::volume_detail
