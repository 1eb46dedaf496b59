// Faults of drives that a replica's store does not hide, made by changing messages when they arrive:
// - With Plan::misreads one node fails reads, returns copies that have lost their writes, and cannot read the parity
//   that a write changes. It does so only while all other replicas are there, so no request may fail. They
//   reply late at times. And a collector hears that the other copies lack blocks, until it has them repaired.
// - With Plan::full any replica lacks the space for a single write, and at times all refuse index entries.
// - With Plan::bad_index all replicas return index pages that name another VDI, for a moment.
// - On demand, a replica stores other bytes than it was sent, with valid checksums.
#pragma once
#include "sim/io_path/network.hpp"

namespace sd::sim::io_path {

class Cluster;

class Lies {
 public:
  Lies(Context& context, const Cluster& cluster) : context_(context), cluster_(cluster) {}

  void alter(Packet& packet);
  // The replica's reply instead of taking this request; ok if it takes it.
  Status refusal(NodeId replica, const peer::ObjectRequest& request);
  void falsify_next_write() { falsifies_ = true; }

 private:
  bool misreads(NodeId replica);
  void alter_read(NodeId replica, const peer::ObjectRequest& request, peer::ObjectReply& reply);
  void set_first_word(Payload& payload, std::uint32_t word);

  Context& context_;
  const Cluster& cluster_;
  Time garbles_until_ = 0, refuses_until_ = 0;
  std::set<std::tuple<NodeId, NodeId, Oid>> repaired_;  // by collector and replica
  bool falsifies_ = false;
};

}  // namespace sd::sim::io_path
