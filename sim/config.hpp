// What one run is made of. A seed draws it (swarm.cpp); a few fields can be overridden by `key=value` words, which is
// also how shrunk runs are written down.
#pragma once
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/time.hpp"
#include "core/node/node.hpp"
#include "sim/machines/disk.hpp"
#include "sim/machines/network.hpp"

namespace sd::sim {

enum class FaultClass : std::uint8_t {
  kill,       // a process dies, its machine lives
  power,      // one machine loses power
  power_all,  // all do
  stop,       // a clean stop and start
  partition,  // nodes split into two groups
  one_way,    // one node's packets get out and none in, or the reverse
  bridge,     // one pair of nodes cannot talk
  guest_cut,  // a guest and a node cannot talk
  reset,      // connections are reset
  flip,       // bits flip between nodes
  slow_net,
  pause,  // a process does not run for a while
  slow_disk,
  stall,       // syncs that take very long
  read_error,  // reads fail now and then
  rot,         // stored bits of objects flip
  full,        // a disk is full
  reconnect,   // a guest drops its connection and takes another gateway
  drift,       // clocks run at different speeds
  drain,       // an operator drains a node, and takes it back
  // a node is drained, taken away when it says that it may be, and comes back with an empty disk, as another node
  replace,
  // all nodes but one lose their disks, and an operator makes that one go on alone; the others come back as new ones
  lose_majority,
  // Drawn from a source of their own:
  zone_loss,    // every node of one zone loses power
  clock_jump,   // a clock jumps ahead, within what the lease's margin allows
  wipe,         // a node loses power and comes back with an empty disk, as another node; once a run
  sync_error,   // a sync fails, and what it should have made durable is partly gone; the node gives up and comes back
  lying_sync,   // syncs of the object store say that they are done and are not
  lost_write,   // writes of objects or their metadata do not happen, or hit another object, and say ok
  slow_reader,  // a guest does not take what is sent to it
  // a node comes back with its disk as it was when its last incarnation began, and is started again and again, until it
  // gets an empty one; once a run
  old_image,
  narrow,       // the paths of a node carry little in a second, either way
  hang,         // the disk of a node answers nothing any more
  leader_pair,  // the leader and one other node are cut off from the rest, together
  // an owner dies; when the disk has its next owner and guests have flushed it, all lose power
  dark_takeover,
  disk_loss,  // one of several disks of a node fails for good; the next when that is made up for
  evil,       // never drawn: one node has a valid key, and lies (evil.hpp)
  // Several at once, aimed at one promise:
  // a node loses its power just as another, which holds what the first had not flushed, is cut off and outlived by its
  // return
  lone_witness,
  lone_owner,   // the owner of a disk and the guests are cut off from all other nodes for longer than its lease
  late_writes,  // likewise; then its words of that time reach the new owner, and the others only after a while
  // a member is away while the others go on; what they have and it also has rots at each of them, just before it
  // returns
  lone_rot,
  relay,        // a member is away, another takes its place; when the first is just back, and behind, a third one dies
  slow_node,    // the drives or the links of a node are slow for long enough that it is sidelined
  tight,        // a drive has only the space left that copies must leave to guests' writes
  plug,         // an operator plugs a drive into a node that has several, and drains an older one
  rack_loss,    // every node of one rack loses power
  relabel,      // a node restarts with another name, class or location
  journal_rot,  // see faults_lost_state.cpp
  block_rot,    // see faults_blocks.cpp
  power_storage,  // see faults_storage.cpp
  crash,          // a process dies or a machine loses power, however many others are down
  clog,           // single links hold their messages for a moment, in one direction
  shard_stall,    // likewise between the shards of a node
  label_rot,      // a block of an identity, a drive label or a cluster log is damaged
  lost_files,     // a journal or some objects are deleted
  drive_image,    // one drive is put back to an image that was taken while its node ran
  safe_stop,      // see faults_safe_stop.cpp
  renumber,       // all nodes lose power, and return at other addresses
  count
};
inline constexpr std::string_view fault_names[] = {
    "kill",          "power",        "power_all",   "stop",        "partition",   "one_way",       "bridge",
    "guest_cut",     "reset",        "flip",        "slow_net",    "pause",       "slow_disk",     "stall",
    "read_error",    "rot",          "full",        "reconnect",   "drift",       "drain",         "replace",
    "lose_majority", "zone_loss",    "clock_jump",  "wipe",        "sync_error",  "lying_sync",    "lost_write",
    "slow_reader",   "old_image",    "narrow",      "hang",        "leader_pair", "dark_takeover", "disk_loss",
    "evil",          "lone_witness", "lone_owner",  "late_writes", "lone_rot",    "relay",         "slow_node",
    "tight",         "plug",         "rack_loss",   "relabel",     "journal_rot", "block_rot",     "power_storage",
    "crash",         "clog",         "shard_stall", "label_rot",   "lost_files",  "drive_image",   "safe_stop",
    "renumber"};
static_assert(std::size(fault_names) == static_cast<std::size_t>(FaultClass::count));
using FaultSet = std::uint64_t;
constexpr FaultSet bit(FaultClass fault) { return FaultSet{1} << static_cast<unsigned>(fault); }
constexpr FaultSet bits(auto... faults) { return (bit(faults) | ...); }

// Those that a node notices when it starts.
constexpr FaultSet state_losses =
    bits(FaultClass::journal_rot, FaultClass::label_rot, FaultClass::lost_files, FaultClass::drive_image);
// Those after which a disk does not hold, or does not give back, what was written to it.
constexpr FaultSet damaging_faults = bit(FaultClass::read_error) | bit(FaultClass::rot) | bit(FaultClass::lone_rot) |
                                     bit(FaultClass::sync_error) | bit(FaultClass::lying_sync) |
                                     bit(FaultClass::lost_write) | bit(FaultClass::block_rot) | state_losses;

// The events at which faults are aimed. Those up to `shard_message` are frequent.
enum class Moment : std::uint8_t {
  request,          // a guest sends a change
  acknowledgement,  // ... and gets the reply
  flush,            // a flush or an FUA request succeeds
  sync,             // a drive begins one
  shard_message,
  proposal,  // a leader appends to the cluster log
  // The first node applies such a change:
  owner,
  epoch,
  clean,
  snapshot,  // or another change of the VDI table, such as a step of a conversion
  count
};
inline constexpr std::string_view moment_names[] = {"request",  "acknowledgement", "flush", "sync",  "shard_message",
                                                    "proposal", "owner",           "epoch", "clean", "snapshot"};
static_assert(std::size(moment_names) == static_cast<std::size_t>(Moment::count));
using MomentSet = std::uint64_t;
constexpr MomentSet bit(Moment moment) { return MomentSet{1} << static_cast<unsigned>(moment); }

enum class OpClass : std::uint8_t {
  read,
  write,
  flush,
  fua,
  trim,
  zeroes,
  fua_trim,
  fua_zeroes,
  full_zeroes,  // NO_HOLE: the space stays allocated
  fast_zeroes,  // FAST_ZERO: may be refused as not quick
  status,       // block status: a hole must read as zeros
  cache,
  count
};
inline constexpr std::string_view op_names[] = {"read",        "write",       "flush",    "fua",
                                                "trim",        "zeroes",      "fua_trim", "fua_zeroes",
                                                "full_zeroes", "fast_zeroes", "status",   "cache"};
static_assert(std::size(op_names) == static_cast<std::size_t>(OpClass::count));
constexpr bool is_durable(OpClass kind) {
  return kind == OpClass::fua || kind == OpClass::fua_trim || kind == OpClass::fua_zeroes;
}

struct Region {
  std::uint64_t first = 0;
  std::uint32_t sectors = 0;
};

struct Workload {
  std::uint64_t vdi_sectors = 0;
  std::vector<Region> regions;
  std::uint32_t weights[static_cast<std::size_t>(OpClass::count)] = {};
  std::uint32_t depth = 4;  // requests in flight
  std::uint32_t ops = 300;  // of each guest
  std::uint32_t max_sectors = 64;
  // Up to so many requests follow each other without a pause. Faults and log entries start such bursts too.
  std::uint32_t burst = 0;
  Time think_max = milliseconds(20);
  Time op_timeout = seconds(10);  // then the guest gives the connection up
  // Guests also use what they use rarely: block status, DF, the end of the disk, leaving politely with requests in
  // flight.
  bool all_commands = false;
  std::uint32_t readers = 0;  // so many guests of each VDI, the last ones, only read
};

inline constexpr std::uint32_t max_nodes = 30;

struct Config {
  std::uint32_t nodes = 3;
  std::uint32_t gateways = 0;     // of the nodes: the last ones store nothing
  std::uint32_t witnesses = 0;    // of those: the last ones vote, and serve nobody
  std::uint32_t copies = 3;       // an object survives the loss of one member less
  std::uint32_t data_strips = 1;  // above 1: disks are erasure-coded, with copies - 1 parities
  std::uint32_t zones = 3;
  bool uneven = false;  // nodes have shares of the data of different sizes
  std::uint32_t vdis = 1;
  std::uint32_t guests_per_vdi = 1;
  Workload workload;
  FaultSet faults = 0;         // classes that may happen
  FaultSet forced_faults = 0;  // those that words named: each is retried until it has struck
  MomentSet aims = 0;
  Time fault_gap = seconds(1);     // mean time between faults
  Time fault_length = seconds(2);  // longest
  Time chaos = seconds(10);        // how long they go on
  // lose more than the copies allow for: every request is answered, if with an error, and never wrongly
  bool break_plan = false;
  bool checks = false;           // an operator checks the disks again and again; then nobody scrubs
  bool snapshots = false;        // somebody takes snapshots and clones of the guests' disks
  bool chains = false;           // ... keeps several, deletes them in any order, and flattens VDIs
  bool holders = false;          // the guests of a VDI take turns as its VM, with named holders (ha_manager.hpp)
  bool registers = false;        // those are registered holders
  bool persists = false;         // a fault lasts, and guests must be served meanwhile (endurance.hpp)
  std::uint32_t min_copies = 0;  // the cluster's floor on redundancy
  bool moves = false;            // VDIs follow their guests within a second, and an operator pins them (vdi_mover.hpp)
  bool vhost = false;            // guests use vhost-user instead of NBD
  bool resumes = false;          // NBD guests tell a new connection of their earlier writes, as mapped devices do
  bool patient = false;          // NBD guests never time out
  bool guests_wait_for_space = false;  // as mapped devices do
  bool trims = false;                  // guests often empty whole objects, and owners remove those almost at once
  bool zeros = false;                  // some blocks of guests' writes are zeros
  bool default_timeouts = false;       // those that no field here names are the product's
  std::uint32_t operator_pace = 1;     // divides the pauses of operators
  bool keys = false;                   // nodes prove to each other who they are
  std::uint32_t disks = 1;             // of each node that stores anything
  std::uint32_t loops = 1;             // of each node: NodeOptions::store_loops + 1
  std::uint32_t shards = 1;            // of most nodes; every fourth has one less
  bool cache_file = false;             // every node has a cache, in a file; else some have one in memory
  bool baselines = false;              // small stores keep version tables, and small VDIs baselines, as large ones do
  bool extents = false;                // drives may have extent stores
  std::uint32_t extent_percent = 100;  // the chance that a drive has one
  std::uint64_t extent_spare_bytes = 64u << 20;  // its size beyond what the workload can store
  std::uint64_t store_memory = 1u << 20;
  // Nodes that start anew may be the next release, and somebody raises the cluster's level as soon as that is possible,
  // or before; or (back) they may be the release before again, and nobody does.
  enum class Upgrade : std::uint8_t { none, ahead, back } upgrade = Upgrade::none;
  bool forced_upgrade = false;  // the operator upgrades every node, and the run waits for that
  Level upgrade_from = 0;       // 0: the first level, or with pools the one before them
  Level old_release() const { return upgrade_from != 0 ? upgrade_from : pools ? Level{pools_level - 1} : first_level; }
  bool starts_below(Level level) const { return upgrade != Upgrade::none && old_release() < level; }
  bool pools = false;             // nodes have labels, and an operator works with pools (pool_operator.hpp)
  std::uint32_t pool_nodes = 0;   // with `pools`: storage nodes in addition to `nodes`
  std::uint32_t spares = 0;       // of the nodes: the last ones are absent until a script starts them
  bool io_limits = false;         // an operator limits the VDIs (limit_checker.hpp)
  bool datagrams = false;         // nodes have a data plane
  bool operates = false;          // an operator makes, grows, deletes and makes disks anew, and switches recovery
  bool detours = true;            // see Shape
  bool scripted = false;          // whoever drives the run breaks things by hand, which no class of faults tells
  bool final_power_loss = false;  // flush, cut the power of all, and read back again
  DiskConfig disk;
  NetworkConfig network;
  Time lease = seconds(3), lease_margin = milliseconds(500);
  Time heartbeat = milliseconds(100);
  Time follow_delay = seconds(3600);  // without `moves`; this long, forwarded guests stay forwarded
  std::uint32_t grace_ms = 0;         // how long a node that is down keeps its share of the data
  std::uint64_t journal_bytes = 4u << 20, apply_bytes = 256u << 10, max_dirty_bytes = 1u << 20;
  std::uint64_t replay_window_bytes = 1u << 20;
  std::uint32_t meta_cache = 64;
  std::uint32_t remembered_writes = max_recent;
  NodeLimits limits;
  bool drives_grow = false;   // those with an extent store, at random
  bool crowds_drives = true;  // of a node with several, some report at random that they are nearly full
  bool measures = false;      // of a script: no checker runs, because their cost grows with the cluster
  std::size_t send_ahead = 128u << 10;
  std::uint32_t drift_ppm = 0;
  // Members that hold a part of each data object.
  std::uint32_t strips() const { return data_strips + copies - 1; }
  std::uint32_t check_every = 1;  // steps of a node between two checks of its invariants
  std::vector<Time> starts;       // of each node, after the beginning; nodes beyond these start at once
};

struct Feature;
using RowFilter = std::function<bool(const Feature&)>;

// The configuration that a seed draws, before overrides, without the rows of the feature table that are `left_out`.
Config draw_config(Decisions& decisions, const RowFilter& left_out = {});
// One `key=value`: nodes, gateways, witnesses, copies, zones, vdis, guests, ops, depth, regions (how many of those
// drawn, or all of them as first+sectors with commas), chaos_ms, faults (names with commas, or none), mix and aims
// (likewise), final_power, check_every, and the keys of full_text. False if it is not understood.
// This is how a full text is restored, so a word may undo earlier ones. For other lists of words, see words.hpp.
bool apply_override(Config& config, std::string_view word);
// Names with commas, or "none".
bool parse_faults(std::string_view names, FaultSet& faults);
std::string faults_text(FaultSet faults);
// One line of such words (and more, for people) that says what the run is made of.
std::string to_text(const Config& config);
// The overrides that say most of it.
std::string override_text(const Config& config);
// The overrides that make any seed's configuration equal to this one in every field, whatever that seed draws by
// itself.
std::string full_text(const Config& config);

}  // namespace sd::sim
