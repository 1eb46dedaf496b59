#include "core/mirror/change_scan.hpp"

#include <algorithm>
#include <utility>

#include "core/api/bound_name.hpp"
#include "core/cluster/sources.hpp"

namespace sd::mirror {

ChangeScan::ChangeScan(client::MirrorPlan plan, const client::MirrorTicket& ticket,
                       const std::optional<client::MirrorTarget>& target)
    : plan_(std::move(plan)), ticket_(ticket.ticket), first_(ticket.progress.objects), end_(manifest().objects()) {
  const bool seeded = target && first_ < target->seeded_until;
  for (std::uint64_t vdi = 0, begin = 0; target && begin < end_; begin += manifest().vdis[vdi++].objects())
    if (begin > first_ && (seeded || !plan_.sources[vdi].like.text.empty())) end_ = begin;
  add_damage(plan_.damage, false);
  if (target) add_damage(target->damage, true);
  if (seeded) add_damage({.anywhere = true}, true);
  const std::uint64_t from = std::max(first_, plan_.verify_from), to = std::min(end_, plan_.verify_to);
  // The target may have data, or lost objects, where the source has none.
  lists_ = {List{Step::changes, first_, seeded ? 0 : end_}, List{Step::stored, from, to},
            List{Step::stored_there, from, target ? to : 0}};
}

void ChangeScan::add_damage(const cluster::MirrorDamage& damage, bool there) {
  if (damage.anywhere) {
    doubtful_ = doubtful_ || there;
    plan_.verify_from = 0;
    plan_.verify_to = plan_.max_verified = UINT64_MAX;
  }
  for (std::uint64_t begin = 0; const cluster::MirroredVdi& vdi : manifest().vdis) {
    for (const auto& [name, index] : damage.objects)
      if (name.text == vdi.name && index < vdi.objects() && begin + index >= first_)
        damaged_[begin + index].*(there ? &Work::lost_there : &Work::lost_here) = true;
    begin += vdi.objects();
  }
}

std::uint64_t ChangeScan::position() const {
  std::uint64_t next = damaged_.empty() ? end_ : std::min(end_, damaged_.begin()->first);
  for (const List& list : lists_) {
    if (!list.found.empty())
      next = std::min(next, list.found.front().object);
    else if (list.scanned < list.end)
      next = std::min(next, list.scanned);
  }
  return next;
}

bool ChangeScan::waiting() const { return std::ranges::any_of(lists_, &List::waiting); }

std::string ChangeScan::snapshot_name(std::size_t vdi, bool base) const {
  const std::string tag = cluster::mirror_tag(base ? manifest().base : manifest().serial);
  const client::MirrorSource& source = plan_.sources[vdi];
  return client::bound_name(manifest().vdis[vdi].name + "@" + tag, base ? source.base : source.snapshot);
}

// A page ends with its VDI.
std::uint64_t ChangeScan::page_length(const List& list) const {
  const auto [vdi, index] = client::place_in(manifest(), list.scanned);
  return std::min(list.end - list.scanned, manifest().vdis[vdi].objects() - index);
}

Query ChangeScan::page_request(const List& list) const {
  if (list.step == Step::stored_there)
    return {list.step, client::MirrorStored{ticket_, list.scanned, page_length(list)}};
  const auto [vdi, index] = client::place_in(manifest(), list.scanned);
  const bool has_base = list.step == Step::changes && plan_.sources[vdi].base_size != 0;
  return {list.step, client::MirrorChanges{snapshot_name(vdi, false), has_base ? snapshot_name(vdi, true) : "", index,
                                           index + page_length(list)}};
}

std::optional<Work> ChangeScan::take(Queries& out) {
  const std::uint64_t object = position();
  for (List& list : lists_)
    if (list.found.empty() && list.scanned < list.end && list.scanned == object && !std::exchange(list.waiting, true))
      out.push_back(page_request(list));
  if (object == end_ || waiting()) return std::nullopt;

  const auto [vdi, index] = client::place_in(manifest(), object);
  Work work{object, cluster::bytes_in_object(manifest().vdis[vdi].size, index)};
  work.doubtful = doubtful_;
  for (List& list : lists_) {
    if (list.found.empty() || list.found.front().object != object) continue;
    if (list.step == Step::changes) {
      work.in_cut = list.found.front().in_cut;
      work.in_base = list.found.front().in_base;
    } else {
      work.verify = true;
    }
    list.found.pop_front();
  }
  if (work.verify && --plan_.max_verified == 0)
    for (List& list : lists_)
      if (list.step != Step::changes) list = {list.step};
  if (const auto damaged = damaged_.extract(object)) {
    work.verify = true;
    work.lost_there = damaged.mapped().lost_there;
    work.lost_here = damaged.mapped().lost_here;
  }
  return work;
}

bool ChangeScan::on_page(Step step, std::string_view reply) {
  List& list = *std::ranges::find(lists_, step, &List::step);
  list.waiting = false;
  const auto page = client::unpack<client::ChangePage>(reply);
  const std::uint64_t first = client::place_in(manifest(), list.scanned).index;
  if (!page || page->next <= first || page->next - first > page_length(list)) return false;
  for (std::uint64_t least = first; const client::ChangedObject& each : page->objects) {
    if (each.index < std::exchange(least, each.index + std::uint64_t{1}) || each.index >= page->next) return false;
    list.found.push_back({list.scanned + (each.index - first), 0, client::unpack_blocks(each.in_cut),
                          client::unpack_blocks(each.in_base)});
  }
  list.scanned += page->next - first;
  return true;
}

Queries ChangeScan::reads(Step step, const Work& work, const Blocks& blocks) const {
  const auto [vdi, index] = client::place_in(manifest(), work.object);
  const bool base = step == Step::read_base;
  const std::uint64_t length =
      base ? std::min(work.length, cluster::bytes_in_object(plan_.sources[vdi].base_size, index)) : work.length;
  const std::string name = snapshot_name(vdi, base);
  Queries queries;
  for (const client::MirrorExtent& extent : client::extents_of(blocks, length)) {
    const client::VdiRead read{name, index * limits::object_size + extent.offset, extent.length};
    queries.push_back({step, read, work.object, {}, extent.offset});
  }
  return queries;
}

}  // namespace sd::mirror
