// The machine that sends a cluster's mirrors to their secondaries, as a client of both. See docs/design/mirror.md.
//
// Each node may run one. It polls its node for jobs, and gets none unless Backend::runs_jobs(). It keeps nothing that
// must survive, so the driver may destroy it at any time, and needs none unless cluster::has_mirror_jobs().
//
// The driver calls on_time() once at the start and then at next_deadline(), which any call may change; early calls are
// harmless. It keeps one connection for each Destination, opened by the first request to it. It needs no timeouts and
// never retries.
#pragma once
#include <compare>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "core/api/protocol.hpp"
#include "core/base/log_line.hpp"
#include "core/base/time.hpp"

namespace sd::mirror {

struct Destination {
  std::string remote = {};   // selects the key; empty: the agent's own node, as an admin
  std::string address = {};  // one of MirrorSet::addresses
  bool is_local() const { return remote.empty(); }
  friend auto operator<=>(const Destination&, const Destination&) = default;
};

struct Request {
  Destination to;
  std::string frame;  // ready to send, with its length
};

// The driver performs and clears these after each call, in this order.
struct Effects {
  std::vector<Destination> close;  // drop the connection, if any, and its unsent requests; do not call on_failure
  std::vector<Request> requests;   // send without waiting for earlier replies; their number is bounded
  std::vector<LogLine> log;
};

struct Options {
  Time poll = milliseconds(500);
  Time heartbeat = seconds(5);  // between contacts of an idle mirror
  Time timeout = seconds(30);   // of a connection that owes replies and delivers none
  Time min_backoff = milliseconds(250), max_backoff = seconds(10);
  Time checkpoint = seconds(2);       // a transfer records its progress after this time ...
  std::uint32_t batch_objects = 256;  // ... or after this many changed objects
};

class Agent {
 public:
  explicit Agent(const Options& options = {});
  ~Agent();
  Agent(const Agent&) = delete;
  Agent& operator=(const Agent&) = delete;

  void on_time(Time now, Effects& effects);
  // Replies may come in any order. Late and unknown ones are ignored.
  void on_reply(Time now, const Destination& from, client::SdResponse reply, Effects& effects);
  // The connection could not be made, has ended, or delivered an invalid frame. The driver has dropped it with its
  // unsent requests. `why` appears in the mirror's status after the address.
  void on_failure(Time now, const Destination& of, const std::string& why, Effects& effects);
  Time next_deadline() const;
  void check_invariants() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace sd::mirror
