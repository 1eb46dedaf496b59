#include "runtime/services/host/data_vdi.hpp"

#include "core/base/sim_bug.hpp"

namespace sd::services {

namespace {
constexpr std::uint64_t mark_step = 1024;  // slots; the mark is saved this far ahead
constexpr std::uint64_t slots_per_trim = 64;
constexpr std::size_t trims_in_flight = 32;
constexpr Time trim_retry = seconds(1);
}  // namespace

DataVdi::DataVdi(Environment& env, std::unique_ptr<Vdi> vdi, Extents extents)
    : env_(env), vdi_(std::move(vdi)), extents_(std::move(extents)), saved_mark_(extents_.mark()) {}

std::shared_ptr<DataVdi> DataVdi::make(Environment& env, std::unique_ptr<Vdi> vdi, Extents extents) {
  std::shared_ptr<DataVdi> made(new DataVdi(env, std::move(vdi), std::move(extents)));
  made->start_trims();
  return made;
}

Vdi::Done DataVdi::watched(Vdi::Done done) {
  return [self = shared_from_this(), then = std::move(done)](Status status) mutable {
    if (status == Status::unavailable) self->detach();
    then(status);
  };
}

void DataVdi::refuse(Vdi::Done done) {
  env_.after(0, [then = std::move(done)]() mutable { then(Status::unavailable); });
}

void DataVdi::read(std::uint64_t offset, std::uint32_t length, std::move_only_function<void(Vdi::Data)> done) {
  if (!vdi_) return refuse([then = std::move(done)](Status status) mutable { then(std::unexpected(status)); });
  vdi_->read(offset, length, [self = shared_from_this(), then = std::move(done)](Vdi::Data data) mutable {
    if (!data && data.error() == Status::unavailable) self->detach();
    then(std::move(data));
  });
}

void DataVdi::write(std::uint64_t offset, Slice data, Vdi::Done done) {
  vdi_ ? vdi_->write(offset, std::move(data), watched(std::move(done))) : refuse(std::move(done));
}

void DataVdi::trim(std::uint64_t offset, std::uint32_t length, Vdi::Done done) {
  vdi_ ? vdi_->trim(offset, length, watched(std::move(done))) : refuse(std::move(done));
}

Status DataVdi::flush(Fiber& fiber) {
  return fiber.wait_for<Status>([this](auto done) {
    awaiting_flush_.emplace_back(std::move(done));
    flush_next();
  });
}

// A flush that is in flight may miss the latest writes, so later callers share the next one.
void DataVdi::flush_next() {
  if (awaiting_flush_.empty() || std::exchange(flushing_, true)) return;
  auto done = watched([this, served = std::exchange(awaiting_flush_, {})](Status status) mutable {
    flushing_ = false;
    for (Vdi::Done& one : served) one(status);
    flush_next();
  });
  vdi_ ? vdi_->flush(std::move(done)) : refuse(std::move(done));
}

std::expected<Run, Status> DataVdi::take(Fiber& fiber, std::uint64_t count, const SaveMark& save) {
  const auto run = extents_.take(count);
  if (!run) return std::unexpected(Status::no_space);
  if (run->end() <= saved_mark_) return *run;
  const std::uint64_t mark = run->end() + mark_step;
  if (const Status status = save(fiber, mark); status != Status::ok) {
    extents_.give_back(*run);
    return std::unexpected(status);
  }
  saved_mark_ = std::max(saved_mark_, mark);
  return *run;
}

void DataVdi::retire(Run run, std::optional<Extents::Owner> owner) {
  extents_.retire(run, owner);
  start_trims();
}

std::shared_ptr<void> DataVdi::pin(Extents::Owner owner) {
  extents_.pin(owner);
  return {this, [self = shared_from_this(), owner](void*) {
            self->extents_.unpin(owner);
            self->start_trims();
          }};
}

void DataVdi::start_trims() {
  if (!vdi_ || !extents_.has_trims() || std::exchange(trimming_, true)) return;
  env_.spawn([self = shared_from_this()](Fiber& fiber) {
    while (self->vdi_ && self->extents_.has_trims() &&
           (self->trim_some(fiber) || self->env_.sleep(fiber, trim_retry))) {
    }
    self->trimming_ = false;
  });
}

// False if no slot became free.
bool DataVdi::trim_some(Fiber& fiber) {
  std::vector<Run> trimmed;
  std::size_t in_flight = 0;
  Signal finished;
  for (std::optional<Run> next; in_flight < trims_in_flight && (next = extents_.next_trim(slots_per_trim)); ++in_flight)
    trim(next->first * slot_size, static_cast<std::uint32_t>(next->count * slot_size), [&, run = *next](Status status) {
      status == Status::ok ? trimmed.push_back(run) : extents_.on_trimmed(run, false);
      if (--in_flight == 0) finished.notify_all();
    });
  finished.wait(fiber);
  // Without the flush, a power cut could show the old data in the slot's next file.
  const bool durable = !trimmed.empty() && (SD_BUG(extent_reused_before_trim_is_durable) || flush(fiber) == Status::ok);
  for (const Run& run : trimmed) extents_.on_trimmed(run, durable);
  return durable;
}

}  // namespace sd::services
