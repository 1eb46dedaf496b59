// The background jobs of the VDIs that a node owns: conversions, cuts, reclaim, recovery scans and handovers. This
// class starts and ends their machines, and carries their requests to the volumes. Its host routes clients' requests.
#pragma once
#include <boost/container/flat_map.hpp>

#include "core/cluster/shard_map.hpp"
#include "core/ownership/handover.hpp"
#include "core/vdi_jobs/conversion.hpp"
#include "core/vdi_jobs/cuts.hpp"
#include "core/vdi_jobs/reclaim.hpp"
#include "core/volume/volume.hpp"

namespace sd {

struct GatewayEffects {
  VolumeEffects volume;  // volume.requests: to members, also to this node itself
  std::vector<std::pair<NodeId, peer::Message>> messages;
  std::vector<IoDone> done;
  std::vector<cluster::CommandBody> proposals;  // may be repeated; nobody waits for the outcome
};

class VdiJobs {
 public:
  using Volumes = boost::container::flat_map<Vid, std::unique_ptr<Volume>>;
  // The node's gateway. It may call back into the jobs while it routes or collects.
  class Host {
   public:
    virtual Volume& volume(Time now, Vid vid, GatewayEffects& out) = 0;
    virtual void collect(Time now, GatewayEffects& out) = 0;
    virtual void route_waiting(Time now, GatewayEffects& out) = 0;
    virtual void ask_for_ownership(Time now, const cluster::Vdi& vdi, GatewayEffects& out) = 0;
    // Both lead to on_reclaim_answer(), when the host next collects replies.
    virtual void route_for_reclaim(Time now, Vid hidden, std::uint64_t number, IoRequest&& request,
                                   GatewayEffects& out) = 0;
    virtual void queue_for_reclaim(Vid hidden, IoDone&& done) = 0;
    // Call it until it is true. Then no retry needs the records that the entry had at that index.
    virtual bool all_have_passed(Time now, const peer::HorizonQuery& horizon, GatewayEffects& out) = 0;
    // Whether the VDI has requests in flight that started before this conversion: sent directly to its volume, or
    // through the previous conversion.
    virtual bool has_unconverted(const Conversion& conversion) const = 0;
    // Whether Forwarder::may_outrun_replicas holds for any gateway.
    virtual bool may_outrun_replicas(Time now, Vid vid) const = 0;

   protected:
    ~Host() = default;
  };
  static constexpr std::uint64_t errand_bit = 1ull << 63;  // of a volume's ticket: the reply goes to on_done()

  // `volumes`, those of them that are `awake`, and `serving` are the host's, which keeps them up to date.
  VdiJobs(NodeId self, BufferPool& pool, const cluster::State& state, const cluster::Placement& placement,
          cluster::ShardMap& shards, Host& host, const Volumes& volumes, const std::vector<Volume*>& awake,
          const bool& serving)
      : self_(self),
        pool_(pool),
        state_(state),
        placement_(placement),
        shards_(shards),
        host_(host),
        volumes_(volumes),
        awake_(awake),
        serving_(serving) {}

  // This node owns the entry, and this shard serves it.
  bool owns(const cluster::Vdi& vdi) const { return vdi.owner == self_ && shards_.is_here(vdi); }
  // A held request waits for Host::route_waiting(). `asked_by`: the entry that made it; 0: a client or another node.
  bool held_by_cut(Time now, const IoRequest& request, std::uint64_t first_index, Vid asked_by, const cluster::Vdi& vdi,
                   GatewayEffects& out);
  bool held_by_handover(Vid vid) const;
  // For a VDI with a successor. The reply arrives like a volume's.
  void submit_to_conversion(Time now, const cluster::Vdi& vdi, std::uint64_t ticket, IoRequest&& request,
                            GatewayEffects& out);
  void on_done(Time now, IoDone&& done, GatewayEffects& out);
  void on_reclaim_answer(Time now, Vid hidden, const IoDone& done, GatewayEffects& out);
  // Call these whenever all replies of the volumes are collected.
  void advance_cuts(Time now, GatewayEffects& out);
  bool advance_handovers(Time now, GatewayEffects& out);
  // Call these in order when the log has advanced. The volumes see the new state after the first.
  void pass_barriers(bool again, GatewayEffects& out);
  void convert(Time now, GatewayEffects& out);
  void forget_ended(Time now, GatewayEffects& out);
  void forget_cuts();  // but this one together with the first
  void tick(Time now, GatewayEffects& out);
  void poll(Time now, GatewayEffects& out);  // a few times a second
  Time next_deadline(Time next_poll) const;

  // Starts to move an entry that this node owns to another node; see Handover. False if that is not possible now.
  static constexpr std::size_t max_handovers = 4;
  bool hand_over(Time now, Vid vid, NodeId to, Time pause_limit, GatewayEffects& out);
  std::size_t handovers() const { return handovers_.size(); }
  // The handover is proposed, so the next owner may be serving.
  bool is_released(Vid vid) const;
  bool needs_volume(Vid vid) const;  // of an entry, even if that is idle
  // From ranges_level on the leader orders the scans, and gets their results.
  void on_scan_request(Time now, NodeId from, const peer::ScanRequest& request, GatewayEffects& out);
  void drive_scans(Time now, GatewayEffects& out);  // every 100 ms
  void report_scans(GatewayEffects& out);           // whenever all replies of the volumes are collected
  // Below it: scans this node's VDIs, and adopts its share of those whose owner is down; with `adopt`, also those
  // that no other node adopts. True when all owned ones are redundant in the current generation.
  bool recover(Time now, std::size_t budget, bool adopt, GatewayEffects& out);
  // For the VDIs that are clean: renews baselines, and removes trimmed objects. See Volume.
  void tidy(Time now, std::size_t budget, GatewayEffects& out);
  bool has_trimmed() const;
  // The VDI's volume has ended and forgotten its trimmed objects, and no recovery will scan it.
  void scan_again(Vid vid) { to_scan_again_.insert(vid); }
  // Deleted snapshots of this node's have nothing that could be given back, as far as is known.
  bool reclaimed() const;
  std::string_view check_state() const;

 private:
  // What a conversion asked a volume for; or the flush of a snapshot that is being taken; or what is to be dropped;
  // or a flush of a handover.
  struct Errand {
    enum class For : std::uint8_t { conversion, cut, reclaim, handover };
    Vid disk = 0;
    std::uint64_t part = 0;
    For purpose = For::conversion;
    std::uint64_t created_index = 0;  // Conversion::created_index
    Oid copy = {};                    // the object to which a conversion writes copied data
  };

  struct Scan {
    NodeId from = 0;
    peer::ScanRequest request;
    Time asked_at = 0;
    bool begun = false;
  };
  using Scans = std::map<Vid, Scan>;

  Scans::iterator end_scan(Scans::iterator scan);
  void adopt_unfinished(Time now, GatewayEffects& out);
  void audit_losses(Time now, GatewayEffects& out);
  void adopt(Time now, const cluster::Vdi& vdi, GatewayEffects& out);
  void scan_after_reloads(Time now, std::size_t budget, GatewayEffects& out);
  void scan_after_handovers(Time now, std::size_t budget, GatewayEffects& out);
  void reclaim(Time now, Vid hidden, GatewayEffects& out);
  Conversion& conversion(Time now, const cluster::Vdi& disk);
  void carry(Time now, Conversion& conversion, GatewayEffects& out);
  bool takes_reserve(const Errand& errand) const;
  bool waits_at_barrier(const cluster::Vdi& vdi) const;
  bool is_adopter(Vid vid) const;
  void flush_for(Time now, Errand errand, GatewayEffects& out);
  void reclaim(Time now, GatewayEffects& out);
  void carry(Time now, Vid hidden, Reclaim::Effects& from, GatewayEffects& out);
  bool needs_scan_after_handover(const cluster::Vdi& vdi) const;
  bool may_hand_over(const cluster::Vdi& vdi) const;
  Handover::Progress handover_progress(Time now, const Volume& source, Vid vid) const;
  void end_handovers(Time now, GatewayEffects& out);

  NodeId self_;
  BufferPool& pool_;
  const cluster::State& state_;
  const cluster::Placement& placement_;
  cluster::ShardMap& shards_;
  Host& host_;
  const Volumes& volumes_;
  const std::vector<Volume*>& awake_;
  const bool& serving_;
  Scans scans_;
  std::pair<std::uint64_t, Vid> next_handed_over_;  // in DiskLookup::handovers: no earlier one needs a scan
  std::set<Vid> to_scan_again_;
  Cuts cuts_;
  std::vector<Vid> own_cuts_;       // the entries of this node that are unsealed or unflushed
  std::uint64_t cuts_seen_at_ = 0;  // log index
  std::uint64_t passed_barrier_ = 0;
  std::map<Vid, Handover> handovers_;
  std::uint64_t last_handover_ = 0;
  Epoch recovered_epoch_ = 0;  // of the last call of `recover` ...
  Time recovering_since_ = 0;  // ... and when it was first called in that epoch
  std::map<Vid, Reclaim> reclaims_;
  std::set<Vid> reclaiming_;  // those of them that do not rest
  Vid next_hidden_ = 0;       // to be looked at
  Vid next_audited_ = 0;      // likewise, of the entries with a loss record
  // By the entry's id and Conversion::created_index. A conversion stays until its requests end, and by then a later
  // one may have the same id.
  std::map<std::pair<Vid, std::uint64_t>, std::unique_ptr<Conversion>> conversions_;
  SlotTable<Errand> errands_;
  ConversionEffects conversion_fx_;
};

}  // namespace sd
