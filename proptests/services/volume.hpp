// The contents of one simulated VDI: its bytes, which of them are durable, and which blocks are allocated or damaged.
#pragma once
#include <deque>
#include <set>
#include <span>

#include "core/base/status.hpp"
#include "proptests/services/scheduler.hpp"

namespace sd::servicesim {

// Sparse bytes. Copies share their buffers.
class Image {
 public:
  using Bytes = std::shared_ptr<const char>;  // null: zeros that take space
  void put(std::uint64_t begin, std::uint64_t end, Bytes bytes);
  void erase(std::uint64_t begin, std::uint64_t end);
  void read(std::uint64_t begin, std::span<std::byte> to) const;
  std::uint64_t stored(std::uint64_t begin = 0, std::uint64_t end = UINT64_MAX) const;
  std::optional<std::uint64_t> random_offset(Scheduler& sim) const;  // of a stored byte

 private:
  struct Range {
    std::uint64_t begin;
    Bytes bytes;
  };
  void split(std::uint64_t at);
  std::map<std::uint64_t, Range> ranges_;  // by end
};

class Volume {
 public:
  static constexpr std::uint64_t block = 4096, sector = 512, object = 4u << 20;

  struct Change {
    std::uint64_t begin = 0, end = 0;
    Image::Bytes bytes{};
    bool trim = false, durable = false;
    static Change write(std::uint64_t offset, std::span<const std::byte> data, bool durably);
    Change part(std::uint64_t from, std::uint64_t to) const;
  };

  explicit Volume(std::uint64_t size, const Image& shared = {}) : size_(size), current_(shared), durable_(shared) {}

  std::uint64_t size() const { return size_; }
  const Image& image() const { return current_; }
  Status read(std::uint64_t offset, std::span<std::byte> to) const;
  // Each 4 MB object accepts or refuses its part. A full cluster refuses new blocks and those shared with a snapshot.
  Status apply(const Change& change, bool full);

  std::uint64_t changes() const { return flushed_ + unflushed_.size(); }
  void flush(std::uint64_t count);  // makes the first `count` changes durable
  void cut_power(Scheduler& sim);   // keeps any subset of the unflushed sectors
  Volume snapshot();

  // Offsets of blocks that cannot be read or partly changed. Replacing a whole block repairs it.
  std::set<std::uint64_t> damaged;

 private:
  Status apply_part(const Change& change, bool full);

  std::uint64_t size_, flushed_ = 0;
  Image current_, durable_;
  Image owned_;  // whole blocks that can be overwritten in place
  std::deque<Change> unflushed_;
};

}  // namespace sd::servicesim
