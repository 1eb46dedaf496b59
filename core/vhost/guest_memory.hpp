// A guest's memory regions, and the dirty log that tells a live migration which pages the device has changed.
#pragma once
#include <memory>
#include <vector>

#include "core/vhost/system.hpp"

namespace sd::vhost {

// A validated range of guest memory.
struct Segment {
  std::span<std::byte> bytes;
  std::uint64_t guest_address = 0;
};

// A buffer that is scattered over guest memory.
struct Buffer {
  std::vector<Segment> segments;
  std::uint64_t size = 0;

  void clear() {
    segments.clear();
    size = 0;
  }
  void read(std::uint64_t offset, std::span<std::byte> to) const;  // the range must lie inside
};

class GuestMemory {
 public:
  Result<> add(const Region& region, File& file);
  // These two invalidate pointers and buffers.
  Result<> remove(const Region& region);
  void clear() { regions_.clear(); }
  bool empty() const { return regions_.empty(); }

  // From a guest address to the end of its region; empty if there is none.
  std::span<std::byte> at_guest(std::uint64_t address) const { return find(&Region::guest_address, address); }
  std::span<std::byte> at_user(std::uint64_t address) const { return find(&Region::user_address, address); }
  // The range may span regions. False: a part of it is not guest memory.
  bool append(Buffer& buffer, std::uint64_t address, std::uint32_t length) const;
  // Also marks the range, which must lie inside the buffer, as dirty.
  void write(const Buffer& buffer, std::uint64_t offset, std::span<const std::byte> from);

  void set_log(std::unique_ptr<Mapping> log) { log_ = std::move(log); }
  void set_logging(bool on) { logging_ = on; }
  // Logging is on, and the log has yet to arrive: nothing may be written.
  bool awaits_log() const { return logging_ && !log_; }
  void mark_dirty(std::uint64_t address, std::uint64_t length);  // call it after the write

 private:
  struct Mapped {
    Region region;
    std::span<std::byte> bytes;
    std::unique_ptr<Mapping> mapping;
  };
  std::span<std::byte> find(std::uint64_t Region::* start, std::uint64_t address) const;

  std::vector<Mapped> regions_;
  std::unique_ptr<Mapping> log_;
  bool logging_ = false;
};

}  // namespace sd::vhost
