#include "sim/protection/vdi_operator.hpp"

#include <algorithm>

#include "core/cluster/lineage.hpp"
#include "core/cluster/time_text.hpp"
#include "core/health/schedule_status.hpp"

namespace sd::sim::protection {

std::string VdiOperator::set_up(bool with_vdis) {
  const Plan& plan = context_.plan;
  const cluster::State& state = site_.state();
  std::string missing;
  const auto need = [&](bool done, const std::string& what, const client::SdRequest& request) {
    if (done) return;
    missing = "cannot " + what;
    site_.order(what, request);
  };
  need(state.grace_ms == site_.world.config.grace_ms, "set the grace time",
       client::GraceTime{site_.world.config.grace_ms});
  need(state.trash.keep_s == plan.trash_keep_s, "set the retention", client::TrashRetention{plan.trash_keep_s});
  for (const auto& [group, vdis] : {std::pair("vm", plan.mirrored), std::pair("db", plan.local)}) {
    if (!with_vdis || vdis.empty()) continue;
    for (const std::string& vdi : vdis) {
      const bool exists = state.find(vdi) != nullptr;
      if (!plan.clones || vdi == vdis[0] || vdis != plan.mirrored)
        need(exists, "create " + vdi, client::VdiCreate{vdi, plan.vdi_size()});
      else if (!state.find(vdis[0] + "@origin"))
        need(exists, "take the template", client::GroupSnapshot{{vdis[0]}, "origin"});
      else
        need(exists, "clone " + vdi, client::GroupClone{{vdis[0]}, "origin", {vdi}});
    }
    if (missing.empty()) need(state.groups.contains(group), "create a group", client::GroupEdit{0, group, vdis});
  }
  return missing;
}

void VdiOperator::begin() {
  const Plan& plan = context_.plan;
  const auto repeat = [&](bool enabled, std::uint64_t gap_s, void (VdiOperator::*action)()) {
    if (enabled) context_.repeat(seconds(gap_s), [this, action] { (this->*action)(); });
  };
  repeat(true, plan.dense && !plan.lagging_logs && !plan.damage ? 6 : 2, &VdiOperator::snapshot);
  site_.snag_observers.emplace_back([this] {
    context_.after(context_.below(site_.snagged_until - context_.now), [this] { snapshot_of(context_.plan.mirrored); });
  });
  context_.during_faults(seconds(1), [this] { annotate(); });
  repeat(plan.rollbacks, 3, &VdiOperator::roll_back);
  repeat(plan.rollbacks, 6, &VdiOperator::clone);
  repeat(plan.deletions, 1, &VdiOperator::remove);
  repeat(plan.deletions, 2, &VdiOperator::protect);
  repeat(true, 2, &VdiOperator::restore);
  repeat(plan.resizes, 2, &VdiOperator::resize);
  repeat(plan.conversions, plan.dense ? 2 : 4, &VdiOperator::convert);
  repeat(plan.flattens, 2, &VdiOperator::flatten);
  if (plan.schedules) context_.repeat(seconds(1), [this] { schedule("often", ""); });
  if (plan.backups) context_.repeat(seconds(1), [this] { schedule("offsite", "s3://bucket/" + site_.name); });
}

const Names& VdiOperator::any_group() {
  return context_.plan.local.empty() || context_.one_in(2) ? context_.plan.mirrored : context_.plan.local;
}

std::string VdiOperator::any_tag(const std::string& vdi) {
  const std::vector<Vid> snapshots = cluster::snapshots_of(site_.state(), vdi);
  return snapshots.empty() ? "none" : site_.state().find(context_.any_of(snapshots))->tag;
}

std::uint32_t VdiOperator::any_keep_s() {
  return context_.one_in(3) ? client::usual_keep_s
                            : static_cast<std::uint32_t>(1 + context_.below(context_.plan.dense ? 3 : 6));
}

// Some tags are those that a schedule is about to use.
void VdiOperator::snapshot_of(const Names& vdis) {
  const std::string tag =
      context_.one_in(4) ? "often-" + cluster::tag_time_text(site_.state().clock.wall_s + 1) : fresh("manual");
  if (context_.one_in(5)) return site_.order("snapshot " + vdis[0] + "@" + tag, client::VdiSnapshot{vdis[0], tag});
  site_.order("snapshot the group of " + vdis[0] + "@" + tag, client::GroupSnapshot{vdis, tag});
}

void VdiOperator::annotate() {
  const std::string vdi = any_vdi(), key = "k" + std::to_string(context_.below(2));
  if (context_.plan.acls && context_.one_in(2))
    return site_.order("set the ACL of " + vdi, client::VdiGrant{vdi, key, 2});
  site_.order("set an attribute of " + vdi, client::VdiSetAttribute{vdi, key, fresh("v"), context_.one_in(5)});
}

void VdiOperator::roll_back() {
  const Names& vdis = any_group();
  const std::string tag = any_tag(vdis[0]);
  if (context_.one_in(4)) return site_.order("roll back to " + vdis[0] + "@" + tag, client::VdiRollback{vdis[0], tag});
  site_.order("roll the group back to " + vdis[0] + "@" + tag, client::GroupRollback{vdis, tag, false, any_keep_s()});
}

void VdiOperator::clone() {
  const Names& vdis = any_group();
  Names clones(vdis.size());
  for (std::string& name : clones) name = fresh("clone");
  if (context_.one_in(4)) clones.back() = vdis[0];
  site_.order("clone the group of " + vdis[0], client::GroupClone{vdis, any_tag(vdis[0]), clones});
}

void VdiOperator::remove() {
  const std::string vdi = any_vdi();
  if (context_.one_in(2)) return site_.order("delete " + vdi, client::VdiDelete{vdi, false, any_keep_s()});
  const std::string snapshot = vdi + "@" + any_tag(vdi);
  site_.order("delete " + snapshot, client::VdiDelete{snapshot});
}

void VdiOperator::restore() {
  if (site_.state().trash.items.empty()) return;
  const cluster::TrashItem& item = context_.any_of(site_.state().trash.items).second;
  if (context_.one_in(8)) return site_.order("purge " + item.vdi_name(), client::TrashPurge{item.id});
  // A VDI with the name of a mirrored one would stop the mirror.
  const bool renamed =
      std::ranges::count(context_.plan.mirrored, item.name) > 0 || context_.one_in(item.deleted ? 8 : 2);
  const std::string name = renamed ? fresh("restored") : item.name;
  site_.order("restore " + item.vdi_name() + " as " + name, client::TrashRestore{item.id, name});
}

void VdiOperator::protect() {
  std::string name = any_vdi();
  if (context_.one_in(2)) name += "@" + any_tag(name);
  if (const cluster::Vdi* vdi = site_.state().find(name))
    site_.order((vdi->is_protected ? "unprotect " : "protect ") + name,
                client::VdiSet{name, {.is_protected = !vdi->is_protected}});
}

void VdiOperator::resize() {
  const Plan& plan = context_.plan;
  const cluster::Vdi* vdi = site_.state().find(any_vdi());
  if (!vdi) return;
  if (vdi->size < plan.vdi_size())
    return site_.order("grow " + vdi->name, client::VdiResize{vdi->name, plan.vdi_size()});
  const auto kept = static_cast<std::uint32_t>(region_cells + context_.below(cells - region_cells));
  site_.order("shrink " + vdi->name + " to cell " + std::to_string(kept),
              client::VdiShrink{vdi->name, plan.offset_of(kept)});
  // Then no snapshot shows the smaller size.
  if (context_.one_in(2))
    context_.after(context_.below(milliseconds(100)), [this, name = vdi->name] {
      site_.order("grow " + name, client::VdiResize{name, context_.plan.vdi_size()});
    });
}

// The new redundancy survives as many losses as the faults assume.
void VdiOperator::convert() {
  const Config& config = site_.world.config;
  const Redundancy code{2, static_cast<std::uint8_t>(config.copies - 1)};
  const std::string vdi = any_vdi();
  const bool coded = code.size() <= config.nodes && !context_.one_in(4);
  site_.order("convert " + vdi, coded ? client::VdiAlterCopy{vdi, 0, code.policy()} : client::VdiAlterCopy{vdi, 3});
}

void VdiOperator::flatten() {
  const std::string vdi = any_vdi();
  site_.order("flatten " + vdi, client::VdiFlatten{vdi, 1});
}

void VdiOperator::schedule(const std::string& name, const std::string& destination) {
  const auto below = [&](std::uint32_t bound) { return static_cast<std::uint32_t>(context_.below(bound)); };
  if (const auto at = site_.state().schedules.find(name); at != site_.state().schedules.end()) {
    if (context_.one_in(10)) return site_.order("run " + name, client::ScheduleRunNow{name});
    client::ScheduleSet set = client::describe_schedule(site_.state(), at->second).settings;
    set.update = true;
    set.paused = !set.paused;
    if (!set.paused || context_.one_in(16)) site_.order((set.paused ? "pause " : "resume ") + name, set);
    return;
  }
  const std::uint32_t periods = !context_.plan.dense ? 3 : destination.empty() ? 2 : 1;
  client::ScheduleSet set{.name = name, .every_s = 1 + below(periods), .destination = destination};
  set.offset_s = below(set.every_s);
  if (!destination.empty() && context_.one_in(2)) set.verify_every_s = 2 + below(20);
  set.keep = {1 + below(2), below(4) == 0 ? 2u : 0u};
  if (site_.state().groups.empty() || context_.one_in(destination.empty() ? 3 : 8))
    set.vdi = any_vdi();
  else
    set.group = context_.any_of(site_.state().groups).first;
  site_.order("schedule " + name + " of " + set.vdi + set.group + " every " + std::to_string(set.every_s) + " s", set);
}

// The mirror's snapshots and staging VDIs must go by themselves.
std::string VdiOperator::delete_everything() {
  const cluster::State& state = site_.state();
  for (const auto& [name, schedule] : state.schedules)
    site_.order("delete schedule " + name, client::ScheduleDelete{name});
  for (const auto& [id, item] : state.trash.items) site_.order("purge " + item.vdi_name(), client::TrashPurge{id});
  for (const auto& [identity, vdi] : identities_of(state)) {
    const std::string name = vdi->full_name();
    if (name.starts_with('.') || vdi->tag.starts_with('.')) continue;
    if (vdi->is_protected)
      site_.order("unprotect " + name, client::VdiSet{name, {.is_protected = false}});
    else
      site_.order("delete " + name, client::VdiDelete{name, false, 0});
  }
  if (!state.vdis.empty()) return "entry " + state.vdis.begin()->second.full_name() + " is left over";
  const bool clean = state.barriers.empty() && state.attributes.empty() && state.grants.empty();
  return clean ? "" : "barriers, attributes or ACLs are left over";
}

}  // namespace sd::sim::protection
