#include "core/drives/remote_store.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::disks {

namespace {
void refuse(std::uint64_t ticket, Status status, StoreEffects& effects) {
  StoreDone& done = effects.done.emplace_back();
  done.ticket = ticket;
  done.status = status;
}
}  // namespace

void RemoteStore::order(auto&& what) { orders_.push_back({loop_, open_.options.disk, std::move(what)}); }

void RemoteStore::open(Time, StoreEffects&) { order(LoopOrder::Open(open_)); }

void RemoteStore::call(Time, StoreCall&& call, StoreEffects& effects) {
  if (!ready()) return refuse(call.ticket, failed() ? Status::io_error : Status::unavailable, effects);
  if (calls_.size() >= open_.options.max_queued_ops) return refuse(call.ticket, Status::busy, effects);
  const bool may_create = call.changes() && call.kind != StoreCall::Kind::remove && !SD_BUG(stale_store_view);
  if (may_create) ++known_[call.key].creating;
  call.ticket = calls_.insert({call.ticket, call.key, may_create});
  order(LoopOrder::Call{std::move(call), view_.opened});
}

void RemoteStore::give_up_sync(ObjectKey key) {
  if (!failed()) order(LoopOrder::GiveUpSync{key});
}

void RemoteStore::set_space(std::uint64_t free_bytes, std::uint64_t total_bytes, std::uint64_t free_inodes) {
  view_.space_left = free_bytes - std::min(free_bytes, view_.stats.dirty_bytes);
  if (view_.stats.total_bytes > 0) view_.space_left = std::min(view_.space_left, view_.stats.free_bytes);
  if (!failed()) order(LoopOrder::Space{free_bytes, total_bytes, free_inodes});
}

void RemoteStore::grow(std::uint64_t extent_bytes, bool may_move_log) {
  if (!failed()) order(LoopOrder::Grow{extent_bytes, may_move_log});
}

void RemoteStore::start_census(Time, StoreEffects&) {
  if (ready() && view_.stats.uncounted > 0) order(LoopOrder::StartCensus{});
}

void RemoteStore::accept_loss(Time, StoreEffects&) {
  if (!failed() && std::exchange(view_.stats.halted, false)) order(LoopOrder::AcceptLoss{});
}

void RemoteStore::give_up(Time, std::string why, StoreEffects& effects) {
  if (failed()) return;
  if (why != Store::not_needed)
    effects.notices.push_back(open_.options.notice_prefix + "the local store has failed: " + why);
  close(effects);
}

void RemoteStore::close(StoreEffects& effects) {
  view_.ready = false;
  view_.failed = true;
  calls_.each([&](std::uint64_t, const UnderWay& call) { refuse(call.ticket, Status::io_error, effects); });
  calls_ = {};
  order(LoopOrder::Close{});
}

// --- Reports

void RemoteStore::on_report(LoopReport&& report, StoreEffects& effects) {
  if (failed()) return;
  if (auto* answer = std::get_if<LoopReport::Answer>(&report.what)) {
    on_answer(std::move(*answer), effects);
  } else if (const auto* view = std::get_if<StoreView>(&report.what)) {
    view_ = *view;
    if (failed()) close(effects);
  } else if (const auto* keys = std::get_if<LoopReport::Contents>(&report.what)) {
    on_contents(*keys);
  } else if (const auto* objects = std::get_if<LoopReport::Allocations>(&report.what)) {
    for (const auto& [key, allocation] : *objects)
      if (const auto at = known_.find(key); at != known_.end()) at->second.allocation = allocation;
  } else if (const auto* gone = std::get_if<LoopReport::Gone>(&report.what)) {
    if (const auto at = known_.find(*gone); at != known_.end() && at->second.creating == 0) known_.erase(at);
  } else {
    effects.notices.push_back(std::get<LoopReport::Notice>(std::move(report.what)));
  }
}

void RemoteStore::on_answer(LoopReport::Answer&& answer, StoreEffects& effects) {
  const auto call = calls_.take(answer.done.ticket);
  SD_ASSERT(call, "a store loop answers each call once");
  const auto at = answer.stored == true ? known_.try_emplace(call->key).first : known_.find(call->key);
  if (at != known_.end()) {
    Known& known = at->second;
    known.creating -= call->may_create;
    known.stored = answer.stored.value_or(true);
    known.allocation = answer.allocation;
    if (!known.stored && known.creating == 0) known_.erase(at);
  }
  answer.done.ticket = call->ticket;
  effects.done.push_back(std::move(answer.done));
}

void RemoteStore::on_contents(const LoopReport::Contents& keys) {
  std::erase_if(known_, [](const auto& each) { return each.second.creating == 0; });
  for (const ObjectKey key : keys) known_[key].stored = true;
}

// --- What is known

std::vector<Oid> RemoteStore::objects_from(Oid from, std::size_t most) const {
  std::vector<Oid> objects;
  for (auto at = known_.lower_bound({from, 0});
       at != known_.end() && objects.size() < most && at->first.oid.is_local() == from.is_local(); ++at)
    if (objects.empty() || objects.back() != at->first.oid) objects.push_back(at->first.oid);
  return objects;
}

std::vector<std::uint8_t> RemoteStore::strips(Oid oid) const {
  std::vector<std::uint8_t> strips;
  for (auto at = known_.lower_bound({oid, 0}); at != known_.end() && at->first.oid == oid; ++at)
    strips.push_back(at->first.strip);
  return strips;
}

bool RemoteStore::holds(Oid oid) const {
  const auto at = known_.lower_bound({oid, 0});
  return at != known_.end() && at->first.oid == oid;
}

AllocationPage RemoteStore::allocations(Oid from, Oid until, std::size_t most) const {
  return allocation_page(known_, from, until, most, [](const Known& known) { return known.allocation; });
}

// To whoever waits for the store to be quiet, a call on its way is as an operation of the disk.
StoreStats RemoteStore::stats() const {
  StoreStats stats = view_.stats;
  stats.disk_in_flight += static_cast<std::uint32_t>(calls_.size());
  return stats;
}

}  // namespace sd::disks
