// A deleted snapshot frees every block that no child can see, even under a read in flight. These rules of
// docs/design/snapshots.md keep clients from getting such a block, and are checked whether or not it was freed:
// - An owner returns no data that it requested before it knew that their entry, or a child of it, was deleted.
// - A forwarded read does not end in the entry in which it began, if that has since become a deleted snapshot.
// - An owner returns no data of an ancestor for a sector that the VDI has overwritten since it asked.
// - A deleted snapshot serves no request whose sender did not know of the deletion of a child.
// And its blocks do not move to an object with fewer replicas.
//
// Not checked: sectors of zeros and sectors that were fetched twice, whose origin does not show; the first rule where
// nodes have caches; and the third for fetches of two blocks or more.
#pragma once
#include "sim/io_path/cluster.hpp"

namespace sd::sim::io_path {

class SharingChecker final : public Observer {
 public:
  SharingChecker(Context& context, Cluster& cluster) : context_(context), cluster_(cluster) {}

 private:
  using Key = std::pair<NodeId, std::uint64_t>;  // a sender and its id
  // A client's read or change.
  struct Access {
    Vid vid = 0;
    std::uint64_t offset = 0, length = 0;
    std::uint64_t input = 0;  // in which it began
  };
  // An owner's read from a replica or an ancestor.
  struct Fetch {
    Vid vid = 0;
    std::uint64_t input = 0;    // in which it was first sent
    std::uint64_t applied = 0;  // of the log, by its sender
    bool is_forwarded = false;
  };
  // The reply to a Fetch, while its owner handles it.
  struct Fetched {
    NodeId owner = 0;
    std::uint64_t input = 0;
    Fetch fetch;
    Payload data;
  };
  // A client's forwarded read, likewise.
  struct Received {
    NodeId owner = 0;
    std::uint64_t input = 0;
    Key key;
  };

  void on_submitted(const Host& at, std::uint64_t ticket, const IoRequest& request) override;
  void on_answered(const Host& at, const IoDone& done) override;
  void on_sent(const Host& from, const Packet& packet) override;
  void on_delivered(const Host& to, const Packet& packet) override;
  void on_committed(const cluster::CommandBody& command) override;
  void on_stopped(const Host&, bool) override;
  void on_forwarded(const Host& from, const peer::GatewayRequest& request);
  void on_reply(const Host& owner, Key key, const peer::GatewayReply& reply);
  void note_start(const Host& owner);
  void check_read(const Host& owner, const Access& read, const Payload& data);
  void check_move(const Host& from, Oid oid);
  [[nodiscard]] bool is_overwritten(const Access& read, std::uint64_t offset, const Fetch& fetch) const;
  [[nodiscard]] bool has_met_deletion(const Host& owner, const Fetch& fetch) const;

  Context& context_;
  Cluster& cluster_;
  std::map<std::uint64_t, Access> reads_, changes_;                  // in flight, by ticket
  std::vector<Access> changed_;                                      // acknowledged while their entry was the VDI's
  std::map<Key, peer::GatewayRequest> forwarded_;                    // without payload
  std::map<Key, std::uint64_t> sent_in_;                             // the first input of each forwarded read
  std::map<std::tuple<NodeId, Vid, std::uint64_t>, Fetch> fetches_;  // by owner, entry and id. Forwarded ones: entry 0
  std::vector<Fetched> fetched_;
  std::deque<Fetched> earlier_;  // the last ones before those
  Received received_;
  std::map<std::pair<NodeId, Key>, Vid> running_in_;  // by owner
  std::map<NodeId, Epoch> idle_in_;                   // the last in which it had no request
  std::set<Vid> asked_to_adopt_;                      // by another node
  std::map<Vid, Vid> parents_;                        // of the entries that are not being purged
  std::map<Vid, std::uint64_t> hidden_at_;            // log indexes
  std::map<Vid, std::uint64_t> lost_child_at_;        // likewise
  std::set<std::uint64_t> trimmed_;                   // objects: a trim copies blocks too
};

}  // namespace sd::sim::io_path
