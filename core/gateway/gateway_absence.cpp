// Requests whose data are on nodes that are away. The owner returns them after a while, so that they hold no memory
// there. Their own gateway retries those of clients that wait, and fails the others.
#include <algorithm>

#include "core/base/sim_bug.hpp"
#include "core/gateway/gateway.hpp"

namespace sd {

namespace {
constexpr Time first_away_pause = milliseconds(250), longest_away_pause = seconds(8);
constexpr std::uint64_t most_objects_looked_up = 16;
}  // namespace

// A damaged block is not lost while a node that may have a good copy is expected back.
bool Gateway::may_have_good_copy(const IoRequest& request) const {
  const cluster::Vdi* vdi = state_.find(request.vid);
  if (!vdi || (request.kind != IoRequest::Kind::read && !request.is_change())) return false;
  const std::uint64_t first = request.offset / limits::object_size;
  const std::uint64_t end = (request.offset + request.length + limits::object_size - 1) / limits::object_size;
  for (std::uint64_t object = first; object < std::min(end, first + most_objects_looked_up); ++object)
    if (cluster::has_absent_copy(state_, placement_, *vdi, static_cast<std::uint32_t>(object))) return true;
  return false;
}

// False if the request does not wait. A new epoch ends the pause.
bool Gateway::pause_for_absent(Time now, Pending& p) {
  if (p.from != 0 || !p.request.waits || p.abandoned || SD_BUG(fail_when_away)) return false;
  p.away_pause = std::clamp(2 * p.away_pause, first_away_pause, longest_away_pause);
  p.again_at = now + p.away_pause;
  p.away_in = state_.epoch();
  p.repeats = 0;
  return true;
}

}  // namespace sd
