#include "core/peer/detours.hpp"

#include <algorithm>

namespace sd::peer {

namespace {
constexpr unsigned misses_to_doubt = 2;  // of the direct link, and of a relay
// Long enough for a node that has just returned to be dialled, and for sidelining to act where it can.
constexpr unsigned replies_for_detour = 5;
constexpr unsigned pings_while_unused = 10;

template <typename... Type>
bool is_one_of(const Message& message) {
  return (std::holds_alternative<Type>(message) || ...);
}
}  // namespace

bool may_be_relayed(const Message& message) {
  return is_one_of<ObjectRequest, ObjectReply, GatewayRequest, GatewayReply, VdisInUse, PermitRequest, PermitReply,
                   QuietVdis, TrimsQuery, TrimsReply, HorizonQuery, HorizonPassed, Ping>(message);
}

Relayed wrap(NodeId to, const Message& message, Level level) {
  Relayed relayed;
  relayed.to = to;
  encode(message, relayed.frame, level);
  if (const Payload* payload = payload_of(message)) relayed.payload = *payload;
  return relayed;
}

std::optional<Message> unwrap(const Relayed& relayed, const Levels& can) {
  const auto frame = std::as_bytes(std::span(relayed.frame));
  FrameHeader header;
  if (frame.size() < frame_header_size || decode_frame_header(frame.first(frame_header_size), header, can)) return {};
  const Slice payload = relayed.payload.empty() ? Slice{} : relayed.payload.front();
  Message message;
  if (payload.size() != header.payload_size || decode(header, frame.subspan(frame_header_size), payload, message) ||
      !may_be_relayed(message))
    return {};
  return message;
}

NodeId Detours::use(NodeId to) {
  if (paths_.size() >= 2 * limits::max_members && !paths_.contains(to)) return 0;
  Path& path = paths_[to];
  path.unused = 0;
  return path.via;
}

void Detours::ping(std::span<const NodeId> relays, const std::function<bool(NodeId)>& is_member, Level level,
                   Outbox& out) {
  for (auto at = paths_.begin(); at != paths_.end();) {
    auto& [to, path] = *at;
    if (!is_member(to) || (path.via == 0 && path.unused++ >= pings_while_unused)) {
      at = paths_.erase(at);
      continue;
    }
    out.messages.emplace_back(to, Ping{});
    if (path.missed++ >= misses_to_doubt) {
      choose_relay(path, to, relays);
      if (path.candidate != 0) out.messages.emplace_back(path.candidate, wrap(to, Ping{}, level));
    }
    ++at;
  }
}

// A relay that gets no replies gives way to the next one. When none does, the other node is not merely cut off.
void Detours::choose_relay(Path& path, NodeId to, std::span<const NodeId> relays) {
  const unsigned missed = path.relay_missed++;
  if (missed > misses_to_doubt * (relays.size() + 1)) path.via = path.relayed_replies = 0;
  auto at = std::ranges::find(relays, path.candidate);
  if (at != relays.end() && (missed == 0 || missed % misses_to_doubt != 0)) return;
  const auto is_third = [&](NodeId node) { return node != to; };
  if (at != relays.end()) at = std::find_if(at + 1, relays.end(), is_third);
  if (at == relays.end()) at = std::ranges::find_if(relays, is_third);
  path.candidate = at == relays.end() ? 0 : *at;
}

void Detours::on_ping_reply(NodeId from, NodeId via) {
  const auto at = paths_.find(from);
  if (at == paths_.end()) return;
  Path& path = at->second;
  if (via == 0) {
    path = {.unused = path.unused};
  } else if (path.missed > misses_to_doubt) {
    path.candidate = via;
    path.relay_missed = 0;
    if (++path.relayed_replies >= replies_for_detour || path.via != 0) path.via = via;
  }
}

bool Detours::accept(NodeId from, NodeId via) {
  const auto at = paths_.find(from);
  if (at == paths_.end() || at->second.missed <= misses_to_doubt) return false;
  if (at->second.via == 0) at->second.via = via;
  return true;
}

std::vector<Detours::Detour> Detours::all() const {
  std::vector<Detour> detours;
  for (const auto& [to, path] : paths_)
    if (path.via != 0) detours.push_back({to, path.via});
  return detours;
}

}  // namespace sd::peer
