#include "runtime/services/driver/admin_channel.hpp"

#include "core/services/http/json.hpp"
#include "core/services/http/limits.hpp"
#include "runtime/services/http/upstream.hpp"

namespace sd::services {

namespace asio = boost::asio;

namespace {

constexpr std::string_view cbor_type = "application/cbor";
constexpr std::size_t max_json_request = 64u << 10, max_cbor_request = 1u << 20, max_cbor_reply = 128u << 20;
constexpr std::size_t max_idle_per_holder = 4;

std::string encode_cbor(const Json& value) {
  std::string bytes;
  Json::to_cbor(value, bytes);
  return bytes;
}

// The library's decoder recurses without a limit. This accepts only shallow items of definite length (RFC 8949, 3).
bool is_shallow_cbor(std::string_view bytes) {
  for (std::vector<std::uint64_t> left{1}; !left.empty();) {
    if (left.back()-- == 0) {
      left.pop_back();
      continue;
    }
    if (bytes.empty() || left.size() > http::max_document_depth) return false;
    const auto first = static_cast<std::uint8_t>(bytes.front());
    const unsigned major = first >> 5, info = first & 31u, width = info < 24 ? 0 : 1u << (info - 24);
    if (info > 27 || major == 6 || bytes.size() <= width) return false;
    std::uint64_t argument = width == 0 ? info : 0;
    for (const char byte : bytes.substr(1, width)) argument = argument << 8 | static_cast<std::uint8_t>(byte);
    bytes.remove_prefix(1 + width);
    if (major < 2 || major == 7) continue;
    if (argument > bytes.size()) return false;
    major < 4 ? bytes.remove_prefix(argument) : left.push_back(major == 5 ? 2 * argument : argument);
  }
  return true;
}

Json decode_cbor(std::string_view bytes) {
  return is_shallow_cbor(bytes) ? Json::from_cbor(bytes, true, false) : Json(Json::value_t::discarded);
}

}  // namespace

void serve_admin(http::Exchange& exchange, Host& host, const TlsPolicy& policy) {
  constexpr std::string_view bearer = "Bearer ";
  const http::Request& request = exchange.request;
  const std::string_view authorization = request.headers.get("authorization");
  const std::string_view secret = authorization.starts_with(bearer) ? authorization.substr(bearer.size()) : "";
  // The secret alone is not enough where there are keys: an admin whose key was revoked may remember it.
  const bool authenticated = request.via == http::Via::admin || policy.plain_nodes;
  if (!authenticated || !(host.holds(secret) || host.is_current(secret))) return exchange.respond(403, {});
  const bool cbor = request.headers.get("content-type") == cbor_type;
  const std::size_t limit = cbor ? max_cbor_request : max_json_request;
  const auto body = exchange.read_text(limit);
  const Json reply =
      body ? host.on_call(exchange, cbor ? decode_cbor(*body) : http::parse_json(*body, limit).value_or(Json()))
           : failure(400, "a name or value is too long: a request has at most " + std::to_string(limit) + " bytes");
  exchange.respond(status_of(reply), {{"content-type", std::string(cbor ? cbor_type : "application/json")}},
                   cbor ? encode_cbor(reply) : reply.dump(2, ' ', false, Json::error_handler_t::replace) + "\n");
}

std::shared_ptr<Stream> AdminClient::connect(const Holder& holder, const Yield& yield) {
  while (auto known = idle_.extract(holder.secret))
    if (relay_.is_reusable(*known.mapped(), holder.secret)) return std::move(known.mapped());
  std::erase_if(idle_, [this](const auto& one) { return !relay_.is_reusable(*one.second, one.first); });
  return relay_.dial(holder, http::RelayLine{holder.secret, node_peer, http::Via::admin}.text(), yield);
}

std::expected<Json, CallError> AdminClient::call(const Holder& holder, const Json& request, Time timeout,
                                                 const Yield& yield) {
  const auto stream = connect(holder, yield);
  if (!stream) return std::unexpected(CallError::not_delivered);
  asio::steady_timer timer(io_, std::chrono::nanoseconds(timeout));
  timer.async_wait([stream](const boost::system::error_code& cancelled) {
    if (!cancelled) stream->close();
  });
  const std::string message = http::admin_request(holder.address, holder.secret,
                                                  "Content-Type: " + std::string(cbor_type), encode_cbor(request));
  if (!stream->write(asio::buffer(message), yield)) return std::unexpected(CallError::not_delivered);
  boost::beast::flat_buffer input;
  const auto head = http::read_reply_head(*stream, input, yield);
  if (head && (head->moved || head->status == 403)) return std::unexpected(CallError::not_delivered);
  if (!head || head->length.value_or(UINT64_MAX) > max_cbor_reply) return std::unexpected(CallError::no_reply);
  for (input.consume(head->size); input.size() < *head->length;) {
    const auto space = input.prepare(*head->length - input.size());
    const std::size_t size = stream->read({static_cast<std::byte*>(space.data()), space.size()}, yield);
    if (size == 0) return std::unexpected(CallError::no_reply);
    input.commit(size);
  }
  Json reply = decode_cbor({static_cast<const char*>(input.data().data()), input.size()});
  if (reply.is_discarded()) return std::unexpected(CallError::no_reply);
  if (timer.cancel() > 0 && head->keep_alive && idle_.count(holder.secret) < max_idle_per_holder)
    idle_.emplace(holder.secret, stream);
  return reply;
}

}  // namespace sd::services
