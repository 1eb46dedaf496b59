// Checks what the members store whenever the cluster becomes clean, and while the cluster is at rest.
#pragma once
#include "core/volume/layer.hpp"
#include "sim/io_path/guests.hpp"

namespace sd::sim::io_path {

class CopyChecker final : public Observer {
 public:
  CopyChecker(Context& context, Cluster& cluster) : context_(context), cluster_(cluster) {}

  // At rest all replicas of each object that an index names have one version, and no misplaced copy has a newer one.
  // `with_data`: copies are equal, and parity strips fit their data.
  void compare_all(bool with_data);
  // Call it at rest, if no guest has written since the last pass over the deleted snapshots began. None of them keeps
  // data in a row in which its only child has some.
  std::string find_unreclaimed();
  // If recovery has just ended, compares the versions of the objects that nobody has written in this period. No
  // replica may still hold an object whose trim it has missed.
  void step();
  // After a power loss, a guest's write goes only to an object that some member's index names. Call it after each step.
  void check_entries();
  bool has_orphans();  // data objects that no index names
  // Names something that should go away by itself; empty if there is nothing. `emptied`: no VDI has data or snapshots.
  std::string find_garbage(bool emptied) const;

 private:
  void on_committed(const cluster::CommandBody& command) override;
  void on_sent(const Host& from, const Packet& packet) override;
  void on_stopped(const Host&, bool power) override { has_lost_power_ = has_lost_power_ || power; }
  void on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) override;
  std::vector<Oid> named_objects();
  peer::ObjectReply ask(NodeId member, peer::ObjectRequest::Op op, Oid oid, std::uint32_t offset, std::uint32_t length,
                        std::size_t strip = 0);
  std::vector<NodeId> compare_versions(Oid oid, bool at_rest);
  bool awaits_first_write(Oid oid);
  void check_trimmed(Oid oid);
  void check_misplaced(Oid oid, NodeId holder);
  void compare_data(Oid oid, Redundancy redundancy, const std::vector<NodeId>& members, std::uint32_t offset,
                    std::uint32_t length);
  Blocks rows_with_data(Oid oid);
  void fail(Oid oid, const std::string& what);

  Context& context_;
  Cluster& cluster_;
  std::set<Oid> refused_;                    // objects whose first write has failed at the index entry
  std::map<Oid, std::uint64_t> written_in_;  // the generation of the last write of a guest
  std::map<Oid, std::uint64_t> entered_in_;  // the generation of the last write of its index entry
  std::vector<Oid> unchecked_;               // whose first write in that generation has just been sent
  bool has_lost_power_ = false;
  bool marked_ = false;
  std::uint64_t period_ = 0;  // log index of the one in which recovery ran last
};

}  // namespace sd::sim::io_path
