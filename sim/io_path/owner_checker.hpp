// Checks what owners send, so that no further fault is needed to show a mistake:
// - One node at a time serves a VDI. A read needs a lease, and waits for overlapping writes.
// - A client's read does not succeed if both its node and the owner know that its snapshot is deleted.
// - A version names one write. It goes to no fewer replicas than the minimum, and a guest's never to a sealed snapshot.
// - A guest's change that all its replicas have taken is not applied again, unless they may have lost it, or
//   the format level lets background jobs discard its record.
// - A guest's write is acknowledged only when the minimum of replicas has had it, and some has received it.
// - An object moves to another redundancy only after the writes to it, and gets none afterwards.
// - While a former replica is absent, a new erasure-coded object gets a version before its index entry.
// - A read does not return a write that is still in flight.
// - The holder of a lock is served only after the changes that began before it.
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
    Oid oid;
    Version version;
    std::size_t minimum = 0;
    std::uint64_t lock = 0;  // the log index of the VDI's lock when it was first sent
    bool ended = false;      // a replica has refused it, or its object has been peered since
  };
  struct Read {
    NodeId gateway = 0;
    Vid vid = 0;
    std::uint64_t known_as = 0, offset = 0, length = 0;
    friend bool operator==(const Read&, const Read&) = default;
  };
  // A replica's reply with a write that is in flight, while its owner handles that reply.
  struct EarlyData {
    NodeId owner = 0;
    Vid vid = 0;
    std::uint64_t offset = 0, step = 0;
  };

  void on_submitted(const Host& at, std::uint64_t ticket, const IoRequest& request) override;
  void on_answered(const Host& at, const IoDone& done) override;
  void on_sent(const Host& from, const Packet& packet) override;
  void on_delivered(const Host& to, const Packet& packet) override;
  void on_arrived(const Host& at, const Arrival& arrival) override;
  void on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) override;
  void on_stopped(const Host& at, bool power) override;
  void on_committed(const cluster::CommandBody& command) override;
  void on_forwarded_reply(const Host& owner, NodeId gateway, const peer::GatewayReply& reply);
  void on_proposed(const cluster::State& state, const cluster::CommandBody& command) override;
  void check_acknowledged(Origin origin);
  void note_first_change(const IoRequest& request);
  void check_read(const Host& from, NodeId to, const peer::ObjectRequest& request);
  void check_write(const Host& from, NodeId to, const peer::ObjectRequest& request);
  void check_attempt(const peer::ObjectRequest& request, const Write& write);
  void check_entry(const Host& from, const cluster::Vdi& vdi, const peer::ObjectRequest& request);
  void check_answer(const Host& owner, Vid vid, std::uint64_t offset, std::uint64_t length);
  void check_lock(Vid vid, std::uint64_t lock);
  [[nodiscard]] static bool is_open(const Write& write) { return !write.ended && write.taken_by != write.sent_to; }

  Context& context_;
  Cluster& cluster_;
  std::map<Oid, std::map<Version, Write>> writes_;
  std::map<std::pair<Origin, std::uint32_t>, const Write*> attempts_;  // the last for each object, since a power loss
  std::set<std::tuple<Oid, std::uint64_t, std::uint64_t>> reads_;      // with generation and id
  std::map<std::uint32_t, std::uint64_t> first_change_;  // by object number: a log index that all hosts knew then
  std::set<std::pair<NodeId, Oid>> examined_;            // queried or cleared, by owner
  std::map<std::uint64_t, Read> client_reads_;           // by ticket
  std::map<std::pair<NodeId, std::uint64_t>, Read> forwarded_reads_;  // by gateway and id
  std::map<std::uint64_t, std::pair<Vid, std::uint64_t>> exclusive_;  // by ticket: the VDI and its lock
  std::set<std::pair<Origin, std::uint32_t>> arrived_;                // at a replica of that object, in time
  EarlyData early_;
  std::map<Oid, std::map<NodeId, Version>> reached_;  // the newest that each replica has ever reported
  std::map<std::uint64_t, Origin> client_writes_;     // by ticket
};

}  // namespace sd::sim::io_path
