#include "core/datagram/sessions.hpp"

#include <algorithm>
#include <array>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::datagram {

namespace {

constexpr std::size_t ethernet_size = 1452;  // what 1500 bytes hold behind IPv6 and UDP
constexpr Time first_retry = milliseconds(50);
constexpr unsigned max_tries = 6;
// An answer wakes the process that it is for. So it waits for something else that leaves for that node, which mostly is
// the answer to what the packets said; but not for long, and not while there are many packets, or some are missing.
constexpr Time answer_patience = milliseconds(2);
constexpr unsigned most_unanswered = 8;
constexpr unsigned idle_patiences = 3;  // an opener says something each second, and needs one patience to find out

std::uint32_t begun_of(std::uint64_t token) { return static_cast<std::uint32_t>(token); }

}  // namespace

struct Sessions::Into final : Receiver::Sink {
  Into(Host& h, StreamId s) : host(h), stream(s) {}
  std::span<std::byte> buffer() override { return host.receive_buffer(stream); }
  void received(std::size_t bytes) override { host.received(stream, bytes); }
  Host& host;
  StreamId stream;
};

Sessions::Sessions(Host& host, BufferPool& pool, const Options& options, std::uint64_t random_seed)
    : host_(host), pool_(pool), options_(options), random_(random_seed), key_{random_.next(), random_.next()} {
  SD_ASSERT(options.datagram >= least_size && options.datagram <= max_size && options.window >= max_size,
            "a packet has a size that can be, and fits into the window");
}

void Sessions::send(const Endpoint& to, StreamId key, const Header& header, std::string_view text,
                    std::span<const Slice> slices) {
  encode(header, text, slices, head_, key == 0 ? Proof::crc : Proof::seal);
  ++counters_.sent;
  if (key == 0) return host_.send(to, head_, slices);
  Key& k = keys_.at(key);
  std::size_t size = head_.size() + seal_proof_size;
  for (const Slice& slice : slices) size += slice.size();
  Slice sealed = pool_.allocate(size);
  encode_seal(k.seal->name(), k.next, size, seal_head_);
  k.seal->close(k.next++, seal_head_, head_, slices, {sealed.mutable_data(), size});
  host_.send(to, seal_head_, {&sealed, 1});
}

// --- Keys

void Sessions::add_key(StreamId connection, std::unique_ptr<Seal> seal) {
  // A second end of a key that is here already would use its numbers again.
  if (keys_.contains(connection) || !key_names_.emplace(seal->name(), connection).second) return;
  keys_.emplace(connection, Key{std::move(seal), 0});
}

void Sessions::remove_key(StreamId connection) {
  const auto key = keys_.find(connection);
  if (key == keys_.end()) return;
  for (auto at = in_.begin(); at != in_.end();) {
    const auto in = at++;
    if (in->second.key != connection) continue;
    send(in->first, connection, {in->second.session, Kind::reset, in->second.token, 0, 0});
    end(in);
  }
  for (auto at = out_.begin(); at != out_.end();) {
    const auto& [stream, out] = *at++;
    if (out.key == connection) drop(stream);
  }
  key_names_.erase(key->second.seal->name());
  keys_.erase(key);
}

std::optional<Packet> Sessions::unseal(std::span<const std::byte> bytes, StreamId& key) {
  const auto sealed = decode_sealed(bytes);
  if (sealed) {
    const auto name = key_names_.find(sealed->key);
    if (name == key_names_.end()) {
      ++counters_.strange;
      return {};
    }
    key = name->second;
    opened_.resize(sealed->sealed.size() - seal_proof_size);
    if (!keys_.at(key).seal->open(sealed->number, sealed->head, sealed->sealed, opened_)) {
      ++counters_.damaged;
      return {};
    }
    bytes = opened_;
  } else if (!host_.takes_plain()) {
    ++counters_.strange;
    return {};
  }
  const auto packet = decode(bytes, key == 0 ? Proof::crc : Proof::seal);
  if (!packet) ++counters_.damaged;
  return packet;
}

// --- Opening

void Sessions::dial(Time now, StreamId stream, const Endpoint& to, StreamId key) {
  SD_ASSERT(key == 0 || has_key(key), "a session is sealed with a key that there is");
  Out& out = out_[stream];
  out.to = to;
  out.key = key;
  // The answers to this session find it by the lower half.
  out.session = random_.next() << 32 | stream;
  try_to_open(now, out);
}

// The largest size twice, since one packet may be lost; then what every network has.
void Sessions::try_to_open(Time now, Out& out) {
  const std::size_t size = out.tries < 2   ? options_.datagram
                           : out.tries < 3 ? std::min(options_.datagram, ethernet_size)
                                           : least_size;
  out.tried_at = now;
  out.try_at = now + (first_retry << out.tries++);
  if (filling_.empty()) filling_ = pool_.zeros(options_.datagram - header_size);
  const Slice filling = filling_.part(0, size - overhead(out.key));
  send(out.to, out.key, {out.session, Kind::open, 0, out.tries, 0}, {}, {&filling, 1});
}

std::uint64_t Sessions::token_for(const Endpoint& from, std::uint64_t session, std::uint32_t begun) const {
  std::array<std::uint64_t, 5> words{session, begun, from.port};
  std::memcpy(&words[3], from.address.data(), from.address.size());
  return sip_hash(key_, std::as_bytes(std::span(words))) << 32 | begun;
}

// Nothing is remembered, and the answer is shorter than the question.
void Sessions::on_open(const Endpoint& from, StreamId key, const Packet& packet) {
  const std::size_t size = packet.payload.size() + overhead(key);
  if (size < least_size) {
    ++counters_.strange;
    return;
  }
  const std::uint64_t session = packet.header.session;
  send(from, key, {session, Kind::grant, token_for(from, session, begun_), size, options_.window});
}

void Sessions::on_grant(Time now, StreamId stream, Out& out, const Packet& packet) {
  const std::uint64_t size = packet.header.number;
  if (out.sender || size < least_size || size > options_.datagram) return;
  out.token = packet.header.token;
  const Time round_trip = out.tries == 1 ? now - out.tried_at : first_retry;
  out.sender.emplace(now, size - overhead(out.key), packet.header.offset, round_trip, options_.patience);
  host_.dialed(stream, DialResult::connected, out.key);
  make_ready(stream, out);
}

// --- What comes

void Sessions::on_datagram(Time now, const Endpoint& from, std::span<const std::byte> bytes) {
  ++counters_.received;
  StreamId key = 0;
  const auto packet = unseal(bytes, key);
  if (!packet) return;
  switch (packet->header.kind) {
    case Kind::open: return on_open(from, key, *packet);
    case Kind::data:
    case Kind::close: return on_data(now, from, key, *packet);
    case Kind::grant:
    case Kind::ack:
    case Kind::reset: return on_answer(now, key, *packet);
  }
}

void Sessions::on_data(Time now, const Endpoint& from, StreamId key, const Packet& packet) {
  const Header& header = packet.header;
  const auto at = in_.find(from);
  In* in = at != in_.end() && (at->second.session == header.session || SD_BUG(mix_sessions)) ? &at->second : nullptr;
  if (in && (in->token != header.token || in->key != key) && !SD_BUG(mix_sessions)) {
    ++counters_.strange;
    return;
  }
  if (header.kind == Kind::close) {
    if (in) end(at);
    return;
  }
  if (!in) in = begin(from, key, packet);
  if (!in) return send(from, key, {header.session, Kind::reset, header.token, 0, 0});
  in->heard_at = now;
  Into sink(host_, in->stream);
  in->receiver.on_data(header.number, header.offset, packet.payload, sink);
  ++in->unanswered;
  owe(now, from, *in);
}

// A session whose opener has answered from where it says it is. Null: it ended before, or was never granted by this
// process, or there is no place for it.
Sessions::In* Sessions::begin(const Endpoint& from, StreamId key, const Packet& packet) {
  const std::uint64_t session = packet.header.session, token = packet.header.token;
  const std::uint32_t begun = begun_of(token);
  const auto old = in_.find(from);
  const bool stale = begun < ended_ || (old != in_.end() && begun < old->second.number);
  if (token != token_for(from, session, begun) || (stale && !SD_BUG(old_session_begins))) {
    ++counters_.strange;
    return nullptr;
  }
  if (old != in_.end()) end(old);
  const StreamId stream = in_.size() < options_.max_sessions ? host_.accept(from, key) : 0;
  if (stream == 0) {
    ++counters_.refused;
    return nullptr;
  }
  In& in = in_.try_emplace(from, pool_, options_.window).first->second;
  in.stream = stream;
  in.key = key;
  in.session = session;
  in.token = token;
  in.number = ++begun_;
  accepted_.emplace(stream, from);
  return &in;
}

// Whoever knows session and token is the one that was asked: its address may differ, if it has several.
void Sessions::on_answer(Time now, StreamId key, const Packet& packet) {
  const Header& header = packet.header;
  const auto stream = static_cast<StreamId>(header.session);
  const auto at = out_.find(stream);
  if (at == out_.end() || at->second.session != header.session || at->second.key != key ||
      (header.kind != Kind::grant && (!at->second.sender || at->second.token != header.token))) {
    ++counters_.strange;
    return;
  }
  Out& out = at->second;
  if (header.kind == Kind::grant) return on_grant(now, stream, out, packet);
  if (header.kind == Kind::reset) return drop(stream);
  if (!decode_ranges(packet.payload, ranges_)) {
    ++counters_.damaged;
    return;
  }
  out.sender->on_ack(now, header.offset, header.number, ranges_);
  make_ready(stream, out);
}

// --- What leaves

void Sessions::make_ready(StreamId stream, Out& out) {
  if (out.ready) return;
  out.ready = true;
  ready_.push_back(stream);
}

void Sessions::has_output(StreamId stream) {
  const auto at = out_.find(stream);
  if (at != out_.end() && at->second.sender) make_ready(stream, at->second);
}

void Sessions::send_stream(Time now, StreamId stream, Out& out) {
  OutQueue* queue = nullptr;
  for (;;) {
    // The host decides late what goes next.
    if (!queue || queue->size() < out.sender->room()) queue = host_.output(stream);
    const auto segment = out.sender->next(now, queue);
    if (!segment) return;
    if (spoken_to_.empty() || spoken_to_.back() != out.to) spoken_to_.push_back(out.to);
    send(out.to, out.key, {out.session, Kind::data, out.token, segment->number, segment->offset}, {}, segment->bytes);
  }
}

void Sessions::owe(Time now, const Endpoint& to, In& in) {
  if (in.owing || !in.receiver.owes_answer()) return;
  in.owing = true;
  in.answer_at = now + answer_patience;
  owing_.push_back(to);
}

bool Sessions::must_answer(Time now, const Endpoint& to, const In& in) const {
  return in.unanswered >= most_unanswered || in.receiver.kept() > 0 || now >= in.answer_at ||
         std::ranges::find(spoken_to_, to) != spoken_to_.end();
}

// The number says for how long the newest packet has waited for this.
void Sessions::answer(Time now, const Endpoint& to, In& in) {
  text_.clear();
  encode_ranges(in.receiver.arrived(), text_);
  send(to, in.key, {in.session, Kind::ack, in.token, now - in.heard_at, in.receiver.limit()}, text_);
  in.receiver.answered();
  in.owing = false;
  in.unanswered = 0;
}

void Sessions::flush(Time now) {
  for (const StreamId stream : ready_) {
    const auto at = out_.find(stream);
    if (at == out_.end() || !std::exchange(at->second.ready, false)) continue;
    send_stream(now, stream, at->second);
  }
  ready_.clear();
  std::erase_if(owing_, [&](const Endpoint& to) {
    const auto at = in_.find(to);
    if (at == in_.end() || !at->second.owing) return true;
    if (!must_answer(now, to, at->second)) return false;
    answer(now, to, at->second);
    return true;
  });
  spoken_to_.clear();
}

void Sessions::resume(StreamId stream) {
  const auto at = accepted_.find(stream);
  if (at == accepted_.end()) return;
  In& in = in_.at(at->second);
  Into sink(host_, stream);
  in.receiver.resume(sink);
  in.unanswered = most_unanswered;  // the sender may wait for the word that there is room again
  owe(in.heard_at, at->second, in);
}

// --- Time

Time Sessions::next_deadline() const {
  Time next = never;
  for (const auto& [stream, out] : out_) next = std::min(next, out.sender ? out.sender->next_deadline() : out.try_at);
  for (const auto& [from, in] : in_)
    next = std::min(next, in.owing ? in.answer_at : in.heard_at + idle_patiences * options_.patience);
  return next;
}

void Sessions::tick(Time now) {
  for (auto at = out_.begin(); at != out_.end();) {
    auto& [stream, out] = *at++;  // it may go
    if (now < (out.sender ? out.sender->next_deadline() : out.try_at)) continue;
    if (!out.sender && out.tries < max_tries) {
      try_to_open(now, out);
    } else if (!out.sender || out.sender->gone(now)) {
      drop(stream);
    } else {
      out.sender->on_deadline(now);
      make_ready(stream, out);
    }
  }
  for (auto at = in_.begin(); at != in_.end();) {
    const auto in = at++;
    if (now >= in->second.heard_at + idle_patiences * options_.patience) end(in);
  }
}

// --- Ends

void Sessions::forget(StreamId stream) {
  const auto at = out_.find(stream);
  if (at->second.sender) lost_before_ += at->second.sender->lost();
  out_.erase(at);
}

// It ended, or never began; the host is told.
void Sessions::drop(StreamId stream) {
  const bool began = out_.at(stream).sender.has_value();
  const StreamId key = out_.at(stream).key;
  forget(stream);
  if (began)
    host_.closed(stream);
  else
    host_.dialed(stream, DialResult::failed, key);
}

void Sessions::end(std::map<Endpoint, In>::iterator at) {
  const StreamId stream = at->second.stream;
  ended_ = std::max(ended_, at->second.number);
  accepted_.erase(stream);
  in_.erase(at);
  host_.closed(stream);
}

bool Sessions::close(StreamId stream) {
  if (const auto out = out_.find(stream); out != out_.end()) {
    // If this is lost, the other end finds out by itself.
    if (out->second.sender)
      send(out->second.to, out->second.key, {out->second.session, Kind::close, out->second.token, 0, 0});
    forget(stream);
  } else if (const auto accepted = accepted_.find(stream); accepted != accepted_.end()) {
    const auto in = in_.find(accepted->second);
    ended_ = std::max(ended_, in->second.number);
    send(in->first, in->second.key, {in->second.session, Kind::reset, in->second.token, 0, 0});
    in_.erase(in);
    accepted_.erase(accepted);
  } else {
    return false;
  }
  return true;
}

Counters Sessions::counters() const {
  Counters c = counters_;
  c.lost = lost_before_;
  for (const auto& [stream, out] : out_)
    if (out.sender) c.lost += out.sender->lost();
  return c;
}

std::string_view Sessions::check_state() const {
  if (in_.size() > options_.max_sessions) return "only so many sessions are begun";
  if (in_.size() != accepted_.size()) return "a session of others has a stream";
  for (const auto& [from, in] : in_) {
    const auto at = accepted_.find(in.stream);
    if (at == accepted_.end() || at->second != from) return "a session of others has a stream";
    if (auto why = in.receiver.check_state(); !why.empty()) return why;
  }
  for (const auto& [stream, out] : out_) {
    if (static_cast<StreamId>(out.session) != stream) return "a session is found by its stream";
    if (out.sender)
      if (auto why = out.sender->check_state(); !why.empty()) return why;
  }
  return {};
}

}  // namespace sd::datagram
