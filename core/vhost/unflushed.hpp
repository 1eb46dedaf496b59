// Whether a guest has unflushed writes, and from which position they date (IoRequest::writes_since). The in-flight
// record keeps that for the next process, which fails the guest's requests if those writes were lost.
#pragma once
#include <algorithm>
#include <cstdint>
#include <optional>

#include "core/base/sim_bug.hpp"
#include "core/vhost/inflight.hpp"

namespace sd::vhost {

class Unflushed {
 public:
  // Of a flush: the number of changes before it. Nothing if some of them were still in flight.
  using Mark = std::optional<std::uint64_t>;

  // The record must outlive this, or be replaced by another call.
  void record_in(Inflight& record) {
    record_ = &record;
    position_ = SD_BUG(reconnect_forgets_writes) ? 0 : record.position();
  }

  // Before the change starts.
  void on_change(bool durable, const auto& current_position) {
    if (durable) return;
    ++changes_;
    if (position_ == 0) set(current_position());
  }
  // Of writes that another node has acknowledged and could not flush; 0: none. The position `here` is earlier if this
  // node is the keeper of an older term, into which the next writes fall.
  void inherit(std::uint64_t position, std::uint64_t here) {
    if (position_ == 0) set(here != 0 ? std::min(position, here) : position);
  }
  Mark mark(bool changes_in_flight) const { return changes_in_flight ? Mark() : changes_; }
  void on_flushed(Mark mark) {
    if (mark == changes_) set(0);
  }

  std::uint64_t position() const { return position_; }  // 0: all is flushed

 private:
  void set(std::uint64_t position) {
    position_ = position;
    if (record_) record_->set_position(position);
  }

  Inflight* record_ = nullptr;
  std::uint64_t position_ = 0, changes_ = 0;
};

}  // namespace sd::vhost
