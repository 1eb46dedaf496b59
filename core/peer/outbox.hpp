// What a node says to others, until its links take it at the end of a step.
#pragma once
#include <utility>
#include <vector>

#include "core/base/ids.hpp"
#include "core/peer/message.hpp"

namespace sd::peer {

inline bool is_about_recovery(const Message& message) {
  return std::holds_alternative<DigestRequest>(message) || std::holds_alternative<DigestReply>(message) ||
         std::holds_alternative<ScanRequest>(message) || std::holds_alternative<ScanReply>(message);
}

// Since the start.
struct SentMessages {
  std::uint64_t all = 0;
  std::uint64_t of_owners = 0;    // requests and replies between owners and replicas, and among replicas
  std::uint64_t of_recovery = 0;  // surveys, scans and proposals

  void count(const Message& message) {
    ++all;
    if (const auto* request = std::get_if<ObjectRequest>(&message))
      of_owners += request->asker <= Asker::member;
    else if (const auto* reply = std::get_if<ObjectReply>(&message))
      of_owners += reply->asker <= Asker::member;
    else
      of_recovery += std::holds_alternative<Propose>(message) || is_about_recovery(message);
  }
};

struct Outbox {
  SentMessages sent;
  std::vector<std::pair<NodeId, Message>> messages;
  std::vector<std::pair<Endpoint, Message>> by_address;  // to peer ports whose node may not be known
};

}  // namespace sd::peer
