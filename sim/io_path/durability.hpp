// Checks durability when a promise is made, not when the power fails: a missing flush shows in every run.
//
// The checker sees every request to a member and every reply. A write is volatile at a member until the member has
// answered a flush of that VDI which arrived after it had acknowledged the write, or until it has acknowledged an FUA
// write. These steps must not rely on a write that is volatile at an acting member:
//
//   step                                   relies on
//   an index entry: a piece is complete    its copy, and the guests' writes that stand in for it
//   MoveOn                                 the successor's objects in that range, and their index entries
//   SealVdi                                the guests' writes with their copies and entries, and a sealed parent
//   trimming or dropping an object of a    the writes and index entries with which its children first covered the
//   deleted snapshot, ReleaseVdi           blocks that it holds there
//   a guest's trim of its own data         the index entry that has completed the piece
//   removing an emptied object             its index entry
//   committing a pending write of strips   that write
//   a guest's flush                        the writes that were acknowledged before it began
//   the reply to a forwarded write         that write, if a replica of its object is excluded
//   HandOver                               the guests' writes
//   MarkClean, MarkRangesClean             all writes of earlier epochs, to those ranges
//
// A flush skips members that have stopped. Their volatile writes count against a step until the object has been peered
// again, except for SealVdi and MarkClean, which promise no more than a guest's flush does. That only must not leave a
// write on stopped members alone. The same holds for an index entry, because a cached index is not peered again.
// A flush also skips a member that another node has displaced, so only a clean mark relies on its copy.
//
// Not checked: whether a member's flush really syncs (replica_checker.hpp), copies made by recovery, and writes that a
// member has refused.
#pragma once
#include <tuple>

#include "core/volume/layer.hpp"
#include "sim/io_path/cluster.hpp"

namespace sd::sim::io_path {

class DurabilityChecker final : public Observer {
 public:
  DurabilityChecker(Context& context, const Cluster& cluster)
      : context_(context), cluster_(cluster), state_(cluster.state()) {}

 private:
  // What a version does, at all its members.
  struct Change {
    Blocks covers;  // the blocks of its data object that it is the first to cover
    Blocks touches;
    Pieces completes = 0;      // of an index entry, after a copy
    bool failed = false;       // for lack of space, or on a damaged block
    bool only_tidies = false;  // a tombstone for an object that was empty already
    bool has_durable_copy = false;
    Origin origin;
    std::uint64_t sent_at = 0;      // ticket of the latest guest request at that time
    std::uint64_t promised_at = 0;  // likewise, when its guest got the reply; 0: it has not
    std::size_t replicas = 0;
    const Change* removal = nullptr;  // a later index entry that names no object
  };
  struct Write {
    NodeId member = 0;
    Oid oid;
    Version version;
    std::uint32_t offset = 0, length = 0;
    std::uint64_t generation = 0;
    bool of_guest = false;
    std::uint64_t acknowledged = 0;  // the last Arrival::number at that time; 0: in flight
    bool member_stopped = false;
    bool member_left = false;  // it has stopped, or was removed, sidelined or drained
    Change* change = nullptr;
    bool member_returned = false;
    // A flush has been sent while another node had the member's place, so it may have skipped the member.
    bool displaced = false;
  };
  // Of one erasure-coded write.
  struct Rows {
    std::uint32_t offset = 0, length = 0;
    std::uint32_t sent = 0;  // a bit for each strip
  };
  // Of a data object.
  struct Object {
    Blocks written, by_guests;      // ever; by guests: since the object's first write
    Blocks held;                    // those that certainly hold data
    std::optional<Blocks> covered;  // by its index entries
    Pieces missing = ~Pieces{0};    // by the last one
    bool is_named = false;          // likewise
    bool may_lack_entry = false;    // the last one may be lost, and no guest has written since
    std::map<Version, Rows> rows;
    Version newest;
    Version named_at;  // of the last index entry that names it, if the VDI has no parent
  };
  // The replies to an owner's queries for an index, in one generation.
  struct IndexPeering {
    std::uint64_t generation = 0;
    std::map<NodeId, Version> found;
  };
  struct GuestRequest {
    IoRequest::Kind kind{};
    Vid vid = 0;
    std::uint64_t begin = 0, end = 0;
  };
  using Filter = std::function<bool(const Write&)>;

  void on_submitted(const Host& at, std::uint64_t ticket, const IoRequest& request) override;
  void on_answered(const Host& at, const IoDone& done) override;
  void on_flushed(const cluster::State& state, Vid vid, std::uint64_t ticket);
  void on_forwarded_reply(const Host& owner, NodeId gateway, const peer::GatewayReply& reply);
  void on_sent(const Host& from, const Packet& packet) override;
  void on_arrived(const Host&, const Arrival& arrival) override { arrivals_ = arrival.number; }
  void on_replied(const Host& at, const Arrival& arrival, const peer::ObjectReply& reply) override;
  void on_proposed(const cluster::State& state, const cluster::CommandBody& command) override;
  void on_committed(const cluster::CommandBody& command) override;
  void on_hung_up(const Host& at) override { abandoned_below_[at.id] = at.gateway->next_origin(); }
  void on_stopped(const Host& at, bool power) override;
  bool is_current(const cluster::State& state, Vid vid);
  void on_write(const cluster::State& state, NodeId member, const peer::ObjectRequest& request);
  void on_write_reply(NodeId member, const peer::ObjectRequest& request, Status status);
  void on_clean_mark(const cluster::State& state, const Filter& is_old);
  static bool is_entry(const Write& write, Vid vid, std::uint64_t first, std::uint64_t end);
  void acknowledge(NodeId member, Oid oid, Version up_to);
  [[nodiscard]] bool is_superseded(const Write& write) const;
  void on_entry(const cluster::State& state, const peer::ObjectRequest& request, Change& change);
  void on_index_found(NodeId member, const peer::ObjectRequest& query, Version version);
  Object& object_of(const Write& write);
  static bool note_synced(const Write& write, bool synced);
  void doubt(const Write& write);
  void check_children(const cluster::State& state, Vid hidden, std::uint32_t object, const Blocks& freed,
                      const char* step);
  void note_coverage(const cluster::State& state, const peer::ObjectRequest& request, Change& change);
  Blocks in_parity_only(Oid oid, Redundancy redundancy);
  void expect_durable(const cluster::State& state, const char* step, const Filter& relied_on);
  void expect_covered(const cluster::State& state, Vid hidden, std::uint32_t object, const Blocks& lost,
                      const char* step);
  bool is_volatile(const cluster::State& state, const Write& write);
  void expect_durable_everywhere(const cluster::State& state, const char* step, const Filter& relied_on);
  void fail(const std::string& what) { context_.fail(what, Violation::Class::durability); }

  Context& context_;
  const Cluster& cluster_;
  const cluster::State& state_;  // of the whole log
  std::vector<Write> volatile_;
  std::set<std::tuple<NodeId, Oid, Version>> sent_;
  std::map<std::pair<Oid, Version>, Change> changes_;
  std::map<Oid, Object> objects_;
  std::map<Oid, IndexPeering> index_peerings_;
  std::map<Vid, std::uint64_t> created_;  // of the latest entry with each number
  std::set<std::tuple<std::uint64_t, std::uint64_t, std::uint64_t>> moves_;
  std::map<std::uint64_t, Pieces> trimmed_;         // whole, by object number: their index entries need no copy
  std::map<std::uint64_t, GuestRequest> requests_;  // of guests, by ticket
  std::map<std::pair<NodeId, std::uint64_t>, Origin> forwarded_;  // by gateway and request id
  std::map<std::pair<Oid, NodeId>, std::uint64_t> excluded_;      // generations, until the member gets a write again
  std::uint64_t arrivals_ = 0, last_ticket_ = 0;
  std::map<NodeId, std::uint64_t> abandoned_below_;  // Origin::number, by gateway
};

}  // namespace sd::sim::io_path
