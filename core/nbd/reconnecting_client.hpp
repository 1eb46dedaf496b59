// The client's side of a disk that outlives its NBD connections, without a socket: it speaks with one of several
// gateways, goes on with another one when a connection ends, and asks there again for what was not answered.
//
// What it promises
//  - Each request is answered exactly once: by a gateway, or with Status::unavailable after `patience`. Waiting for
//    an I/O limit does not count.
//  - Requests that overlap, of which one changes the disk, take effect in the order in which they were made: the later
//    one is sent when the earlier one is answered. So a repeated write never undoes a later write of this client, and a
//    read shows all that was asked for before it.
//  - A flush covers what was answered before it was made, also by other gateways: they serve the same disk. If
//    such writes were lost in a power failure, all further requests fail.
//  - All requests go to one VDI. Every handshake checks its identity; if the name has passed to another VDI, the client
//    ends with Status::not_found and sends nothing. Gateways of older releases send no identity, and are trusted.
//
// What it does not promise
//  - Of a write whose connection ended, a first copy may still be on its way from the former gateway to the disk's
//    owner. It can arrive after the write was repeated and answered, until the disk has its next owner. That is so for
//    every NBD client that reconnects, QEMU too.
//  - Below keepers_level, it does not notice that unflushed writes were lost.
//
// How to drive it: each call may add effects; carry them out, then send what output() holds. The calls about a stream
// mean the one that was dialled last. A stream that is to be closed may first send the rest of output(), if there is
// any.
#pragma once
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/base/slice.hpp"
#include "core/base/slot_table.hpp"
#include "core/base/status.hpp"
#include "core/base/time.hpp"
#include "core/nbd/client.hpp"

namespace sd::nbd {

struct ReconnectingOptions {
  std::string export_name{};
  std::size_t gateways = 1;                   // how many there are; they are named by their number
  bool reconnect = true;                      // false: the end of the first connection that served is the end
  std::uint32_t max_in_flight_requests = 64;  // what is asked beyond that waits here
  Time patience = seconds(60);                // how long nothing at all is answered before everything that waits fails
  std::uint64_t identity = 0;                 // that the VDI must have; 0: taken from the first gateway that sends one
};

struct DiskRequest {
  std::uint64_t tag = 0;  // comes back in the answer
  Command command = Command::read;
  std::uint64_t offset = 0;
  std::uint32_t length = 0;  // of a write: the size of `data`
  std::uint16_t flags = 0;   // command_flag
  Slice data{};              // of a write
};

struct DiskAnswer {
  std::uint64_t tag = 0;
  Status status = Status::ok;
  Slice data{};                   // of a successful read: as much as was asked for
  std::vector<Extent> extents{};  // of a successful block status
};

struct ReconnectingEffects {
  bool close = false;               // the stream, if there is one; comes before `dial`
  std::optional<std::size_t> dial;  // this gateway; answer with on_connected
  std::vector<DiskAnswer> answers;
  bool opened = false;               // the disk is served for the first time; see served()
  std::optional<Status> not_opened;  // in its place: not_found, or unavailable; problem() says more

  void clear() {
    close = false;
    dial.reset();
    answers.clear();
    opened = false;
    not_opened.reset();
  }
};

class ReconnectingClient {
 public:
  ReconnectingClient(const ReconnectingOptions& options, BufferPool& pool);
  ReconnectingClient(const ReconnectingClient&) = delete;
  ReconnectingClient& operator=(const ReconnectingClient&) = delete;

  // Dials the first gateway. Once, before anything else.
  void open(Time now, ReconnectingEffects& fx);
  // Requests may be made as soon as open() was called. A read or write of more than 32 MB is answered at once, and so
  // is what is asked for after the end.
  void submit(Time now, DiskRequest request, ReconnectingEffects& fx);
  // The end: what is not answered yet fails. The gateway is told, by the last bytes of output().
  void close(ReconnectingEffects& fx);

  // `problem` is a phrase for people, when the stream could not be made.
  void on_connected(Time now, bool connected, const std::string& problem, ReconnectingEffects& fx);
  std::span<std::byte> receive_buffer();  // empty: there is no stream
  void on_received(Time now, std::size_t n, ReconnectingEffects& fx);
  void on_stream_end(Time now, const std::string& problem, ReconnectingEffects& fx);
  const OutQueue* output() const { return client_ ? &client_->output() : nullptr; }
  void on_sent(Time now, std::size_t n);

  Time next_deadline() const;  // when to call tick; never, if nothing is waited for
  void tick(Time now, ReconnectingEffects& fx);

  bool serving() const { return state_ == State::serving; }
  bool ended() const { return state_ == State::ended; }
  const ServedExport& served() const { return served_; }   // as the last gateway described it
  const std::string& problem() const { return problem_; }  // why the last connection failed or ended
  std::size_t waiting() const { return entries_.size(); }  // requests without an answer
  void check_invariants() const;

 private:
  enum class State : std::uint8_t {
    idle,         // before open()
    dialing,      // on_connected is awaited
    negotiating,  // the gateway is to say that it serves the disk
    serving,
    pausing,  // every gateway failed lately
    ended,
  };
  struct Entry {
    DiskRequest request;
    std::uint64_t number = 0;    // counts all requests
    std::uint32_t blockers = 0;  // earlier requests that have to be answered first
    std::uint64_t covers = 0;    // of a flush: so many answered changes
  };
  struct Sent {
    std::uint64_t handle = 0;  // the connection's
    std::uint64_t id = 0;
  };

  void dial(Time now, ReconnectingEffects& fx);
  void leave(Time now, const std::string& problem, ReconnectingEffects& fx);
  void end(Status status, ReconnectingEffects& fx);
  void fail_all(Status status, ReconnectingEffects& fx);
  void take_back();
  void carry_on(Time now, ReconnectingEffects& fx);
  void finish(Time now, Completion&& done, ReconnectingEffects& fx);
  void send_ready(Time now);
  template <typename F>
  void each_conflict(const Entry& entry, F&& f);
  // After close(), the connection remains only for its last output.
  bool takes_input() const { return client_ && !ended(); }
  bool asked() const { return opening_ || entries_.size() > 0; }

  const ReconnectingOptions options_;
  BufferPool& pool_;
  State state_ = State::idle;
  std::optional<Client> client_;  // of the stream
  ClientEffects client_effects_;
  ServedExport served_;
  std::uint64_t identity_;  // of the VDI; 0: not known yet
  std::string problem_ = "no gateway has been contacted yet";

  SlotTable<Entry> entries_;
  std::deque<std::uint64_t> ready_;  // not sent yet, and free to be
  std::vector<Sent> sent_;           // in the order of sending
  std::uint64_t count_ = 0;
  std::size_t changes_ = 0;  // entries that change the disk
  std::uint64_t answered_changes_ = 0, flushed_changes_ = 0;

  std::size_t gateway_ = 0;
  std::size_t failures_ = 0;  // of connections, since a request was last answered
  bool opening_ = false;
  bool heard_ = false;      // something came on this stream
  Time answered_at_ = 0;    // or since when something is asked for
  Time moved_at_ = 0;       // when a byte last moved on this stream
  Time deadline_ = never;   // of dialing, negotiating and pausing
  Time silence_limit_ = 0;  // while serving
};

}  // namespace sd::nbd
