// Holds single requests for seconds, together with all their retries, while everything else goes on. Background work
// and changes of the owner can then begin and end in the middle of one request. Of a change that has
// been applied only the replies are lost.
#pragma once
#include <set>

#include "core/peer/message.hpp"
#include "sim/io_path/context.hpp"

namespace sd::sim::io_path {

struct Packet;

class Snags {
 public:
  struct Verdict {
    Time not_before = 0;  // never: the packet is lost
    bool begins = false;  // with this packet
  };

  explicit Snags(Context& context) : context_(context) {}

  void begin_episode() { rarity_.fade(); }
  Verdict judge(const Packet& packet, const std::string& kind);

 private:
  // An owner's request, whatever its id.
  struct Place {
    peer::ObjectRequest::Op op{};
    Oid oid;
    std::uint32_t offset = 0, length = 0;
    friend bool operator==(const Place&, const Place&) = default;
  };

  Verdict judge_request(const Packet& packet, const peer::ObjectRequest& request, const std::string& kind);
  Verdict judge_forwarded(NodeId gateway, const peer::GatewayRequest& request, const std::string& kind);
  Verdict judge_reply(NodeId owner, NodeId gateway, const peer::GatewayReply& reply);
  bool strikes(const std::string& kind, bool reads);
  Time some_end();

  Context& context_;
  Rarity rarity_;
  Place place_;
  NodeId replica_ = 0;  // to which requests for `place_` are held; 0: to all
  Time place_until_ = 0;
  const bool is_selective_ = !context_.one_in(3);
  std::map<std::pair<NodeId, std::uint64_t>, std::pair<Origin, std::string>> changes_;  // and kinds, by gateway and id
  std::map<Origin, Time> held_;           // forwarded requests, until then
  std::map<Origin, NodeId> has_replied_;  // only replies to these are held: those of this owner, or of all if 0
};

}  // namespace sd::sim::io_path
