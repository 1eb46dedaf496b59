// Reads every object of a node, one after the other, pass after pass, so that damage is found while others have good
// blocks. The replica repairs what is damaged; this class chooses the next object and keeps the pace.
//
// A pass reads at the least rate, or as much faster as it needs to end well within the period. Its position goes into
// the cluster log, so that the next process continues it.
#pragma once
#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include "core/base/status.hpp"
#include "core/base/time.hpp"
#include "core/cluster/scrub_position.hpp"

namespace sd {

class Scrub {
 public:
  // In bytes per second; 0 for no scrub.
  explicit Scrub(std::uint64_t least_rate) : least_rate_(least_rate) {}

  struct Circumstances {
    Time period = 0;               // from the beginning of one pass to that of the next
    std::uint64_t wall_s = 0;      // since 1970; 0: unknown
    std::uint64_t objects = 0;     // of this node
    std::uint64_t bytes_read = 0;  // by all scrubbing so far
  };
  // The node's objects from this one on, in ascending order; at most so many.
  using Stored = std::function<std::vector<Oid>(Oid, std::size_t)>;

  // Before the first `next`.
  void resume(const cluster::ScrubPosition& position) { position_ = saved_ = position; }
  // The object that is to be read now, if any; its reply is awaited from then on. `wanted`: false for objects of VDIs
  // that are gone.
  std::optional<Oid> next(Time now, const Circumstances& node, const Stored& stored,
                          const std::function<bool(Oid)>& wanted);
  void on_read(Status status, std::uint64_t bytes_read);
  // Whose answer is awaited.
  std::optional<Oid> under_way() const { return under_way_; }
  // The position, if it has changed and is due to be saved. That is soon after a start, and then ever more rarely.
  std::optional<cluster::ScrubPosition> to_save(Time now, bool stopping);

  const cluster::ScrubPosition& position() const { return position_; }
  std::uint64_t passes() const { return passes_; }    // that this process has made from beginning to end
  std::uint64_t objects() const { return objects_; }  // read
  std::uint64_t left(std::uint64_t stored) const;     // of the pass

 private:
  void end_pass();

  std::uint64_t least_rate_;
  cluster::ScrubPosition position_, saved_;
  bool in_pass_ = false, resumed_ = false;
  std::optional<Oid> under_way_;
  Time next_at_ = 0, object_began_ = 0, object_time_ = 0;
  std::optional<Time> pass_began_;
  Time save_at_ = never, save_pause_ = seconds(5);
  std::uint64_t bytes_before_ = 0;
  std::uint64_t passes_ = 0, objects_ = 0;
};

}  // namespace sd
