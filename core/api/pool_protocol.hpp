// Requests of the client port about node labels and pools (docs/pools.md). Unless a comment says otherwise, the reply
// is Success. Lists work at every format level; changes need level 4. For the traits see protection_protocol.hpp.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace sd::client {

// -> Data(NodeLabelReport)
struct NodeLabelList {
  static constexpr std::uint32_t number = 1500;
  static constexpr bool observes = true;
  static void fields(auto&, auto&&) {}
};
struct NodeLabelEntry {
  std::uint64_t id = 0;
  std::string name = {}, node_class = {}, location = {};  // each may be empty
  static void fields(auto& s, auto&& f) { f(s.id, s.name, s.node_class, s.location); }
};
struct NodeLabelReport {
  bool recorded = false;              // the cluster's level keeps labels in the log; if not, ask each node for `own`
  std::vector<NodeLabelEntry> nodes;  // all members, as recorded
  NodeLabelEntry own;                 // the options of the asked node
  std::string host_name;              // its default name
  static void fields(auto& s, auto&& f) { f(s.recorded, s.nodes, s.own, s.host_name); }
};

// -> Data(PoolReport)
struct PoolList {
  static constexpr std::uint32_t number = 1501;
  static constexpr bool needs_current_state = true, observes = true;
  static void fields(auto&, auto&&) {}
};
struct PoolNode {
  std::uint64_t id = 0;
  std::string domain;  // "r1"; for failure domain `zone` the number, for `node` the id
  std::uint16_t vnodes = 0;
  bool up = false, has_share = false;  // no share: it is being drained, or its grace time is over
  static void fields(auto& s, auto&& f) { f(s.id, s.domain, s.vnodes, s.up, s.has_share); }
};
struct PoolEntry {
  std::uint8_t id = 0;
  std::string name = {}, node_class = {}, domain = {};  // see cluster::Pool
  std::uint8_t copies = 0, policy = 0;
  std::uint64_t quota = 0, provisioned = 0;  // bytes; quota 0: none
  std::uint64_t vdis = 0, snapshots = 0;     // without hidden names
  std::uint64_t degraded = 0;                // VDIs and snapshots, hidden names included
  std::vector<PoolNode> nodes = {};
  bool durable_writes = false;
  static void fields(auto& s, auto&& f) {
    f(s.id, s.name, s.node_class, s.domain, s.copies, s.policy, s.quota, s.provisioned, s.vdis, s.snapshots, s.degraded,
      s.nodes);
  }
  static void tagged_fields(auto& s, auto& f) { f.at(13)(s.durable_writes); }
};
struct PoolReport {
  std::vector<PoolEntry> pools;  // the default pool first
  static void fields(auto& s, auto&& f) { f(s.pools); }
};

// See cluster::SetPool. With `dry_run` -> Data(PoolSetPreview), or the refusal.
struct PoolSet {
  static constexpr std::uint32_t number = 1502;
  static constexpr bool needs_current_state = true;
  static constexpr std::uint64_t no_quota = UINT64_MAX;
  std::string name = {};
  bool create = false;
  std::string node_class = {}, domain = {};
  std::uint8_t copies = 0, policy = 0;
  std::uint64_t quota = 0;
  bool dry_run = false;
  std::optional<bool> durable_writes = {};
  static void fields(auto& s, auto&& f) {
    f(s.name, s.create, s.node_class, s.domain, s.copies, s.policy, s.quota, s.dry_run);
  }
  static void tagged_fields(auto& s, auto& f) { f.at(9)(s.durable_writes); }
};
struct PoolSetPreview {
  bool moves_data = false;
  static void fields(auto& s, auto&& f) { f(s.moves_data); }
};

struct PoolDelete {
  static constexpr std::uint32_t number = 1503;
  static constexpr bool needs_current_state = true;
  std::string name;
  static void fields(auto& s, auto&& f) { f(s.name); }
};

}  // namespace sd::client
