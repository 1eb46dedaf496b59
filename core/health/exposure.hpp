// Which objects would have too few replicas left if some nodes and drives were declared lost.
#pragma once

#include <cstdint>
#include <functional>
#include <set>

#include "core/api/loss_protocol.hpp"
#include "core/cluster/placement.hpp"

namespace sd::client {

class ExposureFinder {
 public:
  // The nodes in `lost` count with all their objects, except `self`, which keeps those that it `holds`.
  ExposureFinder(const cluster::State& state, std::set<NodeId> lost, NodeId self, std::function<bool(Oid)> holds)
      : state_(state), placement_(state), lost_(std::move(lost)), self_(self), holds_(std::move(holds)) {}

  // It may have been written while too few of the other nodes took part.
  [[nodiscard]] bool is_exposed(const cluster::Vdi& entry, Oid oid) const;

 private:
  const cluster::State& state_;
  cluster::Placement placement_;
  std::set<NodeId> lost_;
  NodeId self_;
  std::function<bool(Oid)> holds_;
};

// Names the entry, and the mirrors and backups that have its VDI.
Exposure describe_exposure(const cluster::State& state, const cluster::Vdi& entry, std::uint64_t bytes);

}  // namespace sd::client
