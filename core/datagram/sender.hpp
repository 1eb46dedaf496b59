// The sending end of a stream over datagrams: which bytes leave in which packet, when, and again when they were lost.
//
// It follows RFC 9002 (loss recovery of QUIC) and RFC 9000, section 4 (flow control):
// - Every packet has a number of its own. Bytes that were lost leave again in a packet with a new one, so that an
//   acknowledgement always says which of them arrived, and how long that took.
// - A packet is lost if one of three later ones arrived, or a later one and enough time passed. If nothing arrives for
//   long, the oldest bytes are sent again to ask for a sign.
// - What is under way is bounded by the congestion window: it doubles in each round trip until something is lost, then
//   shrinks to 7/10 (as CUBIC's, RFC 9438) and grows by a packet in each round trip (as NewReno's). All in integers.
// - Nothing is sent beyond what the other end takes.
//
// The bytes are slices of what was queued; they are held until they have arrived, and never copied.
#pragma once
#include <deque>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "core/base/out_queue.hpp"
#include "core/base/payload.hpp"
#include "core/base/time.hpp"
#include "core/datagram/packet.hpp"

namespace sd::datagram {

class Sender {
 public:
  // `room`: bytes of the stream in one packet; `limit`: the other end takes the stream up to there; `round_trip`: a
  // first guess. After `patience` without a sign the other end counts as gone.
  Sender(Time now, std::size_t room, std::uint64_t limit, Time round_trip, Time patience);

  struct Segment {
    std::uint64_t number = 0;  // of the packet
    std::uint64_t offset = 0;  // in the stream
    std::span<const Slice> bytes;
  };
  // The packet to send now, if there is one and it may leave: bytes of the queue (null: it is empty), or lost ones. It
  // stands until the next call.
  std::optional<Segment> next(Time now, OutQueue* queue);
  // `held`: for how long the other end had the newest of the packets when it said so.
  void on_ack(Time now, std::uint64_t limit, Time held, std::span<const Range> arrived);
  // At next_deadline() or later, then ask `next`. Spurious calls are harmless.
  void on_deadline(Time now);
  Time next_deadline() const;
  bool gone(Time now) const { return waiting_ > 0 && now >= heard_at_ + patience_; }

  std::size_t room() const { return room_; }
  std::uint64_t lost() const { return lost_; }  // packets, ever
  Time round_trip() const { return smoothed_; }
  std::size_t window() const { return window_; }
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  struct Bytes {
    std::uint64_t offset = 0;
    std::size_t size = 0;
    Payload slices;
  };
  struct Sent {
    Time at = 0;
    bool waiting = false;  // neither arrived nor lost
    Bytes bytes;
  };

  Sent& sent(std::uint64_t number) { return ring_[number & (ring_.size() - 1)]; }
  const Sent& sent(std::uint64_t number) const { return ring_[number & (ring_.size() - 1)]; }
  static std::size_t weight(const Sent& packet) { return packet.bytes.size + header_size; }
  bool take(OutQueue* queue, Bytes& out);
  void make_room();
  void settle(Sent& packet);
  void forget_settled();
  void measure(Time sample);
  void grow(std::size_t arrived);
  void shrink(std::uint64_t lost_number);
  void find_lost(Time now);
  Time probe_after() const;

  const std::size_t room_;
  const Time patience_;
  std::uint64_t limit_;
  std::uint64_t offset_ = 0;  // of the next byte of the queue

  std::vector<Sent> ring_;              // packets [first_, next_), by number; its size is a power of two
  std::uint64_t first_ = 0, next_ = 0;  // the first one waits, if there is any
  std::size_t waiting_ = 0;             // packets ...
  std::size_t in_flight_ = 0;           // ... and their bytes
  std::uint64_t newest_arrived_ = 0;    // a number, if any_arrived_
  bool any_arrived_ = false;
  std::deque<Bytes> again_;  // lost, to be sent before anything else
  std::uint64_t lost_ = 0;
  std::uint64_t last_lost_ = UINT64_MAX;  // a number
  // A packet that counted as lost has arrived. From then on only time tells a loss (RFC 8985, 6.2): else a path that
  // reorders would keep the window at its least.
  bool reorders_ = false;

  Time smoothed_, variation_, latest_;  // of round trips
  Time sent_at_, heard_at_;             // heard: or began to wait
  Time lost_at_ = never;                // when the next packet counts as lost, unless it arrives
  unsigned probes_ = 0;                 // without a sign since
  bool probe_ = false;                  // one packet may leave whatever the window says
  bool ping_ = false;                   // an empty packet asks for a sign

  std::size_t window_, threshold_ = SIZE_MAX;  // of congestion; below the threshold it doubles
  std::size_t grown_ = 0;                      // towards the next packet, in bytes that arrived
  std::uint64_t recovered_after_ = 0;          // losses of packets before this one have been answered already
  std::vector<Slice> queued_;                  // of one call; kept for its memory
};

}  // namespace sd::datagram
