#include "core/datagram/sender.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"

namespace sd::datagram {

namespace {

constexpr std::uint64_t reordering = 3;  // packets (RFC 9002, 6.1.1)
constexpr Time granularity = milliseconds(1);
constexpr Time answer_delay = milliseconds(5);  // the other end may wait a little with it
constexpr Time ping_interval = seconds(1);
constexpr std::size_t first_window = 16, least_window = 2;  // packets
constexpr std::size_t most_window = 16u << 20;
constexpr std::size_t max_packets = 16384;  // in the ring
constexpr std::size_t max_slices = 8;       // of one packet

}  // namespace

Sender::Sender(Time now, std::size_t room, std::uint64_t limit, Time round_trip, Time patience)
    : room_(room),
      patience_(patience),
      limit_(limit),
      ring_(64),
      smoothed_(round_trip),
      variation_(round_trip / 2),
      latest_(round_trip),
      sent_at_(now),
      heard_at_(now),
      window_(first_window * (room + header_size)) {}

// --- Sending

bool Sender::take(OutQueue* queue, Bytes& out) {
  if (!queue || queue->empty()) return false;
  const std::size_t wanted = std::min(room_, queue->size());
  // Either a whole packet or all there is: a receiver that takes little by little is not sent crumbs.
  if (limit_ - offset_ < wanted && !SD_BUG(ignore_window)) return false;
  queued_.clear();
  queue->peek_slices(max_slices, queued_);
  std::size_t left = wanted;
  for (const Slice& slice : queued_) {
    if (left == 0) break;
    const std::size_t n = std::min(left, slice.size());
    out.slices.push_back(slice.part(0, n));
    left -= n;
  }
  queued_.clear();
  out.offset = offset_;
  out.size = wanted - left;
  queue->consume(out.size);
  offset_ += out.size;
  return true;
}

void Sender::make_room() {
  if (next_ - first_ < ring_.size()) return;
  std::vector<Sent> larger(2 * ring_.size());
  for (std::uint64_t n = first_; n < next_; ++n) larger[n & (larger.size() - 1)] = std::move(sent(n));
  ring_ = std::move(larger);
}

std::optional<Sender::Segment> Sender::next(Time now, OutQueue* queue) {
  if ((in_flight_ >= window_ && !probe_) || next_ - first_ >= max_packets) return {};
  make_room();
  Sent& packet = sent(next_);
  packet.bytes.slices.clear();
  packet.bytes.offset = offset_;
  packet.bytes.size = 0;
  if (!again_.empty()) {
    packet.bytes = std::move(again_.front());
    again_.pop_front();
  } else if (!take(queue, packet.bytes) && !ping_) {
    return {};
  }
  probe_ = ping_ = false;
  packet.at = sent_at_ = now;
  packet.waiting = true;
  if (waiting_++ == 0 && probes_ == 0) heard_at_ = now;
  in_flight_ += weight(packet);
  return Segment{next_++, packet.bytes.offset, {packet.bytes.slices.data(), packet.bytes.slices.size()}};
}

// --- What has arrived, and what has not

void Sender::settle(Sent& packet) {
  packet.waiting = false;
  --waiting_;
  in_flight_ -= weight(packet);
}

void Sender::forget_settled() {
  while (first_ < next_ && !sent(first_).waiting) ++first_;
}

void Sender::on_ack(Time now, std::uint64_t limit, Time held, std::span<const Range> arrived) {
  if (!arrived.empty() && arrived.front().last >= next_) return;  // of packets that were never sent: nonsense
  heard_at_ = now;
  limit_ = std::max(limit_, limit);
  const bool was_full = in_flight_ + 2 * (room_ + header_size) > window_;
  std::size_t bytes = 0;
  for (const Range& range : arrived) {
    reorders_ = reorders_ || (range.first <= last_lost_ && last_lost_ <= range.last);
    for (std::uint64_t n = range.last + 1; n-- > std::max(range.first, first_);) {
      Sent& packet = sent(n);
      if (!packet.waiting) continue;
      if (n == arrived.front().last) measure(now - packet.at - std::min(held, now - packet.at));
      bytes += weight(packet);
      settle(packet);
      packet.bytes.slices.clear();
    }
  }
  if (bytes == 0) return;
  newest_arrived_ = std::max(newest_arrived_, arrived.front().last);
  any_arrived_ = true;
  probes_ = 0;
  if (was_full) grow(bytes);
  find_lost(now);
}

void Sender::find_lost(Time now) {
  lost_at_ = never;
  forget_settled();
  if (!any_arrived_) return;
  const Time patience = std::max(std::max(smoothed_, latest_) * 9 / 8 + (reorders_ ? 4 * variation_ : 0), granularity);
  for (std::uint64_t n = first_; n < newest_arrived_; ++n) {
    Sent& packet = sent(n);
    if (!packet.waiting) continue;
    if ((reorders_ || newest_arrived_ - n < reordering) && now < packet.at + patience) {
      lost_at_ = packet.at + patience;
      break;  // the others are younger
    }
    settle(packet);
    ++lost_;
    last_lost_ = n;
    shrink(n);
    if (packet.bytes.size > 0) again_.push_back(std::move(packet.bytes));
  }
  forget_settled();
}

// --- Round trips and the window

void Sender::measure(Time sample) {
  latest_ = sample;
  const Time off = sample > smoothed_ ? sample - smoothed_ : smoothed_ - sample;
  variation_ = (3 * variation_ + off) / 4;
  smoothed_ = (7 * smoothed_ + sample) / 8;
}

void Sender::grow(std::size_t arrived) {
  const std::size_t packet = room_ + header_size;
  if (window_ < threshold_) {
    window_ += arrived;
  } else if (grown_ += arrived; grown_ >= window_) {
    grown_ = 0;
    window_ += packet;
  }
  window_ = std::min(window_, most_window);
}

void Sender::shrink(std::uint64_t lost_number) {
  if (lost_number < recovered_after_) return;
  recovered_after_ = next_;
  window_ = std::max(window_ / 10 * 7, least_window * (room_ + header_size));
  threshold_ = window_;
  grown_ = 0;
}

// --- Time

Time Sender::probe_after() const {
  const Time once = smoothed_ + std::max(4 * variation_, granularity) + answer_delay;
  return std::min(once << std::min(probes_, 10u), std::max(patience_ / 4, granularity));
}

Time Sender::next_deadline() const {
  if (waiting_ == 0) return sent_at_ + ping_interval;
  return std::min({lost_at_, sent_at_ + probe_after(), heard_at_ + patience_});
}

void Sender::on_deadline(Time now) {
  if (waiting_ == 0) {
    ping_ = ping_ || now >= sent_at_ + ping_interval;
    return;
  }
  if (now >= lost_at_) return find_lost(now);
  if (now < sent_at_ + probe_after()) return;
  // The oldest packet's bytes leave once more. It may have arrived: then nothing was lost but the word of it.
  Sent& oldest = sent(first_);
  SD_ASSERT(oldest.waiting, "the first packet that is remembered waits");
  settle(oldest);
  if (oldest.bytes.size > 0)
    again_.push_front(std::move(oldest.bytes));
  else
    ping_ = true;
  forget_settled();
  probe_ = true;
  sent_at_ = now;
  if (++probes_ == 3) {  // the path is gone, or as good as that
    threshold_ = std::max(window_ / 2, least_window * (room_ + header_size));
    window_ = least_window * (room_ + header_size);
    recovered_after_ = next_;
  }
}

std::string_view Sender::check_state() const {
  std::size_t packets = 0, bytes = 0;
  for (std::uint64_t n = first_; n < next_; ++n)
    if (sent(n).waiting) {
      ++packets;
      bytes += weight(sent(n));
    }
  if (packets != waiting_ || bytes != in_flight_) return "what is under way is counted";
  if (first_ < next_ && !sent(first_).waiting) return "the first packet that is remembered waits";
  if (offset_ > limit_) return "nothing is sent beyond what the other end takes";
  if (next_ - first_ > max_packets) return "only so many packets are remembered";
  return {};
}

}  // namespace sd::datagram
