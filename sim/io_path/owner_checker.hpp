// Checks what owners and collectors send, so that no further fault is needed to show a mistake:
// - One node at a time serves a VDI. A read needs a lease, and waits for overlapping writes.
// - A client's read does not succeed if both its node and the owner know that its snapshot is deleted.
// - A version names one write. It goes to no fewer replicas than the minimum, and a guest's never to a sealed snapshot.
// - A guest's write that all its replicas have taken is not applied again, unless they may have lost it, or
//   the format level lets background jobs discard its record.
// - A collector removes a misplaced copy only in a clean range, whose acting replicas have one.
#pragma once
#include "sim/io_path/cluster.hpp"

namespace sd::sim::io_path {

class OwnerChecker final : public Observer {
 public:
  OwnerChecker(Context& context, Cluster& cluster) : context_(context), cluster_(cluster) {}

 private:
  struct Write {
    Origin origin;
    std::map<std::uint8_t, std::pair<std::uint32_t, std::uint32_t>> ranges;  // by strip
    std::set<NodeId> sent_to, taken_by;
    std::size_t minimum = 0;
    bool peered = false;  // since it was sent
  };
  struct Read {
    NodeId gateway = 0;
    Vid vid = 0;
    std::uint64_t known_as = 0, offset = 0;
    friend bool operator==(const Read&, const Read&) = default;
  };

  void on_submitted(const Host& at, std::uint64_t ticket, const IoRequest& request) override;
  void on_answered(const Host& at, const IoDone& done) override;
  void on_sent(const Host& from, const Packet& packet) override;
  void on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) override;
  void on_stopped(const Host& at, bool power) override;
  void on_committed(const cluster::CommandBody& command) override;
  void on_forwarded_reply(const Host& owner, NodeId gateway, const peer::GatewayReply& reply);
  void check_read(const Host& from, NodeId to, const peer::ObjectRequest& request);
  void check_write(const Host& from, NodeId to, const peer::ObjectRequest& request);
  void check_collection(const Host& from, const peer::ObjectRequest& request);

  Context& context_;
  Cluster& cluster_;
  std::map<Oid, std::map<Version, Write>> writes_;
  std::map<std::pair<Origin, std::uint32_t>, const Write*> attempts_;  // the last for each object, since a power loss
  std::set<std::tuple<Oid, std::uint64_t, std::uint64_t>> reads_;      // with generation and id
  std::map<std::uint64_t, Read> client_reads_;                         // by ticket
  std::map<std::pair<NodeId, std::uint64_t>, Read> forwarded_reads_;   // by gateway and id
};

}  // namespace sd::sim::io_path
