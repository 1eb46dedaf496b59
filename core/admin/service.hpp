// The client port of one node: all its sessions, and what each request means. Turns requests into reads of the cluster
// state, proposals and disk input and output, and those into answers. Pure; asynchronous by ticket.
//
// Promises:
// - Every request gets exactly one answer, unless its connection ends first.
// - Nothing is answered as done before the backend said that it is done.
// - What this version lacks is refused (no_support), never silently ignored.
// - What a request says of disks holds after everything that was answered anywhere before the request came. While
//   nobody can be asked what that is, the node lists what it knows, and changes nothing.
// - Sessions share the memory for requests and answers fairly (MemoryBudget): a request that there is no room for waits
//   its turn, and what its session sends meanwhile waits behind it. A client that neither takes its answers nor sends
//   the rest of a request, while others wait for memory, loses its connection after a while (Patience).
//
// Whoever has proved by a key who it is may ask for what core/access/rules.hpp allows (permission.hpp says what each
// request needs). A connection without a key, where none is taken, is told so and closed. What changes anything leaves
// a line for the audit.
//
// Requests of proto_ver 0x10 are told in words why they failed (Failure); older ones get the code alone.
#pragma once
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/access/principal.hpp"
#include "core/admin/backend.hpp"
#include "core/admin/memory_budget.hpp"
#include "core/admin/open_vdis.hpp"
#include "core/admin/patience.hpp"
#include "core/admin/session.hpp"
#include "core/admin/vdi_locks.hpp"
#include "core/admin/waiting.hpp"
#include "core/base/log_line.hpp"
#include "core/base/payload.hpp"
#include "core/base/time.hpp"
#include "core/health/cluster_check.hpp"

namespace sd::client {

struct ServiceEffects {
  std::vector<StreamId> output;  // has something to send
  std::vector<StreamId> close;   // after its output is sent
  std::vector<StreamId> resume;  // receive_buffer is no longer empty
  std::vector<LogLine> log;
};

class Service {
 public:
  static constexpr std::size_t max_open_bytes = 256u << 20;  // over all sessions: of requests and answers
  static constexpr Time doubt_patience = seconds(2);

  explicit Service(BufferPool& pool, std::size_t memory = max_open_bytes) : pool_(pool), budget_(memory) {}

  void open(StreamId stream);  // not yet open
  void on_secured(StreamId stream, const access::Principal& who) { sessions_.at(stream).who = who; }
  std::span<std::byte> receive_buffer(StreamId stream);
  void on_received(Time now, StreamId stream, std::size_t n, Backend& backend, ServiceEffects& effects);
  OutQueue* output(StreamId stream);                          // nullptr if not open
  void on_drained(StreamId stream, ServiceEffects& effects);  // its output, all of it
  // Some request waits for what the node knows: look again whenever that may have changed.
  bool waits() const { return doubtful_ > 0 || tallies_.wants_step(); }
  Time next_deadline() const { return tallies_.wants_step() ? next_tally_step_ : never; }  // for look_again
  void look_again(Time now, ServiceEffects& effects);
  // The open connections can change nothing any more: see core/base/tenure.hpp.
  void on_removed();
  // Closes those that keep memory from others and do nothing; on_received does so too. To be called each second.
  void on_time(Time now, ServiceEffects& effects);
  // Forgets it; results for its requests go nowhere.
  void on_closed(StreamId stream, Backend& backend, ServiceEffects& effects);
  void on_proposed(std::uint64_t ticket, const cluster::Result& result, Backend& backend, ServiceEffects& effects);
  void on_io(std::uint64_t ticket, Status status, Payload data, Backend& backend, ServiceEffects& effects);

  VdiTallies& tallies() { return tallies_; }
  OpenVdis& open_vdis() { return open_vdis_; }
  std::size_t sessions() const { return sessions_.size(); }
  bool has(StreamId stream) const { return sessions_.contains(stream); }
  // Its first request has come.
  bool has_asked(StreamId stream) const { return sessions_.at(stream).session.requests() > 0; }
  void check_invariants() const;

 private:
  struct Parked {  // a request that waits for the memory of its answer
    Session::Request request;
    Backend* backend = nullptr;
  };
  struct Doubtful {  // a request that waits until the node knows what was decided before it came
    Session::Request request;
    Backend* backend = nullptr;
    Time since = 0;
    std::optional<std::uint64_t> tally_index = {};  // it waits for the tally of this log index instead
  };
  struct Open {
    explicit Open(BufferPool& pool) : session(pool) {}
    Session session;
    access::Principal who;
    std::optional<Doubtful> doubtful;
    std::optional<Parked> parked;
    bool stalled = false;  // the driver has been given an empty buffer, or would be
    bool closing = false;
    bool obsolete = false;
    Patience patience;  // with what it holds
  };
  friend struct Call;  // a request being answered; requests.hpp

  void answer(StreamId stream, Session::Slot slot, const ResponseResult& result, ServiceEffects& effects);
  void answer_data(StreamId stream, Session::Slot slot, Payload data, ServiceEffects& effects);
  void fail(StreamId stream, Session::Slot slot, SdError error, const std::string& message, ServiceEffects& effects);
  void go_on(StreamId stream, Open& open, Session::Request&& request, Backend& backend, ServiceEffects& effects);
  void begin(StreamId stream, Session::Request& request, Backend& backend, ServiceEffects& effects);
  std::uint64_t zero_on(Waiting& waiting, Backend& backend);  // the next step of a long discard: its ticket, or 0
  // The connection has no key, and none is taken without: says so and ends it.
  bool turn_away(StreamId stream, Open& open, const std::optional<Session::Request>& request, const Backend& backend,
                 ServiceEffects& effects);
  void continue_request(const Waiting& waiting, const Payload& data, Backend& backend, ServiceEffects& effects);
  void answer_io(const Waiting& waiting, Payload data, const Backend& backend, ServiceEffects& effects);
  void answer_sources(const Waiting& waiting, const Payload& data, const Backend& backend, ServiceEffects& effects);
  void answer_check(const Waiting& waiting, const Payload& data, ServiceEffects& effects);
  void close(StreamId stream, Open& open, ServiceEffects& effects);
  bool readable(StreamId stream, const Open& open) const;
  void settle(StreamId stream, Open& open, ServiceEffects& effects);
  void account(StreamId stream, const Open& open);  // after anything that may change what the session holds
  void serve(ServiceEffects& effects);              // after anything that may have freed memory, and a new want

  BufferPool& pool_;
  std::map<StreamId, Open> sessions_;
  std::map<std::uint64_t, Waiting> proposals_, ios_;
  std::map<std::uint64_t, std::size_t> abandoned_ios_;  // of sessions that are gone: what they hold until they end
  VdiLocks locks_;
  VdiTallies tallies_;
  Time next_tally_step_ = 0;
  OpenVdis open_vdis_;
  MemoryBudget budget_;
  bool full_ = false;      // the budget was used up when somebody wanted to begin a frame
  bool watching_ = false;  // somebody waits for memory
  Time last_look_ = 0;     // at those that keep it, while watching
  std::size_t doubtful_ = 0;
};

}  // namespace sd::client
