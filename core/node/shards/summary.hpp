// What operators and the control plane need to know of a shard's VDIs. Other shards send it to shard 0 every 100 ms.
#pragma once
#include <map>
#include <vector>

#include "core/node/metrics.hpp"
#include "core/volume/volume.hpp"

namespace sd {

// Cheap to make, and those of all shards add up.
struct ShardCounts {
  std::uint64_t reads = 0, writes = 0, flushes = 0, read_bytes = 0, write_bytes = 0;
  NodeMetrics::Requests latencies;
  std::uint64_t limited = 0, paced = 0, replica_requests = 0;  // see NodeMetrics
  std::size_t nbd_connections = 0, requests = 0, checks = 0, buffers = 0;
  bool frees_space = false;  // of deleted snapshots or trimmed objects
  BlockCacheStats cache;
  SweepProgress sweep;
  // See LatencyWatch.
  std::vector<ReplicaLatency> replicas;
  Time all_remote_slow = 0;
  std::uint64_t remote_bytes = 0;

  ShardCounts& operator+=(const ShardCounts& other);
};

struct ShardClients {
  std::vector<client::DiskUser> users;  // without their addresses
  std::map<StreamId, access::Principal> principals;
  std::vector<Vid> used;  // see OwnerPolicy::run_round
  std::map<std::string, client::SocketStatus> sockets;
};

struct VdiTraffic {
  Vid vid = 0;
  std::uint64_t known_as = 0;
  client::Traffic traffic;
};

struct ShardSummary {
  std::uint64_t update = 0;   // the number of the last one that the shard has applied
  std::uint64_t applied = 0;  // of the log
  bool may_leave = false;     // it was told to stop, and the log knows of its locks
  std::size_t handovers = 0;
  ShardCounts counts;
  ShardClients clients;
  std::map<Vid, Volume::CacheHits> cache_hits;
  std::vector<VdiTraffic> traffic;  // only what has changed since the last summary
};

}  // namespace sd
