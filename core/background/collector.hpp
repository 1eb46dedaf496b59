// Removes what this member stores and nobody can need: copies that belong elsewhere by now, leftovers of deleted disks,
// objects that no index names, and strips that another strip of the same object has replaced.
//
// The danger is the last good copy. So no object is looked at before the cluster log says that it is redundant in the
// current epoch and no older one matters; and a copy that belongs elsewhere goes only after each of its acting
// members, all `copies` of them, has said that it holds the whole object in this version or a later one. One that has
// lost blocks of it, since nobody who was asked could read them, first takes from here what it can: a disk that cannot
// read now may do so later, and this copy may be the last. A new epoch drops the objects that are being looked
// at; the next pass comes by them again.
// The version of an incomplete copy does not count: it may be that of writes which peering has dropped.
//
// Why a removal cannot hit what is being written: it names the version that was looked at and does nothing to a newer
// one. And an index entry is set on all members before the first write of its object is sent, so an object that was
// there before its entry was looked up, and is not named then, is one whose entry was lost together with the power,
// unflushed like the object. Or it is a copy of what an ancestor holds, which gets its entry when it is complete: such
// a one was written in the present generation of its disk, and is left alone. The owner confirms that no
// older one is about to get its entry. An entry may also have been
// cleared a moment ago, so the index is flushed before an orphan goes.
//
// One pass looks at every object once; there is one whenever objects have become clean, another soon if a copy had to
// be kept because its members did not have it just then, and now and then one more. Finding unnamed objects takes the
// pages of the index, so from ranges_level on a pass reads only a few of them, unless it is one of the periodic ones or
// all copies of some index may have lost writes.
// Only a change of a ring, or an absence of this node, leaves copies that belong elsewhere or to a deleted VDI. Without
// one since the last complete pass, a pass ends after those few pages.
#pragma once
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "core/base/time.hpp"
#include "core/cluster/placement.hpp"
#include "core/drives/disks.hpp"
#include "core/peer/message.hpp"

namespace sd {

struct CollectorStats {
  std::uint64_t removed = 0;    // copies that belong elsewhere
  std::uint64_t leftovers = 0;  // of deleted disks
  std::uint64_t orphans = 0;    // not named by an index
  std::uint64_t kept = 0;       // in the last pass: belong elsewhere, but their members do not all have them
};

class Collector {
 public:
  using Requests = std::vector<std::pair<NodeId, peer::ObjectRequest>>;

  Collector(NodeId self, const Disks& store, const cluster::State& state, const cluster::Placement& placement)
      : self_(self), store_(store), state_(state), placement_(placement) {}

  // `may`: this node serves, and recovery is enabled. Requests go to members, this one among them.
  void tick(Time now, bool may, Requests& out);
  void on_reply(Time now, NodeId from, peer::ObjectReply&& reply, Requests& out);
  // Nothing is left to look at in this epoch.
  bool done() const {
    return !running_ && !again_ && state_.epochs.size() == 1 && !wants_all_pages_ && done_stamp_ == stamp();
  }
  const CollectorStats& stats() const { return stats_; }
  // Names an invariant that does not hold; empty if all do.
  std::string_view check_state() const;

  bool take_lost_changes() { return std::exchange(found_lost_changes_, false); }

 private:
  static constexpr std::uint32_t page_entries = limits::block_size / limits::index_entry_size;

  // own_index: it belongs here, unless it is of a deleted VDI with the same number. The query then removes it.
  enum class Why : std::uint8_t { elsewhere, leftover, orphan, own_index, replaced_strip };
  struct Candidate {
    enum class Step : std::uint8_t { look, verify, repair, flush, collect } step = Step::look;
    Why why{};
    Oid oid;
    ObjectInfo info;
    std::uint64_t generation = 0;    // orphan: see Page
    std::uint8_t current_strip = 0;  // replaced_strip: the one that stays
    ActingSet left;                  // to be asked yet; the last one is being asked
    Time asked_at = 0;
    std::uint64_t created_index = 0;  // of the VDI that had the object's number at first; 0: none
  };
  struct Page {
    Vid vid = 0;
    std::uint32_t number = 0;
    std::uint64_t generation = 0;  // of the VDI before the page was read: later writes may have set entries since
    bool loaded = false;
    std::vector<std::uint8_t> set;
    ActingSet left;  // as above
    std::uint64_t id = 0;
    Time asked_at = 0;
    unsigned damaged = 0;  // answers
    // An object counts as unnamed only by a page that was read after the owner had confirmed.
    enum class Owner : std::uint8_t { unasked, asked, confirmed } owner = Owner::unasked;
  };

  // Changes whenever objects may have become clean.
  std::uint64_t stamp() const;
  // Changes whenever this node may have got copies that belong elsewhere, or has missed a deletion.
  std::pair<std::uint64_t, std::uint64_t> layout_stamp() const;
  void watch_power();
  bool is_due(Time now) const;
  void begin(Time now);
  bool is_clean(const cluster::Vdi& vdi, Oid oid) const;
  enum class Named : std::uint8_t { not_known_yet, perhaps, no };
  Named is_named(Time now, const cluster::Vdi& vdi, Oid oid, Requests& out);
  bool awaits_audit(const cluster::Vdi& vdi, Oid oid) const;
  bool may_read_index();
  void read_page(Time now, Requests& out);
  void on_owner(Time now, NodeId from, const peer::ObjectReply& reply, Requests& out);
  void advance(Time now, Requests& out);
  bool look_at(Time now, Oid oid, Requests& out);
  void ask(Time now, std::uint64_t id, Candidate& candidate, Requests& out);
  NodeId asked(const Candidate& candidate) const;
  ActingSet index_members(Oid oid) const;
  peer::ObjectRequest page_request(peer::ObjectRequest::Op op) const;
  void ask_page(Time now, Requests& out);
  void on_page(Time now, NodeId from, const peer::ObjectReply& reply, Requests& out);
  bool is_number_reused(const Candidate& candidate) const;
  void take_step(Time now, Candidate candidate, const peer::ObjectReply& reply, Requests& out);
  void repair_page(Requests& out);
  bool still_valid() const;

  NodeId self_;
  const Disks& store_;
  const cluster::State& state_;
  const cluster::Placement& placement_;
  bool running_ = false;
  bool is_short_ = false;          // this pass ends when it has read its pages
  bool again_ = false;             // something could not be judged in the last pass
  std::uint64_t epoch_index_ = 0;  // in the log; of the objects that are being looked at
  std::uint64_t pass_stamp_ = 0, done_stamp_ = 0, watched_stamp_ = 0;
  // The layout_stamp of this pass, if all has been clean since it began; and of the last such pass that kept nothing.
  std::optional<std::pair<std::uint64_t, std::uint64_t>> pass_layout_, done_layout_;
  Time pass_done_at_ = 0;
  std::optional<Time> all_pages_at_;  // when a pass last read all of them, or the first pass began
  bool wants_all_pages_ = false, reads_all_pages_ = false;
  std::size_t pages_left_ = 0;      // otherwise
  std::uint64_t objects_seen_ = 0;  // in the last pass
  Oid next_;
  Page page_;
  std::map<std::uint64_t, Candidate> candidates_;  // by the id of the request under way
  std::map<Oid, unsigned> fruitless_;              // repairs of this epoch that left blocks damaged
  std::uint64_t last_number_ = 0;
  CollectorStats stats_;
  bool found_lost_changes_ = false;
};

}  // namespace sd
