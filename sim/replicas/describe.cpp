#include "sim/replicas/describe.hpp"

#include "core/peer/message_log.hpp"

namespace sd::sim::replicas {

static std::string field(const std::string& name, std::uint64_t value) {
  return value == 0 ? "" : " " + name + " " + std::to_string(value);
}

static std::string field(const std::string& name, Version version) {
  if (version == Version{}) return {};
  return " " + name + " " + std::to_string(version.log_index()) + "." + std::to_string(version.round()) + "." +
         std::to_string(version.sequence);
}

std::string text_of(const Request& request) {
  return peer::name_of(request.op) + field("vdi", request.vid) + field("generation", request.generation) +
         field("version", request.version) + field("previous", request.previous) + field("settled", request.settled) +
         field("block", request.offset / limits::block_size) + field("count", request.length / limits::block_size) +
         field("source", request.source) + field("sources", request.strips.size() + request.helpers.size()) +
         (request.fua ? " fua" : "") + (request.damaged ? " damaged" : "");
}

std::string text_of(const Reply& reply) {
  return std::string(to_string(reply.status)) + field("vdi", reply.vid) + field("version", reply.version) +
         field("pending", reply.pending.empty() ? Version{} : reply.newest()) + (reply.exists ? " exists" : "") +
         (reply.incomplete ? " incomplete" : "") + field("damaged", reply.damaged) +
         field("blind through", reply.blind_through);
}

}  // namespace sd::sim::replicas
