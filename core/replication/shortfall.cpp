#include "core/replication/shortfall.hpp"

#include <algorithm>
#include <bit>
#include <utility>

#include "core/base/sim_probe.hpp"
#include "core/replication/context.hpp"

namespace sd::replication {

bool Shortfall::Backlog::has(Oid oid) const {
  const auto at = words.find(oid.value / 64);
  return at != words.end() && (at->second >> oid.value % 64 & 1) != 0;
}

// In a circle, so that an object whose retries keep failing does not hold up the others. `words` is not empty.
Oid Shortfall::Backlog::take_next() {
  auto at = words.lower_bound(cursor / 64);
  std::uint64_t bits = at == words.end() ? 0 : at->second;
  if (at != words.end() && at->first == cursor / 64) {
    bits &= ~std::uint64_t{0} << cursor % 64;
    if (bits == 0 && ++at != words.end()) bits = at->second;
  }
  if (bits == 0) {
    at = words.begin();
    bits = at->second;
  }
  const Oid oid{at->first * 64 + static_cast<std::uint64_t>(std::countr_zero(bits))};
  cursor = oid.value + 1;
  return oid;
}

void Shortfall::set(Time now, Oid oid, const ActingSet& lacking) {
  const std::uint64_t word = oid.value / 64, bit = std::uint64_t{1} << oid.value % 64;
  for (auto& [replica, backlog] : replicas_)
    if (const auto at = backlog.words.find(word); at != backlog.words.end() && (at->second &= ~bit) == 0)
      backlog.words.erase(at);
  for (const NodeId replica : lacking) {
    const auto [at, first] = replicas_.try_emplace(replica);
    if (first) at->second.ask_at = now + first_pause;
    at->second.words[word] |= bit;
  }
  most_lacking_ = std::max(most_lacking_, lacking.size());
}

void Shortfall::on_generation(Context& context) {
  for (const auto& [replica, backlog] : replicas_) context.ops.erase(backlog.question);
  replicas_.clear();
}

bool Shortfall::contains(Oid oid) const {
  return std::ranges::any_of(replicas_, [&](const auto& each) { return each.second.has(oid); });
}

ObjectRange Shortfall::extent(ObjectRange range) const {
  ObjectRange found;
  for (const auto& [replica, backlog] : replicas_)
    for (const auto bound : {data_from, index_from}) {
      const auto end = backlog.words.upper_bound(bound(range.end).value / 64);
      for (auto at = backlog.words.lower_bound(bound(range.begin).value / 64); at != end; ++at)
        for (std::uint64_t bits = at->second; bits != 0; bits &= bits - 1)
          if (const Oid oid{at->first * 64 + std::countr_zero(bits)}; range.contains(oid))
            found.include(ObjectRange::of(oid));
    }
  return found;
}

void Shortfall::ask(Context& context, NodeId replica, Backlog& backlog) {
  context.ops.erase(backlog.question);
  Op op;
  op.kind = Op::Kind::space;
  op.waiting_for.push_back(replica);
  backlog.question = context.ops.insert(std::move(op));
  backlog.pause = std::min(2 * backlog.pause, longest_pause);
  backlog.ask_at = context.now + backlog.pause;
  context.send(replica, context.make(peer::ObjectRequest::Op::space, backlog.question, Oid::inode(context.vid)));
}

void Shortfall::on_reply(Context& context, NodeId from, const peer::ObjectReply& reply) {
  Backlog& backlog = replicas_.at(from);
  context.ops.erase(std::exchange(backlog.question, 0));
  backlog.has_space = reply.status == Status::ok && reply.generation == context.generation;
}

void Shortfall::end_retries(Time now, Backlog& backlog, const std::function<bool(Oid)>& peering) {
  std::erase_if(backlog.retrying, [&](Oid oid) {
    if (peering(oid)) return false;
    SD_SOMETIMES(!backlog.has(oid), missing_copy_made);
    if (backlog.has(oid))
      backlog.has_space = false;
    else
      backlog.pause = first_pause;
    backlog.ask_at = now + backlog.pause;
    return true;
  });
}

std::vector<Oid> Shortfall::advance(Context& context, const std::function<bool(Oid)>& peering) {
  std::vector<Oid> due;
  for (auto at = replicas_.begin(); at != replicas_.end();) {
    auto& [replica, backlog] = *at;
    end_retries(context.now, backlog, peering);
    if (backlog.words.empty()) {
      context.ops.erase(backlog.question);
      at = replicas_.erase(at);
      continue;
    }
    if (context.state.recovery_off) backlog.has_space = false;
    if (!backlog.has_space && context.now >= backlog.ask_at) ask(context, replica, backlog);
    while (backlog.has_space && backlog.retrying.size() < retries_at_once) {
      const Oid oid = backlog.take_next();
      if (std::ranges::find(backlog.retrying, oid) != backlog.retrying.end()) break;
      backlog.retrying.push_back(oid);
      due.push_back(oid);
    }
    ++at;
  }
  return due;
}

Time Shortfall::next_deadline() const {
  Time next = never;
  for (const auto& [replica, backlog] : replicas_) next = std::min(next, backlog.ask_at);
  return next;
}

}  // namespace sd::replication
