#include "sim/protection/trash_checker.hpp"

#include "core/cluster/target.hpp"

namespace sd::sim::protection {

namespace {

// A mirror's own snapshots end when the VDI leaves the mirror.
std::string contents_of(const cluster::State& state, const std::string& name, bool with_snapshots) {
  const cluster::Vdi* vdi = state.find(name);
  if (!vdi) return "nothing";
  std::string text = std::to_string(vdi->size) + " bytes" + attributes_text(state, *vdi) + ", created " +
                     std::to_string(vdi->created_s);
  if (const access::DiskList* list = state.list_of(*vdi))
    for (const access::Grant& grant : list->grants)
      text += ", " + grant.client + (grant.use == access::Use::write ? " writes" : " reads");
  for (const auto& [identity, each] : identities_of(state))
    if (with_snapshots && each->is_snapshot() && each->name == name && !each->tag.starts_with(cluster::mirror_prefix))
      text += ", snapshot " + each->tag + " " + std::to_string(identity);
  return text;
}

}  // namespace

std::string attributes_text(const cluster::State& state, const cluster::Vdi& vdi) {
  std::string text;
  for (const auto& [name, value] : state.attributes)
    if (name.known_as == vdi.known_as) text += ", " + name.key + "=" + value.text;
  return text;
}

TrashChecker::TrashChecker(Context& context, Cluster& site) : context_(context), site_(site) {
  site.log.observers.emplace_back([this](const Transition& change) {
    check_arrivals(change);
    check_departures(change);
    check_protection(change);
  });
}

void TrashChecker::check_arrivals(const Transition& change) {
  std::uint32_t keep_s = 0;
  if (const auto* trash = change.did<cluster::TrashVdi>()) keep_s = trash->keep_s;
  if (const auto* rollback = change.did<cluster::RollbackGroup>()) keep_s = rollback->keep_s;
  std::set<std::string> kept;
  for (const auto& [id, item] : change.after.trash.items) {
    if (items_.contains(id)) continue;
    const bool deleted = !change.after.find(item.name);
    items_[id] = {change.appended, keep_s != 0 ? keep_s : item.keep_s, contents_of(change.before, item.name, deleted),
                  deleted};
    kept.insert(item.name);
  }
  if (context_.healed) return;  // only then does the operator ask to bypass the trash
  for (const cluster::Vdi* vdi : change.gone)
    if (vdi->takes_writes() && !vdi->name.starts_with('.') && (keep_s != 0 || context_.plan.trash_keep_s != 0) &&
        !kept.contains(vdi->name))
      site_.fail("the state of " + vdi->name + " is discarded, and is not in the trash");
}

void TrashChecker::check_departures(const Transition& change) {
  const auto* restore = change.did<cluster::RestoreFromTrash>();
  const auto* purge = change.did<cluster::PurgeFromTrash>();
  std::erase_if(items_, [&](const auto& each) {
    const auto& [id, item] = each;
    if (change.after.trash.items.contains(id)) return false;
    if (restore && restore->id == id) {
      const std::string& name = restore->name.text;
      if (change.before.find(name)) site_.fail("a restore replaces " + name);
      if (const std::string contents = contents_of(change.after, name, true); contents != item.contents)
        site_.fail(name + " is restored with " + contents + " instead of " + item.contents);
      context_.count(item.deleted ? Count::deletions_restored : Count::rollbacks_restored);
    } else if (!purge || purge->id != id) {
      if (context_.now < item.since + seconds(item.keep_s))
        site_.fail("trash item " + std::to_string(id) + " expires after " + ms_text(context_.now - item.since) +
                   " instead of " + std::to_string(item.keep_s) + " s");
      context_.count(Count::trash_items_expired);
    }
    return true;
  });
}

void TrashChecker::check_protection(const Transition& change) {
  if (const auto* protect = change.did<cluster::SetVdi>(); protect && protect->to.is_protected) {
    const std::uint64_t identity = cluster::find_target(change.before, protect->vdi)->known_as;
    protected_.erase(identity);
    if (*protect->to.is_protected) protected_.insert(identity);
  }
  for (const cluster::Vdi* vdi : change.gone) {
    if (protected_.erase(vdi->known_as) == 0) continue;
    const cluster::Vdi* rolled_back = vdi->is_disk() ? change.after.find(vdi->name) : nullptr;
    if (!rolled_back) return site_.fail(vdi->full_name() + " is deleted although it is protected");
    if (rolled_back->size < vdi->size && change.after.trash.last_id == change.before.trash.last_id)
      return site_.fail(vdi->name + " shrinks although it is protected");
    protected_.insert(rolled_back->known_as);
  }
}

std::string TrashChecker::waiting_for() const {
  for (const auto& [id, item] : items_)
    if (item.keep_s <= max_keep_s) return "trash item " + std::to_string(id) + " does not expire";
  return {};
}

}  // namespace sd::sim::protection
