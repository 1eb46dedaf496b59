#include "sim/protection/mirror_checker.hpp"

#include <algorithm>

#include "core/health/mirror_findings.hpp"
#include "sim/protection/trash_checker.hpp"

namespace sd::sim::protection {

MirrorChecker::MirrorChecker(Context& context, History& history, Clusters sites, std::array<Inventory*, 2> inventories)
    : context_(context), history_(history) {
  for (std::size_t i = 0; i < sides_.size(); ++i) {
    sides_[i] = {sites[i], inventories[i], i == 0};
    sites[i]->log.observers.emplace_back(
        [this, i](const Transition& change) { on_transition(change, sides_[i], sides_[1 - i]); });
    sites[i]->power_observers.emplace_back([this, i] { sides_[i].disturbed = true; });
  }
}

Image* MirrorChecker::image_of(const std::string& vdi, std::uint64_t serial) const {
  const auto at = history_.mirrored.find(vdi + "@" + cluster::mirror_tag(serial));
  return at == history_.mirrored.end() ? nullptr : at->second;
}

void MirrorChecker::on_transition(const Transition& change, Side& side, Side& peer) {
  using enum cluster::MirrorRole;
  const cluster::Mirror *before = mirror_in(change.before), *after = mirror_in(change.after);
  if (!after || context_.violation) return;
  for (const cluster::MirrorCut& cut : after->cuts)
    cuts_.try_emplace(cut.serial, Taken{change.wall_s, after->vdis.members});
  if (after->sends())
    for (const auto& [name] : after->vdis.members) {
      const cluster::Vdi* vdi = change.after.find(name);
      if (!vdi) return side.site->fail("the primary has no " + name);
      attributes_[name][attributes_text(change.after, *vdi)] = context_.now;
    }
  if (!before) return;
  if (before->cuts.size() == cluster::max_mirror_cuts && after->cuts.size() == cluster::max_mirror_cuts)
    for (const cluster::MirrorCut& cut : before->cuts)
      if (std::ranges::count(after->cuts, cut.serial, &cluster::MirrorCut::serial) == 0) pushed_out_.insert(cut.serial);
  if (change.command.is<cluster::Tick>()) check_lag(change, side);
  if (after->sends() && before->vdis.members != after->vdis.members) context_.count(Count::mirror_member_changes);

  const auto* control = change.did<cluster::ControlMirror>();
  if (!control && (before->role == primary) != (after->role == primary))
    return side.site->fail("the mirror changes its role without an operator");
  if (before->role != primary && after->role == primary) on_promotion(change, side, peer);
  if (before->role == primary && after->role != primary) side.demoted = context_.now;
  if (control && control->force && before->sends() && !after->sends()) {
    if (change.after.trash.last_id != change.before.trash.last_id + before->vdis.members.size())
      side.site->fail("the discarded side of a split brain is not in the trash");
    side.has_unsent_writes = false;
    side.fails_back = true;
    last_forced_ = context_.now;
  }
  if (after->split() && !before->split()) {
    if (last_forced_ == 0) side.site->fail("a split brain is reported although no promotion was forced");
    context_.count(Count::split_brains_detected);
  }
  follow_transfer(change, side);
  const bool switches = after->current != before->current || !change.made.empty();
  if (change.did<cluster::AdvanceTransfer>() && switches) on_switch(change, side, peer);
}

void MirrorChecker::follow_transfer(const Transition& change, Side& side) {
  const cluster::MirrorTransfer &before = mirror_in(change.before)->transfer,
                                &after = mirror_in(change.after)->transfer;
  if (after.ticket != before.ticket && after.ticket != 0) {
    side.disturbed = after.index == before.index;
    side.seeded_until = after.seeded_until;
    if (after.progress.objects > 0) context_.count(Count::transfers_resumed);
  }
  if (after.seeded_until > before.seeded_until) {
    side.disturbed = true;  // it also sends what the other VDI has changed
    context_.count(Count::copies_seeded);
  }
  if (const auto* seed = change.did<cluster::SeedTransfer>(); seed && seed->object < side.seeded_until)
    side.site->fail("a resumed transfer seeds a VDI again");
  for (std::size_t i = 0; change.did<cluster::EraseInTransfer>() && i < after.manifest.vdis.size(); ++i)
    if (change.after.find(after.staging_name(i))->successor != 0)
      side.site->fail("a transfer erases an object while " + after.manifest.vdis[i].name + " is converted");
}

void MirrorChecker::on_promotion(const Transition& change, Side& side, Side& peer) {
  side.has_unsent_writes = true;
  side.demoted = never;
  if (change.did<cluster::ControlMirror>()->force) {
    last_forced_ = context_.now;
    if (mirror_in(change.after)->is_damaged()) context_.count(Count::damaged_copies_promoted);
    return context_.count(Count::forced_promotions);
  }
  // This side cannot know what was forced after its cut was taken.
  if (side.received < last_forced_) return;
  if (std::exchange(peer.demoted, never) == never)
    return side.site->fail("a promotion needs no force although the other side was not demoted");
  for (const auto& [name] : mirror_in(peer.site->state())->vdis.members) {
    const cluster::Vdi* copy = change.after.find(name);
    Image* image = copy ? side.inventory->timeline(copy->known_as).base : nullptr;
    if (!image || image->timeline != &peer.inventory->timeline(peer.site->state().find(name)->known_as))
      return side.site->fail("a planned switch-over goes back to an earlier state of " + name);
    image->complete_until = context_.now;
  }
  context_.count(Count::planned_switch_overs);
}

void MirrorChecker::on_switch(const Transition& change, Side& side, Side& peer) {
  const cluster::Mirror& mirror = *mirror_in(change.after);
  if (side.has_unsent_writes) return side.site->fail("a transfer overwrites a side that was promoted");
  if (mirror.promotable && mirror.is_damaged()) side.site->fail("a switch-over ends on a copy with known damage");
  if (mirror.vdis.members != cuts_.at(mirror.current).members)
    side.site->fail("the target has other VDIs than its cut");
  for (const auto& [name] : mirror.vdis.members) {
    const cluster::Vdi* vdi = change.after.find(name);
    const Image* image = image_of(name, mirror.current);
    if (!vdi || !image || side.inventory->timeline(vdi->known_as).base != image)
      return side.site->fail("the target switches to a cut without " + name);
    if (image->taken < std::exchange(side.received, image->taken)) side.site->fail("the target goes back in time");
    if (const std::string has = attributes_text(change.after, *vdi); attributes_[name][has] < image->taken)
      side.site->fail(name + " arrives with outdated attributes:" + has);
  }
  const cluster::Mirror& before = *mirror_in(change.before);
  const auto base = cuts_.find(before.transfer.manifest.base);
  for (const cluster::VdiName& name : before.vdis.members)
    if (!change.after.find(name.text) && (base == cuts_.end() || std::ranges::count(base->second.members, name) == 0))
      side.site->fail(name.text + " is deleted although the other cluster never had it");
  const auto cut = std::ranges::find(mirror.cuts, mirror.current, &cluster::MirrorCut::serial);
  if (cut == mirror.cuts.end() || cut->at.wall_s != cuts_.at(mirror.current).wall_s)
    side.site->fail("the target does not know when its cut was taken");
  if (side.received >= peer.demoted) peer.has_unsent_writes = false;
  check_bytes(before, side);
  side.fails_back = false;
  context_.count(Count::transfers);
}

void MirrorChecker::check_lag(const Transition& change, const Side& side) {
  const cluster::Mirror& mirror = *mirror_in(change.after);
  if (context_.plan.skewed_clocks || context_.plan.jumping_clocks || mirror.current == 0 || mirror.split()) return;
  const std::uint64_t age_s = change.wall_s - std::min(change.wall_s, cuts_.at(mirror.current).wall_s);
  const std::uint64_t lag_s = client::mirror_status(change.after, mirror, change.wall_s).lag_s;
  if (lag_s < age_s || lag_s > age_s + 1)
    side.site->fail("the lag is reported as " + std::to_string(lag_s) + " s instead of " + std::to_string(age_s));
  const bool late = lag_s > context_.plan.max_lag_s();
  if (late != side.site->has_finding("MIRROR_LAG"))
    side.site->fail("a lag of " + std::to_string(lag_s) + (late ? " s is no finding" : " s is a finding"));
  if (late) context_.count(Count::lag_findings);
}

void MirrorChecker::check_bytes(const cluster::Mirror& before, const Side& side) {
  const cluster::MirrorManifest& manifest = before.transfer.manifest;
  if (pushed_out_.contains(manifest.base != 0 ? manifest.base : before.current)) return;
  if (manifest.base == 0 && before.current != 0) side.site->fail("a transfer is not incremental");
  const bool repairs = !sides_[0].site->losses.empty() || !sides_[1].site->losses.empty();
  if (side.disturbed || repairs || manifest.base == 0) return;
  if (mismatched_.contains(before.transfer.ticket)) side.site->fail("the copy differs, although nothing damaged it");
  std::uint64_t changed = 0;
  for (const cluster::MirroredVdi& vdi : manifest.vdis) {
    const bool joined = context_.plan.member_changes && vdi.name == context_.plan.mirrored.back() && !vdi.incremental;
    changed +=
        changed_bytes(joined ? nullptr : image_of(vdi.name, manifest.base), *image_of(vdi.name, manifest.serial));
  }
  const std::uint64_t sent = sent_bytes_[before.transfer.ticket];
  if (sent * 10 > changed * 12)
    side.site->fail("a transfer sends " + std::to_string(sent) + " bytes for " + std::to_string(changed) +
                    " that changed");
  context_.count(Count::incremental_bytes_changed, changed);
  context_.count(Count::incremental_bytes_sent, sent);
  if (side.fails_back) context_.count(Count::failbacks_measured);
}

std::string MirrorChecker::waiting_for(Time since) const {
  constexpr std::uint32_t longest_awaited_s = 4;
  for (const Side& side : sides_) {
    const cluster::Mirror& mirror = *side.site->mirror();
    if (!mirror.error.empty()) return "the mirror fails: " + mirror.error;
    if (!mirror.sends() && side.received <= since) return "the mirror does not catch up";
    if (mirror.sends() && mirror.verify_period_s() <= longest_awaited_s && mirror.verified_s == 0)
      return "the mirror does not verify its copy";
    if (side.site->has_finding("MIRROR_SPLIT_BRAIN")) return "a split brain is still reported";
    const auto snapshots = std::ranges::count_if(
        side.site->state().snapshots(), [](const auto& each) { return each.first.contains(cluster::mirror_prefix); });
    if (snapshots > 3 * std::ssize(context_.plan.mirrored)) return "the mirror keeps old snapshots";
  }
  return {};
}

}  // namespace sd::sim::protection
