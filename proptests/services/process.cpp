#include "proptests/services/process.hpp"

#include <algorithm>

#include "proptests/services/attachment.hpp"

namespace sd::servicesim {

namespace {

template <typename T>
using Outcome = services::Cluster::Result<T>;
constexpr Time lock_timeout = seconds(5), cancel_interval = milliseconds(200);
constexpr std::uint64_t cluster_capacity = 100ull << 30;

// A fiber stands in for the thread. Random pauses let the loop run between its jobs.
class FiberWorker final : public services::Worker {
 public:
  FiberWorker(Scheduler& sim, Lane& lane) : sim_(sim), lane_(lane) {}

  void post(Job job) override {
    jobs_->push_back(std::move(job));
    if (jobs_->size() > 1) return;
    const auto drain = [&sim = sim_, jobs = jobs_](Fiber& fiber) {
      for (; !jobs->empty(); jobs->pop_front()) {
        sim.sleep(fiber, sim.below(microseconds(100)));
        std::exchange(jobs->front(), nullptr)();
      }
    };
    sim_.spawn(drain, &lane_);
  }

 private:
  Scheduler& sim_;
  Lane& lane_;
  std::shared_ptr<std::deque<Job>> jobs_ = std::make_shared<std::deque<Job>>();
};

template <typename T>
Outcome<T> with_value(const Outcome<void>& outcome, T& value) {
  if (!outcome) return std::unexpected(outcome.error());
  return std::move(value);
}

}  // namespace

Process::Process(World& world, std::size_t index)
    : world_(world),
      sim_(world.sim),
      clock_offset_(sim_.below(seconds(100'000))),
      node(index),
      name(fmt::format("node{}", index)),
      host(*this, world.kind, fmt::format("192.0.2.{}:8000", index + 1)) {
  sim_.trace("{} starts at {}", name, host.address());
}

Time wall_time_at(Time now) { return seconds(1'800'000'000) + now; }
Time Process::wall_time() const { return wall_time_at(sim_.now()) + clock_offset_ % milliseconds(200); }

void Process::info(const std::string& line) {
  if (!crashed_) sim_.trace("{} logs {}", name, line);
}

void Process::stop() {
  stopping_ = true;
  for (const auto& [timer, job] : timers_) fire_after(0, timer);
}

void Process::crash() {
  crashed_ = true;
  stop();
  sim_.end_stall(lane);
}

void Process::after(Time delay, Job job) {
  timers_.emplace(next_timer_, std::move(job));
  fire_after(stopping_ ? std::min(delay, milliseconds(1)) : delay, next_timer_++);
}

void Process::fire_after(Time delay, std::uint64_t timer) {
  const auto fire = [this, timer] {
    if (const auto due = timers_.extract(timer)) due.mapped()();
  };
  sim_.after(delay, fire, &lane);
}

std::shared_ptr<services::Worker> Process::make_worker() { return std::make_shared<FiberWorker>(sim_, lane); }

// --- The admin channel

bool Process::drops_message() {
  if (sim_.now() >= world_.calls_fail_until || !sim_.one_in(5)) return crashed_;
  sim_.reach("lost message");
  return true;
}

Time Process::message_delay() {
  if (sim_.now() >= world_.calls_fail_until || !sim_.one_in(5)) return world_.latency();
  sim_.reach("late message");
  const Time delay = sim_.below(seconds(3));
  world_.disturb(delay);
  return delay;
}

std::expected<Json, services::CallError> Process::call(Fiber& fiber, const services::Holder& holder,
                                                       const Json& request, Time timeout) {
  using Reply = std::expected<Json, services::CallError>;
  const auto reply = std::make_shared<Reply>(std::unexpected(services::CallError::no_reply));
  Process* to = drops_message() ? nullptr : world_.connect(*this, holder);
  const Latch done;
  auto deliver = [this, to, reply, done, secret = holder.secret, copy = Json(request)](Fiber& there) {
    sim_.sleep(there, message_delay());
    Reply result = std::unexpected(services::CallError::not_delivered);
    if (to && !to->stopping() && to->host.holds(secret)) result.emplace() = to->host.on_call(there, copy);
    const bool dropped = to && to->drops_message();
    sim_.sleep(there, message_delay());
    if (!dropped) *reply = std::move(result);
    done.open();
  };
  sim_.spawn(std::move(deliver), to ? &to->lane : nullptr);
  // A connection that breaks leaves the request in flight.
  after(to && drops_message() ? world_.latency() : timeout, [done] { done.open(); });
  done.wait(fiber);
  return std::move(*reply);
}

// --- The cluster

Outcome<void> Process::ask(Fiber& fiber, const std::function<Status()>& effect) {
  const Status status = fiber.wait_for<Status>([&](auto done) {
    sim_.after(world_.latency(), [this, &effect, done] {
      const Status result = drops_message() ? Status::unavailable : effect();
      sim_.after(world_.latency(), [this, result, done] { done(drops_message() ? Status::unavailable : result); });
    });
  });
  if (status == Status::ok) return {};
  // This may fail the start of a service, which is then tried again only after a delay.
  if (status == Status::unavailable && !crashed_) world_.disturb(services::Election::failure_delay);
  return std::unexpected(Failure{status, std::string(to_string(status))});
}

Outcome<std::shared_ptr<Attachment>> Process::open(Fiber& fiber, const std::string& vdi, services::Access access,
                                                   const std::function<bool()>& cancelled) {
  const bool exclusive = access == services::Access::exclusive;
  for (const Time deadline = now() + lock_timeout;;) {
    sim_.sleep(fiber, world_.latency());
    const auto stored = world_.find(vdi);
    if (stopping_ || cancelled()) return std::unexpected(Failure{Status::unavailable, "cancelled"});
    if (!stored) return std::unexpected(Failure{Status::not_found, "no such VDI"});
    if (!exclusive || !stored->lock) {
      sim_.trace("  {} attaches {}", name, vdi);
      auto attachment = world_.attachments.emplace_back(std::make_shared<Attachment>(world_, *this, stored));
      if (exclusive) {
        stored->lock = attachment.get();
        world_.lock_changed = sim_.now();
      }
      sim_.sleep(fiber, world_.latency());
      return attachment;
    }
    if (now() >= deadline) return std::unexpected(Failure{Status::locked, "the VDI is locked"});
    const Latch released = stored->awaiting_lock.emplace_back();
    released.wait(fiber, sim_, cancel_interval);
  }
}

Outcome<std::unique_ptr<services::Vdi>> Process::attach(Fiber& fiber, const std::string& vdi, services::Access access) {
  const auto opened = open(fiber, vdi, access, [] { return false; });
  if (!opened) return std::unexpected(opened.error());
  return (*opened)->as_vdi();
}

std::expected<std::unique_ptr<catalog::BlockDevice>, Status> Process::attach_device(
    const std::string& vdi, const std::function<bool()>& cancelled) {
  const auto opened = open(sim_.current(), vdi, services::Access::exclusive, cancelled);
  if (!opened) return std::unexpected(opened.error().status);
  return (*opened)->as_device();
}

Outcome<Level> Process::level(Fiber& fiber) {
  Level known = world_.level;
  return with_value(ask(fiber, [] { return Status::ok; }), known);
}

Outcome<bool> Process::has_vdi(Fiber& fiber, const std::string& vdi) {
  bool found = world_.vdis.contains(vdi);
  return with_value(ask(fiber, [] { return Status::ok; }), found);
}

Outcome<std::vector<std::string>> Process::list_vdis(Fiber& fiber, const std::string& prefix) {
  std::vector<std::string> names;
  for (const auto& [vdi, stored] : world_.vdis)
    if (vdi.starts_with(prefix) && !vdi.contains('@')) names.push_back(vdi);
  return with_value(ask(fiber, [] { return Status::ok; }), names);
}

Outcome<void> Process::create_vdi(Fiber& fiber, const std::string& vdi, std::uint64_t size, const std::string& like) {
  if (world_.level < services::services_level && world_.catalog_on(vdi).value_or(0) != 0)
    sim_.fail("{} is created at format level {}", vdi, world_.level);
  return ask(fiber, [&] {
    if (!like.empty() && !world_.find(like)) return Status::not_found;
    world_.create(vdi, Volume(size));
    return Status::ok;
  });
}

Outcome<void> Process::snapshot_vdi(Fiber& fiber, const std::string& vdi, const std::string& tag) {
  return ask(fiber, [&] {
    const auto stored = world_.find(vdi);
    if (!stored) return Status::not_found;
    sim_.trace("  {} takes the snapshot {}@{}", name, vdi, tag);
    world_.remove(vdi + "@" + tag);
    world_.create(vdi + "@" + tag, stored->volume.snapshot());
    return Status::ok;
  });
}

Outcome<std::string> Process::read(Fiber& fiber, const std::string& vdi, std::uint64_t offset, std::uint32_t size) {
  std::string bytes(size, '\0');
  const auto effect = [&] {
    const auto stored = world_.find(vdi);
    if (!stored) return Status::not_found;
    const Status status = stored->volume.read(offset, std::as_writable_bytes(std::span(bytes)));
    world_.on_io_status(vdi, status);
    return status;
  };
  return with_value(ask(fiber, effect), bytes);
}

Outcome<void> Process::write(Fiber& fiber, const std::string& vdi, std::uint64_t offset, const std::string& bytes) {
  return ask(fiber, [&] {
    const auto stored = world_.find(vdi);
    if (!stored || stored->lock) return stored ? Status::locked : Status::not_found;
    return stored->volume.apply(Volume::Change::write(offset, std::as_bytes(std::span(bytes)), true),
                                sim_.now() < world_.full_until);
  });
}

Outcome<std::vector<services::Cluster::Space>> Process::space(Fiber& fiber, const std::vector<std::string>& vdis) {
  const bool full = sim_.now() < world_.full_until && world_.reports_full;
  std::vector<Space> spaces(vdis.size(), {cluster_capacity, full ? 0 : cluster_capacity / 2});
  for (std::size_t i = 0; i < vdis.size(); ++i)
    if (const auto stored = world_.find(vdis[i])) spaces[i].limit = world_.limit_of(*stored);
  return with_value(ask(fiber, [] { return Status::ok; }), spaces);
}

// --- Pools

Outcome<void> Process::propose(Fiber& fiber, const std::function<Status()>& effect) {
  if (world_.level < services::services_level) sim_.fail("{} uses pools at format level {}", name, world_.level);
  if (crashed_ || !drops_message()) return ask(fiber, effect);
  sim_.reach("late command");
  sim_.after(sim_.below(services::Election::failure_delay), [effect] { effect(); });
  return ask(fiber, [] { return Status::unavailable; });
}

Outcome<void> Process::create_vdi_in(Fiber& fiber, const std::string& vdi, std::uint64_t size, const Storage&) {
  return propose(fiber, [this, vdi, size] {
    world_.create(vdi, Volume(size));
    return Status::ok;
  });
}

Outcome<void> Process::delete_vdi(Fiber& fiber, const std::string& vdi) {
  return propose(fiber, [this, vdi] {
    const auto stored = world_.find(vdi);
    if (!stored || stored->lock) return stored ? Status::locked : Status::not_found;
    sim_.trace("  {} deletes {}", name, vdi);
    sim_.reach("data VDI deleted");
    world_.remove(vdi);
    return Status::ok;
  });
}

Outcome<std::vector<std::string>> Process::pools(Fiber& fiber) {
  std::vector<std::string> names{"default"};
  if (world_.level >= services::services_level) names.insert(names.end(), {"fast", "fast.0"});
  return with_value(ask(fiber, [] { return Status::ok; }), names);
}

Outcome<services::Cluster::Allowance> Process::allowance(Fiber& fiber, const std::string& vdi) {
  Allowance found;
  const auto effect = [&] {
    const auto stored = world_.find(vdi);
    if (stored) found = {stored->charged, world_.limit_of(*stored)};
    return stored ? Status::ok : Status::not_found;
  };
  return with_value(ask(fiber, effect), found);
}

Outcome<void> Process::charge(Fiber& fiber, const std::string& vdi, std::uint64_t bytes, bool force) {
  return propose(fiber, [this, vdi, bytes, force] {
    const auto stored = world_.find(vdi);
    if (!stored) return Status::not_found;
    if (!force && bytes > std::max(stored->charged, world_.limit_of(*stored).value_or(bytes))) return Status::no_space;
    sim_.trace("  {} charges {} bytes for {}", name, bytes, vdi);
    stored->charged = bytes;
    return Status::ok;
  });
}

}  // namespace sd::servicesim
