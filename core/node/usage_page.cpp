#include "core/node/usage_page.hpp"

#include <algorithm>
#include <functional>
#include <map>
#include <set>

#include "core/base/sim_bug.hpp"
#include "core/store/object_meta.hpp"

namespace sd {

namespace usage_detail {

using client::SpaceUsage;
using client::UsagePage;
using cluster::RingMember;

// Which nodes an object has, and which of them can be relied on, over all epochs since the last clean one.
class Replicas {
 public:
  Replicas(const cluster::PoolPlacement& placement, const SpaceUsage& request)
      : absent_(request.absent.begin(), request.absent.end()), unreliable_(absent_) {
    unreliable_.insert(request.incomplete.begin(), request.incomplete.end());
    const cluster::EpochRecord* before = nullptr;
    for (const auto& period : placement.periods()) {
      if (!before || !same_shares(*before, period.record)) rings_.push_back(&period.ring);
      note_loss(period.record, before == nullptr);
      for (const RingMember& member : period.record.members)
        if (!member.up) missed_writes_.insert(member.id);
      before = &period.record;
    }
  }

  struct Of {
    ActingSet current;      // its nodes that have taken part in every write and give figures, in ring order
    bool mine = false;      // the asked node was one of its nodes in some epoch
    NodeId first = 0;       // of its nodes in this epoch that give figures
    std::uint8_t away = 0;  // its nodes in this epoch that give none
  };
  Of of(Oid oid, Redundancy redundancy, NodeId self) const {
    Of replicas;
    for (std::size_t i = rings_.size(); i-- > 0;) {
      const ActingSet nodes = rings_[i]->locate(oid, redundancy.size());
      const auto lacks = [&](NodeId id) { return std::ranges::find(nodes, id) == nodes.end(); };
      replicas.mine = replicas.mine || !lacks(self);
      if (i + 1 < rings_.size()) {
        replicas.current.erase(std::remove_if(replicas.current.begin(), replicas.current.end(), lacks),
                               replicas.current.end());
        continue;
      }
      for (const NodeId id : nodes) {
        if (absent_.contains(id))
          ++replicas.away;
        else if (replicas.first == 0)
          replicas.first = id;
        if (!unreliable_.contains(id) && (!missed_writes_.contains(id) || SD_BUG(count_at_stale_replica)))
          replicas.current.push_back(id);
      }
    }
    return replicas;
  }

  client::ZoneLoss loss() const { return loss_; }

 private:
  // Data written in an epoch is on the nodes that were up in it. Older data is on any node of the clean epoch.
  void note_loss(const cluster::EpochRecord& epoch, bool clean) {
    if (unreliable_.empty()) return;
    std::set<std::uint32_t> zones, missing;
    bool matters = false;
    for (const RingMember& member : epoch.members) {
      if (member.vnodes == 0) continue;
      zones.insert(member.zone);
      const bool unreliable = unreliable_.contains(member.id);
      if (unreliable || !member.up) missing.insert(member.zone);
      matters = matters || (unreliable && !member.given_up && (member.up || clean));
    }
    if (!matters) return;
    loss_.missing = std::max(loss_.missing, static_cast<std::uint32_t>(missing.size()));
    loss_.intact = std::min(loss_.intact, static_cast<std::uint32_t>(zones.size() - missing.size()));
  }

  std::set<NodeId> absent_, unreliable_, missed_writes_;
  std::vector<const Ring*> rings_;  // the current one last
  client::ZoneLoss loss_;
};

// The ranges [first, second) of object names that a request covers, in order.
std::map<Oid, Oid> ranges_of(const cluster::State& state, const SpaceUsage& request) {
  if (request.vids.empty()) return {{Oid{}, Oid{UINT64_MAX}}};
  std::map<Oid, Oid> ranges;
  const auto add = [&](Vid vid) {
    if (vid == 0 || vid > max_vid) return;
    for (const Oid first : {Oid::data(vid, 0), Oid::index_object(vid, 0)})
      ranges.emplace(first, Oid{first.value + (std::uint64_t{1} << 32)});
  };
  for (const Vid vid : request.vids) {
    add(vid);
    if (const cluster::Vdi* vdi = state.find(vid)) add(vdi->successor);
  }
  return ranges;
}

class PageWriter {
 public:
  PageWriter(const UsageHost& node, const SpaceUsage& request, UsagePage& page)
      : node_(node), per_object_(request.per_object), page_(page) {
    for (cluster::PoolId pool = 0; pool <= node.state.pools.rbegin()->first; ++pool)
      page.losses.push_back(replicas_.emplace_back(node.placement.of(pool), request).loss());
  }

  void add(const AllocatedObject& object) {
    if (!object.allocation.stored) return;
    const Oid oid = object.key.oid;
    if (oid.vid() != vid_ || page_.entries.empty()) begin_entry(oid.vid());
    client::EntryUsage& entry = page_.entries.back();
    const std::uint64_t bytes = std::uint64_t{object.allocation.blocks} * limits::block_size;
    const std::uint64_t metadata =
        std::uint64_t{object.allocation.meta_blocks} * limits::block_size + (oid.is_data() ? 0 : bytes);
    entry.metadata += metadata;
    if (oid.is_data()) entry.stored += bytes;
    if (!vdi_ || vdi_->deleting) return;

    const Redundancy redundancy = vdi_->redundancy(oid);
    const Replicas::Of replicas = replicas_[vdi_->pool].of(oid, redundancy, node_.self);
    if (replicas.first == node_.self) entry.metadata_away += metadata * replicas.away;
    if (!oid.is_data() || !replicas.mine || !is_visible(oid.index())) return;

    const bool current = std::ranges::find(replicas.current, node_.self) != replicas.current.end();
    const bool decided = redundancy.coded() ? replicas.current.size() == redundancy.size() : !replicas.current.empty();
    const bool counts = redundancy.coded()
                            ? current && object.key.strip <= redundancy.data
                            : current && (replicas.current.front() == node_.self || SD_BUG(count_at_every_replica));
    if (decided && !counts) return;
    if (decided && !per_object_) {
      entry.used += bytes;
      entry.away += bytes * replicas.away;
      return;
    }
    page_.objects.push_back({oid.value, entry.vid, object.allocation.blocks, object.allocation.full_runs,
                             redundancy.policy(), object.key.strip, replicas.away, current, vdi_->pool});
  }

 private:
  void begin_entry(Vid vid) {
    vid_ = vid;
    vdi_ = node_.state.find(vid);
    predecessor_ = vdi_ ? node_.state.find(vdi_->predecessor) : nullptr;
    page_.entries.push_back(
        {.vid = predecessor_ ? predecessor_->vid : vid, .pool = vdi_ ? vdi_->pool : cluster::default_pool});
  }

  // During a conversion an object may exist in both redundancies. The one that guests read counts.
  bool is_visible(std::uint32_t index) const {
    if (predecessor_) return index < predecessor_->moved;
    return vdi_->successor == 0 || index >= vdi_->moved;
  }

  const UsageHost& node_;
  const bool per_object_;
  std::vector<Replicas> replicas_;  // by pool id
  UsagePage& page_;
  Vid vid_ = 0;
  const cluster::Vdi* vdi_ = nullptr;
  const cluster::Vdi* predecessor_ = nullptr;
};

}  // namespace usage_detail

client::UsagePage usage_page(const UsageHost& node, const client::SpaceUsage& request) {
  client::UsagePage page;
  page.uncounted = node.store.uncounted();
  if (page.uncounted > 0) return page;
  const cluster::State& state = node.state;
  page.lost_drive = node.store.missing_since().has_value();
  page.basis = {state.epoch(), state.epochs.empty() ? 0 : state.epochs.front().epoch, 0};
  for (const Vid vid : state.converting()) page.basis.converted += state.vdis.at(vid).moved;

  usage_detail::PageWriter writer(node, request, page);
  std::size_t left = usage_page_objects;
  for (const auto& [first, until] : usage_detail::ranges_of(state, request)) {
    const Oid from = std::max(first, Oid{request.from});
    if (from >= until) continue;
    const AllocationPage found = left > 0 ? node.store.allocations(from, until, left) : AllocationPage{{}, from};
    for (const AllocatedObject& object : found.objects) writer.add(object);
    left -= std::min(left, found.objects.size());
    if (!found.next) continue;
    page.next = found.next->value;
    break;
  }
  return page;
}

client::UsageReport usage_in_objects(const Disks& store, const cluster::State& state) {
  client::UsageReport report;
  constexpr Oid after_data{std::uint64_t{max_vid + 1} << 32};
  std::uint64_t data_strips = 1;
  for (std::optional<Oid> from = Oid{}; from;) {
    const AllocationPage page = store.allocations(*from, after_data, usage_page_objects);
    for (const auto& [key, allocation] : page.objects) {
      if (report.disks.empty() || report.disks.back().vid != key.oid.vid()) {
        report.disks.push_back({key.oid.vid(), 0});
        const cluster::Vdi* vdi = state.find(key.oid.vid());
        data_strips = vdi ? vdi->redundancy(key.oid).data : 1;
      }
      constexpr std::uint64_t full = limits::blocks_per_object;
      report.disks.back().objects += allocation.known ? std::min(allocation.blocks * data_strips, full) : full;
    }
    from = page.next;
  }
  for (client::StoredDisk& disk : report.disks)
    disk.objects = (disk.objects + limits::blocks_per_object - 1) / limits::blocks_per_object;
  if (report.disks.size() > wire::max_elements) {
    std::ranges::nth_element(report.disks, report.disks.begin() + wire::max_elements, std::greater(),
                             &client::StoredDisk::objects);
    report.disks.resize(wire::max_elements);
    std::ranges::sort(report.disks, {}, &client::StoredDisk::vid);
  }
  return report;
}

}  // namespace sd
