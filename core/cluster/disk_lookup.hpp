// The disks of the cluster's state by name, by parent, and by what is under way for them. All of it follows from the
// entries, so it is not stored. Whoever changes an entry takes it out first, and adds it again.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <string>

#include "core/cluster/records.hpp"

namespace sd::cluster {

struct DiskLookup {
  // Nothing: two entries share a name, or one refers to an entry that does not fit.
  static std::optional<DiskLookup> of(const std::map<Vid, Vdi>& vdis);
  bool add(const Vdi& vdi);  // false: its name is taken
  void remove(const Vdi& vdi);
  void change(Vdi& vdi, const auto& edit) {
    remove(vdi);
    edit();
    add(vdi);
  }

  std::map<std::string, Vid, std::less<>> live;       // disks, by name
  std::map<std::string, Vid, std::less<>> snapshots;  // by "NAME@TAG"
  std::map<std::uint64_t, Vid> known;                 // both, by Vdi::known_as
  std::set<std::pair<std::size_t, Vid>> tags;         // snapshots, by std::hash of their tag
  std::set<std::pair<Vid, Vid>> children;             // parent, child
  std::set<Vid> converting, unsealed, unflushed, hidden, locked, deleting;
  std::set<std::pair<std::uint32_t, Vid>> kinds;      // by pool, redundancy and floor: see State::kinds
  std::set<std::pair<std::uint64_t, Vid>> handovers;  // by Vdi::handed_over
  std::uint64_t live_bytes = 0;                       // the sizes of the disks
  struct PoolSums {
    std::uint32_t vdis = 0, snapshots = 0;  // without those that listings hide
    __uint128_t counted_bytes = 0;          // see quota.hpp
    friend bool operator==(const PoolSums&, const PoolSums&) = default;
  };
  std::map<PoolId, PoolSums> pools;  // none is all zero
  friend bool operator==(const DiskLookup&, const DiskLookup&) = default;
};

}  // namespace sd::cluster
