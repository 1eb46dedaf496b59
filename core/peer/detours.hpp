// Finds cut links, and a third node that relays the I/O across each (docs/design/slow-nodes.md).
//
// A node pings the members that it sends to. While one does not reply, it also pings it through a relay. If only the
// relayed pings get replies, I/O takes that detour until a direct reply arrives.
#pragma once
#include <boost/container/flat_map.hpp>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "core/peer/outbox.hpp"

namespace sd::peer {

// Consensus, leases and trials must see the link as it is, and must not rest on a relay's word.
bool may_be_relayed(const Message& message);
Relayed wrap(NodeId to, const Message& message, Level level);
// Nothing if it is malformed, or may not be relayed.
std::optional<Message> unwrap(const Relayed& relayed, const Levels& can);

class Detours {
 public:
  struct Detour {
    NodeId to = 0, via = 0;
    friend bool operator==(const Detour&, const Detour&) = default;
  };

  // This node has something to send to `to`. Returns the relay, or 0.
  NodeId use(NodeId to);
  // Twice in a lease. `relays`: the candidates, best first, without this node.
  void ping(std::span<const NodeId> relays, const std::function<bool(NodeId)>& is_member, Level level, Outbox& out);
  // `via` is 0 if the reply came directly.
  void on_ping_reply(NodeId from, NodeId via);
  // Whether to believe that a relayed message is from that node: only while the direct link fails.
  bool accept(NodeId from, NodeId via);
  std::vector<Detour> all() const;

 private:
  // The counts are of pings rather than of time, so a stall of this node proves nothing.
  struct Path {
    unsigned unused = 0;
    unsigned missed = 0;  // since the last direct reply
    unsigned relayed_replies = 0, relay_missed = 0;
    NodeId candidate = 0, via = 0;
  };

  static void choose_relay(Path& path, NodeId to, std::span<const NodeId> relays);

  boost::container::flat_map<NodeId, Path> paths_;
};

}  // namespace sd::peer
