// What clients have asked of a shard since its start, and how long it took: in all, and for each VDI that still exists.
#pragma once
#include <map>
#include <optional>

#include "core/front/front.hpp"
#include "core/node/shards/summary.hpp"

namespace sd {

class IoCounters {
 public:
  void on_request(const front::Ticket& ticket, const IoRequest& io);
  void on_answer(Time now, const front::Ticket& ticket, Status status);
  void forget_deleted(const cluster::State& state);  // some of them; after each change of the state

  void describe(ShardCounts& counts) const;  // fills in the sums
  client::TrafficReport by_disk(Time now, const cluster::State& state) const;

  // For a copy in another shard: the VDIs with replies since the last call, or at first all.
  std::vector<VdiTraffic> take_changes();
  void apply(const std::vector<VdiTraffic>& changes);

 private:
  struct Disk {
    Vid vid = 0;
    client::Traffic traffic;
    bool changed = false;
  };
  std::uint64_t reads_ = 0, writes_ = 0, flushes_ = 0, read_bytes_ = 0, write_bytes_ = 0;
  NodeMetrics::Requests latencies_;
  std::map<std::uint64_t, Disk> disks_;  // by cluster::Vdi::known_as
  std::uint64_t next_checked_ = 0;
  std::optional<std::vector<std::uint64_t>> changed_;  // from the first take_changes on
};

}  // namespace sd
