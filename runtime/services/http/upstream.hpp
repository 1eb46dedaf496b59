// The client side of HTTP between nodes.
#pragma once
#include "runtime/services/http/exchange.hpp"
#include "runtime/services/relay/listener.hpp"

namespace sd::http {

// Marks the 503 reply to a relayed request that was not carried out because the catalog's holder has changed.
inline constexpr std::string_view moved_header = "x-sheep-moved";

struct ReplyHead {
  std::size_t size = 0;  // bytes, which stay in the buffer
  int status = 0;
  std::optional<std::uint64_t> length;
  bool chunked = false, keep_alive = false, moved = false;
};
// Nothing if the stream ends first, or if the reply is malformed.
std::optional<ReplyHead> read_reply_head(Stream& from, boost::beast::flat_buffer& input, const services::Yield& yield);

enum class Forwarded : std::uint8_t {
  not_delivered,  // the request is still in the connection's buffer, and may be routed again
  keep,
  close,
};
// Relays the request, whose head is the first `head_size` bytes of the client's buffer, and its reply, byte for byte.
Forwarded forward_request(services::Relay& relay, const services::Holder& holder, services::Connection& client,
                          const Request& request, std::size_t head_size, const services::Yield& yield);

}  // namespace sd::http
