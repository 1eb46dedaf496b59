#include "runtime/services/nfs/call_meter.hpp"

#include <algorithm>
#include <array>
#include <span>

#include "core/services/nfs/rpc.hpp"

namespace sd::nfs {

// A relayed reply is all in `data`.
static bool is_server_error(const Reply& reply) {
  const auto bytes = reply.head.empty() ? reply.data.bytes() : std::as_bytes(std::span(reply.head));
  if (bytes.size() < reply_head_size + sizeof(Error)) return false;
  constexpr std::array errors{Error::io, Error::nospc, Error::dquot, Error::serverfault, Error::jukebox};
  return std::ranges::count(errors, static_cast<Error>(XdrReader(bytes.subspan(reply_head_size)).u32())) > 0;
}

void count_call(runtime::RequestMeter& meter, const Message& message, const std::optional<Reply>& reply,
                Time duration) {
  if (message.call.program != nfs_program || message.call.procedure >= procedure_names.size()) return;
  meter.add({message.call.procedure, duration, !reply || is_server_error(*reply), message.record.size(),
             reply ? reply->head.size() + reply->data.size() : 0});
}

}  // namespace sd::nfs
