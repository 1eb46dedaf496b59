// The requests and results of sheepdog-rs v0.10.0, "the reference", whose clients work with these nodes.
#pragma once
#include <array>
#include <cstdint>
#include <string>
#include <vector>
#include "core/api/plain_request.hpp"
#include "core/base/ids.hpp"
#include "core/base/payload.hpp"

namespace sd::client {

// in MakeFs::flags, own version only: format again, which drops every VDI
inline constexpr std::uint16_t format_force = 0x8000;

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
struct Obj {
  std::uint8_t copies = 0;
  std::uint64_t offset = 0;
  static void fields(auto& s, auto&& f) { f(s.copies, s.offset); }
  friend bool operator==(const Obj&, const Obj&) = default;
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

}  // namespace sd::client
