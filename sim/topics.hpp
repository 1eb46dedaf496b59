// What the focused profiles are made of. Features and faults that are drawn independently seldom meet, so a topic pairs
// a part of the product with the faults that test it.
#pragma once
#include <cstdint>
#include <string_view>
#include <utility>

namespace sd::sim {

struct Topic {
  std::uint32_t weight;
  std::string_view words;
  std::string_view faults;  // a name that is repeated is drawn more often
};

// clang-format off
inline constexpr Topic topics[] = {
  // Replication and recovery
  {6, "", "crash crash kill power stop power_all clog partition one_way pause reset"},
  {3, "nodes=4 gateways=0 grace_ms=0 length_ms=2500", "crash kill power stop drain replace zone_loss"},
  {3, "ops=150 chaos_ms=8000", "lone_witness lone_owner late_writes relay dark_takeover dark_takeover"},
  {4, "data_strips=2", "crash kill power power_all clog partition"},
  {1, "data_strips=4 copies=3", "crash kill power power_all"},
  {2, "min_copies=2 copies=2", "crash kill partition safe_stop"},
  {3, "guests=3 moves=1 remembered_writes=2", "reset reset clog crash reconnect"},
  // Unflushed writes
  {4, "gateways=1 guests=1 readers=0 resumes=1 w_flush=1 w_fua=6 ops=200 gap_ms=100 length_ms=100",
   "power_storage"},
  {2, "resumes=1 guests=2 shared_ms=200", "power_storage power_storage crash reconnect"},
  // Stores and drives
  {3, "aims=flush,sync apply_bytes=16384 dirty_objects=2", "power_all power_all crash stall"},
  {2, "aims=acknowledgement,flush,sync apply_bytes=16384 vdi_sectors=262144 regions=32 ops=80 length_ms=100",
   "power_all"},
  {3, "apply_bytes=16384 dirty_objects=2 vdi_sectors=262144 regions=24 ops=100 length_ms=1500", "sync_error"},
  {4, "copies=2 length_ms=4000 chaos_ms=7000 vdi_sectors=131072 regions=12", "full full full tight tight crash"},
  {3, "disks=3 chaos_ms=7000", "disk_loss disk_loss disk_loss plug kill power_all wipe"},
  {3, "dirty_objects=2 regions=3 ops=80 gap_ms=100 aims=none",
   "rot rot block_rot block_rot read_error lone_rot lost_write lying_sync"},
  {1, "dirty_objects=2 regions=3 ops=80 gap_ms=100 aims=none checks=1 copies=3", "rot rot lost_write"},
  {3, "dirty_objects=2 copies=2 ops=200 w_flush=12 guests=1 readers=0", "journal_rot lost_files drive_image"},
  // Background jobs
  {7, "snapshots=1 chains=1", "crash crash power_all power_storage clog reset tight"},
  {3, "operates=1", "crash power_all clog reset partition"},
  {3, "trims=1", "crash power_all clog reset"},
  // Clients
  {2, "holders=1 guests=2 readers=0 reconnect=1", "clog clog clog pause partition guest_cut"},
  {1, "holders=1 guests=3 readers=0 depth=16 burst=16 ops=300 regions=0+16 aims=request,proposal chaos_ms=8000",
   "clog"},
  {2, "holders=1 registers=1 guests=2 readers=0", "reconnect clog clog pause"},
  {2, "vhost=1 depth=16 burst=16 ops=200 aims=acknowledgement gap_ms=100 length_ms=100", "crash crash power_storage"},
  {2, "vhost=1 holders=1 guests=2 readers=0 depth=16 burst=16 ops=300 latency_max=8000000 length_ms=100",
   "kill crash power_storage reconnect"},
  {3, "io_limits=1 moves=1 depth=16 ops=400", "reconnect reconnect slow_reader"},
  // The control plane
  {4, "ops=10 length_ms=2500 gap_ms=200 chaos_ms=10000 aims=proposal,epoch",
   "clog clog partition one_way pause leader_pair crash stop stall slow_net drift clock_jump"},
  {1, "length_ms=6000 chaos_ms=8000", "bridge"},
  {3, "ops=30 chaos_ms=8000", "wipe old_image old_image lose_majority replace drain safe_stop label_rot"},
  {1, "ops=20 nodes=4 chaos_ms=3000", "renumber"},
  {2, "pools=1 pool_nodes=2 ops=30 chaos_ms=8000", "relabel rack_loss kill"},
  {2, "ops=200", "slow_node slow_node narrow hang"},
  {2, "persists=1 ops=20 chaos_ms=1000 vdis=1 guests=1 readers=0 copies=3 data_strips=1 snapshots=0 shards=1",
   "reconnect"},
  {5, "ops=40", "evil"},
  // Threads, transports and releases
  {4, "shards=3 disks=2", "shard_stall shard_stall shard_stall crash partition plug"},
  {1, "loops=3 disks=2", "shard_stall crash disk_loss"},
  {2, "datagrams=1", "crash pause reset partition"},
  {2, "upgrade=2", "kill crash power stop"},
  {1, "upgrade=1", "kill crash stop"},
  {1, "upgrade=1 upgrade_from=4", "kill crash stop"},
  {1, "upgrade=1 upgrade_from=5", "kill crash stop"},
};

// Each is added to so many percent of the runs, unless it conflicts with earlier words. Unlike faults, features seldom
// hide each other's bugs, so most runs have several.
inline constexpr std::pair<std::uint32_t, std::string_view> side_features[] = {
  {4, "upgrade=2"}, {20, "data_strips=2"}, {18, "snapshots=1 chains=1"}, {12, "operates=1"}, {25, "trims=1"},
  {25, "moves=1"}, {8, "holders=1 registers=1 guests=2 readers=0"}, {10, "holders=1 guests=2 readers=0"},
  {12, "vhost=1"}, {8, "shards=3 shard_stall=1"}, {10, "shards=2"}, {4, "loops=3"}, {6, "disks=2 plug=1"},
  {15, "disks=2"}, {35, "extents=1"}, {7, "pools=1 pool_nodes=2"}, {10, "datagrams=1"}, {12, "min_copies=2"},
  {10, "checks=1"}, {8, "io_limits=1"}, {40, "baselines=1"}, {15, "cache_file=1"}, {50, "resumes=1"},
  {25, "patient=1"}, {35, "zeros=1"}, {4, "keys=1"}, {25, "waits_for_space=1"}, {20, "reconnect=1"},
  {6, "safe_stop=1"},
};
// clang-format on

}  // namespace sd::sim
