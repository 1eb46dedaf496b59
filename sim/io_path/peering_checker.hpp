// Checks each decision of peering against the replies that its owner has received, by the rules of
// docs/design/replication.md. A wrong decision loses data only if further faults follow in one order.
// - The replies cover every past epoch, unless the wait for absent replicas has ended.
// - The chosen version is not one that an intact replica shows to be unacknowledged or superseded.
// - The last older copy is overwritten only after another replica has flushed its new one.
// - A decision that a later reply could change is recorded before the object is used. The record is flushed before a
//   read if the object is a snapshot's, or if an absent replica may have acknowledged writes.
//
// Not checked: declared losses, which this simulator does not have, and reads once a replica has lacked space.
#pragma once
#include "sim/io_path/cluster.hpp"

namespace sd::sim::io_path {

class PeeringChecker final : public Observer {
 public:
  PeeringChecker(Context& context, const Cluster& cluster) : context_(context), cluster_(cluster) {}

 private:
  struct Peering {
    std::uint64_t generation = 0, query = 0, history_start = 0;
    std::map<NodeId, peer::ObjectReply> replies{};
    std::optional<Version> winner{};  // once a request has shown it
    bool needs_record = false, outwaited = false;
    std::set<NodeId> older_copies{};  // acting replicas with the newest other version, until they pull
    std::set<NodeId> copied{}, lack_flushed_record{};
    bool has_spare_winner = false;  // a second replica has it durably, or a pull has failed
  };
  class Evidence;

  void on_sent(const Host& from, const Packet& packet) override;
  void on_delivered(const Host& to, const Packet& packet) override;
  void on_committed(const cluster::CommandBody& command) override;
  void on_stopped(const Host& at, bool) override { peerings_.erase(at.id); }
  std::string decide(const Host& owner, Peering& peering, const peer::ObjectRequest& request) const;
  static std::string check_step(const Host& owner, Peering& peering, NodeId to, const peer::ObjectRequest& request);

  Context& context_;
  const Cluster& cluster_;
  std::map<NodeId, std::map<Oid, Peering>> peerings_;  // by owner
  std::map<std::uint64_t, Time> epochs_began_;         // by log index
  bool has_refused_writes_ = false;                    // some replica, for lack of space
};

}  // namespace sd::sim::io_path
