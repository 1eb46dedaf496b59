#include "core/vhost/device.hpp"

#include <algorithm>

#include "core/base/sim_bug.hpp"

namespace sd::vhost {

namespace {
constexpr unsigned requests_per_poll = 32;  // of one queue, before the next has its turn
}  // namespace

// --- Configuration

Queue* Device::queue(std::uint32_t index) {
  if (index >= disk_.queues) return nullptr;
  Queue& found = queues_[index];
  found.index = index;
  return &found;
}

bool Device::started() const {
  return std::ranges::any_of(queues_, [](const auto& each) { return each.second.kick != nullptr; });
}

void Device::set_features(std::uint64_t features) {
  features_ = features;
  policy_.write_through = (features & feature::flush) == 0;
  memory_.set_logging((features & feature::log_all) != 0);
}

Result<> Device::set_inflight(Inflight inflight) {
  if (started()) return std::unexpected("the in-flight record was replaced while a queue is started");
  const bool same_vdi = inflight.claim(disk_.identity);
  if (!same_vdi) backend_.report("requests fail because the guest was started on another VDI; restart the guest");
  policy_.reject = revoked_ || !same_vdi;
  replaying_.reset();
  for (std::uint32_t index = 0; index < inflight.queues(); ++index)
    replaying_[index] = inflight.queue(index).has_requests();
  inflight_ = std::move(inflight);
  requests_.unflushed().record_in(*inflight_);
  return {};
}

void Device::update(Queue& queue, bool may_return) {
  if (!queue.kick) return;
  const auto rings = Rings::locate(memory_, queue.address, queue.size);
  queue.mapped = false;
  if (!rings) {
    // QEMU resizes a region by removing it and adding it again. A running queue pauses in between.
    if (!queue.ring || !may_return) fail(queue, rings.error());
    return;
  }
  if (inflight_ && !inflight_->fits(queue.index, queue.size))
    return fail(queue, "it does not fit the in-flight record");
  if (queue.ring) {
    queue.ring->move_to(*rings);
  } else {
    queue.ring.emplace(memory_, *rings, inflight_ ? inflight_->queue(queue.index) : InflightQueue(),
                       (features_ & feature::event_index) != 0);
    requests_.unflushed().inherit(queue.ring->take_unflushed_mark(), backend_.write_position());
    // An earlier process may have died between a completion and its interrupt.
    if (!SD_BUG(vhost_lost_interrupt)) queue.interrupt();
  }
  replaying_[queue.index] = queue.ring->replays();
  queue.mapped = true;
  queue.failed = false;
  begin_polling(queue);
}

void Device::update_all(bool may_return) {
  for (auto& [index, each] : queues_) update(each, may_return);
}

bool Device::owes_request(const Queue& queue) const {
  return queue.usable() && queue.last_requests > 0 && queue.ring->has_request() && replaying_.none();
}

bool Device::drain(bool to_stop) {
  if (requests_.fail_waiting()) unblock();
  if (to_stop && !draining_ && !SD_BUG(vhost_stop_leaves_requests))
    for (auto& [index, each] : queues_) {
      each.last_requests = each.usable() ? each.ring->backlog() : 0;
      if (each.last_requests > 0) begin_polling(each);
    }
  const auto has_more = [this](const Queue* each) {
    return owes_request(*each) || (each->usable() && each->ring->replays() && !SD_BUG(vhost_stop_before_replay));
  };
  draining_ = !idle() || std::ranges::any_of(polled_, has_more);
  if (!draining_ && to_stop && !SD_BUG(vhost_stop_without_flush))
    draining_ = running_ ? requests_.flush_before_stop() : requests_.unflushed().position() != 0 && !policy_.reject;
  stopping_ = draining_ && to_stop;
  return !draining_;
}

void Device::stop(Queue& queue) {
  if (queue.mapped) queue.ring->want_kicks(true);
  if (queue.mapped && requests_.unflushed().position() != 0 && !SD_BUG(vhost_stop_without_flush))
    queue.ring->mark_unflushed(requests_.unflushed().position());
  if (queue.ring) queue.base = queue.ring->base();
  queue.ring.reset();
  queue.kick.reset();
  queue.mapped = queue.failed = queue.polled = queue.blocked = false;
  queue.empty_kicks = 0;
  std::erase(polled_, &queue);
}

void Device::fail(Queue& queue, std::string_view why) {
  replaying_[queue.index] = false;
  if (std::exchange(queue.failed, true)) return;
  if (queue.error) queue.error->signal();
  backend_.report("queue " + std::to_string(queue.index) +
                  " is stopped until the guest resets the device: " + std::string(why));
}

// --- Requests

void Device::begin_polling(Queue& queue) {
  if (std::exchange(queue.polled, true)) return;
  queue.ring->want_kicks(false);
  polled_.push_back(&queue);
}

void Device::on_kick(std::uint32_t index) {
  Queue* kicked = queue(index);
  if (!kicked || !kicked->usable()) return;
  // A private mapping hides the guest's writes from this side. QEMU itself kicks once when it starts a queue.
  if (kicked->ring->base() != 0 || kicked->ring->has_request())
    kicked->empty_kicks = 2;
  else if (++kicked->empty_kicks == 2)
    backend_.report(std::string(unshared_memory_advice));
  begin_polling(*kicked);
}

bool Device::may_take(const Queue& queue) const {
  if (!running_ || !queue.usable() || queue.blocked || memory_.awaits_log()) return false;
  const bool enabled = queue.enabled || (features_ & feature::protocol) == 0;
  if (queue.ring->replays()) return enabled || draining_;
  if (draining_) return stopping_ && owes_request(queue);
  return enabled && !resting_ && replaying_.none() && queue.ring->has_request();
}

bool Device::has_work() const {
  return std::ranges::any_of(polled_, [this](const Queue* each) { return may_take(*each); });
}

void Device::poll() {
  for (Queue* each : polled_) {
    for (unsigned n = 0; n < requests_per_poll && may_take(*each); ++n) {
      const bool owed = stopping_ && !each->ring->replays();
      const auto taken = requests_.start(*each);
      if (owed && taken.value_or(false)) --each->last_requests;
      replaying_[each->index] = each->ring->replays();
      if (taken)
        each->blocked = !*taken;
      else
        fail(*each, taken.error());
    }
  }
  if (polled_.size() > 1) std::ranges::rotate(polled_, polled_.begin() + 1);
}

// A queue with requests that cannot start yet stays on the list, since the guest will not kick for them again.
bool Device::sleep() {
  std::erase_if(polled_, [](Queue* each) {
    if (each->usable() && !each->ring->has_request()) each->ring->want_kicks(true);
    each->polled = each->usable() && each->ring->has_request();
    each->blocked = each->blocked && each->polled;
    return !each->polled;
  });
  return !has_work();
}

void Device::unblock() {
  for (Queue* each : polled_) each->blocked = false;
}

void Device::on_done(std::uint32_t id, Status status, const Payload& data) {
  requests_.on_done(id, status, data);
  unblock();
}

bool Device::time_out(std::uint64_t seconds) {
  if (!requests_.age(seconds)) return false;
  requests_.fail_all();
  unblock();
  return true;
}

void Device::retry() {
  requests_.retry();
  unblock();
}

}  // namespace sd::vhost
