// The result of one poll of a cluster. Times are milliseconds since 1970.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/api/protocol.hpp"
#include "core/base/redundancy.hpp"
#include "core/space/space_account.hpp"

namespace sd::monitor {

// The part that grows with the number of VDIs. It is not read in every poll, and is kept if reading fails.
struct Inventory {
  std::int64_t listed_ms = 0, surveyed_ms = 0;  // when `disks` and `space` were read; 0: never
  std::vector<client::VdiEntry> disks;          // VDIs and snapshots, by name
  std::vector<client::VdiTreeNode> tree;        // the oldest first
  client::SpaceAccount space;
  std::map<std::uint32_t, Redundancy> weak;  // effective redundancy, where it is below the requested one
  std::map<std::uint32_t, client::VdiDetailsEntry> details;  // by vid
  std::map<std::string, client::HolderEntry> holders;        // by the name of a locked VDI

  // Incomplete for a VDI that is newer than the survey.
  client::VdiSpace space_of(const client::VdiEntry& vdi) const;
  Redundancy redundancy_now(const client::VdiEntry& vdi) const;
  const client::VdiDetailsEntry* details_of(const client::VdiEntry& vdi) const;  // null: unknown
};

struct Look : Inventory {
  struct Node {
    client::NodeEntry entry;
    bool default_zone = false;  // its zone is derived from its address
    client::NodeLabelEntry labels;
    std::string release;  // the last one seen; empty: unknown
    client::SlowNode slow;
    // The rest is empty if the node is down or does not reply.
    std::optional<client::NodeReport> report;
    std::optional<client::RecoveryReport> recovery;
    std::optional<std::vector<client::NodeDrive>> drives;
    std::map<std::string, client::Traffic> traffic;  // by VDI
    std::vector<client::DiskUser> clients;

    const std::string& name() const { return labels.name.empty() ? entry.address : labels.name; }
    bool is_silent() const { return entry.up && !report; }
  };
  struct Degraded {
    std::string text;       // "2 of 3 copies"
    int spare = 0;          // further failures that it tolerates; negative: it cannot be read
    std::size_t cause = 0;  // index into `causes`
  };

  std::int64_t time_ms = 0;
  std::string trouble;            // why no node replies; then everything else is empty
  client::ClusterReport cluster;  // without its nodes
  std::vector<Node> nodes;        // by address
  bool labels_recorded = false;   // names are in the cluster log, and so unique
  std::optional<std::vector<client::PoolEntry>> pools;
  std::map<std::uint32_t, Degraded> degraded;  // by vid
  std::vector<std::string> causes;
  bool health_known = false;  // VDIs that are not in `degraded` have all their copies
  client::CheckReport findings;
  std::vector<client::MirrorEntry> mirrors;
  std::vector<client::ScheduleEntry> schedules;
  std::vector<client::EventEntry> events;  // the latest of `dog events`
  client::TrashPage trash;                 // the first page

  const Node* find_node(std::uint64_t id) const;  // null if there is none
  // Connections, by the name of their VDI.
  std::map<std::string, std::size_t> client_counts() const;
};

// Neither a snapshot nor hidden.
bool counts_as_vdi(const client::VdiEntry& vdi);

}  // namespace sd::monitor
