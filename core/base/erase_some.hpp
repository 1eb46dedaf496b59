// Removes obsolete entries from a large map at a bounded cost for each call.
#pragma once
#include <algorithm>
#include <cstddef>
#include <iterator>

namespace sd {

inline constexpr std::size_t entries_checked_at_once = 64;

// Like std::erase_if, but checks only some entries, from key `next` on and around the end. Advances `next`.
template <typename Map>
void erase_some_if(Map& map, typename Map::key_type& next, const auto& is_obsolete) {
  auto at = map.lower_bound(next);
  for (std::size_t left = std::min(map.size(), entries_checked_at_once); left > 0; --left) {
    if (at == map.end()) at = map.begin();
    at = is_obsolete(*at) ? map.erase(at) : std::next(at);
  }
  next = at == map.end() ? typename Map::key_type{} : at->first;
}

}  // namespace sd
