// Where clients' requests enter: finds the owner of each disk, serves the disks that this node owns, forwards the rest,
// and keeps every request until it is answered, through changes of owner and epoch. Each shard of a node has a gateway,
// and forwards to another shard as it does to another node.
//
// Promises:
// - Each request is answered once. It waits while the node holds no lease, while the disk has no owner, while its
//   owner is away, and during a handover. With IoRequest::waits, it also waits for absent replicas.
// - An owner that has proposed a handover serves nothing of that VDI while the proposal can still commit.
// - A forwarded write takes effect at most once at one owner, however often its message is repeated or delayed.
// - Forwarded reads and writes hold only so much memory, or there is one alone; others are sent back, and come again.
//   Else they could take all that their members' answers need.
// - What was asked for by a client that is gone takes effect, if at all, before the disk has its next owner.
// - An owner starts no write for a gateway that was removed, and a gateway without a lease sends none.
// - A disk that a client has attached exclusively is changed by nobody else. Each request says under which lock it was
//   made (cluster::DiskLock::index, which grows with each change of the lock). The owner refuses changes made under an
//   earlier one. It begins nothing under a new one before all changes that it began under earlier ones are over: what
//   a client that lost the disk has in flight is done before the next one sees anything, or never. The index also
//   grows when a named holder attaches or detaches: writes of its open connections are then sent again under the new
//   index, and those of a closed connection are not.
#pragma once
#include <boost/container/flat_set.hpp>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "core/cluster/stalls.hpp"
#include "core/gateway/forwarded_memory.hpp"
#include "core/gateway/forwarder.hpp"
#include "core/gateway/open_changes.hpp"
#include "core/gateway/trim_order.hpp"
#include "core/vdi_jobs/vdi_jobs.hpp"
#include "core/volume/volume.hpp"

namespace sd {

class Gateway final : private VdiJobs::Host {
 public:
  Gateway(NodeId self, Incarnation incarnation, BufferPool& pool, const cluster::State& state,
          const cluster::Placement& placement, const replication::Limits& limits = {}, BlockCache* cache = nullptr,
          cluster::ShardMap* shards = nullptr);
  Gateway(Gateway&&) = delete;  // its jobs refer to it

  // done: ok, io_error, no_space, not_found (no such disk), invalid (outside the disk), locked (somebody else has
  // attached it exclusively, or this client has lost it), unavailable (gave up), behind (see gateway_keepers.cpp).
  void submit(Time now, std::uint64_t ticket, IoRequest&& request, GatewayEffects& out);
  // Whoever asked is gone. What has not been started is not started any more, and what was sent to an owner is not sent
  // again: the client may write the same place through another gateway.
  void abandon(std::uint64_t ticket, GatewayEffects& out);
  void on_request(Time now, NodeId from, peer::GatewayRequest&& request, GatewayEffects& out);
  void on_reply(Time now, NodeId from, peer::GatewayReply&& reply, GatewayEffects& out);
  void on_object_reply(Time now, NodeId from, peer::ObjectReply&& reply, GatewayEffects& out);
  void on_lost_copy(Time now, const peer::ObjectRequest& request, GatewayEffects& out);
  void on_cached(Time now, CacheFile::Answer&& answer, GatewayEffects& out);
  void on_state(Time now, GatewayEffects& out);
  void set_serving(Time now, bool serving, GatewayEffects& out);
  void tick(Time now, GatewayEffects& out);
  Time next_deadline() const;

  // Of an entry whose owner is not up. At most one proposal a second.
  void ask_for_ownership(Time now, const cluster::Vdi& vdi, GatewayEffects& out) override;
  // For checkers: this node would start a request of the entry now, or has one in flight. Takes linear time.
  bool serves(Vid vid) const;

  // Background jobs: see VdiJobs.
  bool hand_over(Time now, Vid vid, NodeId to, Time pause_limit, GatewayEffects& out) {
    return jobs_.hand_over(now, vid, to, pause_limit, out);
  }
  std::size_t handovers() const { return jobs_.handovers(); }
  bool is_released(Vid vid) const { return jobs_.is_released(vid); }
  bool recover(Time now, std::size_t budget, bool adopt, GatewayEffects& out) {
    return jobs_.recover(now, budget, adopt, out);
  }
  void on_scan_request(Time now, NodeId from, const peer::ScanRequest& request, GatewayEffects& out) {
    jobs_.on_scan_request(now, from, request, out);
    collect(now, out);
  }
  void drive_scans(Time now, GatewayEffects& out) {
    jobs_.drive_scans(now, out);
    collect(now, out);
  }
  void tidy(Time now, std::size_t budget, GatewayEffects& out) { jobs_.tidy(now, budget, out); }
  // Ends some of the volumes that nobody has used for a while. `attached`: some node has a client of this entry.
  void end_idle_volumes(Time now, const std::function<bool(Vid)>& attached, GatewayEffects& out);
  bool has_trimmed() const { return jobs_.has_trimmed(); }
  bool reclaimed() const { return jobs_.reclaimed(); }

  // See ObjectRequest::is_for_gateway.
  peer::ObjectReply reply_to(const peer::ObjectRequest& request);
  bool has_passed(const peer::HorizonQuery& horizon) const;
  // False if it is none of retry_messages.hpp.
  bool on_retry_message(Time now, NodeId from, const peer::Message& message, GatewayEffects& out);

  // Of all disks that this node owns, together.
  SweepProgress sweep() const;
  // Of each that was read while the node has a cache.
  std::map<Vid, Volume::CacheHits> cache_hits() const;

  std::size_t under_way() const { return pending_.size(); }
  std::size_t checks_under_way() const;  // of those
  std::size_t volumes() const { return volumes_.size(); }
  std::uint64_t next_origin() const { return next_number_; }  // requests so far have a lower Origin::number
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

 private:
  using Volumes = VdiJobs::Volumes;
  struct Pending {
    enum class Where : std::uint8_t { waiting, volume, forwarded };
    std::uint64_t ticket = 0;  // of a request from this node's fronts ...
    NodeId from = 0;           // ... or the gateway that forwarded it
    ShardIndex from_shard = 0;
    std::uint64_t from_id = 0;
    std::uint64_t memory = 0;  // its part of forwarded_memory_
    IoRequest request;
    Where where = Where::waiting;
    NodeId sent_to = 0;
    Incarnation process = 0;        // of that node
    std::uint64_t owner_index = 0;  // log index since which the node that it was sent to owns the disk
    std::uint64_t first_index = 0;  // applied of the log when it was first handed to an owner; 0: it was not yet
    std::uint64_t lock_index = 0;   // of the disk's lock under which it was made
    std::uint64_t number = 0;       // of one that was forwarded; a change keeps it while that owner stays
    Time again_at = 0;              // forwarded: then it is sent once more ...
    unsigned repeats = 0;           // ... as it was so often
    bool abandoned = false;         // only while a volume has it
    bool interrupted = false;       // a volume of this process gave it back, perhaps carried out
    bool of_client = false;         // `from` has said so
    std::uint64_t conversion = 0;   // Conversion::created_index of the one it went through to the volume; 0: none
    // Of a question that a volume of this node has for an ancestor of its disk: whose it is, which volume's (a disk may
    // get another; 0: the answer is for the reclaiming of that disk), and its number there.
    Vid asker = 0;
    std::uint64_t asking_volume = 0;
    boost::container::flat_set<std::uint32_t> receipts;  // the objects to which the change is known to be applied
    bool awaited = false;                                // by a trim, a recall or a change of another term
    bool waited_for_log = false;
    std::uint64_t term = 0;  // the keeper's, when the change went to the volume
    Epoch away_in = 0;       // it pauses until `again_at` in this epoch, because its data are away; 0: it does not
    Time away_pause = 0;

    bool is_own_change() const { return from == 0 && request.is_change(); }
    bool is_of_client() const { return from == 0 ? asker == 0 : of_client; }
    bool is_running_change_of(std::uint64_t known_as) const {
      return where == Where::volume && request.created_index == known_as && request.is_change();
    }
  };
  struct Horizon {
    std::vector<NodeId> unheard;
    Time ask_at = 0;
  };
  struct AncestorAnswer {
    Vid asker = 0;
    std::uint64_t asking_volume = 0;
    IoDone done;  // `ticket`: the question's number
  };

  struct SplitTrim {
    std::size_t parts_left = 0;
    Status status = Status::ok;
  };

  void submit_part(Time now, std::uint64_t ticket, IoRequest&& request, GatewayEffects& out);
  bool is_last_part(std::uint64_t ticket, Status& status);
  void route(Time now, std::uint64_t id, GatewayEffects& out);
  void forward(Time now, std::uint64_t id, Pending& pending, NodeId owner, GatewayEffects& out);
  void finish(Time now, std::uint64_t id, Status status, Payload&& payload, GatewayEffects& out);
  void collect(Time now, GatewayEffects& out) override;
  replication::Attempt attempt_of(const Pending& pending, const cluster::Vdi& vdi);
  Status judge_lock(Pending& pending, const cluster::Vdi& vdi) const;
  bool earlier_changes_are_over(const cluster::Vdi& vdi);
  bool has_unconverted(const Conversion& conversion) const override;
  void route_waiting(Time now, GatewayEffects& out) override;
  void answer(Time now, IoDone&& done, GatewayEffects& out);
  void answer(Time now, AncestorAnswer&& answer, GatewayEffects& out);
  void ask_ancestor(Time now, AncestorRequest&& asked, GatewayEffects& out);
  void route_for_reclaim(Time now, Vid hidden, std::uint64_t number, IoRequest&& request, GatewayEffects& out) override;
  void queue_for_reclaim(Vid hidden, IoDone&& done) override {
    ancestor_answers_.push_back({hidden, 0, std::move(done)});
  }
  void serve_here(Time now, std::uint64_t id, const cluster::Vdi& vdi, const cluster::Keeper* keeper,
                  GatewayEffects& out);
  bool is_ahead_of_log(const Pending& pending, const cluster::Vdi& vdi) const;
  bool is_of_other_process(const Pending& pending) const;
  bool is_assigned_here(const cluster::Vdi& vdi) const;
  bool reroute(Time now, GatewayEffects& out);
  // gateway_keepers.cpp
  static Status judge_keeper(Pending& pending, const cluster::Keeper& keeper);
  bool awaits_other_term(Pending& pending, const cluster::Keeper& keeper);
  bool awaits_kept_writes(const IoRequest& flush);
  bool predates_alarm(const Pending& pending) const;
  // gateway_absence.cpp
  bool may_have_good_copy(const IoRequest& request) const;
  bool pause_for_absent(Time now, Pending& pending);
  // gateway_volumes.cpp
  Volume& volume(Time now, Vid vid, GatewayEffects& out) override;
  Volumes::iterator end_volume(Volumes::iterator at);
  void end_unusable_volumes();
  void note_woken(VolumeEffects& from);
  void tick_volumes(Time now, GatewayEffects& out);
  // gateway_retries.cpp
  peer::TrimsReply reply_to(const peer::TrimsQuery& query) const;
  bool all_have_passed(Time now, const peer::HorizonQuery& horizon, GatewayEffects& out) override;
  TrimOrder::Verdict order_with_trims(Time now, const IoRequest& change, const cluster::Vdi& vdi, bool retried,
                                      GatewayEffects& out);
  void on_trims(Time now, NodeId from, const peer::TrimsReply& reply, GatewayEffects& out);
  void on_left_volume(const Pending& pending);
  bool may_outrun_replicas(Time now, Vid vid) const override;
  TrimOrder* trim_order(std::uint64_t known_as);  // up to date with the state; null if there is none
  void forget_retries();

  NodeId self_;
  BufferPool& pool_;
  const cluster::State& state_;
  const cluster::Placement& placement_;
  replication::Limits limits_;
  BlockCache* cache_;
  cluster::ShardMap only_shard_{state_};
  cluster::ShardMap& shards_;
  bool serving_ = false;
  std::uint64_t member_since_ = 0;  // a log index since which this process is up without a break; 0: none yet
  Volumes volumes_;
  std::vector<Volume*> awake_;                // those that need ticks
  std::map<Vid, EndedVolume> ended_volumes_;  // those that the next volume has to know of
  std::uint32_t last_op_use_ = 0;             // of all ended ones
  Vid next_idle_look_ = 0;
  Epoch epoch_ = 0;
  Time epoch_seen_at_ = never;
  std::map<Vid, std::uint64_t> volume_numbers_;
  std::uint64_t last_volume_ = 0;
  VdiJobs jobs_{self_, pool_, state_, placement_, shards_, *this, volumes_, awake_, serving_};
  std::vector<AncestorAnswer> ancestor_answers_;
  SlotTable<Pending> pending_;
  std::set<std::uint64_t> waiting_;                   // pending ids, by id
  std::map<std::uint64_t, std::uint64_t> forwarded_;  // number -> pending id
  std::map<std::uint64_t, SplitTrim> split_trims_;    // by ticket: see trim_parts.hpp
  const std::uint64_t first_number_;
  std::uint64_t next_number_ = first_number_;
  std::map<std::pair<NodeId, ShardIndex>, Forwarder> forwarders_;
  ForwardedMemory forwarded_memory_{limits_.forwarded_bytes};
  cluster::Stalls stalls_{state_, placement_};
  std::map<Vid, Time> asked_;  // ownership
  // Of disks that were locked at some time: the lock before which no change is under way at this owner any more.
  std::map<Vid, std::uint64_t> settled_locks_;
  // By Vdi::known_as: the Keeper::changed_at before whose term no change is in flight at this owner any more.
  std::map<std::uint64_t, std::uint64_t> settled_keepers_;
  OpenChanges open_changes_;
  std::map<std::uint64_t, TrimOrder> trim_orders_;  // by Vdi::known_as; see trim_order()
  std::set<std::uint64_t> open_trim_orders_;        // includes those that are not quiet
  // See erase_some_if. An obsolete entry of these maps does no harm.
  struct {
    Vid settled_lock = 0, ended_volume = 0;
    std::uint64_t trim_order = 0, settled_keeper = 0;
  } next_checked_;
  std::map<std::pair<Vid, std::uint64_t>, Horizon> horizons_;
  bool reroute_ = false;                     // a request that waits for one of those may be able to start
  std::uint64_t followed_ = state_.applied;  // as of the last on_state()
  Time next_tick_ = 0;
  std::vector<IoDone> batch_;
};

}  // namespace sd
