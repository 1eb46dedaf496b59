// The changes of one VDI that this node has acknowledged and no flush has covered, in the order of their replies.
// Overlapping changes are never in flight together, so that is also the order in which they took effect.
//
// A change that has failed may have been applied, and read. A replay must neither undo it nor rely on it, so it reads
// that range first, and skips the sectors that have the change.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "core/base/time.hpp"
#include "core/volume/io.hpp"

namespace sd::keeper {

class KeptWrites {
 public:
  // The memory that keeping this change takes, in bytes.
  static std::size_t cost_of(const IoRequest& change);

  // Takes its payload. Of a durable change only the range is kept, which hides earlier ones.
  void add(Time now, IoRequest& change);
  // Likewise. It is kept only as far as a replay could undo it.
  void add_failed(Time now, IoRequest& change);
  // Names the changes so far, for `drop`.
  std::uint64_t mark() const { return dropped_ + writes_.size(); }
  void drop(std::uint64_t mark);

  // The reads below `end` that must precede a replay, and the result of each that succeeds.
  std::vector<IoRequest> to_read(std::uint64_t end);
  void on_read(std::uint64_t offset, const Payload& contents);
  // Disjoint changes that restore the newest contents of each byte below `end`. They share the payloads.
  std::vector<IoRequest> to_replay(std::uint64_t end) const;

  bool empty() const { return writes_.empty(); }
  std::size_t size() const { return writes_.size(); }
  std::size_t bytes() const { return bytes_; }
  Time oldest() const { return writes_.empty() ? never : writes_.front().at; }

 private:
  enum class Kind : std::uint8_t { write, trim, zeros, durable, failed };
  struct Write {
    Kind kind{};
    std::uint32_t cost = 0;
    std::uint64_t begin = 0, end = 0;
    Time at = 0;
    Payload payload;  // of a failed change, empty stands for zeros
  };
  using Range = std::pair<std::uint64_t, std::uint64_t>;
  void push(Write&& write);
  static IoRequest part_of(const Write& write, std::uint64_t begin, std::uint64_t end);

  std::vector<Write> writes_;
  std::multimap<std::uint64_t, Range> applied_;  // sectors of failed changes, by the marks before those
  std::uint64_t dropped_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace sd::keeper
