// What a node counts and measures, all of one moment, for monitoring. Counts are since the node's start.
#pragma once
#include <array>
#include <cstdint>
#include <string>

#include "core/api/node_status.hpp"
#include "core/api/protocol.hpp"
#include "core/base/latencies.hpp"
#include "core/store/store.hpp"

namespace sd {

struct NodeMetrics {
  NodeStatus status;
  std::string address;  // as it is known to the others
  std::uint32_t zone = 0;
  std::uint16_t vnodes = 0;
  bool witness = false;

  // The cluster, as this node knows it.
  bool formatted = false;
  std::uint32_t epoch = 0, clean_epoch = 0;
  std::uint64_t members_up = 0, members_down = 0, disks = 0, disk_bytes = 0;
  std::uint64_t members_sidelined = 0;                           // of those that are up
  std::vector<std::pair<std::string, ReplicaLatency>> replicas;  // status.replicas, with their addresses
  client::CheckReport findings;
  std::vector<client::MirrorEntry> mirrors;
  std::vector<client::ScheduleEntry> schedules;

  // Requests of clients, from when they were read to their answer.
  struct Requests {
    Latencies read, write, flush, trim;
    std::uint64_t errors = 0;
  } requests;
  client::TrafficReport traffic;       // by disk
  std::uint64_t limited_requests = 0;  // of this node's clients, that waited for an I/O limit
  std::uint64_t paced_requests = 0;    // likewise, that were paced for the sake of a quieter VDI

  StoreStats store;
  std::uint64_t replica_requests = 0;  // sent to replicas, this node's own included
  std::uint64_t payload_bytes = 0;     // in memory, for clients, disk and other nodes
  std::uint64_t data_plane_nodes = 0;  // that are spoken to by datagrams

  // The driver's.
  std::uint64_t payload_limit = 0;
  Latencies disk_syncs;
  struct Datagrams {  // as datagram::Counters
    std::uint64_t sent = 0, received = 0, lost = 0, dropped = 0;
  } datagrams;
};

}  // namespace sd
