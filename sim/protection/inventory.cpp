#include "sim/protection/inventory.hpp"

#include <algorithm>

#include "core/cluster/mirror_cuts.hpp"
#include "core/cluster/target.hpp"

namespace sd::sim::protection {

namespace {

bool must_refuse_writes(const cluster::State& state, const std::string& vdi) {
  const cluster::Mirror* mirror = mirror_in(state);
  return cluster::is_in_trash(vdi) || (mirror && mirror->role != cluster::MirrorRole::primary &&
                                       std::ranges::count(mirror->vdis.members, vdi, &cluster::VdiName::text) > 0);
}

// The VDIs that a rollback or clone must make, and their snapshots.
std::map<std::string, const cluster::Vdi*> sources_of(const Transition& change) {
  std::map<std::string, const cluster::Vdi*> sources;
  const auto roll_back = [&](const cluster::DiskId& id) {
    const cluster::Vdi* snapshot = cluster::find_target(change.before, id);
    sources[snapshot->name] = snapshot;
  };
  if (const auto* one = change.did<cluster::RollbackVdi>()) roll_back(one->snapshot);
  if (const auto* group = change.did<cluster::RollbackGroup>()) std::ranges::for_each(group->snapshots, roll_back);
  if (const auto* group = change.did<cluster::CloneGroup>())
    for (std::size_t i = 0; i < group->snapshots.size(); ++i)
      sources[group->clones.members[i].text] = cluster::find_target(change.before, group->snapshots[i]);
  return sources;
}

}  // namespace

Inventory::Inventory(Context& context, Cluster& site, History& history)
    : context_(context), site_(site), history_(history) {
  site.log.observers.emplace_back([this](const Transition& change) { on_transition(change); });
  site.power_observers.emplace_back([this] {
    for (const auto& [identity, timeline] : timelines_) timeline->on_power_lost(context_.now);
  });
}

void Inventory::on_transition(const Transition& change) {
  check_group(change);
  std::map<std::string, Cut*> cuts;  // by tag
  for (const cluster::Vdi* vdi : change.made) {
    if (is_staging(*vdi)) continue;
    check_time(change, *vdi);
    if (vdi->is_snapshot()) {
      if (!cuts.contains(vdi->tag)) cuts[vdi->tag] = &history_.add_cut();
      add_snapshot(change, *vdi, *cuts[vdi->tag]);
      continue;
    }
    Image* base = base_of(change, *vdi);
    if (base && base->size != vdi->size) site_.fail(vdi->name + " does not have the size of " + base->name);
    timelines_[vdi->known_as] = &history_.add_timeline(base);
    if (must_refuse_writes(change.after, vdi->name)) timeline(vdi->known_as).read_only_since = 0;
  }
  for (const auto& [name, vid] : change.after.live_disks())
    if (const cluster::Vdi& vdi = *change.after.find(vid); !is_staging(vdi)) follow_vdi(change, vdi);
  follow_seals(change.after);
}

Image& Inventory::take_image(const Transition& change, const std::string& name, Cut& cut) {
  const cluster::Vdi& vdi = *change.before.find(name);
  Image& image = history_.add_image(cut, {.name = site_.name + "/" + name + " as of " + ms_text(context_.now),
                                          .timeline = &timeline(vdi.known_as),
                                          .size = vdi.size,
                                          .taken = context_.now,
                                          .log_index = change.after.applied});
  unsealed_.push_back({vdi.disk(), &image, nullptr, must_refuse_writes(change.after, name)});
  return image;
}

Image* Inventory::mirrored_image(const std::string& name) {
  if (!history_.mirrored.contains(name)) site_.fail("the mirror shows " + name + ", which nobody took");
  return history_.mirrored[name];
}

void Inventory::add_snapshot(const Transition& change, const cluster::Vdi& snapshot, Cut& cut) {
  if (change.command.is<cluster::AdvanceTransfer>()) {
    images_[snapshot.known_as] = mirrored_image(snapshot.full_name());
    return;
  }
  Image* image = images_[snapshot.known_as] = &take_image(change, snapshot.name, cut);
  if (snapshot.tag.starts_with(cluster::mirror_prefix) &&
      !history_.mirrored.emplace(snapshot.full_name(), image).second)
    site_.fail("a second snapshot is named " + snapshot.full_name());
}

Image* Inventory::base_of(const Transition& change, const cluster::Vdi& vdi) {
  for (const auto& [id, item] : change.after.trash.items) {
    if (item.vdi_name() != vdi.name) continue;
    Image& last = take_image(change, item.name, history_.add_cut());
    if (std::ranges::count(change.gone, change.before.find(item.name)) > 0) last.complete_until = never;
    return &last;
  }
  if (const cluster::Vdi* source = sources_of(change)[vdi.name]) return &image(source->known_as);
  if (must_refuse_writes(change.after, vdi.name))
    return mirrored_image(vdi.name + "@" + cluster::mirror_tag(mirror_in(change.after)->current));
  if (!change.did<cluster::CreateVdi>()) site_.fail(vdi.name + " is created or replaced, and nobody asked for that");
  return nullptr;
}

void Inventory::follow_vdi(const Transition& change, const cluster::Vdi& vdi) {
  Timeline& line = timeline(vdi.known_as);
  if (vdi.read_only != must_refuse_writes(change.after, vdi.name))
    site_.fail(vdi.name + (vdi.read_only ? " is read-only" : " is writable"));
  if (!vdi.read_only) {
    line.read_only_since = never;
    for (Unsealed& each : unsealed_)
      if (each.image && each.image->timeline == &line) each.ends_writes = false;
  }
  const cluster::Vdi* old = change.before.find(vdi.name);
  if (!old || old->known_as != vdi.known_as) return;
  if (old->created_s != vdi.created_s) site_.fail("the creation time of " + vdi.name + " changes");
  if (old->successor == vdi.vid) context_.count(Count::conversions);
  if (old->size != vdi.size && vdi.read_only) site_.fail(vdi.name + " is resized although it is read-only");
  if (vdi.size >= old->size) return;
  const std::uint32_t kept = context_.plan.cells_within(vdi.size);
  Write& zeros = history_.begin_write(line, kept, cells - kept, true);
  zeros.durable = true;
  zeros.log_index = change.after.applied;
  unsealed_.push_back({old->disk(), nullptr, &zeros});
  context_.count(Count::shrinks);
}

void Inventory::follow_seals(const cluster::State& state) {
  std::erase_if(unsealed_, [&](const Unsealed& each) {
    const cluster::Vdi* entry = cluster::find_target(state, each.entry);
    if (entry && state.unsealed().contains(entry->vid)) return false;
    if (each.shrink) {
      each.shrink->acknowledged = context_.now;
      return true;
    }
    Timeline& line = *each.image->timeline;
    each.image->sealed = context_.now;
    if (!entry || !entry->sealed) return true;
    line.on_flushed(each.image->taken);
    if (each.ends_writes) line.read_only_since = std::min(line.read_only_since, context_.now);
    return true;
  });
}

void Inventory::check_group(const Transition& change) {
  if (!change.succeeded && (!change.made.empty() || !change.gone.empty()))
    site_.fail("a command that failed has made or deleted a VDI");
  if (const auto* group = change.did<cluster::SnapshotGroup>(); group && group->vdis.size() != change.made.size())
    site_.fail("group snapshot " + group->tag + " leaves a VDI out");
  const auto sources = sources_of(change);
  for (const auto& [name, snapshot] : sources) {
    if (std::ranges::count(change.made, change.after.find(name)) == 0)
      site_.fail("a group rollback or clone leaves " + name + " out");
    if (image(snapshot->known_as).cut != image(sources.begin()->second->known_as).cut)
      site_.fail("a group rollback or clone mixes cuts");
  }
  if (sources.size() > 1)
    context_.count(change.command.is<cluster::CloneGroup>() ? Count::group_clones : Count::group_rollbacks);
}

// TrashChecker and MirrorChecker judge the times of their copies.
void Inventory::check_time(const Transition& change, const cluster::Vdi& vdi) {
  if (cluster::is_in_trash(vdi.name) || change.command.is<cluster::AdvanceTransfer>()) return;
  const cluster::Vdi* rolled_back = change.before.find(vdi.full_name());
  const std::uint64_t wanted_s = rolled_back ? rolled_back->created_s : change.wall_s;
  if (vdi.created_s != wanted_s)
    site_.fail(vdi.full_name() + " has creation time " + std::to_string(vdi.created_s) + " instead of " +
               std::to_string(wanted_s));
  context_.count(Count::creation_times_checked);
}

}  // namespace sd::sim::protection
