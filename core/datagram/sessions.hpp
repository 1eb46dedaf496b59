// The sessions of one node over unreliable datagrams: those that it opened, and those that others opened to it. Each
// carries one stream of bytes, ordered and whole, from the node that opened it (packet.hpp has the protocol). That is
// what nodes need: each speaks on the connections that it dialled, and listens on those of others.
//
// Promises:
// - Every byte of a stream arrives once and in order, or the stream ends.
// - Strangers cost nothing but a short answer: what a session needs is made when its opener has shown that it receives
//   at its address. Damaged packets, and those of sessions that ended, change nothing.
// - A session that ended never begins again, whatever was on its way: each grant says how many sessions had been begun
//   when it was given, and one that is older than a session that ended does not count any more.
// - An address has one session to this node at most. A new one, of a process that restarted, takes the old one's place.
// - The size of packets is what the way there carried when the session was opened.
// - Memory is bounded: by the number of sessions, and the window of each.
// - Where keys are demanded, what is not sealed with one (seal.hpp) is dropped unanswered, before anything else is
//   looked at. A session is sealed with the key that it was opened with, and ends with it.
//
// The Host is whoever has the streams. None of its functions may call back into this machine.
#pragma once
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/dial_result.hpp"
#include "core/base/ids.hpp"
#include "core/base/out_queue.hpp"
#include "core/base/random.hpp"
#include "core/base/sip_hash.hpp"
#include "core/base/time.hpp"
#include "core/datagram/receiver.hpp"
#include "core/datagram/seal.hpp"
#include "core/datagram/sender.hpp"

namespace sd::datagram {

struct Options {
  std::size_t datagram = max_size;  // the largest to try, from least_size to max_size
  std::size_t window = 2u << 20;    // bytes that may be on their way to this node in one session, at least max_size
  Time patience = seconds(3);       // without a sign: then the other end is gone
  std::size_t max_sessions = 2048;  // that others open
};

struct Counters {
  std::uint64_t sent = 0, received = 0;  // packets
  std::uint64_t lost = 0;                // of those sent; their bytes were sent again
  std::uint64_t damaged = 0;             // or nothing of this protocol
  std::uint64_t strange = 0;             // of no session that there is, or not by its opener
  std::uint64_t refused = 0;             // sessions, for lack of places
};

class Sessions {
 public:
  class Host {
   public:
    virtual bool takes_plain() const = 0;  // packets without a seal
    // A session that somebody opened, sealed with `key` (0: none). 0: there is no place for it.
    virtual StreamId accept(const Endpoint& from, StreamId key) = 0;
    virtual void dialed(StreamId stream, DialResult result, StreamId key) = 0;
    // Where the next bytes go; empty: nowhere, until `resume`.
    virtual std::span<std::byte> receive_buffer(StreamId stream) = 0;
    virtual void received(StreamId stream, std::size_t bytes) = 0;
    virtual OutQueue* output(StreamId stream) = 0;
    virtual void closed(StreamId stream) = 0;  // by the other end, or for want of a sign
    // `head` stands during the call only; the bytes of `slices` follow it. It may be lost.
    virtual void send(const Endpoint& to, std::string_view head, std::span<const Slice> slices) = 0;

   protected:
    ~Host() = default;
  };

  Sessions(Host& host, BufferPool& pool, const Options& options, std::uint64_t random_seed);

  // Keys are named by the connections that they come from. One that is here already, by whatever name, is not added.
  void add_key(StreamId connection, std::unique_ptr<Seal> seal);
  bool has_key(StreamId connection) const { return keys_.contains(connection); }
  // Sessions that it seals end, and the host is told.
  void remove_key(StreamId connection);

  // The outcome is told once, unless it is closed before. `key`: one that was added; 0: packets are plain.
  void dial(Time now, StreamId stream, const Endpoint& to, StreamId key = 0);
  // At once; the host is told nothing. False: there is no such stream here.
  bool close(StreamId stream);
  void has_output(StreamId stream);
  void resume(StreamId stream);
  void on_datagram(Time now, const Endpoint& from, std::span<const std::byte> bytes);
  // Sends what there is to send, and says what has come. After each batch of calls of the others.
  void flush(Time now);
  // At next_deadline() or later; then `flush`.
  void tick(Time now);
  Time next_deadline() const;

  Counters counters() const;
  std::size_t opened() const { return out_.size(); }
  std::size_t accepted() const { return in_.size(); }
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  struct Key {
    std::unique_ptr<Seal> seal;
    std::uint64_t next = 0;  // number of a packet
  };
  struct Out {
    Endpoint to;
    StreamId key = 0;
    std::uint64_t session = 0, token = 0;
    std::optional<Sender> sender;  // none before the grant
    unsigned tries = 0;
    Time tried_at = 0, try_at = 0;
    bool ready = false;  // in ready_
  };
  struct In {
    In(BufferPool& pool, std::size_t window) : receiver(pool, window) {}
    StreamId stream = 0, key = 0;
    std::uint64_t session = 0, token = 0;
    std::uint32_t number = 0;  // it was the so many-th to be begun
    Time heard_at = 0;
    Receiver receiver;
    bool owing = false;       // in owing_
    unsigned unanswered = 0;  // packets
    Time answer_at = 0;       // at the latest, if it is owing
  };
  struct Into;  // a Receiver's sink

  std::uint64_t token_for(const Endpoint& from, std::uint64_t session, std::uint32_t begun) const;
  // What packets under this key are larger by than their contents.
  static std::size_t overhead(StreamId key) { return header_size + (key != 0 ? seal_size : 0); }
  void send(const Endpoint& to, StreamId key, const Header& header, std::string_view text = {},
            std::span<const Slice> slices = {});
  // What is in a packet that is sealed, or else in one that need not be; `key` says which. Nothing: it is dropped.
  std::optional<Packet> unseal(std::span<const std::byte> bytes, StreamId& key);
  void try_to_open(Time now, Out& out);
  void on_open(const Endpoint& from, StreamId key, const Packet& packet);
  void on_data(Time now, const Endpoint& from, StreamId key, const Packet& packet);
  In* begin(const Endpoint& from, StreamId key, const Packet& packet);
  void on_answer(Time now, StreamId key, const Packet& packet);
  void on_grant(Time now, StreamId stream, Out& out, const Packet& packet);
  void make_ready(StreamId stream, Out& out);
  void send_stream(Time now, StreamId stream, Out& out);
  void owe(Time now, const Endpoint& to, In& in);
  bool must_answer(Time now, const Endpoint& to, const In& in) const;
  void answer(Time now, const Endpoint& to, In& in);
  void forget(StreamId stream);
  void drop(StreamId stream);
  void end(std::map<Endpoint, In>::iterator at);

  Host& host_;
  BufferPool& pool_;
  const Options options_;
  Random random_;
  const SipKey key_;
  std::map<StreamId, Key> keys_;
  std::map<std::uint64_t, StreamId> key_names_;
  std::map<StreamId, Out> out_;
  std::map<Endpoint, In> in_;              // by who opened it
  std::map<StreamId, Endpoint> accepted_;  // the same, by stream
  std::uint32_t begun_ = 0;                // sessions of others, ever
  std::uint32_t ended_ = 0;                // grants from before this one was begun do not count any more
  std::vector<StreamId> ready_;            // may have something to send
  std::vector<Endpoint> owing_;            // are to be answered, sooner or later
  std::vector<Endpoint> spoken_to_;        // in the flush under way
  std::vector<Range> ranges_;              // of one call; as those below, kept for their memory
  std::string head_, text_, seal_head_;
  std::vector<std::byte> opened_;  // of a sealed packet
  Slice filling_;                  // zeros, for packets that try a size
  Counters counters_;
  std::uint64_t lost_before_ = 0;  // in sessions that ended
};

}  // namespace sd::datagram
