// One pass over a VDI's kept writes, a few at a time. Its requests are reads or disjoint changes, in any order.
#pragma once
#include <vector>

#include "core/keeper/context.hpp"

namespace sd::keeper {

class Replay {
 public:
  enum class Outcome : std::uint8_t {
    running,
    done,
    again,       // a new pass may succeed, for example when there is free space
    impossible,  // a partial write to a lost block, or a VDI that has become read-only
  };

  // `alarm`: the cluster::Keeper::alarm_at that it is for.
  Replay(std::uint64_t alarm, std::vector<IoRequest> changes) : alarm_(alarm), left_(std::move(changes)) {}

  // Calls send(IoRequest&&) for each change that may start now.
  void start_some(const auto& send) {
    while (!left_.empty() && in_flight_ < max_in_flight && bytes_in_flight_ < max_bytes_in_flight) {
      ++in_flight_;
      bytes_in_flight_ += size_of(left_.back());
      send(std::move(left_.back()));
      left_.pop_back();
    }
  }

  void on_done(const IoRequest& change, Status status) {
    --in_flight_;
    bytes_in_flight_ -= size_of(change);
    if (status != Status::ok)
      stop(status == Status::io_error || status == Status::read_only ? Outcome::impossible : Outcome::again);
  }
  void cancel() { stop(Outcome::again); }

  std::uint64_t alarm() const { return alarm_; }
  Outcome outcome() const { return in_flight_ > 0 || !left_.empty() ? Outcome::running : outcome_; }

 private:
  static constexpr std::size_t max_in_flight = 64, max_bytes_in_flight = 8U << 20;

  static std::size_t size_of(const IoRequest& io) { return io.kind == IoRequest::Kind::zero ? 0 : io.length; }
  void stop(Outcome why) {
    left_.clear();
    if (outcome_ != Outcome::again) outcome_ = why;
  }

  std::uint64_t alarm_;
  std::vector<IoRequest> left_;
  std::size_t in_flight_ = 0, bytes_in_flight_ = 0;
  Outcome outcome_ = Outcome::done;
};

}  // namespace sd::keeper
