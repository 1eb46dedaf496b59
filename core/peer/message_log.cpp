#include "core/peer/message_log.hpp"

namespace sd::peer {

std::string name_of(ObjectRequest::Op op) {
  constexpr const char* names[] = {"write",         "zero",    "read",     "query",  "flush",     "pull",
                                   "fetch_info",    "fetch",   "remove",   "repair", "collect",   "lost",
                                   "settle",        "list",    "exclude",  "space",  "in_flight", "show_receipts",
                                   "keep_receipts", "unnamed", "set_aside"};
  static_assert(std::size(names) == static_cast<std::size_t>(ObjectRequest::Op::set_aside) + 1);
  return names[static_cast<std::size_t>(op)];
}

std::string describe(const Version& version) {
  return std::to_string(version.log_index()) + "." + std::to_string(version.round()) + "/" +
         std::to_string(version.sequence);
}

std::string describe(Origin origin) {
  return "origin " + std::to_string(origin.number) + " of node" + std::to_string(origin.gateway);
}

std::string describe(const ObjectRequest& request) {
  return name_of(request.op) + " " + std::to_string(request.id) + " " + to_string(request.oid) +
         (request.strip != 0 ? "_" + std::to_string(request.strip) : "") + " " + std::to_string(request.offset) + "+" +
         std::to_string(request.length) + " " + describe(request.version) + " after " + describe(request.previous) +
         " in " + std::to_string(request.generation) + (request.damaged ? " damaged" : "") +
         (request.drop ? " drop" : "") + (request.origin != Origin{} ? " for " + describe(request.origin) : "");
}

std::string describe(const ObjectReply& reply) {
  return "reply " + std::to_string(reply.id) + " " + std::string(to_string(reply.status)) + " " +
         describe(reply.version) + (reply.pending.empty() ? "" : " .. " + describe(reply.pending.back())) +
         (reply.incomplete ? " incomplete" : "") + " in " + std::to_string(reply.generation);
}

std::string describe(const Message& message) {
  if (const auto* request = std::get_if<ObjectRequest>(&message)) return describe(*request);
  if (const auto* reply = std::get_if<ObjectReply>(&message)) return describe(*reply);
  if (const auto* asked = std::get_if<GatewayRequest>(&message))
    return "forwarded " + std::to_string(asked->id) + " op " + std::to_string(static_cast<int>(asked->op)) +
           " origin " + std::to_string(asked->origin);
  if (const auto* answered = std::get_if<GatewayReply>(&message))
    return "answer " + std::to_string(answered->id) + " " + std::string(to_string(answered->status));
  if (const auto* scan = std::get_if<ScanRequest>(&message))
    return "scan " + std::to_string(scan->id) + " of VDI " + std::to_string(vid_at(scan->range.begin));
  if (const auto* scanned = std::get_if<ScanReply>(&message))
    return "scanned " + std::to_string(scanned->id) + (scanned->ended ? "" : " in part") +
           (scanned->left.empty() ? "" : ", objects are left");
  return "message " + std::to_string(message.index());
}

}  // namespace sd::peer
