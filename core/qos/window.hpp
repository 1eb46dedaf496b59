// How many pieces a paced VDI may have in flight: as many as fit without building a queue anywhere on their path.
//
// A fixed number would be too high for one hard disk and too low for fifty. So the window follows the latency of the
// pieces. A probe measures the mean latency with one piece in flight; between probes the window grows or shrinks until
// the mean is a fixed factor above that. Means are compared because the minimum is that of a cache hit.
#pragma once
#include <array>
#include <cstdint>

#include "core/base/time.hpp"

namespace sd::qos {

class Window {
 public:
  // Begins with a probe.
  explicit Window(Time now) : round_began_(now) {}

  // `floor`: the fair share, which only a probe goes below.
  std::uint64_t size(std::uint64_t floor) const;
  // `load`: the pieces that the VDI has queued or in flight.
  void on_done(Time now, Time started, std::uint64_t load);
  // Ignored if probes would take more than a tenth of the time.
  void probe(Time now);
  // Nothing has completed for a while. The pieces in flight may be waiting for a failed node, so others may pass them.
  void on_stall(Time now, std::uint64_t in_flight);

 private:
  void end_round(Time now);

  std::uint64_t size_ = 1;
  bool probing_ = true;
  Time next_probe_ = 0;
  std::array<Time, 3> probes_{never, never, never};  // the last results; the lowest counts
  Time round_began_;
  Time latency_sum_ = 0;  // of pieces that started in this round
  std::uint64_t samples_ = 0;
};

}  // namespace sd::qos
