// One number for all formats that nodes share or keep: what they say to each other, what the cluster log holds, and
// what is in their data directories.
//
// The problem: nodes are upgraded one after the other. So two releases live together for a while, and until the new one
// has proved itself a node must be able to go back to the old one, with all that it has stored meanwhile.
//
// So a cluster has a level, which its log knows (cluster::State::level). Every node speaks and stores at that level,
// whatever else it can do. When all members can do the next one, those that are down too, an operator raises it (`dog
// upgrade finalize`). From then on no node goes back.
//
// Promises, from level 1 on:
// - What a level says stays as it is. core/peer/level*.txt and core/cluster/level*.txt have it in writing.
// - What is new is left out below the level that brings it: `if (f.level >= 2) f(m.more);` in a list of fields. A new
//   message or command comes behind the others, and nobody says it below that level.
// - Whatever is written says its level first, so a program knows at once what it cannot read: each frame between nodes,
//   the state in a snapshot of the log, the identity file. A program that reads the identity file may rely on it for
//   the rest of the data directory.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace sd {

using Level = std::uint8_t;
inline constexpr Level first_level = 1;
// A disk's object may hold blocks of pieces that the index says it lacks: core/volume/own_blocks.hpp.
inline constexpr Level own_blocks_level = 2;
// A member that has read all of its copy says what is in it: ObjectReply::digest.
inline constexpr Level digest_level = 2;
// The log says which layout new stores get: cluster::Format::tree.
inline constexpr Level tree_level = 3;
// A member says which epochs it cannot speak for since it lost a disk (ObjectReply::blind_through), and its identity
// file says more of each disk.
inline constexpr Level lost_disk_level = 3;
// An owner can tell a client from an heir (GatewayRequest::of_client). A clone that nobody has used yet is converted
// like others, and a rollback keeps the disk's redundancy and an operator's lock.
inline constexpr Level heirs_level = 3;
// A command follows its VDI through snapshots, conversions and rollbacks (cluster::DiskId::follows). AlterVdi also
// converts a VDI that has the requested redundancy but shares weaker data: core/cluster/redundancy.hpp.
inline constexpr Level follow_level = 4;
inline constexpr Level shared_redundancy_level = 4;
// Locks have named holders, and outlast a clean restart of their node: core/cluster/holders.hpp.
inline constexpr Level holders_level = 4;
// Writes wait rather than being acknowledged by too few replicas: core/cluster/min_copies.hpp.
inline constexpr Level min_copies_level = 4;
// The recovery scan compares lists of versions (core/volume/replica_lists.hpp), and stores keep a file of versions.
inline constexpr Level listing_level = 4;
// The identity file names the node's data drives, and remembers failed ones: core/control/former_drives.hpp.
inline constexpr Level former_drives_level = 4;
// VDIs move between running nodes: core/cluster/ownership.hpp, peer::VdisInUse.
inline constexpr Level owners_level = 4;
// Slow and flapping members are taken out of the write path: core/cluster/sidelining.hpp.
inline constexpr Level sideline_level = 4;
// An object is served without the replicas that have no space for it: core/replication/peering.hpp.
inline constexpr Level reserve_level = 4;
// Deleted snapshots are reclaimed block by block, and a VDI can be flattened: docs/design/snapshots.md.
inline constexpr Level layers_level = 4;
// Trims free blocks of zeros and may use a drive's reserve (ObjectRequest::trims), and emptied objects are removed:
// docs/design/trim.md.
inline constexpr Level trim_level = 4;
// The log records vhost-user sockets: core/cluster/attachments.hpp.
inline constexpr Level attachments_level = 4;
// Time in the log, groups, schedules, the trash and mirrors: docs/design/protection.md.
inline constexpr Level protection_level = 4;
// Node labels, pools and I/O limits: docs/design/pools.md.
inline constexpr Level pools_level = 4;
// Stores and replies say why a copy is incomplete: ObjectReply::Cause.
inline constexpr Level causes_level = 5;
// Retries take effect exactly once, and never fail for their age: docs/design/retries.md.
inline constexpr Level retries_level = 5;
// I/O goes around a cut link: core/peer/detours.hpp.
inline constexpr Level detours_level = 5;
// Each frame of the cluster log is stored twice: core/raft/raft_log.hpp.
inline constexpr Level log_copies_level = 5;
// Index entries can say that an object is lost: docs/design/lost-data.md.
inline constexpr Level lost_entries_level = 5;
// A node and its replacement at the same address count as one storage node.
inline constexpr Level one_node_per_address_level = 5;
// Nodes record in the log how far their journals are synced.
inline constexpr Level journal_marks_level = 5;
// A report of purged VDIs names its log index, so it cannot count for a later VDI with the same number.
inline constexpr Level purged_at_level = 5;
// A conversion can be cancelled (cluster::Vdi::returning), and spares the guests' reserve (ObjectReply::nearly_full).
inline constexpr Level cancel_level = 5;
// Log commands and snapshots of the cluster state are tagged records: docs/design/api.md.
inline constexpr Level tagged_level = 5;
// Each pool, and each range of its objects, has a history of its own: docs/design/recovery.md.
inline constexpr Level ranges_level = 5;
// The log keeps the scrub's period and each node's position.
inline constexpr Level scrub_level = 5;
// An extent store that grows can move its metadata log: docs/design/extent-store.md.
inline constexpr Level moved_log_level = 5;
// Control messages pass between the parts of a large frame: core/peer/link.hpp.
inline constexpr Level parts_level = 5;
// A member can return without its cluster log: docs/design/lost-state.md.
inline constexpr Level rebuild_level = 5;
// Mirrors and schedules verify their copies, and mirrors send by blocks: docs/design/mirror.md.
inline constexpr Level repairs_level = 5;
// A failback keeps unsent VDIs, a protected VDI never shrinks, an extra run of a schedule is kept, and a group
// remembers its members' former names.
inline constexpr Level keeping_level = 5;
// An erasure-coded object may hold blocks of missing pieces too: docs/design/snapshots.md.
inline constexpr Level coded_blocks_level = 5;
// A node spreads its VDIs over its shards, which have connections of their own: docs/design/shards.md.
inline constexpr Level shards_level = 5;
// Holders can be registered (cluster/registrations.hpp).
inline constexpr Level registrations_level = 5;
// A flush covers writes that replicas have lost with their power, and block clients wait for absent replicas:
// docs/design/flushes.md.
inline constexpr Level keepers_level = 6;
// A VDI or pool can have durable writes (cluster/vdi_properties.hpp).
inline constexpr Level durable_writes_level = 6;
// A minimum of copies can follow the VDI's redundancy (cluster/min_copies.hpp).
inline constexpr Level auto_min_copies_level = 6;
// The log names the nodes that have lost drives or flushed writes (cluster/storage_loss.hpp).
inline constexpr Level storage_loss_level = 6;
// A `space` request with `trims` asks for half of the reserve, and a selection to adopt can allow using it.
inline constexpr Level reserve_moves_level = 6;
// A loss is declared by name, and survivors rejoin after a lost majority: docs/design/disasters.md.
inline constexpr Level disasters_level = 6;
// Reservations and maintenance, events, mutes, tokens, and pools that grow: docs/design/safety.md.
inline constexpr Level operations_level = 6;
// Levels 1 to 5 are released and frozen. New formats go into this one until it is released.
inline constexpr Level newest_level = 6;  // that this release can do
// Stands in for the next release as long as there is none, so that upgrades can be tried: see NodeOptions::levels. It
// brings LeaseRequest::applied and State::level_since.
inline constexpr Level next_level = newest_level + 1;

// What a program can do.
struct Levels {
  Level oldest = first_level, newest = newest_level;
  bool hold(Level level) const { return oldest <= level && level <= newest; }
  friend bool operator==(const Levels&, const Levels&) = default;
};

// Why `program` ("this program") has no part in a cluster at that level, and what to do; empty if it has.
std::string misfit(const Levels& can, Level level, std::string_view program);

}  // namespace sd
