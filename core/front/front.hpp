// What clients see of a node: one Front for each protocol, behind which are the protocol's sessions, one for each
// stream. A front turns requests into I/O on disks, which its Host carries out, and the results into answers.
//
// Rules for a front: it is pure; it answers each request once, or not at all once the stream has ended; its memory is
// bounded for each stream; no call of a Host calls back into it.
#pragma once
#include "core/base/stream_handler.hpp"
#include "core/cluster/state.hpp"
#include "core/volume/io.hpp"

namespace sd::front {

class Requester;

// A request of a front, on its way. What it means, so that the front need not look it up when it is answered.
struct Ticket {
  Requester* front = nullptr;
  StreamId stream = 0;
  std::uint64_t id = 0;  // of the session
  IoRequest::Kind kind{};
  std::uint64_t offset = 0;
  std::uint32_t length = 0;
  std::uint64_t part = 0;  // which part of the request it is, if the front says so
  // The host's: when it came, and of which disk it is (IoRequest::created_index).
  Time began = 0;
  std::uint64_t disk = 0;
};

class Host {
 public:
  virtual const cluster::State& state() const = 0;
  // The node is a member with a lease, and `state` holds all that was decided before `since`: what it says of disks is
  // so. If not, that is found out; ask again in `tick`.
  virtual bool knows_disks(Time since) = 0;
  // Front::on_io tells the result. The number of the ticket.
  virtual std::uint64_t submit(const Ticket& ticket, IoRequest&& io) = 0;
  // Where it comes from, for people.
  virtual std::string origin_of(StreamId) const { return "this machine"; }
  // Who this node is, as holder of locks.
  virtual cluster::DiskLock holder(StreamId stream) const = 0;
  // For the cluster's log. May get lost, and nobody is told the outcome: look at the state, and say it again.
  virtual void suggest(cluster::CommandBody body) = 0;
  // Nobody waits for the requests of that stream any more.
  virtual void abandon(const Requester& front, StreamId stream) = 0;
  // Requests of this VDI are waiting for its I/O limit, at an owner that responds.
  virtual bool is_throttled(std::uint64_t /*known_as*/) const { return false; }
  // The VDI's clients and locks belong to this shard of the node.
  virtual bool is_here(const cluster::Vdi&) { return true; }
  // See cluster::Stalls.
  virtual bool may_stall(const cluster::Vdi&) { return false; }
  // See cluster::write_position.
  std::uint64_t write_position(std::uint64_t known_as) const {
    return cluster::write_position(state(), known_as, holder(0).node);
  }

 protected:
  ~Host() = default;
};

class Requester {
 public:
  // The ticket is a copy: the front may submit more meanwhile, and a table of tickets that the host keeps grows.
  virtual void on_io(Time now, Ticket ticket, IoDone&& done, StreamEffects& fx) = 0;

 protected:
  ~Requester() = default;
};

class Front : public StreamHandler, public Requester {
 public:
  virtual ~Front() = default;
  // The state may have changed, and time has passed.
  virtual void tick(Time now, StreamEffects& fx) = 0;
  // The node stops: clients go elsewhere as soon as what they have in flight is answered.
  virtual void stop(Time now, StreamEffects& fx) = 0;
};

}  // namespace sd::front
