#include "core/gateway/trim_order.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd {

namespace {
constexpr Time trims_query_interval = milliseconds(200);
// Of one gateway. They pile up only while a slow request holds its watermark back.
constexpr std::ptrdiff_t trims_before_query = 2 * peer::TrimsReply::max_trims, max_listed_trims = 1024;
}  // namespace

TrimOrder::TrimOrder(const cluster::State& state, const cluster::Vdi& vdi)
    : vid_(vdi.vid), known_as_(vdi.known_as), owner_since_(vdi.owner_since), seen_(state.applied) {
  for (const auto& [id, member] : state.members)
    if (member.up && !SD_BUG(forget_earlier_trims)) unheard_.push_back(id);
}

// A gateway drops its requests before it joins again.
bool TrimOrder::on_state(const cluster::State& state) {
  seen_ = state.applied;
  std::erase_if(unheard_, [&](NodeId id) { return !state.is_up(id); });
  std::erase_if(trims_, [&](const Trim& trim) { return trim.running == 0 && !state.is_up(trim.gateway); });
  for (auto at = sessions_.begin(); at != sessions_.end();)
    at = state.member(at->first) ? std::next(at) : sessions_.erase(at);
  const cluster::Vdi* vdi = state.disk(vid_, known_as_);
  return vdi && vdi->owner_since == owner_since_;
}

TrimOrder::Verdict TrimOrder::judge(Time now, const IoRequest& change, bool retried, Queries& queries) {
  if (!trims_.empty()) forget_below(change.origin.gateway, change.watermark);
  for (const NodeId gateway : unheard_) ask(now, gateway, queries);
  if (change.is_trim()) return judge_trim(now, change, retried, queries);
  bool waits = !unheard_.empty();
  for (const Trim& trim : trims_) {
    if (!change.overlaps(trim.range.begin, trim.range.end) || SD_BUG(write_over_open_trim)) continue;
    if (trim.running == 0) ask(now, trim.gateway, queries);
    waits = true;
  }
  return waits ? Verdict::wait : Verdict::start;
}

TrimOrder::Verdict TrimOrder::judge_trim(Time now, const IoRequest& trim, bool retried, Queries& queries) {
  const Origin& origin = trim.origin;
  if (find(origin)) return Verdict::start;
  const std::uint64_t end = trim.offset + trim.length;
  const auto includes_it = [&](const Trim& each) {
    return each.gateway == origin.gateway && each.range.begin <= trim.offset && end <= each.range.end;
  };
  if (retried && origin.number < sessions_[origin.gateway].listed_below && std::ranges::none_of(trims_, includes_it))
    return Verdict::refuse;
  const auto listed = std::ranges::count(trims_, origin.gateway, &Trim::gateway);
  if (listed >= trims_before_query) ask(now, origin.gateway, queries);
  if (listed >= max_listed_trims || (retried && std::ranges::count(unheard_, origin.gateway) != 0))
    return Verdict::wait;
  trims_.push_back({origin.gateway, {origin.number, trim.offset, end}});
  return Verdict::start;
}

void TrimOrder::set_running(const Origin& trim, bool running) {
  Trim* listed = find(trim);
  if (!listed) return;
  if (running) {
    ++listed->running;
  } else if (listed->running > 0) {
    --listed->running;
    Session& session = sessions_[trim.gateway];
    session.outdated = true;
    if (session.query == 0) session.ask_at = 0;
  }
}

void TrimOrder::on_reply(NodeId from, const peer::TrimsReply& reply) {
  const auto at = sessions_.find(from);
  if (at == sessions_.end() || reply.id == 0 || at->second.query != reply.id) return;
  at->second.query = 0;
  if (at->second.outdated) at->second.ask_at = 0;
  std::erase(unheard_, from);
  forget_below(from, reply.next_number);
  for (const peer::TrimsReply::Trim& range : reply.trims) {
    if (range.number >= reply.next_number) continue;
    if (Trim* running = find({from, range.number}))
      running->range = range;
    else
      trims_.push_back({from, range});
  }
}

void TrimOrder::ask(Time now, NodeId gateway, Queries& queries) {
  Session& session = sessions_[gateway];
  if (now < session.ask_at) return;
  session.ask_at = now + trims_query_interval;
  if (session.query == 0) {
    session.query = queries.next_id++;
    session.outdated = false;
  }
  queries.to_send.emplace_back(gateway, session.query);
}

void TrimOrder::forget_below(NodeId gateway, std::uint64_t number) {
  std::uint64_t& listed_below = sessions_[gateway].listed_below;
  listed_below = std::max(listed_below, number);
  std::erase_if(trims_, [&](const Trim& trim) {
    return trim.gateway == gateway && trim.range.number < number && trim.running == 0;
  });
}

TrimOrder::Trim* TrimOrder::find(const Origin& origin) {
  const auto at = std::ranges::find_if(
      trims_, [&](const Trim& trim) { return trim.gateway == origin.gateway && trim.range.number == origin.number; });
  return at == trims_.end() ? nullptr : &*at;
}

}  // namespace sd
