// The owner's side of moving one VDI to another running node. See docs/design/ownership.md.
//
//   preparing -> draining -> flushing -> released
//
// - preparing: a flush while clients are still served. It shortens the pause, and fails early if a replica hangs.
// - draining: new requests wait, and those in flight finish.
// - flushing: a second flush, which also commits pending erasure-coded writes.
// - released: the owner proposes cluster::HandOver until the log has applied it or has made it void.
//
// Before `released` a timeout aborts the handover, and the owner serves on. After it there is no timeout: a proposal
// may commit at any time, and the next owner serves at once.
#pragma once
#include <cstdint>

#include "core/base/time.hpp"
#include "core/cluster/ownership.hpp"

namespace sd {

class Handover {
 public:
  // What the owner observes.
  struct Progress {
    bool drained = false;   // no request is in flight
    bool at_rest = false;   // nothing is left that the next owner would not know to finish
    bool checking = false;  // a check is in flight, which can take too long for clients to wait for it
  };
  enum class Action : std::uint8_t {
    none,
    flush,    // then on_flushed
    propose,  // stop serving, and propose command()
    abort,    // serve the requests that wait, and forget this handover
  };

  // `number` identifies its flushes. `pause_limit` bounds how long requests wait before the release; a slow preparation
  // raises it.
  Handover(Time now, const cluster::HandOver& command, std::uint64_t number, Time pause_limit);

  // Call it whenever the progress may have changed, and at next_deadline().
  Action advance(Time now, Progress progress);
  void on_flushed(std::uint64_t number, bool ok);
  Time next_deadline() const { return deadline_; }

  const cluster::HandOver& command() const { return command_; }
  std::uint64_t number() const { return number_; }
  bool holds_requests() const;
  bool released() const { return stage_ == Stage::released; }

 private:
  enum class Stage : std::uint8_t { preparing, draining, flushing, released };
  enum class Flush : std::uint8_t { not_sent, in_flight, done, failed };

  Action start_flush();

  cluster::HandOver command_;
  std::uint64_t number_;
  Time pause_limit_, began_;
  Time deadline_;  // when to abort; once released, when to propose again
  Stage stage_ = Stage::preparing;
  Flush flush_ = Flush::not_sent;
};

}  // namespace sd
