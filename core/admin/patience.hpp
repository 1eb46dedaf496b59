// How long a session may keep memory that others wait for: one that neither takes its answers nor sends the rest of a
// request loses its connection. Its clock runs only while somebody waits: until then nobody minds what it holds.
#pragma once
#include <algorithm>
#include <cstdint>

#include "core/base/time.hpp"

namespace sd::client {

class Patience {
 public:
  static constexpr Time limit = seconds(10);
  static constexpr std::uint64_t least_progress = 64u << 10;  // bytes within that time, in both directions

  void begin(std::uint64_t moved) {
    moved_ = moved;
    idle_ = 0;
  }
  // To be called about each second while somebody waits. `moved`: bytes, ever; `passed`: since the last look. Between
  // two looks that are far apart a client may have been waiting for us, so such a time counts only in part.
  bool ends(std::uint64_t moved, Time passed) {
    if (moved - moved_ >= least_progress) {
      begin(moved);
      return false;
    }
    idle_ += std::min(passed, longest_look);
    return idle_ >= limit;
  }

 private:
  static constexpr Time longest_look = seconds(2);
  std::uint64_t moved_ = 0;
  Time idle_ = 0;
};

}  // namespace sd::client
