#include "core/drives/store_loop.hpp"

#include <algorithm>

#include "core/base/assert.hpp"

namespace sd {

namespace {
constexpr Time direct_report_delay = milliseconds(10);
}  // namespace

void StoreLoop::on_order(Time now, LoopOrder&& order, Effects& out) {
  if (const auto* open = std::get_if<LoopOrder::Open>(&order.what))
    disks_.try_emplace(order.disk, *open, pool_).first->second.store.open(now, effects_);
  const auto at = disks_.find(order.disk);
  SD_ASSERT(at != disks_.end(), "orders are for a store that is open");
  Disk& disk = at->second;
  if (auto* asked = std::get_if<LoopOrder::Call>(&order.what)) {
    call(now, disk, std::move(*asked));
  } else if (const auto* sync = std::get_if<LoopOrder::GiveUpSync>(&order.what)) {
    if (disk.store.ready()) disk.store.give_up_sync(sync->key);
  } else if (const auto* space = std::get_if<LoopOrder::Space>(&order.what)) {
    disk.store.set_space(space->free, space->total, space->inodes);
    disk.news = true;
  } else if (const auto* grow = std::get_if<LoopOrder::Grow>(&order.what)) {
    disk.store.grow(grow->extent_bytes, grow->may_move_log);
  } else if (std::holds_alternative<LoopOrder::StartCensus>(order.what)) {
    disk.store.start_census(now, effects_);
  } else if (std::holds_alternative<LoopOrder::AcceptLoss>(order.what)) {
    disk.store.accept_loss(now, effects_);
  } else if (std::holds_alternative<LoopOrder::Close>(order.what)) {
    disk.calls.each([&](std::uint64_t, const Call& each) {
      if (!each.direct) return;
      out.direct.emplace_back().ticket = each.ticket;
      out.direct.back().status = Status::io_error;
    });
    disks_.erase(at);
    return;
  }
  collect(disk, out);
}

void StoreLoop::call(Time now, Disk& disk, LoopOrder::Call&& order) {
  order.call.ticket = disk.calls.insert({order.call.ticket, order.call.key});
  if (order.opened == disk.told.opened) return disk.store.call(now, std::move(order.call), effects_);
  // Calls before it may have been lost.
  StoreDone& refused = effects_.done.emplace_back();
  refused.ticket = order.call.ticket;
  refused.status = Status::unavailable;
}

bool StoreLoop::holds(std::uint8_t disk, ObjectKey key) const {
  const auto at = disks_.find(disk);
  return at != disks_.end() && at->second.store.ready() && at->second.store.holds_strip(key);
}

void StoreLoop::call_directly(Time now, std::uint8_t number, StoreCall&& call, Effects& out) {
  Disk& disk = disks_.at(number);
  disk.report_at = std::min(disk.report_at, now + direct_report_delay);
  call.ticket = disk.calls.insert({call.ticket, call.key, true, call.changes()});
  disk.store.call(now, std::move(call), effects_);
  collect(disk, out);
}

void StoreLoop::on_disk(Time now, DiskDone&& done, Effects& out) {
  const auto at = disks_.find(done.disk);
  if (at == disks_.end()) return;  // it was closed
  Disk& disk = at->second;
  disk.store.on_disk(now, std::move(done), effects_);
  collect(disk, out);
  // Work in the background wakes the node only when it is over.
  disk.news = disk.news || (disk.report_at == never && disk.store.stats().disk_in_flight == 0);
}

void StoreLoop::tick(Time now, Effects& out) {
  for (auto& [number, disk] : disks_) {
    if (now < disk.store.next_deadline()) continue;
    disk.store.tick(now, effects_);
    collect(disk, out);
    disk.news = disk.news || disk.told.stats.uncounted != disk.store.stats().uncounted;
  }
}

void StoreLoop::end_step(Time now, Effects& out) {
  for (auto& [number, disk] : disks_) {
    disk.store.flush_batch(now, effects_);
    collect(disk, out);
    if (!disk.changed.empty()) disk.report_at = std::min(disk.report_at, now + direct_report_delay);
    if (disk.news || now >= disk.report_at) tell(disk, out);
  }
}

Time StoreLoop::next_deadline() const {
  Time next = never;
  for (const auto& [number, disk] : disks_) next = std::min({next, disk.store.next_deadline(), disk.report_at});
  return next;
}

// After each input of a store.
void StoreLoop::collect(Disk& disk, Effects& out) {
  const Store& store = disk.store;
  for (DiskOp& op : effects_.disk) out.disk.push_back(std::move(op));
  for (std::string& text : effects_.notices) out.reports.push_back({disk.number, std::move(text)});
  for (StoreDone& done : effects_.done) {
    const auto [ticket, key, direct, changes] = *disk.calls.take(done.ticket);
    done.ticket = ticket;
    if (direct) {
      if (changes) disk.changed.push_back(key);
      if (!done.info.exists && store.ready() && !store.holds_strip(key)) out.reports.push_back({disk.number, key});
      out.direct.push_back(std::move(done));
      continue;
    }
    const auto stored = store.ready() ? std::optional(store.holds_strip(key)) : std::nullopt;
    out.reports.push_back({disk.number, LoopReport::Answer{std::move(done), stored, store.allocation(key)}});
    disk.news = true;
  }
  effects_.disk.clear();
  effects_.notices.clear();
  effects_.done.clear();
  if (store.ready() == disk.told.ready && store.failed() == disk.told.failed) return;
  if (store.ready()) {
    ++disk.told.opened;
    out.reports.push_back({disk.number, store.keys()});
  }
  tell(disk, out);
}

void StoreLoop::tell(Disk& disk, Effects& out) {
  const Store& store = disk.store;
  const StoreStats stats = store.stats();
  if (store.ready() && (!disk.told.ready || (stats.uncounted == 0 && disk.told.stats.uncounted > 0)))
    out.reports.push_back({disk.number, store.allocations(Oid{}, Oid{UINT64_MAX}, SIZE_MAX).objects});
  LoopReport::Allocations changed;
  std::ranges::sort(disk.changed);
  for (const ObjectKey key : disk.changed)
    if (changed.empty() || changed.back().key != key) changed.push_back({key, store.allocation(key)});
  if (!changed.empty()) out.reports.push_back({disk.number, std::move(changed)});
  disk.changed.clear();
  disk.report_at = never;
  disk.told = {store.ready(), store.failed(), disk.told.opened, store.space_left(), stats};
  disk.news = false;
  out.reports.push_back({disk.number, disk.told});
}

void StoreLoop::each(const std::function<void(std::uint8_t, const Store&)>& look) const {
  for (const auto& [number, disk] : disks_) look(number, disk.store);
}

}  // namespace sd
