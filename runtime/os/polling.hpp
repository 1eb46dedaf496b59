// Whether a loop that has nothing to do looks for work a little longer before it sleeps.
//
// To sleep and be woken takes about as long as a small request does. So a client that waits for each answer is served
// sooner by a loop that stays awake. But a look in vain wastes the processor, which the client may need. Each one is
// therefore followed by waits without a look: twice as many as the time before, unless looks have paid in between.
#pragma once
#include <algorithm>

#include "core/base/time.hpp"

namespace sd::runtime {

class Polling {
 public:
  static constexpr unsigned longest_pause = 1024;  // waits

  // `limit`: the longest look; 0: the loop always sleeps.
  explicit Polling(Time limit) : limit_(limit) {}

  // How long the next wait looks before it sleeps.
  Time window() const { return pause_left_ == 0 ? limit_ : 0; }
  // That wait is over. `took` counts from its beginning, with the sleep.
  void waited(Time took) {
    const bool was_short = took < limit_;
    if (pause_left_ > 0) {
      pause_left_ -= was_short;  // a node with little to do never looks
    } else if (was_short) {
      next_pause_ -= next_pause_ / 8;
    } else {
      pause_left_ = next_pause_;
      next_pause_ = std::min(2 * next_pause_, longest_pause);
    }
  }

 private:
  Time limit_;
  unsigned pause_left_ = 0, next_pause_ = 1;
};

}  // namespace sd::runtime
