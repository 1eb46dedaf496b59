#include "runtime/services/http/upstream.hpp"

#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>

#include "core/services/http/chunks.hpp"
#include "core/services/http/text.hpp"

namespace sd::http {

namespace asio = boost::asio;
namespace beast = boost::beast;
using services::Connection;
using services::Yield;

namespace {

constexpr std::size_t head_read_size = 16u << 10, body_read_size = 256u << 10, max_reply_head = 1u << 20;
constexpr std::uint64_t max_replayable_body = 64u << 10, max_discarded_body = 1u << 20;
// While the holder works, as on a large copy, the client is not idle. The Relay notices a holder that has failed.
constexpr std::chrono::hours reply_timeout{1};

bool receive_into(beast::flat_buffer& input, Stream& from, std::size_t most, const Yield& yield) {
  const auto space = input.prepare(most);
  const std::size_t size = from.read({static_cast<std::byte*>(space.data()), space.size()}, yield);
  input.commit(size);
  return size > 0;
}

// Finds the end of a body without decoding it.
class BodyEnd {
 public:
  BodyEnd(bool chunked, std::uint64_t length) : chunked_(chunked), left_(chunked ? UINT64_MAX : length) {}
  std::uint64_t left() const { return left_; }  // at most

  // How many of the bytes belong to the body. Nothing if its chunks are malformed.
  std::optional<std::size_t> take(std::string_view bytes) {
    if (!chunked_) {
      const std::size_t size = std::min<std::uint64_t>(left_, bytes.size());
      left_ -= size;
      return size;
    }
    std::string_view rest = bytes;
    while (left_ > 0 && !rest.empty()) {
      const auto step = chunks_.next(rest);
      if (step == ChunkReader::Step::error) return std::nullopt;
      if (step == ChunkReader::Step::done) left_ = 0;
    }
    return bytes.size() - rest.size();
  }

 private:
  bool chunked_;
  std::uint64_t left_;
  ChunkReader chunks_;
};

enum class Copied : std::uint8_t { all, source_failed, sink_failed };

// Copies the first `head_size` bytes of `input` and the body that follows them.
Copied copy_message(Stream& from, beast::flat_buffer& input, std::size_t head_size, BodyEnd body, Stream& to,
                    Connection& client, const Yield& yield) {
  for (;; head_size = 0) {
    const std::string_view bytes(static_cast<const char*>(input.data().data()), input.size());
    const auto size = body.take(bytes.substr(head_size));
    if (!size) return Copied::source_failed;
    if (!to.write(asio::buffer(bytes, head_size + *size), yield)) return Copied::sink_failed;
    input.consume(head_size + *size);
    client.touch();
    if (body.left() == 0) return Copied::all;
    if (!receive_into(input, from, std::min<std::uint64_t>(body.left(), body_read_size), yield))
      return Copied::source_failed;
  }
}

std::shared_ptr<Stream> upstream_of(services::Relay& relay, const services::Holder& holder, Connection& client,
                                    const Yield& yield) {
  const auto known = client.upstreams.find(holder.secret);
  if (known != client.upstreams.end() && relay.is_reusable(*known->second, holder.secret)) return known->second;
  std::erase_if(client.upstreams, [&](const auto& one) { return !relay.is_reusable(*one.second, one.first); });
  RelayLine line = client.origin;
  line.secret = holder.secret;
  auto stream = relay.dial(holder, line.text(), yield);
  if (stream) client.upstreams[holder.secret] = stream;
  return stream;
}

Forwarded copy_reply(Stream& upstream, beast::flat_buffer& input, const std::optional<ReplyHead>& reply,
                     const Request& request, Connection& client, const Yield& yield) {
  if (!reply) return Forwarded::close;
  const bool empty = request.method == "HEAD" || reply->status == 204 || reply->status == 304;
  const BodyEnd body(!empty && reply->chunked, empty ? 0 : reply->length.value_or(UINT64_MAX));
  const bool copied = copy_message(upstream, input, reply->size, body, client.stream, client, yield) == Copied::all;
  return copied && reply->keep_alive ? Forwarded::keep : Forwarded::close;
}

// Whether a holder that got only the head has changed nothing.
bool head_has_no_effect(const Request& request) {
  return request.method == "PUT" && (request.chunked || request.length > 0u) &&
         !request.headers.has("x-amz-copy-source") && !request.headers.has("x-copy-from");
}

// Most clients read no reply before they have sent their body.
void discard_body(const Request& request, Connection& client, const Yield& yield) {
  if (request.length > max_discarded_body) return;
  BodyEnd body(request.chunked, request.length.value_or(0));
  for (std::uint64_t total = 0; body.take(client.buffered()) && body.left() > 0 && total < max_discarded_body;) {
    total += client.input.size();
    client.input.clear();
    if (!client.receive(yield)) return;
  }
}

// The holder may reply before it has read the body, so another fiber sends that.
Forwarded stream_body(asio::io_context& io, Stream& upstream, beast::flat_buffer& input, const Request& request,
                      Connection& client, const Yield& yield) {
  std::optional<Copied> sent;
  bool replied = false;
  services::Signal finished;
  services::start_fiber(io, [&](const Yield& own) {
    sent = copy_message(client.stream, client.input, 0, {request.chunked, request.length.value_or(0)}, upstream, client,
                        own);
    if (sent == Copied::source_failed) upstream.close();
    if (sent == Copied::all && !replied) client.deadline = Connection::Clock::now() + reply_timeout;
    finished.notify_all();
  });
  const auto reply = read_reply_head(upstream, input, yield);
  replied = true;
  client.touch();
  const Forwarded result = copy_reply(upstream, input, reply, request, client, yield);
  if (!sent && result == Forwarded::close) client.close();
  if (services::AsioFiber fiber(yield); !sent) finished.wait(fiber);
  client.input.shrink_to_fit();
  return sent == Copied::all ? result : Forwarded::close;
}

}  // namespace

std::optional<ReplyHead> read_reply_head(Stream& from, beast::flat_buffer& input, const Yield& yield) {
  beast::http::response_parser<beast::http::empty_body> parser;
  parser.header_limit(max_reply_head);
  parser.body_limit(boost::none);
  ReplyHead head;
  for (bool more = input.size() == 0; !parser.is_header_done(); more = true) {
    if (more && !receive_into(input, from, head_read_size, yield)) return std::nullopt;
    boost::system::error_code error;
    head.size += parser.put(input.data() + head.size, error);
    if (error && error != beast::http::error::need_more) return std::nullopt;
  }
  head.status = static_cast<int>(parser.get().result_int());
  if (const auto length = parser.content_length()) head.length = *length;
  head.chunked = parser.chunked();
  head.keep_alive = parser.get().keep_alive();
  head.moved = head.status == 503 && parser.get().count(moved_header) > 0;
  return head;
}

Forwarded forward_request(services::Relay& relay, const services::Holder& holder, Connection& client,
                          const Request& request, std::size_t head_size, const Yield& yield) {
  // A request stays in the buffer until the holder has accepted it: a small one by its reply, any other by a
  // "100 Continue". So a change of holder fails no request that has not begun.
  const std::uint64_t length = request.length.value_or(0);
  const bool whole = !request.expects_continue() && !request.chunked && length <= max_replayable_body;
  const std::size_t first_size = head_size + (whole ? length : 0);
  while (client.input.size() < first_size) {
    if (!client.receive(yield)) return Forwarded::close;
    client.touch();
  }
  const auto upstream = upstream_of(relay, holder, client, yield);
  const auto undelivered = [&] {
    client.upstreams.erase(holder.secret);
    return client.stream.is_open() ? Forwarded::not_delivered : Forwarded::close;
  };
  const bool adds_expect = !whole && !request.http_1_0 && !request.headers.has("expect");
  const std::array<asio::const_buffer, 2> first{
      asio::buffer(client.buffered(), adds_expect ? head_size - 2 : first_size),
      asio::buffer(std::string_view(adds_expect ? "Expect: 100-continue\r\n\r\n" : ""))};
  if (!upstream || !upstream->write(first, yield)) return undelivered();

  beast::flat_buffer input;
  std::optional<ReplyHead> reply;
  if (whole || adds_expect || request.expects_continue()) {
    client.deadline = Connection::Clock::now() + reply_timeout;
    reply = read_reply_head(*upstream, input, yield);
    client.touch();
    const bool reads = request.method == "GET" || request.method == "HEAD";
    if (reply ? reply->moved : reads || (!whole && head_has_no_effect(request))) return undelivered();
    if (!reply) return Forwarded::close;
  }
  client.input.consume(first_size);
  if (reply && reply->status != 100) {
    const Forwarded result = copy_reply(*upstream, input, reply, request, client, yield);
    if (adds_expect) discard_body(request, client, yield);
    return whole ? result : Forwarded::close;
  }
  if (reply) {
    if (!adds_expect) client.stream.write(asio::buffer(input.data(), reply->size), yield);
    input.consume(reply->size);
  }
  return stream_body(relay.io(), *upstream, input, request, client, yield);
}

}  // namespace sd::http
