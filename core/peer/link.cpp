#include "core/peer/link.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"

namespace sd {

namespace {
constexpr std::size_t part_size(std::size_t ahead) { return 2 * ahead; }
}  // namespace

void OutLink::put(std::string_view encoded, const Payload* payload, bool is_bulk, std::size_t ahead, Level level) {
  const std::size_t size = encoded.size() + (payload ? total_size(*payload) : 0);
  const bool in_parts = is_bulk && level >= parts_level && size > part_size(ahead) && !SD_BUG(frames_sent_whole);
  const bool waits = is_bulk && (in_parts || !frames.empty() || queue.size() >= ahead);
  OutQueue& to = waits ? bulk : queue;
  to.append_copy(encoded);
  if (payload)
    for (const Slice& slice : *payload) to.append(slice);
  if (waits) frames.push_back({size, in_parts ? level : Level{0}});
  appended += size;
}

void OutLink::fill(std::size_t ahead) {
  SD_ASSERT(ahead > 0, "data that is never committed never leaves");
  while (queue.size() < ahead && !frames.empty()) {
    Frame& frame = frames.front();
    std::size_t size = frame.left;
    if (frame.parts != 0) {
      size = std::min(size, part_size(ahead));
      queue.append_copy(peer::part_header(size, frame.parts));
      appended += peer::frame_header_size;
    }
    bulk.move_front(size, queue);
    frame.left -= size;
    if (frame.left == 0) frames.pop_front();
  }
}

}  // namespace sd
