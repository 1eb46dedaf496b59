// How fast background recovery may copy: a rate of bytes per second while the node also works for clients, and another
// while it does not.
//
// Nothing is asked of the disks or the network to find out which; the requests that pass are counted. A token bucket of
// one burst: what was not used for a while is not saved up, so that recovery which begins anew does not begin with a
// rush.
//
// Unless an operator has chosen it, the first rate follows the time that clients' requests take at this node: it rises
// while that stays near the usual time, and halves when it does not. The usual time is measured while recovery copies
// little, for which it slows down once in a while.
#pragma once
#include <algorithm>
#include <cstdint>
#include <utility>

#include "core/base/time.hpp"
#include "core/cluster/state.hpp"

namespace sd {

class Throttle {
 public:
  // A request of a client passed through this node.
  void on_foreground(Time now, std::uint64_t requests = 1) {
    roll(now);
    count_ += requests;
  }
  void on_served(Time taken, std::uint64_t requests = 1) {
    taken_ += taken;
    served_ += requests;
  }
  std::uint64_t busy_rate(const cluster::RecoveryRates& rates) const {
    if (!adaptive_ || !rates.adapts()) return rates.busy;
    return std::min(measures_usual() ? least_rate : adapted_, rates.idle != 0 ? rates.idle : most_rate);
  }
  void allow_adapting(bool allowed) { adaptive_ = allowed; }
  bool busy(Time now) const {
    if (now < window_ends_) return count_ >= enough || before_ >= enough;
    return now < window_ends_ + window && count_ >= enough;
  }

  // Whether so many bytes may be asked for now; if so they count.
  bool take(Time now, std::uint64_t bytes, const cluster::RecoveryRates& rates) {
    const std::uint64_t rate = busy(now) ? busy_rate(rates) : rates.idle;
    copied_ += bytes;
    if (rate == 0) return true;
    if (std::exchange(rate_, rate) != rate) free_at_ = 0;  // what was taken at another rate says nothing
    if (now < free_at_) {
      copied_ -= bytes;
      limited_ = true;
      return false;
    }
    free_at_ = std::max(free_at_, now - std::min(now, burst)) + bytes * seconds(1) / rate;
    return true;
  }
  Time free_at() const { return free_at_; }

 private:
  static constexpr Time window = milliseconds(500);
  static constexpr std::uint64_t enough = 8;  // requests in a window; recovery's own reads of the index are fewer
  static constexpr Time burst = milliseconds(20);
  static constexpr std::uint64_t least_rate = 8u << 20, most_rate = std::uint64_t{4} << 30;
  static constexpr unsigned windows_per_measurement = 20;
  static constexpr Time noise = microseconds(200);

  bool measures_usual() const { return windows_ >= windows_per_measurement; }
  void adapt() {
    const Time mean = taken_ / served_;
    if (copied_ == 0 || measures_usual() || usual_ == 0) {
      usual_ = usual_ == 0 ? mean + 1 : (usual_ + mean) / 2 + 1;
      windows_ = 0;
      return;
    }
    ++windows_;
    if (mean > 2 * usual_ + noise)
      adapted_ = std::max(adapted_ / 2, least_rate);
    else if (limited_)
      adapted_ = std::min(adapted_ + adapted_ / 4, most_rate);
  }
  void roll(Time now) {
    if (now < window_ends_) return;
    if (served_ >= enough) adapt();
    taken_ = served_ = copied_ = 0;
    limited_ = false;
    before_ = now < window_ends_ + window ? count_ : 0;
    count_ = 0;
    window_ends_ = now + window;
  }

  std::uint64_t rate_ = 0;
  Time free_at_ = 0;
  Time window_ends_ = 0;
  std::uint64_t count_ = 0, before_ = 0;
  bool adaptive_ = false;
  std::uint64_t adapted_ = cluster::RecoveryRates::default_busy;
  Time usual_ = 0;        // 0: not known
  unsigned windows_ = 0;  // since that was measured
  // In this window:
  Time taken_ = 0;
  std::uint64_t served_ = 0, copied_ = 0;
  bool limited_ = false;
};

}  // namespace sd
