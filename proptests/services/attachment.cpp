#include "proptests/services/attachment.hpp"

#include <algorithm>

#include "proptests/services/process.hpp"

namespace sd::servicesim {

namespace {

constexpr std::uint64_t largest_transfer = 32u << 20;

// The cluster notices a crash only later.
struct Detacher {
  std::shared_ptr<Attachment> attachment;
  Attachment* operator->() const { return attachment.get(); }
  ~Detacher() {
    if (!attachment->process.crashed()) attachment->end();
  }
};

class AttachedVdi final : public services::Vdi {
 public:
  explicit AttachedVdi(std::shared_ptr<Attachment> attachment) : to_{std::move(attachment)} {}

  void read(std::uint64_t offset, std::uint32_t length, std::move_only_function<void(Data)> done) override {
    Slice data = to_->process.pool().allocate(length);
    to_->read(offset, {data.mutable_data(), length}, [data, then = std::move(done)](Status status) mutable {
      then(status == Status::ok ? Data(std::move(data)) : std::unexpected(status));
    });
  }
  void write(std::uint64_t offset, Slice data, Done done) override {
    to_->change(Volume::Change::write(offset, data.bytes(), false), std::move(done));
  }
  void trim(std::uint64_t offset, std::uint32_t length, Done done) override {
    to_->change({.begin = offset, .end = offset + length, .trim = true}, std::move(done));
  }
  void flush(Done done) override { to_->flush(std::move(done)); }

 private:
  Detacher to_;
};

class AttachedDevice final : public catalog::BlockDevice {
 public:
  AttachedDevice(Scheduler& sim, std::shared_ptr<Attachment> attachment) : sim_(sim), to_{std::move(attachment)} {}

  std::uint64_t size() const override { return to_->vdi->volume.size(); }
  Status read(std::uint64_t offset, std::span<std::byte> to) override {
    return wait([&](Done done) { to_->read(offset, to, std::move(done)); });
  }
  Status write(std::span<const Piece> pieces) override { return write_all(pieces, false); }
  Status write_durably(std::span<const Piece> pieces) override { return write_all(pieces, true); }
  Status flush() override {
    return wait([&](Done done) { to_->flush(std::move(done)); });
  }
  Status trim(std::uint64_t offset, std::uint64_t length) override {
    const Volume::Change change{.begin = offset, .end = offset + length, .trim = true};
    return wait([&](Done done) { to_->change(change, std::move(done)); });
  }
  Status check_attached() override { return read(0, {}); }

 private:
  using Done = Attachment::Done;
  Status wait(const std::function<void(Done)>& start) { return sim_.current().wait_for<Status>(start); }

  Status write_all(std::span<const Piece> pieces, bool durably) {
    Status result = Status::ok;
    std::size_t left = pieces.size();
    services::Signal finished;
    for (const Piece& piece : pieces) {
      SD_ASSERT((piece.offset | piece.bytes.size()) % catalog::block_size == 0, "a device writes whole blocks");
      to_->change(Volume::Change::write(piece.offset, piece.bytes, durably), [&](Status status) {
        if (status != Status::ok) result = status;
        if (--left == 0) finished.notify_all();
      });
    }
    if (left > 0) finished.wait(sim_.current());
    return result;
  }

  Scheduler& sim_;
  Detacher to_;
};

}  // namespace

std::unique_ptr<services::Vdi> Attachment::as_vdi() { return std::make_unique<AttachedVdi>(shared_from_this()); }

std::unique_ptr<catalog::BlockDevice> Attachment::as_device() {
  return std::make_unique<AttachedDevice>(world_.sim, shared_from_this());
}

void Attachment::read(std::uint64_t offset, std::span<std::byte> to, Done done) {
  SD_ASSERT(to.size() <= largest_transfer, "a read moves at most 32 MB");
  send("read", offset, offset + to.size(), [=, this] { return vdi->volume.read(offset, to); }, std::move(done));
}

void Attachment::change(Volume::Change what, Done done) {
  SD_ASSERT(what.trim || what.end - what.begin <= largest_transfer, "a write moves at most 32 MB");
  const auto effect = [this, what] {
    return vdi->lock == this ? vdi->volume.apply(what, world_.sim.now() < world_.full_until) : Status::read_only;
  };
  send(what.trim ? "trim" : what.durable ? "durable write" : "write", what.begin, what.end, effect, std::move(done));
}

void Attachment::flush(Done done) {
  const auto effect = [this, count = vdi->volume.changes()] {
    vdi->volume.flush(count);
    return Status::ok;
  };
  send("flush", 0, 0, effect, std::move(done));
}

void Attachment::send(std::string_view verb, std::uint64_t begin, std::uint64_t end, std::function<Status()> effect,
                      Done done) {
  Scheduler& sim = world_.sim;
  Time arrival = sim.now() + world_.latency();
  for (const InFlight& other : in_flight_)
    if (other.begin < end && begin < other.end) arrival = std::max(arrival, other.arrival);
  const auto entry = in_flight_.insert(in_flight_.end(), {begin, end, arrival});
  sim.after(arrival - sim.now(), [=, this, &sim, self = shared_from_this(), sent = !process.crashed(),
                                  apply = std::move(effect), then = std::move(done)]() mutable {
    in_flight_.erase(entry);
    const Status status = sent && !ended_ ? apply() : Status::unavailable;
    if (sent && (verb != "read" || begin < end || status != Status::ok))
      sim.trace("  {} {} {} {:#x}+{}: {}", process.name, verb, vdi->name, begin, end - begin, to_string(status));
    world_.on_io_status(vdi->name, status);
    const bool changed = status == Status::ok && verb != "read";
    if (changed && world_.on_change) world_.on_change(*this);
    auto reply = [this, self, status, changed, finish = std::move(then)]() mutable {
      if (lost_ && !process.crashed()) world_.disturb();  // an idle holder learns of the loss only now
      if (lost_ && changed) world_.sim.reach("change with a lost reply");
      finish(ended_ || process.crashed() ? Status::unavailable : status);
    };
    sim.after(world_.latency(), std::move(reply), &process.lane);
  });
}

void Attachment::lose() {
  lost_ = true;
  end();
}

void Attachment::end() {
  if (std::exchange(ended_, true)) return;
  world_.sim.trace("  {} is detached from {}", process.name, vdi->name);
  if (vdi->lock == this) {
    vdi->lock = nullptr;
    world_.lock_changed = world_.sim.now();
    for (const Latch& waiter : std::exchange(vdi->awaiting_lock, {})) waiter.open();
  }
  std::erase(world_.attachments, shared_from_this());
}

}  // namespace sd::servicesim
