// Requests of the client port about the cluster as a whole, and their reports.
#pragma once
#include <cstdint>
#include <string>
#include <vector>
#include "core/api/plain_request.hpp"

namespace sd::client {

using ClusterStatus = Plain<1000>;  // -> Data(ClusterReport)
using ClusterCheck = Plain<1006>;   // -> Data(CheckReport)
struct ClusterAlterCopy {           // -> Success; what new VDIs get
  static constexpr std::uint32_t number = 1012;
  std::uint8_t copies = 0;
  std::uint8_t policy = 0;  // as in VdiCreate
  bool grows = false;       // see cluster::AlterDefault
  static void fields(auto& s, auto&& f) { f(s.copies, s.policy); }
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.grows); }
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
  std::vector<std::uint64_t> survivors = {};  // with it: the nodes that will rejoin. From disasters_level on
  bool were_cut_off = false;                  // likewise: the lost nodes may have served without them
  static void tagged_fields(auto& s, auto& f) { f.at(2)(s.survivors, s.were_cut_off); }
};
// The drives that a running node misses, and that are not declared lost.
struct MissingDrives {
  struct Drive {  // as cluster::MissingDrive
    std::uint64_t id = 0, last_used = 0;
    static void fields(auto& s, auto&& f) { f(s.id, s.last_used); }
  };
  std::uint64_t node = 0;
  std::vector<Drive> drives = {};
  std::string paths = {};        // for messages; empty if none is known
  bool node_is_damaged = false;  // it may also have lost flushed writes on its other drives
  static void fields(auto& s, auto&& f) { f(s.node, s.drives, s.paths, s.node_is_damaged); }
};
struct DeclareLoss {  // -> Success; as cluster::DeclareLoss
  static constexpr std::uint32_t number = 1670;
  std::vector<std::uint64_t> nodes = {};
  std::vector<MissingDrives> drives = {};
  bool damaged = false;
  static void fields(auto& s, auto&& f) { f(s.nodes, s.drives, s.damaged); }
};
struct SetThrottle {  // -> Success; of every node
  static constexpr std::uint32_t number = 1031;
  std::uint64_t busy = 0, idle = 0;  // bytes per second while clients work, and while they do not; 0: no limit
  static void fields(auto& s, auto&& f) { f(s.busy, s.idle); }
  bool adapts = false;  // the first follows the latency of clients' requests, and `busy` is not looked at
  static void tagged_fields(auto& s, auto& f) { f.at(3)(s.adapts); }
};
struct SetScrubPeriod {  // -> Success
  static constexpr std::uint32_t number = 1650;
  std::uint32_t seconds = 0;
  static void fields(auto& s, auto&& f) { f(s.seconds); }
};

using UpgradeStatus = Plain<1110>;    // -> Data(UpgradeReport)
using UpgradeFinalize = Plain<1111>;  // -> Success; the cluster is at the highest level that all its nodes can do
struct ClusterSideline {              // -> Success
  static constexpr std::uint32_t number = 1201;
  bool enabled = true;
  static void fields(auto& s, auto&& f) { f(s.enabled); }
};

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
  std::uint32_t maintenance_s = 0;  // that are left; 0: it is not in maintenance
  std::uint32_t still_owns = 0;     // VDIs; counted only in maintenance
  bool lacks_drives = false;
  bool vote_is_spare = false;  // no node can take its vote, and the other voters are a majority without it
  bool is_retired() const { return drained && (!voter || vote_is_spare); }  // it can be stopped permanently
  static void tagged_fields(auto& s, auto& f) {
    f.at(20)(s.maintenance_s, s.still_owns, s.lacks_drives, s.vote_is_spare);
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
  std::vector<MissingDrives> missing_drives = {};
  static void tagged_fields(auto& s, auto& f) { f.at(30)(s.missing_drives); }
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

}  // namespace sd::client
