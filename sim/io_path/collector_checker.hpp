// Checks the removal of garbage:
// - A collector removes a copy only in a clean range. For a misplaced one, all acting replicas have a copy.
// - If one of those lacks blocks, the collector first tries to repair it.
// - It removes an object that no index names only after the owner has confirmed that none of its generation can still
//   get an entry.
// - A node that reports a deleted VDI as purged holds none of its objects, because the next VDI may take its number.
#pragma once
#include "sim/io_path/cluster.hpp"

namespace sd::sim::io_path {

class CollectorChecker final : public Observer {
 public:
  CollectorChecker(Context& context, Cluster& cluster) : context_(context), cluster_(cluster) {}
  void step();

 private:
  void on_sent(const Host& from, const Packet& packet) override;
  void on_delivered(const Host& to, const Packet& packet) override;
  void check_collection(const Host& from, const peer::ObjectRequest& request);

  Context& context_;
  Cluster& cluster_;
  std::map<std::pair<NodeId, std::uint64_t>, peer::ObjectRequest> questions_;  // to owners, by collector and id
  std::map<std::pair<NodeId, Vid>, std::uint64_t> confirmed_;                  // generations, by collector
  std::set<std::pair<NodeId, Oid>> asked_for_repair_;
  std::tuple<NodeId, Oid, std::uint64_t> lossy_;  // a collector hears with this input that a copy lacks blocks
};

}  // namespace sd::sim::io_path
