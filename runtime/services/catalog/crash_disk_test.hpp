// A disk in memory that loses its power at a chosen flush: of what was not flushed any sectors may be there afterwards.
#pragma once
#include <algorithm>
#include <array>
#include <cstring>
#include <map>
#include <vector>

#include "core/base/random.hpp"
#include "runtime/services/env/block_device.hpp"

namespace sd::catalog {

class CrashDisk final : public BlockDevice {
 public:
  static constexpr std::uint64_t never = UINT64_MAX;
  using Sector = std::array<std::byte, 512>;
  using Image = std::map<std::uint64_t, Sector>;  // by number; others are zeros

  CrashDisk(Image image, std::uint64_t crash_at, std::uint64_t seed)
      : image_(std::move(image)), crash_at_(crash_at), random_(seed) {}

  std::uint64_t size() const override { return 1ull << 40; }
  Status read(std::uint64_t offset, std::span<std::byte> to) override {
    if (dead_) return Status::unavailable;
    for (std::size_t i = 0; i < to.size(); i += 512) {
      const std::uint64_t sector = (offset + i) / 512;
      const auto fresh = std::ranges::find(unflushed_.rbegin(), unflushed_.rend(), sector, &Write::first);
      if (fresh != unflushed_.rend())
        std::memcpy(&to[i], fresh->second.data(), 512);
      else if (const auto at = image_.find(sector); at != image_.end())
        std::memcpy(&to[i], at->second.data(), 512);
      else
        std::memset(&to[i], 0, 512);
    }
    return Status::ok;
  }
  Status write(std::span<const Piece> pieces) override {
    if (dead_) return Status::unavailable;
    for (const Piece& piece : pieces)
      for (std::size_t i = 0; i < piece.bytes.size(); i += 512) {
        Sector sector;
        std::memcpy(sector.data(), &piece.bytes[i], 512);
        unflushed_.emplace_back((piece.offset + i) / 512, sector);
      }
    return Status::ok;
  }
  Status flush() override {
    if (dead_) return Status::unavailable;
    dead_ = flushes_++ == crash_at_;
    for (const auto& [sector, bytes] : unflushed_)
      if (!dead_ || random_.below(2) == 0) image_[sector] = bytes;
    unflushed_.clear();
    return dead_ ? Status::unavailable : Status::ok;
  }
  Status write_durably(std::span<const Piece> pieces) override {
    std::vector<Write> before = std::exchange(unflushed_, {});
    write(pieces);
    std::erase_if(before, [&](const Write& old) {
      return std::ranges::find(unflushed_, old.first, &Write::first) != unflushed_.end();
    });
    const Status status = flush();
    if (!dead_) unflushed_ = std::move(before);  // durable only with the next flush
    return status;
  }
  Status trim(std::uint64_t offset, std::uint64_t length) override {
    if (dead_) return Status::unavailable;
    for (auto at = image_.lower_bound(offset / 512); at != image_.end() && at->first < (offset + length) / 512; ++at)
      unflushed_.emplace_back(at->first, Sector{});
    std::erase_if(unflushed_, [&](Write& w) {
      if (w.first >= offset / 512 && w.first < (offset + length) / 512) w.second = Sector{};
      return false;
    });
    return Status::ok;
  }

  const Image& image() const { return image_; }
  std::uint64_t flushes() const { return flushes_; }

 private:
  using Write = std::pair<std::uint64_t, Sector>;
  Image image_;
  std::vector<Write> unflushed_;
  std::uint64_t crash_at_, flushes_ = 0;
  Random random_;
  bool dead_ = false;
};

}  // namespace sd::catalog
