#include "core/member/strip_search.hpp"

#include <algorithm>

namespace sd::member_detail {

namespace {
constexpr Time ask_strips_again_after = milliseconds(500);
constexpr unsigned max_asked_for_strips = 6;  // times, before what cannot be made counts as lost
}  // namespace

std::optional<Damage> StripSearch::advance() {
  if (damages_.empty()) return {};
  Damage& damage = damages_.front();
  if (damage.can_be_found() && !gather_) {
    ask();
    if (!waiting_for_.empty()) return {};
  }
  std::optional<Damage> found = std::move(damage);
  clear_chunk();
  damages_.pop_front();
  return found;
}

void StripSearch::ask() {
  ++asked_;
  asked_at_ = context_.now;
  gather_.emplace(code_, request_.redundancy, request_.strip);
  waiting_for_.clear();
  for (const NodeId helper : request_.helpers) {
    if (helper == context_.self) continue;
    waiting_for_.push_back(helper);
    context_.out->requests.emplace_back(helper, fetch());
  }
}

bool StripSearch::asked_for(NodeId from, const Reply& reply) const {
  return std::ranges::find(waiting_for_, from) != waiting_for_.end() &&
         reply.offset / limits::chunk_size == damages_.front().chunk;
}

// Whatever can be made of what is here so far.
void StripSearch::take() {
  Damage& damage = damages_.front();
  const std::uint16_t missing = gather_->missing();
  for (std::uint32_t i = 0; i < blocks_per_chunk; ++i)
    if ((damage.wanted >> i & 1) != 0 && (missing >> i & 1) == 0)
      take_block(damage, i, gather_->make(i, context_.pool));
}

bool StripSearch::on_reply(NodeId from, const Reply& reply) {
  std::erase(waiting_for_, from);
  const bool has_chunk = reply.status == Status::ok || reply.status == Status::damaged;
  if (has_chunk && gather_->add(reply)) take();
  const Damage& damage = damages_.front();
  if (!damage.can_be_found()) return true;
  // What could be made and does not match met a write in mid-way: it is asked for again, a little later.
  return waiting_for_.empty() && (damage.wanted & ~gather_->missing()) == 0;
}

// An answer that is late may be lost, and those that came may not belong together.
bool StripSearch::repeat() {
  if (!gather_ || context_.now - asked_at_ < ask_strips_again_after) return true;
  if (asked_ >= max_asked_for_strips) return false;
  ask();
  return true;
}

void StripSearch::clear_chunk() {
  gather_.reset();
  waiting_for_.clear();
  asked_ = 0;
}

void StripSearch::clear() {
  Search::clear();
  clear_chunk();
}

}  // namespace sd::member_detail
