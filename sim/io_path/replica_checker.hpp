// Checks each reply of a replica against what that replica has promised before:
// - It refuses a generation that it knows to be superseded.
// - After a query or a removal, no write of an earlier round changes the object.
// - It keeps the versions that it has acknowledged. Those before a flush, FUA write or digest survive a power loss.
// - A copy that it has excluded stays incomplete until it is replaced, and does not pass for an interrupted one.
// - An exclusion is durable before its reply, and so is the replacement of a copy that missed no epoch.
// - It rebuilds a strip from one version of the others.
// - It replaces a copy that missed no epoch only with durable data, and a new copy leaves the reserve alone.
#pragma once
#include "sim/io_path/cluster.hpp"

namespace sd::sim::io_path {

class ReplicaChecker final : public Observer {
 public:
  explicit ReplicaChecker(Context& context) : context_(context) {}

 private:
  struct Copy {
    std::map<std::uint64_t, Version> acknowledged;  // by the last Arrival::number at that time
    Version durable;
    std::uint64_t excluded_in = 0;         // a generation; 0: it is not
    std::uint64_t voided = 0;              // Arrival::number: earlier requests promise nothing
    std::uint32_t replacing = 0;           // requests in flight that may lower the version
    StoredMember::JournalEnds began_at{};  // of the last such request, if it was the only one and must end with a sync
  };
  struct Fence {
    std::uint64_t generation = 0;  // Version::generation
    Version reported;
    std::uint64_t since = 0;  // Arrival::number. An earlier first write may pass a removal, and leaves an orphan
    // What the queries of earlier rounds reported, by Arrival::number. A round may drop a write before it replies.
    std::map<std::uint64_t, Version> earlier{};
  };

  // Of a pull in flight.
  struct Fetches {
    bool need_durable_source = false;
    bool have_no_space = false;
  };

  void on_arrived(const Host& at, const Arrival& arrival) override;
  void on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) override;
  void on_sent(const Host& from, const Packet& packet) override;
  void on_committed(const cluster::CommandBody& command) override;
  void on_stopped(const Host& at, bool power) override;
  void on_lost_drive(const Host& at) override { lack_drives_.insert(at.id); }
  void check_fences(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply);
  void check_query(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply);
  void note_pull(const Host& at, const peer::ObjectRequest& request);
  void check_fetch(const Host& from, const Packet& packet, const peer::ObjectRequest& request);
  void note_flush(const Host& at, std::uint64_t arrived);
  void fail(const Host& at, const Arrival& arrival, const std::string& what);

  Context& context_;
  std::set<std::tuple<NodeId, Oid, std::uint64_t>> exclusions_;  // with their generation
  std::map<NodeId, std::map<Oid, Copy>> copies_;
  std::map<NodeId, std::map<Oid, Fence>> fences_;
  std::map<NodeId, std::map<Oid, Fetches>> pulls_;
  std::set<NodeId> lack_drives_;
  std::uint64_t arrivals_ = 0;
  std::map<std::pair<NodeId, std::uint64_t>, std::uint64_t> surveys_;  // by leader and id: `arrivals_` at the start
};

}  // namespace sd::sim::io_path
