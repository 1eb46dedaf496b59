// Between the leader, which directs recovery, and the other nodes (docs/design/recovery.md). From ranges_level on.
#pragma once
#include <cstdint>
#include <vector>

#include "core/base/object_range.hpp"

namespace sd::peer {

inline constexpr std::size_t max_surveyed_ranges = 1024;

// To a storage node: sum up your copies of the pool's objects in each range, make them durable, and reply.
struct DigestRequest {
  std::uint64_t id = 0;
  Epoch epoch = 0;
  std::uint64_t applied = 0;  // of the log: the node begins when it knows as much
  std::uint8_t pool = 0;
  std::vector<ObjectRange> ranges;  // ascending, not empty, and not overlapping

  static void fields(auto& m, auto& f) {
    f(m.id, m.epoch, m.applied, m.pool);
    f.list(m.ranges, max_surveyed_ranges);
    Position end = 0;
    for (const ObjectRange range : m.ranges) {
      f.demand(range.begin >= end && !range.empty());
      end = range.end;
    }
  }
};
struct RangeDigest {
  std::uint64_t sum = 0;     // of all nodes together it is 0 if all replicas of each object agree
  std::uint32_t copies = 0;  // at this node
  bool doubtful = false;     // some object needs its owner, whatever the sum
  static void fields(auto& d, auto& f) { f(d.sum, d.copies, d.doubtful); }
};
struct DigestReply {
  std::uint64_t id = 0;
  std::uint8_t pool = 0;
  std::uint64_t blind_through = 0;  // as in Listing
  std::vector<RangeDigest> ranges;

  static void fields(auto& m, auto& f) {
    f(m.id, m.pool, m.blind_through);
    f.list(m.ranges, max_surveyed_ranges);
  }
};

// How many more copies or strips an object can lose, while it lacks some. Lower goes first.
using Spare = std::uint8_t;
inline constexpr Spare not_degraded = UINT8_MAX;

// To the owner of the VDI in which the range lies, or to the node that is to become it: recover the objects that have
// at most `most_spare`. It is repeated every second, and the owner drops a scan that nobody asks for.
struct ScanRequest {
  std::uint64_t id = 0;
  Epoch epoch = 0;
  ObjectRange range;
  Spare most_spare = not_degraded;

  static void fields(auto& m, auto& f) {
    f(m.id, m.epoch, m.range, m.most_spare);
    f.demand(!m.range.empty() && vid_at(m.range.begin) == vid_at(m.range.end - 1));
  }
};
struct ScanReply {
  std::uint64_t id = 0;
  bool ended = false;
  std::uint64_t found = 0;  // objects passed so far
  // Once it has ended, the objects of the range are clean, except within `left`.
  ObjectRange left = {};
  bool deferred = false;  // some of those only have to wait their turn ...
  Spare spare = 0;        // ... and this is the least of them

  static void fields(auto& m, auto& f) { f(m.id, m.ended, m.found, m.left, m.deferred, m.spare); }
};

}  // namespace sd::peer
