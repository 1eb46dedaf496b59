// Finds out what is physically left, from copies of all drives, and marks the cells that may be lost.
//
// A cell has survived if its newest flushed write is in a copy or strip of the VDI's own object. It has also survived
// if enough copies or strips are left of the newest version of each object and index that a read of it may need.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "sim/disasters/guest.hpp"

namespace sd::sim::disasters {

using Drive = std::pair<MachineId, std::uint8_t>;

class Remnants {
 public:
  Remnants(Stage& stage, Images& images) : stage_(stage), images_(images) {}

  // `state` is the newest that any node has had.
  void assess(const cluster::State& state, const std::set<Drive>& destroyed, const std::set<Drive>& away);
  // A salvage has reported objects of an entry that only a lost log knew. They stay on their drive.
  void on_lost_entry();

 private:
  struct Copy {
    Drive drive;
    std::uint8_t strip = 0;
    std::optional<Version> version;  // none if it is incomplete
    std::set<Stamp> stamps;
  };
  using Copies = std::map<Oid, std::vector<Copy>>;

  void add_copies(const NodeMachine& machine, Copies& copies);
  [[nodiscard]] bool is_intact(const cluster::Vdi& entry, Oid oid, const Copies& copies,
                               const std::set<Drive>& without) const;
  [[nodiscard]] bool loses_witness(const cluster::Vdi& entry, const Copies& copies,
                                   const std::set<Drive>& destroyed) const;

  Stage& stage_;
  Images& images_;
  std::map<Oid, Version> newest_;          // that any drive was seen to have
  std::map<Oid, Version> noted_;           // likewise, of versions that wait to be filled
  std::map<Oid, Version> before_rebuild_;  // of each index: the newest that was not rebuilt
  std::set<Oid> named_;                    // by any index, at the last assessment
};

}  // namespace sd::sim::disasters
