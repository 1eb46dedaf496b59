// A volume as `dog catalog` uses it: without a lock. Reads take time, so that faults and requests overlap a copy.
#pragma once
#include "proptests/services/world.hpp"
#include "runtime/services/env/block_device.hpp"

namespace sd::servicesim {

class VolumeDevice final : public catalog::BlockDevice {
 public:
  VolumeDevice(World& world, Fiber& fiber, Volume& volume) : world_(world), fiber_(fiber), volume_(volume) {}

  std::uint64_t size() const override { return volume_.size(); }
  Status read(std::uint64_t offset, std::span<std::byte> to) override {
    world_.sim.sleep(fiber_, world_.sim.one_in(4) ? world_.sim.below(seconds(1)) : world_.latency());
    return volume_.read(offset, to);
  }
  Status write(std::span<const Piece> pieces) override {
    for (const auto& [offset, bytes] : pieces)
      if (const Status status = apply(Volume::Change::write(offset, bytes, false)); status != Status::ok) return status;
    return Status::ok;
  }
  Status flush() override {
    volume_.flush(volume_.changes());
    return Status::ok;
  }
  Status trim(std::uint64_t offset, std::uint64_t length) override {
    return apply({.begin = offset, .end = offset + length, .trim = true});
  }

 private:
  Status apply(const Volume::Change& change) { return volume_.apply(change, world_.sim.now() < world_.full_until); }

  World& world_;
  Fiber& fiber_;
  Volume& volume_;
};

}  // namespace sd::servicesim
