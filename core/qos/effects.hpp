// The output of the machines between a node's fronts and its gateway. See docs/design/limits.md.
#pragma once
#include <cstdint>
#include <utility>
#include <vector>

#include "core/peer/message.hpp"
#include "core/volume/io.hpp"

namespace sd::qos {

struct Submission {
  std::uint64_t ticket = 0;
  IoRequest io;
};

// Must be emptied after each call, because a request in these lists cannot be abandoned.
struct Effects {
  std::vector<Submission> permitted;                       // for FairShare::admit
  std::vector<Submission> pieces;                          // for the gateway
  std::vector<std::uint64_t> dropped;                      // tickets of abandoned requests, which fail now
  std::vector<std::uint64_t> at_limit;                     // for FairShare::on_limit_reached
  std::vector<Vid> unowned;                                // requests wait for these VDIs to get an owner
  std::vector<std::pair<NodeId, peer::Message>> messages;  // also to this node itself
};

// Other requests, flushes among them, are never delayed.
inline bool is_metered(const IoRequest& io) {
  return io.kind == IoRequest::Kind::read || io.kind == IoRequest::Kind::write || io.kind == IoRequest::Kind::zero;
}

// Of a metered request. A trim moves no data.
inline std::uint64_t bytes_moved(const IoRequest& io) {
  return io.kind == IoRequest::Kind::zero && !io.keep_allocated ? 0 : io.length;
}

}  // namespace sd::qos
