// The server's side of one NBD connection (fixed newstyle), from the first byte to the last, without a socket.
//
// What it promises
//  - Whatever bytes arrive, split however, it never loses step with the stream: each request gets exactly one reply, a
//    refused WRITE has its payload read and dropped, and a client that breaks the protocol in a way that leaves the
//    position unknown is closed.
//  - Requests reach the driver checked: inside the export, aligned as negotiated, not changing a read-only export.
//  - Memory is bounded: by max_in_flight_bytes (payload received, reads being served, replies not yet sent) plus one
//    staging buffer plus one request. Beyond the bound it stops receiving, and resumes when a reply or a send makes
//    room. Within it, an Allowance says what may be taken, since sessions share one memory. An idle session takes
//    none.
//
// States: client_flags -> option <-> waiting for the driver's answer -> request <-> payload | drain -> disconnecting ->
// closed. Transmission starts after GO or EXPORT_NAME was accepted, and is never left.
//
// TLS (the standard's chapter of that name) begins when the client asks for it: the session answers, says `start_tls`,
// and takes nothing until on_tls. Of what was agreed on before, nothing holds after it. Where TLS is demanded, nothing
// else is answered before.
//
// How to drive it (each call may add effects; the caller clears them before and carries them out after):
//   loop: receive into receive_buffer(), tell on_received; send from output(), tell on_sent; answer each effect, in any
//   order. A read may stay outstanding while replies are given: the span stays valid until on_received or the end of
//   the session. An empty receive_buffer() means: do not read now; ask again after any later call.
// The driver adds what needs a clock: a limit on the time a handshake may take.
#pragma once
#include <cstdint>
#include <expected>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/out_queue.hpp"
#include "core/base/slice.hpp"
#include "core/base/slot_table.hpp"
#include "core/base/staging.hpp"
#include "core/base/status.hpp"
#include "core/nbd/handshake.hpp"
#include "core/nbd/replies.hpp"

namespace sd::nbd {

// The memory that sessions share. Asked before a request takes any.
class Allowance {
 public:
  // Whether so much more may be held now. If not, the session waits, and asks again in `resume`, for as much.
  virtual bool take(std::size_t bytes) = 0;

 protected:
  ~Allowance() = default;
};

class Session {
 public:
  // Queues the greeting. `allowance` may be null: nothing is shared.
  Session(const SessionOptions& options, BufferPool& pool, Allowance* allowance = nullptr);
  // Continues a session that is still in its handshake, with other memory. It takes over the bytes of `from`.
  Session(Session& from, BufferPool& pool, Allowance* allowance);
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  // Where the next bytes of the stream go. Empty, unless `may_receive`: do not read now.
  std::span<std::byte> receive_buffer();
  bool may_receive() const {
    return !paused_ && state_ < State::disconnecting && (state_ != State::handshake || !awaits_driver());
  }
  // The first n bytes of the span last returned by receive_buffer() were filled.
  void on_received(std::size_t n, Effects& effects);

  // TLS stands: both sides are who they say, and the negotiation begins again.
  void on_tls(Effects& effects);
  bool awaits_tls() const { return state_ == State::handshake && handshake_.state() == Handshake::State::await_tls; }
  // The client has proved in another way who it is: TLS is not demanded of it.
  void admit_without_tls() { handshake_.admit_without_tls(); }

  // What to send next, and that the first n bytes of it were sent.
  // A driver that consumes from the queue itself says so with on_sent(0).
  OutQueue& output() { return output_; }
  const OutQueue& output() const { return output_; }
  void on_sent(std::size_t n, Effects& effects);

  // Goes on if it waits for memory; new requests may come out.
  void resume(Effects& effects);
  // What this client keeps in memory: writes received or being received, reads being served, replies not yet sent.
  std::size_t held() const;
  // It is the client's turn: it has replies to take, or the rest of a request to send.
  bool awaits_client() const { return !output_.empty() || state_ == State::payload; }
  std::uint64_t moved() const { return received_ + output_.consumed(); }  // bytes, in both directions

  // Answers to list_exports and open_export. If there are `more` names, list_exports asks again once the client has
  // taken these: a list may be longer than what is kept for a client. not_found tells the client that there is no such
  // export, shutting_down to go away; other failures count as refusals by policy, with `why` or the status as text.
  void on_export_list(std::span<const std::string> names, Effects& effects, bool more = false);
  void on_export(const std::expected<ExportInfo, Status>& info, Effects& effects, std::string_view why = {});

  // Answers a request; resumes a paused session, so new requests may come out. The id must be in flight. `data` of a
  // successful read holds exactly `length` bytes in all, or nothing, which means zeros; it is ignored for other
  // commands and for failures.
  void reply(std::uint64_t id, Status status, std::span<const Slice> data, Effects& effects);
  void reply(std::uint64_t id, Status status, Effects& effects) {
    reply(id, status, std::span<const Slice>{}, effects);
  }
  // Answers a read whose parts are told apart as data and holes; together they are exactly `length` bytes long.
  void reply_parts(std::uint64_t id, std::span<const ReadPart> parts, Effects& effects);
  // Answers a block_status successfully: consecutive extents from the request's offset on. May cover less than was
  // asked for, but not nothing (no extents count as one of allocated data); what goes beyond is cut off, equal
  // neighbours are merged. `changes`: likewise, if the request wants them; none count as one that has changed.
  // `depths`: likewise; none count as the export's own.
  void reply_extents(std::uint64_t id, std::span<const Extent> extents, Effects& effects,
                     std::span<const Extent> changes = {}, std::span<const Extent> depths = {});

  // Tells the client that its requests wait for an I/O limit, if it asked for that and has no replies to read.
  bool send_keepalive();

  // New requests are checked against the new size. Clients learn it when they connect again; the standard has no
  // message for it.
  void on_resized(std::uint64_t size) { export_.size = size; }
  // Requests in flight are finished, and the connection is closed; what the client sends from now on is not looked at.
  // Clients that reconnect (QEMU's reconnect-delay, nbd-client -persist) then ask elsewhere, or here again. The
  // standard allows ESHUTDOWN as an answer to new requests; clients pass that on to whoever asked, as an I/O error.
  void shutdown(Effects& effects);
  // Ends the session at once: nothing more is parsed, and requests in flight get no reply.
  void close(std::string_view reason, Effects& effects);

  // The client has sent NBD_CMD_DISC.
  bool client_disconnected() const { return client_disconnected_; }
  // Whether NBD_CMD_DISC has come, or will if `rest` is all that is still to be received. Changes nothing.
  bool disconnects_within(std::span<const std::byte> rest) const;

  // Requests the driver has not yet answered.
  std::size_t in_flight() const { return slots_.size(); }
  bool in_transmission() const { return state_ >= State::request && state_ <= State::disconnecting; }
  bool disconnecting() const { return state_ == State::disconnecting; }
  bool waits_for_space() const { return handshake_.agreement().waits_for_space; }
  const Agreement& agreement() const { return handshake_.agreement(); }
  bool closed() const { return state_ == State::closed; }
  bool is_in_flight(std::uint64_t id) const { return slots_.find(id) != nullptr; }
  std::size_t in_flight_bytes() const { return in_flight_bytes_; }  // ... and what they may hold
  // Valid in transmission.
  const ExportInfo& export_info() const { return export_; }

 private:
  enum class State : std::uint8_t {
    handshake,      // options are agreed on
    request,        // a request header is awaited
    payload,        // the rest of a WRITE's payload is awaited
    drain,          // the rest of a refused request's payload is awaited, to be dropped
    disconnecting,  // the client said DISC, or the server stops; requests in flight are finished
    closed,
  };

  void parse(Effects& effects);
  bool step(Effects& effects);
  bool on_request_header(Effects& effects);
  void answer_at_once(const Slot& slot, Error error, std::size_t payload);
  void admit(const Slot& slot, std::uint16_t flags, std::uint64_t length, Effects& effects);
  Error check(std::uint16_t flags, std::uint16_t type, std::uint64_t offset, std::uint64_t length) const;
  bool has_room_for(std::size_t cost) const;
  void dispatch(Request request, Slot slot, Effects& effects);
  void close_misbehaved(std::string_view reason, Effects& effects);
  std::optional<Slot> finish(std::uint64_t id);
  void after_reply(Effects& effects);

  // The client's next option is not looked at before it has answered.
  bool awaits_driver() const { return handshake_.state() > Handshake::State::option; }
  void after_handshake();

  SessionOptions options_;
  BufferPool& pool_;
  Allowance* allowance_;
  OutQueue output_;
  Staging staging_;
  std::uint64_t received_ = 0;  // bytes, ever
  Handshake handshake_;
  Replies replies_;
  State state_ = State::handshake;
  bool paused_ = false;  // a whole request is staged, but there is no room for it
  bool client_disconnected_ = false;
  bool receiving_payload_ = false;  // the span last handed out lies in payload_

  ExportInfo export_;
  SlotTable<Slot> slots_;
  std::size_t in_flight_bytes_ = 0;
  Request pending_write_;  // in state payload
  Slot pending_slot_;      // in states payload and drain
  std::size_t payload_filled_ = 0;
  std::size_t drain_left_ = 0;  // in state drain
  Error drain_error_{};
};

}  // namespace sd::nbd
