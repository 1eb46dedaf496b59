// Checks how owners keep their index, and the objects that it names:
// - A node that has become the owner consults the stored index before it serves a data object.
// - An object that no entry has named yet begins again if a new generation interrupts a write to it.
// - The entry of an object is not dropped if the last change of that object stored a guest's data.
// - A write that a replica has refused starts no read of its range: peering must first decide what remains of it.
// - While the entry of a copy or of a reclaimed object has failed and is retried, its node reports pending cleanup.
// - Such a retry gives no new object to a deleted snapshot, and trims nothing in a sealed one.
//
// Not checked: reads of strips by the first rule, and strips by the third.
#pragma once
#include "sim/io_path/cluster.hpp"

namespace sd::sim::io_path {

class IndexChecker final : public Observer {
 public:
  IndexChecker(Context& context, Cluster& cluster) : context_(context), cluster_(cluster) {}

 private:
  struct Object {
    bool was_named = false;             // by an entry that was sent
    bool was_copied = false;            // it has been sent data of an ancestor
    bool is_stored = false;             // some replica has taken an entry
    std::uint64_t filled_in = 0;        // the generation of its last change, if that stored a guest's data
    std::uint64_t entry_failed_in = 0;  // a generation; 0: it was retried since
    Version newest;
    std::set<NodeId> unanswered;  // replicas to which that change is in flight
    Version entry_to_retry;       // of the index: the last write of the entry, if it is for a copy or a reclaim
  };
  // While its owner handles the reply.
  struct Refusal {
    NodeId owner = 0;
    std::uint64_t input = 0;
    const peer::ObjectRequest* write = nullptr;
  };

  void on_sent(const Host& from, const Packet& packet) override;
  void on_delivered(const Host& to, const Packet& packet) override;
  void on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) override;
  void on_committed(const cluster::CommandBody& command) override;
  void on_failure(const Host& owner, const peer::ObjectRequest& write);
  void check_data(const Host& from, const Packet& packet, const peer::ObjectRequest& request);
  void check_change(const Packet& packet, const peer::ObjectRequest& request);
  void check_entry(const Host& from, const Packet& packet, const peer::ObjectRequest& request, Oid oid);
  [[nodiscard]] const peer::ObjectRequest* refused_write(const Host& owner) const;

  Context& context_;
  Cluster& cluster_;
  std::map<Oid, Object> objects_;
  std::map<Vid, std::uint64_t> consulted_in_;  // the last generation in which an owner read or wrote the index
  Refusal refusal_;
  std::uint64_t index_reply_input_ = 0;  // the last reply about an index
};

}  // namespace sd::sim::io_path
