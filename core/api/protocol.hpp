// The client protocol (port 7000): what travels in a frame, as values, and the codec between the two. Pure.
//
// A frame is a 4-byte big-endian length and a body. A request's body is RequestHeader, a u32 variant number, the
// variant's fields; a response's is SdResponse; all in bincode (see bincode.hpp). Variants 0-67 are those of
// sheepdog-rs v0.10.0, so its clients work; those from 1000 up are this project's own, and their senders say proto_ver
// 0x10 in the header (and may be answered with Failure).
//
// The data of a write is always the last field. It is kept out of the head, so that a receiver can put it into buffers
// of its own.
#pragma once
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "core/api/attachment_protocol.hpp"
#include "core/api/bincode.hpp"
#include "core/api/drive_setup.hpp"
#include "core/api/mirror_protocol.hpp"
#include "core/api/pool_protocol.hpp"
#include "core/api/protection_protocol.hpp"
#include "core/api/usage_protocol.hpp"
#include "core/base/ids.hpp"
#include "core/base/limits.hpp"
#include "core/base/one_of.hpp"
#include "core/base/payload.hpp"
#include "core/base/status.hpp"
#include "core/volume/check.hpp"

namespace sd::client {

inline constexpr std::uint8_t reference_version = 0x02;  // of the reference's clients
inline constexpr std::uint8_t own_version = 0x10;        // of this project's
inline constexpr std::uint32_t first_own_variant = 1000;
inline constexpr std::size_t max_plain_body = 16u << 10;  // of a request without data: two strings and some numbers
inline constexpr std::size_t max_io = limits::max_nbd_payload;  // bytes that one VdiRead or VdiWrite moves at most
inline constexpr std::size_t max_listed_vdis = 4096;            // per answer to VdiList
// in MakeFs::flags, own version only: format again, which drops every VDI
inline constexpr std::uint16_t format_force = 0x8000;

static_assert(max_plain_body > 2 * bincode::max_string + 64);
static_assert(max_io + max_plain_body < limits::max_client_frame);

enum class SdError : std::uint32_t {
  unknown,
  no_obj,
  eio,
  vdi_exist,
  invalid_parms,
  system_error,
  vdi_locked,
  no_vdi,
  no_base_vdi,
  vdi_read,
  vdi_write,
  base_vdi_read,
  base_vdi_write,
  no_tag,
  startup,
  vdi_not_locked,
  shutdown,
  no_mem,
  full_vdi,
  ver_mismatch,
  no_space,
  wait_for_format,
  wait_for_join,
  join_failed,
  halt,
  read_only,
  incomplete,
  collecting_cinfo,
  inode_invalidated,
  old_node_ver,
  new_node_ver,
  not_formatted,
  invalid_ctime,
  invalid_epoch,
  network_error,
  no_cache,
  buffer_small,
  force_recover,
  no_store,
  no_support,
  node_in_recovery,
  killed,
  oid_exist,
  again,
  stale_obj,
  cluster_error,
  vdi_not_empty,
  not_found,
  count_
};
std::string_view to_string(SdError error);  // a lowercase phrase
SdError to_error(Status status);            // status is not ok

struct RequestHeader {
  std::uint8_t proto_ver = own_version;
  std::uint32_t epoch = 0;
  std::uint32_t id = 0;
  static void fields(auto& s, auto&& f) { f(s.proto_ver, s.epoch, s.id); }
  friend bool operator==(const RequestHeader&, const RequestHeader&) = default;
};
inline constexpr std::size_t header_size = 9;
inline constexpr std::size_t min_body = header_size + 4;

// --- Requests

template <std::uint32_t Number>
struct Plain {
  static constexpr std::uint32_t number = Number;
  static void fields(auto&, auto&&) {}
};

struct CreateAndWriteObj {
  static constexpr std::uint32_t number = 0;
  std::uint64_t oid = 0, cow_oid = 0;
  std::uint8_t copies = 0, copy_policy = 0;
  std::uint32_t offset = 0;
  Payload data;
  static void fields(auto& s, auto&& f) { f(s.oid, s.cow_oid, s.copies, s.copy_policy, s.offset); }
};
struct ReadObj {
  static constexpr std::uint32_t number = 1;
  std::uint64_t oid = 0;
  std::uint32_t offset = 0, length = 0;  // length 0: to the end of the object
  static void fields(auto& s, auto&& f) { f(s.oid, s.offset, s.length); }
};
struct WriteObj {
  static constexpr std::uint32_t number = 2;
  std::uint64_t oid = 0;
  std::uint32_t offset = 0;
  Payload data;
  static void fields(auto& s, auto&& f) { f(s.oid, s.offset); }
};
struct RemoveObj {
  static constexpr std::uint32_t number = 3;
  std::uint64_t oid = 0;
  static void fields(auto& s, auto&& f) { f(s.oid); }
};
struct DiscardObj {
  static constexpr std::uint32_t number = 4;
  std::uint64_t oid = 0;
  std::uint32_t offset = 0, length = 0;
  static void fields(auto& s, auto&& f) { f(s.oid, s.offset, s.length); }
};
struct NewVdi {
  static constexpr std::uint32_t number = 5;
  std::string name;
  std::uint64_t vdi_size = 0;
  std::uint32_t base_vid = 0;
  std::uint8_t copies = 0, copy_policy = 0, store_policy = 0;
  std::uint32_t snap_id = 0, vdi_type = 0;
  static void fields(auto& s, auto&& f) {
    f(s.name, s.vdi_size, s.base_vid, s.copies, s.copy_policy, s.store_policy, s.snap_id, s.vdi_type);
  }
};
struct LockVdi {
  static constexpr std::uint32_t number = 6;
  std::string name;
  std::uint32_t lock_type = 0;  // 0 exclusive, else shared
  static void fields(auto& s, auto&& f) { f(s.name, s.lock_type); }
};
struct ReleaseVdi {
  static constexpr std::uint32_t number = 7;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};
struct GetVdiInfo {
  static constexpr std::uint32_t number = 8;
  std::string name, tag;
  std::uint32_t snap_id = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.tag, s.snap_id); }
};
using ReadVdis = Plain<9>;
struct FlushVdi {
  static constexpr std::uint32_t number = 10;
  std::uint32_t vid = 0;
  static void fields(auto& s, auto&& f) { f(s.vid); }
};
struct DelVdi {
  static constexpr std::uint32_t number = 11;
  std::string name;
  std::uint32_t snap_id = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.snap_id); }
};
using GetNodeList = Plain<12>;
struct MakeFs {
  static constexpr std::uint32_t number = 13;
  std::uint8_t copies = 0, copy_policy = 0;
  std::uint16_t flags = 0;
  std::string store;
  static void fields(auto& s, auto&& f) { f(s.copies, s.copy_policy, s.flags, s.store); }
};
using ShutdownCluster = Plain<14>;
using StatSheep = Plain<15>;
using StatCluster = Plain<16>;
using GetStoreList = Plain<17>;
struct Snapshot {
  static constexpr std::uint32_t number = 18;
  std::string name, tag;
  static void fields(auto& s, auto&& f) { f(s.name, s.tag); }
};
using Cleanup = Plain<19>;
using KillNode = Plain<20>;
using GetClusterInfo = Plain<21>;
struct AlterClusterCopy {
  static constexpr std::uint32_t number = 22;
  std::uint8_t copies = 0, copy_policy = 0;
  static void fields(auto& s, auto&& f) { f(s.copies, s.copy_policy); }
};
struct AlterVdiCopy {
  static constexpr std::uint32_t number = 23;
  std::uint32_t vid = 0;
  std::uint8_t copies = 0, copy_policy = 0;
  static void fields(auto& s, auto&& f) { f(s.vid, s.copies, s.copy_policy); }
};
using EnableRecover = Plain<35>;
using DisableRecover = Plain<36>;
struct CompleteRecovery {
  static constexpr std::uint32_t number = 37;
  std::uint32_t epoch = 0;
  static void fields(auto& s, auto&& f) { f(s.epoch); }
};
using GetRecovery = Plain<38>;
struct SetRecovery {
  static constexpr std::uint32_t number = 39;
  std::uint32_t max_exec_count = 0;
  std::uint64_t queue_work_interval = 0;
  bool throttling = false;
  static void fields(auto& s, auto&& f) { f(s.max_exec_count, s.queue_work_interval, s.throttling); }
};
struct FlushDelCache {
  static constexpr std::uint32_t number = 40;
  std::uint32_t vid = 0;
  static void fields(auto& s, auto&& f) { f(s.vid); }
};
struct DeleteCache {
  static constexpr std::uint32_t number = 41;
  std::uint32_t vid = 0;
  static void fields(auto& s, auto&& f) { f(s.vid); }
};
using GetCacheInfo = Plain<42>;
using CachePurge = Plain<43>;
using MdInfo = Plain<44>;
struct MdPlug {
  static constexpr std::uint32_t number = 45;
  std::string path;
  static void fields(auto& s, auto&& f) { f(s.path); }
};
struct MdUnplug {
  static constexpr std::uint32_t number = 46;
  std::string path;
  static void fields(auto& s, auto&& f) { f(s.path); }
};
using Reweight = Plain<47>;
using GetLogLevel = Plain<48>;
struct SetLogLevel {
  static constexpr std::uint32_t number = 49;
  std::uint32_t level = 0;
  static void fields(auto& s, auto&& f) { f(s.level); }
};
using Stat = Plain<50>;

using ClusterStatus = Plain<1000>;  // -> Data(ClusterReport)
struct VdiList {                    // -> Data(VdiPage)
  static constexpr std::uint32_t number = 1001;
  std::uint32_t first_vid = 0;  // only VDIs from this number on
  std::string name;             // only this one, unless empty
  static void fields(auto& s, auto&& f) { f(s.first_vid, s.name); }
};
struct VdiRead {  // -> Data(the bytes)
  static constexpr std::uint32_t number = 1002;
  std::string name;
  std::uint64_t offset = 0;
  std::uint32_t length = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.offset, s.length); }
};
struct VdiWrite {  // -> Success
  static constexpr std::uint32_t number = 1003;
  std::string name;
  std::uint64_t offset = 0;
  bool fua = false;  // durable before the answer
  Payload data;
  static void fields(auto& s, auto&& f) { f(s.name, s.offset, s.fua); }
};
struct VdiFlush {  // -> Success
  static constexpr std::uint32_t number = 1004;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};
using NodeDetail = Plain<1005>;    // -> Data(NodeReport)
using ClusterCheck = Plain<1006>;  // -> Data(CheckReport)
using NbdHost = Plain<1190>;       // -> Data(NbdHostReport)
struct VdiCreate {                 // -> Vdi
  static constexpr std::uint32_t number = 1007;
  std::string name;
  std::uint64_t size = 0;
  std::uint8_t copies = 0;  // 0: the cluster's
  std::uint8_t policy = 0;  // of an erasure code, see Redundancy::policy; then `copies` is not looked at
  static void fields(auto& s, auto&& f) { f(s.name, s.size, s.copies, s.policy); }
};
struct VdiDelete {  // -> Success
  static constexpr std::uint32_t number = 1008;
  std::string name;
  bool force = false;  // also if somebody has attached it exclusively
  static void fields(auto& s, auto&& f) { f(s.name, s.force); }
};
struct VdiDiscard {  // -> Success; the range reads as zeros afterwards
  static constexpr std::uint32_t number = 1009;
  std::string name;
  std::uint64_t offset = 0, length = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.offset, s.length); }
};
// -> Success; it only grows, and connections that are open keep the size they were told
struct VdiResize {
  static constexpr std::uint32_t number = 1010;
  std::string name;
  std::uint64_t size = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.size); }
};

// -> Success, when the change has begun; VdiEntry tells how far it is. Refused with `again` while another is under way.
struct VdiAlterCopy {
  static constexpr std::uint32_t number = 1011;
  std::string name;
  std::uint8_t copies = 0;
  std::uint8_t policy = 0;  // as in VdiCreate
  static void fields(auto& s, auto&& f) { f(s.name, s.copies, s.policy); }
};
struct ClusterAlterCopy {  // -> Success; what new VDIs get
  static constexpr std::uint32_t number = 1012;
  std::uint8_t copies = 0;
  std::uint8_t policy = 0;  // as in VdiCreate
  static void fields(auto& s, auto&& f) { f(s.copies, s.policy); }
};

struct NodeDrain {  // -> Success
  static constexpr std::uint32_t number = 1020;
  std::uint64_t id = 0;
  bool on = false;
  static void fields(auto& s, auto&& f) { f(s.id, s.on); }
};
struct GraceTime {  // -> Success
  static constexpr std::uint32_t number = 1021;
  std::uint32_t milliseconds = 0;
  static void fields(auto& s, auto&& f) { f(s.milliseconds); }
};
struct RecoverForce {  // -> Success
  static constexpr std::uint32_t number = 1022;
  // the majority of the voters is lost too: this node alone goes on, under a new cluster log
  bool new_configuration = false;
  static void fields(auto& s, auto&& f) { f(s.new_configuration); }
};
using NodeRecovery = Plain<1030>;  // -> Data(RecoveryReport)
struct SetThrottle {               // -> Success; of every node
  static constexpr std::uint32_t number = 1031;
  std::uint64_t busy = 0, idle = 0;  // bytes per second while clients work, and while they do not; 0: no limit
  static void fields(auto& s, auto&& f) { f(s.busy, s.idle); }
};
// -> Data(VdiCheckReport): reads every copy, repairs what is wrong, and says from where to go on
struct VdiCheck {
  static constexpr std::uint32_t number = 1040;
  std::string name;
  std::uint64_t first = 0;  // data object to begin with
  static void fields(auto& s, auto&& f) { f(s.name, s.first); }
};
// As VdiCheck, of an entry of VdiTree: also of a deleted one that is kept for what others share with it.
struct EntryCheck {
  static constexpr std::uint32_t number = 1041;
  std::uint32_t vid = 0;
  std::uint64_t first = 0;
  static void fields(auto& s, auto&& f) { f(s.vid, s.first); }
};

// An operator keeps everybody from changing or attaching the disk, until it is unlocked. -> Success
struct VdiLock {
  static constexpr std::uint32_t number = 1050;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};
// Ends whoever's exclusive attachment there is: what the holder has under way can change nothing any more. -> Success
struct VdiUnlock {
  static constexpr std::uint32_t number = 1051;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};
using DiskUsers = Plain<1052>;  // -> Data(DiskUserList): the NBD clients of the asked node
// -> Data: one bit for each of these data objects, the lowest first, set if it may hold anything but zeros
inline constexpr std::uint32_t max_mapped_objects = 65536;
struct VdiMap {
  static constexpr std::uint32_t number = 1053;
  std::string name;
  std::uint64_t first = 0;
  std::uint32_t count = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.first, s.count); }
};
using StoredObjects = Plain<1054>;  // -> Data(UsageReport): of each disk, at the asked node
// -> Data(ObjectPlaces): who holds a data object, and who did in each epoch that still matters
struct VdiTrack {
  static constexpr std::uint32_t number = 1055;
  std::string name;
  std::uint64_t object = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.object); }
};
using DiskTraffic = Plain<1056>;  // -> Data(TrafficReport): what clients of the asked node did to each disk
using NodeStop = Plain<1057>;     // -> Success; the asked node stops cleanly, as on SIGTERM
// As VdiTrack, of an entry that VdiSources names.
struct EntryTrack {
  static constexpr std::uint32_t number = 1058;
  std::uint32_t vid = 0;
  std::uint64_t object = 0;
  static void fields(auto& s, auto&& f) { f(s.vid, s.object); }
};

// -> Vdi: the disk as it is, as NAME@TAG. VdiEntry::ready tells when it is complete.
struct VdiSnapshot {
  static constexpr std::uint32_t number = 1060;
  std::string name, tag;
  static void fields(auto& s, auto&& f) { f(s.name, s.tag); }
};
// -> Vdi: a new disk that begins with what the source holds, a disk or NAME@TAG
struct VdiClone {
  static constexpr std::uint32_t number = 1061;
  std::string source, name;
  static void fields(auto& s, auto&& f) { f(s.source, s.name); }
};
// -> Vdi: the disk is what NAME@TAG is; whoever is connected to it has to connect anew
struct VdiRollback {
  static constexpr std::uint32_t number = 1062;
  std::string name, tag;
  static void fields(auto& s, auto&& f) { f(s.name, s.tag); }
};
// -> Success; of its snapshots too, and whoever is connected stays so
struct VdiRename {
  static constexpr std::uint32_t number = 1063;
  std::string name, new_name;
  static void fields(auto& s, auto&& f) { f(s.name, s.new_name); }
};
// -> Success; what lies behind the new end is lost. VdiResize makes a disk larger.
struct VdiShrink {
  static constexpr std::uint32_t number = 1065;
  std::string name;
  std::uint64_t size = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.size); }
};
// One step of `dog vdi flatten`: the VDI copies what it shares in the last `objects` objects of its shared range, which
// then ends before them. -> Success; with `objects` 0 nothing is copied -> Data(FlattenReport)
inline constexpr std::uint32_t max_flattened_objects = 4096;
struct VdiFlatten {
  static constexpr std::uint32_t number = 1230;
  std::string name;
  std::uint32_t objects = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.objects); }
};
// VDIs and snapshots that share data with less redundancy than VdiEntry shows as requested.
struct WeakVdis {  // -> Data(WeakVdiPage)
  static constexpr std::uint32_t number = 1180;
  std::uint32_t first_vid = 0;
  static void fields(auto& s, auto&& f) { f(s.first_vid); }
};
struct VdiTree {  // -> Data(VdiTreePage)
  static constexpr std::uint32_t number = 1064;
  std::uint32_t first_vid = 0;  // only from this number on
  static void fields(auto& s, auto&& f) { f(s.first_vid); }
};

// A note about a disk, which the cluster keeps and does not look at. -> Success
struct VdiSetAttribute {
  static constexpr std::uint32_t number = 1070;
  std::string name, key, value;
  bool remove = false;  // it goes away, and `value` is not looked at
  bool fresh = false;   // refused with vdi_exist if there is one of that key
  static void fields(auto& s, auto&& f) { f(s.name, s.key, s.value, s.remove, s.fresh); }
};
struct VdiAttributes {  // -> Data(AttributeList)
  static constexpr std::uint32_t number = 1071;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};
// Where the data of objects come from. -> Data: 4 bytes for each, little-endian, 0 if it holds nothing. What two disks
// or snapshots have the same number for, while neither is changed, is the same data. `count` as in VdiMap.
struct VdiSources {
  static constexpr std::uint32_t number = 1072;
  std::string name;
  std::uint64_t first = 0;
  std::uint32_t count = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.first, s.count); }
};
// How much of the data nodes get, in relation to each other; it counts more than what they say themselves. -> Success
struct NodeWeight {
  std::uint64_t id = 0;
  std::uint16_t vnodes = 0;
  static void fields(auto& s, auto&& f) { f(s.id, s.vnodes); }
};
struct SetNodeWeights {
  static constexpr std::uint32_t number = 1073;
  std::vector<NodeWeight> weights;
  static void fields(auto& s, auto&& f) { f(s.weights); }
};

// --- Access (core/access/rules.hpp)

// -> Success; nothing is taken without a key from now on, on any port of any node, or it is again
struct ClusterSecure {
  static constexpr std::uint32_t number = 1090;
  bool on = false;
  static void fields(auto& s, auto&& f) { f(s.on); }
};
using SecurityStatus = Plain<1091>;  // -> Data(SecurityReport)
struct VdiGrant {                    // -> Success; who may use a disk
  static constexpr std::uint32_t number = 1092;
  std::string name, client;  // without a client the disk's list goes away
  std::uint8_t use = 0;      // access::Use
  static void fields(auto& s, auto&& f) { f(s.name, s.client, s.use); }
};
struct VdiGrants {  // -> Data(GrantsReport)
  static constexpr std::uint32_t number = 1093;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};

using DiskUserKeys = Plain<1094>;  // -> Data(UserKeyList): how the NBD clients of the asked node authenticated

// A variant that this daemon does not take from clients: internal ones of the reference, and unknown ones. Its fields
// were not read.
struct Unsupported {
  static constexpr std::uint32_t number = UINT32_MAX;
  std::uint32_t variant = 0;
  static void fields(auto&, auto&&) {}
};

// What is to become of one of the asked node's disks, which its path names. Its objects move to the others before it is
// taken out, unless that is to be done at once.
enum class DiskChange : std::uint32_t { plug, unplug, unplug_now, drain, fill, count_ };
using NodeDisks = Plain<1100>;  // -> Data(NodeDiskList)
struct NodeDiskChange {         // -> Success, when it has begun; NodeDisks tells what comes of it
  static constexpr std::uint32_t number = 1101;
  std::string path;
  DiskChange change{};
  static void fields(auto& s, auto&& f) { f(s.path, s.change); }
};
struct PlugDrive {  // -> as NodeDiskChange
  static constexpr std::uint32_t number = 1102;
  std::string path;
  DriveSetup setup;
  static void fields(auto& s, auto&& f) { f(s.path, s.setup); }
};
using NodeDrives = Plain<1103>;  // -> Data(NodeDriveList)

// Ends the warning about a failed, missing or refused drive of the asked node.
struct DismissDrive {  // -> Success
  static constexpr std::uint32_t number = 1270;
  std::string name;  // NodeDisk::path
  static void fields(auto& s, auto&& f) { f(s.name); }
};
// VDIs and snapshots that have fewer copies or strips than they should.
struct DegradedVdis {  // -> Data(DegradedVdiPage)
  static constexpr std::uint32_t number = 1271;
  std::uint32_t first_vid = 0;
  static void fields(auto& s, auto&& f) { f(s.first_vid); }
};

using UpgradeStatus = Plain<1110>;    // -> Data(UpgradeReport)
using UpgradeFinalize = Plain<1111>;  // -> Success; the cluster is at the highest level that all its nodes can do
using DiskCacheHits = Plain<1120>;    // -> Data(CacheHitList): of the disks that the asked node owns

// --- Locks (docs/locks.md)

// -> Data(HolderPage): the named VDI, or without a name all that are locked
struct VdiHolders {
  static constexpr std::uint32_t number = 1150;
  std::uint32_t first_vid = 0;  // only from this number on
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.first_vid, s.name); }
};
// -> Success; see cluster::TransferLock
struct VdiTransferLock {
  static constexpr std::uint32_t number = 1151;
  std::string name, to, from;
  static void fields(auto& s, auto&& f) { f(s.name, s.to, s.from); }
};
// -> Success; a fenced holder may attach again
struct VdiReadmitHolder {
  static constexpr std::uint32_t number = 1152;
  std::string name, holder;
  static void fields(auto& s, auto&& f) { f(s.name, s.holder); }
};
// -> Success. The VDI moves to that node soon, and stays there. Node 0 removes the pin.
struct VdiPin {
  static constexpr std::uint32_t number = 1210;
  std::string name;
  std::uint64_t node = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.node); }
};
struct VdiPins {  // -> Data(PinPage)
  static constexpr std::uint32_t number = 1211;
  std::uint32_t first_vid = 0;
  static void fields(auto& s, auto&& f) { f(s.first_vid); }
};
// As VdiRollback and VdiShrink, which are refused while the VDI is locked. These are not.
struct VdiForceRollback {
  static constexpr std::uint32_t number = 1153;
  std::string name, tag;
  static void fields(auto& s, auto&& f) { f(s.name, s.tag); }
};
struct VdiForceShrink {
  static constexpr std::uint32_t number = 1154;
  std::string name;
  std::uint64_t size = 0;
  static void fields(auto& s, auto&& f) { f(s.name, s.size); }
};

// --- The floor on redundancy, of the named VDI or without a name of the cluster

struct SetMinCopies {  // -> Success
  static constexpr std::uint32_t number = 1280;
  std::string name;
  std::uint8_t replicas = 0;  // copies or strips; 0 removes the floor
  static void fields(auto& s, auto&& f) { f(s.name, s.replicas); }
};
struct GetMinCopies {  // -> Data(MinCopiesReport)
  static constexpr std::uint32_t number = 1281;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};

using SlowNodes = Plain<1200>;  // -> Data(SlowNodeReport)
struct ClusterSideline {        // -> Success
  static constexpr std::uint32_t number = 1201;
  bool enabled = true;
  static void fields(auto& s, auto&& f) { f(s.enabled); }
};
struct NodeReadmit {  // -> Success
  static constexpr std::uint32_t number = 1202;
  std::uint64_t id = 0;
  static void fields(auto& s, auto&& f) { f(s.id); }
};

using SdRequest =
    OneOf<Unsupported, CreateAndWriteObj, ReadObj, WriteObj, RemoveObj, DiscardObj, NewVdi, LockVdi, ReleaseVdi,
          GetVdiInfo, ReadVdis, FlushVdi, DelVdi, GetNodeList, MakeFs, ShutdownCluster, StatSheep, StatCluster,
          GetStoreList, Snapshot, Cleanup, KillNode, GetClusterInfo, AlterClusterCopy, AlterVdiCopy, EnableRecover,
          DisableRecover, CompleteRecovery, GetRecovery, SetRecovery, FlushDelCache, DeleteCache, GetCacheInfo,
          CachePurge, MdInfo, MdPlug, MdUnplug, Reweight, GetLogLevel, SetLogLevel, Stat, ClusterStatus, VdiList,
          VdiRead, VdiWrite, VdiFlush, NodeDetail, ClusterCheck, VdiCreate, VdiDelete, VdiDiscard, VdiResize, NodeDrain,
          GraceTime, RecoverForce, NodeRecovery, SetThrottle, VdiCheck, VdiAlterCopy, ClusterAlterCopy, VdiLock,
          VdiUnlock, DiskUsers, VdiMap, StoredObjects, VdiTrack, DiskTraffic, NodeStop, VdiSnapshot, VdiClone,
          VdiRollback, VdiRename, VdiTree, VdiShrink, ClusterSecure, SecurityStatus, VdiGrant, VdiGrants,
          VdiSetAttribute, VdiAttributes, VdiSources, SetNodeWeights, NodeDisks, NodeDiskChange, UpgradeStatus,
          UpgradeFinalize, DiskCacheHits, EntryCheck, EntryTrack, VdiHolders, VdiTransferLock, VdiReadmitHolder,
          VdiForceRollback, VdiForceShrink, DiskUserKeys, WeakVdis, NbdHost, SetMinCopies, GetMinCopies, SpaceUsage,
          DismissDrive, DegradedVdis, VdiPin, VdiPins, SlowNodes, ClusterSideline, NodeReadmit, VdiFlatten, VdiAttach,
          VdiDetach, ListAttachments, PlugDrive, NodeDrives, VdiDetails, VdiProtect, VdiRemove, VdiReplace, GroupEdit,
          GroupList, GroupSnapshot, GroupRollback, GroupClone, TrashRetention, TrashList, TrashRestore, TrashPurge,
          ScheduleSet, ScheduleDelete, ScheduleRunNow, ScheduleList, NextBackupJobs, ReportBackup, MirrorSet,
          MirrorSync, MirrorPromote, MirrorDemote, MirrorDelete, MirrorList, MirrorJobs, MirrorReport, MirrorHello,
          MirrorBegin, MirrorWrite, MirrorFlush, MirrorDigest, MirrorAdvance, NodeLabelList, PoolList, PoolSet,
          PoolDelete, VdiCreateInPool, VdiCloneToPool, VdiMoveToPool, VdiCharge, VdiLimit>;

template <typename T>
inline constexpr bool carries_data = requires(T& request) { request.data; };

// The body of a request (without the frame's length). The data of a write is its payload followed by `data`.
std::string encode_request(const RequestHeader& header, const SdRequest& request, std::string_view data = {});
// Four bytes of length, then the body.
std::string frame(std::string_view body);

// What the first bytes of a request's body tell about how to receive the rest.
struct HeadPlan {
  enum class Kind : std::uint8_t {
    need,         // look again when `size` bytes are there
    whole,        // no data: the head is the whole body
    data,         // the head is `size` bytes, all that follows is data
    unsupported,  // skip the rest and answer no_support
    malformed,    // skip the rest and answer invalid_parms
  } kind = Kind::need;
  std::size_t size = 0;  // of the head, at most max_plain_body
};
// `so_far` holds at least min_body bytes of a body of `body_size` bytes.
HeadPlan plan_head(std::span<const std::byte> so_far, std::size_t body_size);

struct DecodedRequest {
  RequestHeader header;
  SdRequest request;
};
// `head` is what plan_head asked for; `data` what followed it. Nothing if malformed.
std::optional<DecodedRequest> decode_request(std::span<const std::byte> head, Payload data = {});
// The header alone; `head` holds at least header_size bytes.
RequestHeader decode_header(std::span<const std::byte> head);

// --- Responses

struct DiskInfo {
  std::uint64_t disk_id = 0, disk_space = 0;
  static void fields(auto& s, auto&& f) { f(s.disk_id, s.disk_space); }
  friend bool operator==(const DiskInfo&, const DiskInfo&) = default;
};
struct DiskInfoList {
  std::vector<DiskInfo> disks;
  static void fields(auto& s, auto&& f) { f(s.disks); }
};
struct SdNode {
  Endpoint address;  // with no separate address for data
  std::uint16_t nr_vnodes = 0;
  std::uint32_t zone = 0;
  std::uint64_t space = 0;
  std::vector<DiskInfo> disks;
  friend bool operator==(const SdNode&, const SdNode&) = default;
};

struct Success {
  friend bool operator==(const Success&, const Success&) = default;
};
struct Data {
  std::string bytes;
  friend bool operator==(const Data&, const Data&) = default;
};
struct Error {
  SdError error = SdError::unknown;
  friend bool operator==(const Error&, const Error&) = default;
};
struct Obj {
  std::uint8_t copies = 0;
  std::uint64_t offset = 0;
  static void fields(auto& s, auto&& f) { f(s.copies, s.offset); }
  friend bool operator==(const Obj&, const Obj&) = default;
};
struct VdiId {
  std::uint32_t vdi_id = 0, attr_id = 0;
  std::uint8_t copies = 0;
  static void fields(auto& s, auto&& f) { f(s.vdi_id, s.attr_id, s.copies); }
  friend bool operator==(const VdiId&, const VdiId&) = default;
};
struct NodeInfo {
  std::uint32_t nr_nodes = 0;
  std::uint64_t store_size = 0, store_free = 0;
  static void fields(auto& s, auto&& f) { f(s.nr_nodes, s.store_size, s.store_free); }
  friend bool operator==(const NodeInfo&, const NodeInfo&) = default;
};
struct Hash {
  std::array<std::uint8_t, 20> digest{};
  friend bool operator==(const Hash&, const Hash&) = default;
};
struct NodeList {
  std::vector<SdNode> nodes;
  friend bool operator==(const NodeList&, const NodeList&) = default;
};
// Own version only (variant 1000): an error with words for the person who reads it.
struct Failure {
  SdError error = SdError::unknown;
  std::string message;
  static void fields(auto& s, auto&& f) { f(s.error, s.message); }
  friend bool operator==(const Failure&, const Failure&) = default;
};
using ResponseResult = std::variant<Success, Data, Error, Obj, VdiId, NodeInfo, Hash, NodeList, Failure>;
inline constexpr std::uint32_t failure_variant = 1000;

struct SdResponse {
  std::uint8_t proto_ver = own_version;
  std::uint32_t epoch = 0;
  std::uint32_t id = 0;
  ResponseResult result;
};

std::string encode_response(const SdResponse& response);  // the body
// The body up to and without the bytes of a Data result of `size` bytes, for a sender that has them in slices.
std::string encode_data_head(std::uint8_t proto_ver, std::uint32_t epoch, std::uint32_t id, std::uint64_t size);
std::optional<SdResponse> decode_response(std::string_view body);

// --- What Data holds for the reference's variants

// StatCluster, ClusterInfo.
struct ReferenceClusterInfo {
  enum class State : std::uint32_t { ok, wait_for_format, wait_for_join, shutdown, killed, count_ };
  std::uint8_t proto_ver = 0x09;
  bool disable_recovery = false;
  std::uint32_t epoch = 0;
  std::uint64_t ctime = 0;  // not kept here: 0
  std::uint16_t flags = 0;
  std::uint8_t nr_copies = 0, copy_policy = 0;
  State status = State::ok;
  std::string default_store;
  std::vector<SdNode> nodes;
};
std::string encode(const ReferenceClusterInfo& info);
std::optional<ReferenceClusterInfo> decode_cluster_info(std::string_view bytes);

// ReadObj of an inode. Every entry of the map names the VDI itself: unwritten objects read as zeros.
struct ReferenceInode {
  struct Gref {
    std::uint32_t generation = 0, count = 0;
    static void fields(auto& s, auto&& f) { f(s.generation, s.count); }
  };
  std::string name, tag;
  std::uint64_t create_time = 0, snap_ctime = 0, vm_clock_nsec = 0, vdi_size = 0, vm_state_size = 0;
  std::uint8_t copy_policy = 0, store_policy = 0, nr_copies = 0, block_size_shift = 22;
  std::uint32_t snap_id = 1, vdi_id = 0, parent_vdi_id = 0, btree_counter = 0;
  std::uint64_t mapped = 0;  // entries of data_vdi_id, each holding vdi_id; followed by an empty gref
};
inline constexpr std::uint64_t max_inline_objects = 1u << 20;  // the reference's inode maps no more
std::string encode(const ReferenceInode& inode);

// ReadVdis: one bit for each of 2^24 vids, vid v in byte v / 8 under the mask 1 << v % 8. The reference's daemon fills
// its bitmap from the other end of each byte, but its clients (and the original C sheepdog) read it this way.
std::string vdi_bitmap(std::span<const Vid> in_use);

// --- What Data holds for this project's variants

struct NodeEntry {
  std::uint64_t id = 0, incarnation = 0;
  std::string address;  // of the client port
  std::uint32_t zone = 0;
  std::uint16_t vnodes = 0;  // 0: a gateway
  bool up = false, leader = false;
  bool placed = false;                     // its share of the data is kept for it, also while it is down
  bool draining = false, drained = false;  // its data is to move away; all of it is elsewhere
  bool witness = false, voter = false;     // votes and does nothing else; has a vote in the cluster log
  bool awaited = false;                    // it is down, and may hold what no other node has
  static void fields(auto& s, auto&& f) {
    f(s.id, s.incarnation, s.address, s.zone, s.vnodes, s.up, s.leader, s.placed, s.draining, s.drained, s.witness,
      s.voter, s.awaited);
  }
};
struct ClusterReport {
  bool formatted = false, shut_down = false;
  std::uint64_t uuid = 0;
  std::uint8_t copies = 0, policy = 0;
  std::uint32_t epoch = 0, clean_epoch = 0;  // equal: every object is redundant
  std::uint64_t vdis = 0, vdi_bytes = 0;
  std::uint64_t node = 0, leader = 0, term = 0;  // who answers; 0: no leader known
  bool serving = false;
  std::string trouble;  // why the answering node does not serve
  std::vector<NodeEntry> nodes;
  std::uint32_t grace_ms = 0;  // how long a node that is down keeps its share of the data
  // addresses: voters, if there is no leader; else nodes that may hold what no other has
  std::vector<std::string> waits_for;
  bool recovery_off = false;
  bool starting = false;  // the answering node has yet to hear who leads
  static void fields(auto& s, auto&& f) {
    f(s.formatted, s.shut_down, s.uuid, s.copies, s.policy, s.epoch, s.clean_epoch, s.vdis, s.vdi_bytes, s.node,
      s.leader, s.term, s.serving, s.trouble, s.nodes, s.grace_ms, s.waits_for, s.recovery_off, s.starting);
  }
};
struct VdiEntry {
  std::uint32_t vid = 0;
  std::string name;
  std::uint64_t size = 0;
  std::uint8_t copies = 0, policy = 0;
  std::uint64_t owner = 0;    // node id; 0: not in use
  std::string owner_address;  // empty if nobody or unknown
  bool deleting = false;
  // To what it is being changed, if it is (else 0), and how many of its objects have that already.
  std::uint8_t next_copies = 0, next_policy = 0;
  std::uint64_t moved = 0, objects = 0;
  bool snapshot = false;          // its name is NAME@TAG
  bool ready = true;              // of a snapshot: it is complete and durable
  std::uint64_t lock = 0;         // log index since which it is attached exclusively; 0: it is not
  std::string lock_address = {};  // of the node whose client holds it; empty: an operator or a named holder does
  std::uint64_t lock_client = 0;  // DiskUser::id there
  // A growing number, drawn when a snapshot is taken or a VDI is made or rolled back. It tells the entry from all
  // that have had its name. Older nodes say 0 of a disk.
  std::uint64_t taken = 0;
  static void fields(auto& s, auto&& f) {
    f(s.vid, s.name, s.size, s.copies, s.policy, s.owner, s.owner_address, s.deleting, s.next_copies, s.next_policy,
      s.moved, s.objects, s.snapshot, s.ready, s.lock, s.lock_address, s.lock_client, s.taken);
  }
};
// A connection that has attached a disk.
struct DiskUser {
  std::uint64_t id = 0;  // of the connection, at its node
  std::string disk;
  std::string address;  // without a port; empty: it is on the node's machine
  bool exclusive = false;
  std::uint64_t seconds = 0;  // since it came
  static void fields(auto& s, auto&& f) { f(s.id, s.disk, s.address, s.exclusive, s.seconds); }
};
struct HolderConnectionEntry {
  std::string node;      // its address
  std::uint64_t id = 0;  // DiskUser::id there
  static void fields(auto& s, auto&& f) { f(s.node, s.id); }
};
struct HolderEntry {
  std::string vdi;
  std::string holder;     // empty: no named holder has the lock
  bool reserved = false;  // see cluster::DiskLock
  std::vector<HolderConnectionEntry> connections;
  std::vector<std::string> fenced;
  static void fields(auto& s, auto&& f) { f(s.vdi, s.holder, s.reserved, s.connections, s.fenced); }
};
struct HolderPage {
  std::vector<HolderEntry> entries;  // by vid
  std::uint32_t next_vid = 0;        // ask again from here; 0: that was all
  static void fields(auto& s, auto&& f) { f(s.entries, s.next_vid); }
};
struct PinEntry {
  std::string vdi, node;  // its name, and the address of the node
  static void fields(auto& s, auto&& f) { f(s.vdi, s.node); }
};
struct PinPage {
  std::vector<PinEntry> pins;  // by vid
  std::uint32_t next_vid = 0;  // the next page starts here; 0: this is the last
  static void fields(auto& s, auto&& f) { f(s.pins, s.next_vid); }
};
struct AttributeEntry {
  std::string key, value;
  static void fields(auto& s, auto&& f) { f(s.key, s.value); }
};
struct AttributeList {
  std::vector<AttributeEntry> attributes;  // by key
  static void fields(auto& s, auto&& f) { f(s.attributes); }
};
struct StoredDisk {
  std::uint32_t vid = 0;
  std::uint64_t objects = 0;  // its allocated data on this node, in full copies or strips of objects, rounded up
  static void fields(auto& s, auto&& f) { f(s.vid, s.objects); }
};
struct UsageReport {
  std::vector<StoredDisk> disks;  // by vid; at most bincode::max_elements, the largest
  static void fields(auto& s, auto&& f) { f(s.disks); }
};
struct EpochPlaces {
  std::uint32_t epoch = 0;
  std::vector<std::string> nodes;  // addresses, in the order of the ring
  std::vector<std::string> away;   // of these, those that were down
  static void fields(auto& s, auto&& f) { f(s.epoch, s.nodes, s.away); }
};
struct ObjectPlaces {
  std::string oid;
  std::vector<EpochPlaces> epochs;  // the last one is the current one
  static void fields(auto& s, auto&& f) { f(s.oid, s.epochs); }
};
// Counts since the node's start. Times are sums, in microseconds.
struct Traffic {
  std::uint64_t reads = 0, writes = 0, flushes = 0, trims = 0, errors = 0;
  std::uint64_t read_bytes = 0, write_bytes = 0;
  std::uint64_t read_us = 0, write_us = 0, flush_us = 0;
  static void fields(auto& s, auto&& f) {
    f(s.reads, s.writes, s.flushes, s.trims, s.errors, s.read_bytes, s.write_bytes, s.read_us, s.write_us, s.flush_us);
  }
};
struct DiskTrafficEntry {
  std::string disk;
  Traffic traffic;
  static void fields(auto& s, auto&& f) { f(s.disk, s.traffic); }
};
// Bytes that were read of a disk since its owner took it, or since its last snapshot; and those that the cache had.
struct CacheHits {
  std::string disk;
  std::uint64_t read = 0, hit = 0;
  static void fields(auto& s, auto&& f) { f(s.disk, s.read, s.hit); }
};
struct CacheHitList {
  std::vector<CacheHits> disks;  // empty without a cache
  static void fields(auto& s, auto&& f) { f(s.disks); }
};
struct TrafficReport {
  std::uint64_t now_us = 0;  // of the node's clock
  std::vector<DiskTrafficEntry> disks;
  static void fields(auto& s, auto&& f) { f(s.now_us, s.disks); }
};
struct DiskUserList {
  std::vector<DiskUser> users;  // by disk
  static void fields(auto& s, auto&& f) { f(s.users); }
};
struct VdiPage {
  std::vector<VdiEntry> vdis;  // by vid
  std::uint32_t next_vid = 0;  // ask again from here; 0: that was all
  static void fields(auto& s, auto&& f) { f(s.vdis, s.next_vid); }
};
// What became of what.
struct VdiTreeNode {
  std::uint32_t vid = 0, parent = 0;  // 0: it began empty
  std::string name;                   // NAME@TAG of a snapshot; empty: deleted, and kept for what others share with it
  std::uint64_t size = 0;
  std::uint64_t order = 0;  // of two the one that was made first has the lower
  bool snapshot = false;
  static void fields(auto& s, auto&& f) { f(s.vid, s.parent, s.name, s.size, s.order, s.snapshot); }
};
struct EntryRedundancy {
  std::uint32_t vid = 0;
  std::uint8_t copies = 0, policy = 0;
  static void fields(auto& s, auto&& f) { f(s.vid, s.copies, s.policy); }
};
struct VdiTreePage {
  std::vector<VdiTreeNode> nodes;       // by vid
  std::uint32_t next_vid = 0;           // ask again from here; 0: that was all
  std::vector<EntryRedundancy> hidden;  // of the nodes without a name, which VdiList leaves out
  static void fields(auto& s, auto&& f) { f(s.nodes, s.next_vid, s.hidden); }
};
struct WeakVdiPage {
  std::vector<EntryRedundancy> vdis;  // the effective redundancy of each, by vid
  std::uint32_t next_vid = 0;         // the next page starts here; 0: this is the last
  static void fields(auto& s, auto&& f) { f(s.vdis, s.next_vid); }
};
struct DegradedVdi {
  std::uint32_t vid = 0;
  std::uint8_t copies = 0, policy = 0, available = 0;  // see cluster::Shortfall
  std::uint32_t cause = 0;                             // index into DegradedVdiPage::causes
  static void fields(auto& s, auto&& f) { f(s.vid, s.copies, s.policy, s.available, s.cause); }
};
struct DegradedVdiPage {
  std::vector<DegradedVdi> vdis;
  std::vector<std::string> causes;
  std::uint32_t next_vid = 0;  // the next page starts here; 0: this is the last
  bool current = false;        // false: the node has no leader, so more VDIs may be degraded
  bool recovering = false;
  static void fields(auto& s, auto&& f) { f(s.vdis, s.causes, s.next_vid, s.current, s.recovering); }
};
struct FlattenReport {
  std::uint32_t parent = 0;   // 0: the VDI shares nothing
  std::uint64_t objects = 0;  // from the front, that it may still share
  static void fields(auto& s, auto&& f) { f(s.parent, s.objects); }
};
struct NodeReport {
  std::uint64_t id = 0, incarnation = 0;
  std::string address;
  std::uint32_t zone = 0;
  std::uint16_t vnodes = 0;
  bool open = false, member = false, has_lease = false, serving = false, leader = false;
  std::uint64_t leader_id = 0, term = 0, commit_index = 0, applied_index = 0, last_index = 0;
  std::uint32_t epoch = 0;
  std::uint64_t objects = 0, journal_used = 0, dirty_bytes = 0, space_free = 0, space_total = 0;
  std::uint32_t nbd_connections = 0, client_connections = 0, peer_links = 0;
  std::uint64_t reads = 0, writes = 0, flushes = 0, read_bytes = 0, write_bytes = 0, buffers = 0;
  std::string trouble;
  bool witness = false, voter = false;
  std::vector<std::string> waits_for;  // as in ClusterReport
  std::uint16_t nbd_port = 0;          // 0: it does not serve NBD by TCP
  bool full = false;                   // its disk; writes that need space are refused
  std::uint64_t disk_silent_ms = 0;    // it has not answered for so long; 0: it answers
  std::uint64_t unreadable_objects = 0;
  bool has_data_plane = false;  // see NodeStatus, as for all below
  std::uint32_t data_plane_nodes = 0;
  std::uint64_t cache_size = 0, cache_used = 0, cache_hit = 0, cache_missed = 0;
  static void fields(auto& s, auto&& f) {
    f(s.id, s.incarnation, s.address, s.zone, s.vnodes, s.open, s.member, s.has_lease, s.serving, s.leader, s.leader_id,
      s.term, s.commit_index, s.applied_index, s.last_index, s.epoch, s.objects, s.journal_used, s.dirty_bytes,
      s.space_free, s.space_total, s.nbd_connections, s.client_connections, s.peer_links, s.reads, s.writes, s.flushes,
      s.read_bytes, s.write_bytes, s.buffers, s.trouble, s.witness, s.voter, s.waits_for, s.nbd_port, s.full,
      s.disk_silent_ms, s.unreadable_objects, s.has_data_plane, s.data_plane_nodes, s.cache_size, s.cache_used,
      s.cache_hit, s.cache_missed);
  }
};
// Not a field of NodeReport: released monitors reject a NodeReport that has grown.
struct NbdHostReport {
  std::string host;  // the IP address of NodeReport::nbd_port; empty: the node address
  static void fields(auto& s, auto&& f) { f(s.host); }
};
struct MinCopiesReport {
  std::uint8_t replicas = 0;  // copies or strips that must acknowledge a write
  bool strips = false;
  bool own = false;  // set for this VDI, or for the cluster; otherwise inherited or the default
  static void fields(auto& s, auto&& f) { f(s.replicas, s.strips, s.own); }
};
struct SlowNode {
  std::uint64_t id = 0;
  bool slow = false, flapping = false, sidelined = false;
  static void fields(auto& s, auto&& f) { f(s.id, s.slow, s.flapping, s.sidelined); }
};
struct SlowNodeReport {
  bool sidelining = false;      // it is enabled, and the format level allows it
  std::vector<SlowNode> nodes;  // by the cluster state, and by the measurements of the node that replies
  static void fields(auto& s, auto&& f) { f(s.sidelining, s.nodes); }
};
struct RecoveryReport {  // see RecoveryStatus
  std::uint64_t id = 0;
  std::uint32_t epoch = 0, clean_epoch = 0;
  bool enabled = true, sweeping = false, collected = false, busy = false;
  std::uint64_t found = 0, open = 0, at = 0, end = 0;
  std::uint64_t pulls = 0, pulled_objects = 0, pulled_bytes = 0, repaired_blocks = 0, lost_blocks = 0;
  std::uint64_t removed = 0, leftovers = 0, orphans = 0, kept = 0;
  std::uint64_t scrub_passes = 0, scrubbed_objects = 0, scrubbed_bytes = 0, scrub_left = 0, unreadable_objects = 0;
  std::uint64_t rate_busy = 0, rate_idle = 0;
  static void fields(auto& s, auto&& f) {
    f(s.id, s.epoch, s.clean_epoch, s.enabled, s.sweeping, s.collected, s.busy, s.found, s.open, s.at, s.end, s.pulls,
      s.pulled_objects, s.pulled_bytes, s.repaired_blocks, s.lost_blocks, s.removed, s.leftovers, s.orphans, s.kept,
      s.scrub_passes, s.scrubbed_objects, s.scrubbed_bytes, s.scrub_left, s.unreadable_objects, s.rate_busy,
      s.rate_idle);
  }
};
struct VdiCheckReport : CheckCounts {    // of one step
  std::uint64_t next = 0, end = 0;       // data objects: go on from here, up to there
  void add(const VdiCheckReport& step);  // the one that follows
  bool gets_on_from(std::uint64_t first) const { return next > first || next >= end; }
  // nothing that was met is still as it should not be
  bool good() const { return lost == 0 && absent == 0 && unchecked == 0 && misfits == refitted; }
  static void fields(auto& s, auto&& f) {
    f(s.next, s.end);
    CheckCounts::fields(s, f);
  }
};
enum class DiskState : std::uint32_t { starting, used, emptying, leaving, refused, gone, count_ };
struct NodeDisk {
  std::string path;
  DiskState state = DiskState::used;
  std::string why;  // of a disk that was refused, or is gone
  std::uint64_t objects = 0, free = 0, total = 0;
  static void fields(auto& s, auto&& f) { f(s.path, s.state, s.why, s.objects, s.free, s.total); }
};
struct NodeDiskList {
  std::vector<NodeDisk> disks;  // the first is that of the data directory
  bool misses_disk = false;     // one was lost, and not every object has been copied to the node again
  static void fields(auto& s, auto&& f) { f(s.disks, s.misses_disk); }
};
struct NodeDrive : NodeDisk {
  std::string store = {};  // plain, tree or extent; empty: not known
  static void fields(auto& s, auto&& f) {
    NodeDisk::fields(s, f);
    f(s.store);
  }
};
struct NodeDriveList {
  std::vector<NodeDrive> drives;
  static void fields(auto& s, auto&& f) { f(s.drives); }
};
struct SecurityReport {
  bool secure = false;                    // the cluster takes nothing without a key
  bool takes_plain = false;               // the asked node does
  std::string asker;                      // who asked, as the node has seen it proved
  std::vector<std::string> without_keys;  // addresses of members that have none
  static void fields(auto& s, auto&& f) { f(s.secure, s.takes_plain, s.asker, s.without_keys); }
};
struct UserKey {
  std::uint64_t id = 0;  // DiskUser::id
  std::string key;       // as in the audit log: "client vm1"; empty: it has none
  static void fields(auto& s, auto&& f) { f(s.id, s.key); }
};
struct UserKeyList {
  std::vector<UserKey> users;
  static void fields(auto& s, auto&& f) { f(s.users); }
};
struct GrantEntry {
  std::string client;
  bool read_only = false;
  static void fields(auto& s, auto&& f) { f(s.client, s.read_only); }
};
struct GrantsReport {
  bool listed = false;  // it has a list, which may name nobody
  std::vector<GrantEntry> grants;
  static void fields(auto& s, auto&& f) { f(s.listed, s.grants); }
};
// Levels are those of core/base/level.hpp.
struct MemberLevel {
  std::string address;
  bool up = false;
  std::uint8_t newest = 0;  // that it can do, or could when it ran last
  static void fields(auto& s, auto&& f) { f(s.address, s.up, s.newest); }
};
struct UpgradeReport {
  std::string program;                   // the version of the asked node ...
  std::uint8_t oldest = 0, newest = 0;   // ... and what it can do
  std::uint8_t level = 0, possible = 0;  // of the cluster, and to what it can be raised now
  std::vector<MemberLevel> members;
  static void fields(auto& s, auto&& f) { f(s.program, s.oldest, s.newest, s.level, s.possible, s.members); }
};
enum class Severity : std::uint32_t { note, warning, error, count_ };
struct Finding {
  Severity severity = Severity::note;
  std::string code;  // what kind it is, for programs: stays the same; docs/troubleshooting.md lists them
  std::string text;  // what is wrong and what to do
  std::string node;  // its address, if it is about one
  static void fields(auto& s, auto&& f) { f(s.severity, s.code, s.text, s.node); }
};
struct CheckReport {
  std::vector<Finding> findings;  // the worst first; none: all is well
  static void fields(auto& s, auto&& f) { f(s.findings); }
};

}  // namespace sd::client
