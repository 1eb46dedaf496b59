// One virtual disk at its owner: turns the requests of clients into versioned operations on the members of each object.
//
// The problem: copies on several nodes, any of which may die, stall or lose what it had not flushed, must look like one
// disk. Writing to all and reading from any is not enough: a gateway that dies between two sends leaves copies
// different, and then two reads can give two answers. The sketch of the answer:
// - All writes of a disk go through one owner at a time, which numbers each object's writes. Members take them in that
//   order only (core/replication/object_log.hpp).
// - Each change of the owner or of the members begins a new generation. The first time an object is touched in it, the
//   owner finds out which copy counts, and makes the others equal (core/replication/peering.hpp).
// - An object whose index entry was never set was never written: nobody is asked, reads are zeros (index.hpp). Or the
//   disk began as a clone, or had snapshots taken: then the object is an ancestor's until it is written (copy_up.hpp).
//
// The volume itself cuts requests at the borders of objects, puts the parts' answers together, and hands each input to
// the machine that it belongs to.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/base/sim_bug.hpp"
#include "core/cluster/commands.hpp"
#include "core/cluster/placement.hpp"
#include "core/peer/message.hpp"
#include "core/replication/object_log.hpp"
#include "core/volume/cached_reads.hpp"
#include "core/volume/disk_check.hpp"
#include "core/volume/entry_barrier.hpp"
#include "core/volume/flush_checks.hpp"
#include "core/volume/flushes.hpp"
#include "core/volume/index.hpp"
#include "core/volume/io.hpp"
#include "core/volume/layer_requests.hpp"
#include "core/volume/loss_audit.hpp"
#include "core/volume/partial_writes.hpp"
#include "core/volume/power_watch.hpp"
#include "core/volume/recovery.hpp"
#include "core/volume/removals.hpp"
#include "core/volume/requests.hpp"
#include "core/volume/shared_reads.hpp"

namespace sd {

struct VolumeEffects {
  std::vector<std::pair<NodeId, peer::ObjectRequest>> requests;  // also to this node itself
  // Status::stale: this node does not own the disk any more; nothing is known of the request's fate, ask the new owner.
  std::vector<IoDone> done;
  std::vector<AncestorRequest> asked;  // answers go to on_ancestor()
  std::vector<std::string> notices;
  std::vector<Oid> unreadable;                  // a read or a check has met lost blocks in these
  std::vector<Vid> woken;                       // these need ticks again
  std::vector<cluster::CommandBody> proposals;  // as in GatewayEffects
};

// What a volume leaves to the next one of its VDI at this node.
struct EndedVolume {
  std::uint64_t generation = 0;
  std::uint32_t round = 0;  // see ObjectLog::last_round
  bool flushed = true;      // all its writes are
};
struct VolumePast {
  std::optional<Time> generation_since;  // if that is not now
  std::uint32_t last_op_use = 0;         // late replies to earlier volumes have no higher one: see SlotTable
  EndedVolume ended = {};
};

class Volume final : private replication::OpOwner,
                     private volume_detail::Index::Waiters,
                     private volume_detail::FlushChecks::Host,
                     private volume_detail::DiskRecovery::Flusher {
 public:
  // state and placement are the node's, kept up to date by it; the volume must be told of each change by on_state.
  // `cache`, if any, must outlive the volume.
  Volume(Time now, NodeId self, Vid vid, BufferPool& pool, const cluster::State& state,
         const cluster::Placement& placement, const replication::Limits& limits = {}, BlockCache* cache = nullptr,
         const VolumePast& past = {});

  // The request must lie inside the disk. Zero lengths are answered at once.
  void submit(Time now, std::uint64_t ticket, IoRequest&& request, VolumeEffects& out);
  void on_reply(Time now, NodeId from, peer::ObjectReply&& reply, VolumeEffects& out);
  void on_ancestor(Time now, std::uint64_t id, Status status, Payload&& payload, VolumeEffects& out);
  void on_cached(Time now, CacheFile::Answer&& answer, VolumeEffects& out);
  // A member says that its copy is not whole any more, or never was; or `only_pending`: that an earlier generation has
  // left a write of it pending.
  void on_lost_copy(Time now, Oid oid, bool only_pending, VolumeEffects& out);
  void raise_watermark(const Origin& to) {
    std::uint64_t& watermark = context_.watermarks[to.gateway];
    watermark = std::max(watermark, to.number);
  }
  void on_state(Time now, VolumeEffects& out);
  // False while the node holds no lease: reads wait, since another node may serve the disk by now.
  void set_serving(Time now, bool serving, VolumeEffects& out);
  // False: it has nothing to do, and needs no tick until VolumeEffects::woken names it.
  bool tick(Time now, VolumeEffects& out);
  Time next_deadline() const;

  Time used_at() const { return used_at_; }  // by a request or a scan
  // True if nothing is lost with it. Otherwise it may have begun a flush, after which that can be so.
  bool prepare_to_end(Time now, VolumeEffects& out);
  EndedVolume ended() const { return {context_.generation, objects_.last_round(), owner_}; }
  std::uint32_t last_op_use() const { return context_.ops.last_use(); }

  // Makes every object redundant in the current generation, `budget` at a time; then it is `recovered`.
  void recover(Time now, std::size_t budget, VolumeEffects& out);
  // Until `end_scan`, `recover` sees to that range only.
  void begin_scan(const peer::ScanRequest& order) { recovery_.begin_order(order); }
  void end_scan() { recovery_.end_order(); }
  bool scans() const { return recovery_.has_order(); }
  std::optional<peer::ScanReply> scan_result() const { return recovery_.result(); }
  bool may_name_old_objects() const { return index_.copies().any_old_unnamed(); }
  // While all members are up and all is redundant: now and then a sweep of what has changed, so that the next recovery
  // need not look at it.
  void renew_baseline(Time now, std::size_t budget, VolumeEffects& out) {
    if (owner_ && recovery_.renews(now)) recover(now, budget, out);
  }
  // Call periodically while the epoch is clean: removes objects that trims have emptied.
  void remove_trimmed(Time now, VolumeEffects& out);
  // Objects may have to be removed, or entered in the index.
  bool has_trimmed() const {
    return removals_.pending() || recovery_.lists_pending() ||
           (index_.wants_entries() && !SD_BUG(failed_entry_is_done));
  }
  // Call periodically while the entry has a loss record. Begins an audit if one is due.
  void audit(Time now, VolumeEffects& out) {
    if (owner_ && audit_.is_due(now)) enter(now, out, [&] { audit_.begin(); });
  }
  bool audits() const { return audit_.runs(); }
  bool recovered() const;
  bool is_clean() const { return owner_ && context_.is_clean(); }
  const std::vector<NodeId>& nearly_full() const { return nearly_full_; }  // ordered; by their last replies
  SweepProgress sweep() const { return recovery_.progress(); }
  using CacheHits = volume_detail::CachedReads::Hits;
  CacheHits cache_hits() const { return cached_.hits(); }

  // False: the volume is to be replaced by another one, if this node still owns the disk.
  bool usable() const { return owner_; }
  bool idle() const { return requests_.size() == 0; }
  bool is_busy() const;  // with anything but copies that wait for space
  bool checking() const { return !check_.idle(); }
  std::size_t under_way() const { return requests_.size(); }
  bool changing() const { return requests_.changing(); }  // writes and trims are under way
  bool copying() { return index_.copies().any(); }        // from ancestors
  std::uint64_t generation() const { return context_.generation; }
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const { return objects_.check_state(); }

 private:
  // Every input: remember the time and the outbox, and do the work.
  void enter(Time now, VolumeEffects& out, const auto& work) {
    begin_input(now, out);
    work();
    end_input(now);
  }
  void begin_input(Time now, VolumeEffects& out);
  void end_input(Time now);
  void follow_losses(Time now);
  // What others tell the volume.
  void finish(std::uint64_t op, Status status, Payload&& payload) override;
  void restored(Oid oid) override { check_.on_restored(oid); }
  void found_empty(Oid oid) override {
    if (oid.is_data()) removals_.on_found_empty(oid.index());
  }
  void peered(Oid oid) override {
    if (oid.is_data()) shared_reads_.on_peered(oid.index());
  }
  void removed(std::uint32_t index, Status status) override { removals_.on_removed(index, status); }
  void interrupted_recovery(Oid oid) override { recovery_.on_interrupted(oid); }
  void amended(std::uint64_t asker, Status status) override {
    cached_.forget();
    audit_.on_done(asker, status, {});
  }
  void admit(std::uint64_t op) override;
  void answer_map(std::uint64_t io) override;
  void fail_map(std::uint64_t io, Status status) override { finish_part(io, 0, status, {}); }
  void flush_copy(std::uint32_t index) override;
  void look(std::uint32_t index) override { shared_reads_.ask(index, replication::Op::Cause::Purpose::copied_over); }
  void start_flush(std::uint64_t io) override;
  void fail_flush(std::uint64_t io, Status status) override { finish_part(io, 0, status, {}); }
  void dropped(std::uint64_t io, Status status) override {
    audit_.on_change();
    finish_part(io, 0, status, {});
  }

  void begin(std::uint64_t io, IoRequest&& request);
  void ask_for_blocks(std::uint64_t io);
  void ask_for_pages(std::uint64_t io);
  void put_row(std::uint64_t io, IoRequest&& request);
  void split(std::uint64_t io, IoRequest&& request);
  void on_recalled(const volume_detail::Ancestors::Question& recall, Status status);
  void flush_copies();
  void on_synced(std::uint64_t io);
  void finish_part(std::uint64_t io, std::uint32_t part, Status status, Payload&& payload);
  void finish_io(std::uint64_t io);
  bool takes_reserve(const volume_detail::Io& io);
  bool worth_keeping(const volume_detail::Io& io);
  void run_checks();
  void dispatch(replication::Op& op, NodeId from, peer::ObjectReply&& reply);
  void begin_generation(std::uint64_t generation, bool unbroken);
  bool rests() const;
  bool has_alarm(const cluster::Vdi& vdi) const;
  void note_full(NodeId member, const peer::ObjectReply& reply);
  void repeat_operations();
  void settle();
  void fill_one();
  void peer_if_named(std::uint32_t index);
  void admit_internal(IoRequest::Kind request, replication::Op::Kind kind, std::uint32_t index);
  void give_up();
  bool is_held(IoRequest::Kind kind) const {
    using enum IoRequest::Kind;
    return is_held_catalog_ && (kind == read || kind == write || kind == zero);
  }

  const std::uint64_t created_index_;  // of its entry
  bool owner_ = true;
  replication::Context context_;
  replication::ObjectLog objects_;
  volume_detail::Ancestors ancestors_;
  volume_detail::Index index_;
  volume_detail::Flushes flushes_;
  volume_detail::DiskCheck check_;
  volume_detail::Requests requests_;
  volume_detail::FlushChecks flush_checks_;
  volume_detail::PowerWatch power_;
  volume_detail::SharedReads shared_reads_;
  volume_detail::PartialWrites partial_writes_;
  volume_detail::EntryBarrier entry_barrier_;
  volume_detail::LossView losses_;
  volume_detail::LayerRequests layers_;
  volume_detail::DiskRecovery recovery_;
  volume_detail::Removals removals_;
  volume_detail::CachedReads cached_;
  volume_detail::LossAudit audit_;
  std::vector<std::uint32_t> copies_to_flush_;
  std::vector<NodeId> nearly_full_;
  bool spares_reserve_ = false;  // as of this log index:
  std::uint64_t spares_reserve_at_ = 0;
  bool flushing_copies_ = false;
  bool filling_ = false;  // an object, in the background
  bool awake_ = false;
  bool is_held_catalog_ = false;
  bool at_ranges_level_ = false;  // since this generation began
  Time next_tick_ = never, used_at_ = 0;
  std::vector<IoDone>* done_ = nullptr;                     // of the input being handled
  std::vector<cluster::CommandBody>* proposals_ = nullptr;  // likewise
};

}  // namespace sd
