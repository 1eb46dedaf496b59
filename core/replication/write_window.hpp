// Limits a VDI's erasure-coded writes in flight (docs/design/erasure-coding.md, "No write hole").
//
// Members have room for only so many writes that are not settled, and a write is settled only when all have it. If
// owners send all that their clients ask for, each fills another member, and none gets a write through. So an owner
// keeps to a window, as TCP does: it grows with each write that all members took, and halves with each refusal.
#pragma once
#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>

#include "core/base/ids.hpp"

namespace sd::replication {

// Bytes are those that a write takes at one member.
class WriteWindow {
 public:
  static constexpr std::uint64_t first_size = 1u << 20, most = 4u << 20;

  // One write may always be under way.
  bool is_full() const { return used_ > 0 && used_ >= size_; }
  void on_begun(std::uint64_t bytes) { used_ += bytes; }
  void on_acknowledged(std::uint64_t bytes) {
    used_ -= std::min(used_, bytes);
    size_ = std::min(most, size_ + bytes / 4);
  }
  void on_refused() { size_ /= 2; }
  // Writes that fail, begin again or wait for peering do not tell: they are counted anew from time to time.
  void recount(std::uint64_t used) { used_ = used; }

  // The object has a write that waits for the window.
  void wait(Oid oid) {
    if (waits_.insert(oid).second) line_.push_back(oid);
  }
  // Whose turn it is, while there is room.
  std::optional<Oid> take_next() {
    if (is_full() || line_.empty()) return {};
    const Oid oid = line_.front();
    line_.pop_front();
    waits_.erase(oid);
    return oid;
  }

 private:
  std::uint64_t size_ = first_size, used_ = 0;
  std::deque<Oid> line_;  // in order of arrival ...
  std::set<Oid> waits_;   // ... and each once
};

}  // namespace sd::replication
