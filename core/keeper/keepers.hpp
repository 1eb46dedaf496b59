// Stands between the clients of a shard and its gateway, so that a flush covers every write that was acknowledged
// before it, also if replicas have lost power meanwhile. Each VDI in use has a VdiKeeper. Below keepers_level, and for
// snapshots, requests only pass through.
#pragma once
#include <map>
#include <string_view>

#include "core/keeper/vdi_keeper.hpp"

namespace sd::keeper {

class Keepers {
 public:
  // All references must outlive it.
  Keepers(NodeId self, Incarnation incarnation, const cluster::State& state, const Limits& limits, Host& host,
          Effects& out)
      : context_{self, incarnation, state, limits, host, out} {}
  Keepers(Keepers&&) = delete;  // its parts refer to it

  // The request is answered once, by `on_done` or in Effects::done: as by the gateway, or with lost_writes.
  void submit(Time now, std::uint64_t ticket, IoRequest&& io);
  // For each reply of the gateway. True if `done` has become the reply to a client, with its ticket.
  bool on_done(Time now, IoDone& done);
  // See Gateway::abandon.
  void abandon(std::uint64_t ticket);
  void on_state(Time now);
  void tick(Time now);  // about every 100 ms

  // The node stops: all writes are flushed, and its terms end.
  void stop(Time now);
  bool has_resigned() const;

  std::size_t held() const;  // requests that have not reached the gateway
  std::size_t bytes() const { return context_.bytes; }
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  VdiKeeper* keeper_for(const IoRequest& io);
  void adopt_abandoned_terms();
  void propose_outwait();

  Context context_;
  std::map<std::uint64_t, VdiKeeper> vdis_;  // by Vdi::known_as
  Epoch epoch_ = 0;
  Time outwait_at_ = never, adopt_at_ = 0;
};

}  // namespace sd::keeper
