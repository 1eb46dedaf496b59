#include "core/admin/handlers/group_requests.hpp"

#include "core/admin/handlers/lock_requests.hpp"
#include "core/admin/handlers/trash_requests.hpp"
#include "core/cluster/lineage.hpp"
#include "core/cluster/quota.hpp"

namespace sd::client {

namespace {

cluster::Group group_named(const std::string& name, const std::vector<std::string>& vdis) {
  cluster::Group group{name};
  for (const std::string& vdi : vdis) group.members.push_back({vdi});
  return group;
}

std::string quoted_vdis(const std::vector<std::string>& names) {
  std::string text = names.size() == 1 ? "VDI" : "VDIs";
  for (const std::string& name : names) text.append(" ").append(quoted(name));
  return text;
}

}  // namespace

std::optional<std::vector<cluster::DiskId>> GroupRequests::targets(const std::vector<std::string>& names,
                                                                   const std::string& suffix) {
  std::vector<cluster::DiskId> found;
  for (const std::string& name : names) {
    const cluster::Vdi* vdi = suffix.empty() ? call_.changeable(name) : call_.live(name + suffix);
    if (!vdi) return {};
    found.push_back(call_.target(*vdi));
  }
  return found;
}

void GroupRequests::on(GroupEdit& request) {
  using Action = cluster::EditGroup::Action;
  const auto action = static_cast<Action>(request.action);
  if (action > Action::erase) return call_.unsupported("this change of a group");
  if (action == Action::erase) request.vdis.clear();
  constexpr std::array verbs{"create group ", "add VDIs to group ", "remove VDIs from group ", "delete group "};
  call_.propose_checked(cluster::EditGroup{action, group_named(request.name, request.vdis)},
                        verbs[request.action] + quoted(request.name));
}

void GroupRequests::on(GroupList& request) {
  const cluster::State& state = call_.backend.state();
  call_.done_page(GroupPage{}, state.groups, request.first, [&](auto& entries, const cluster::Group& group) {
    entries.push_back({group.name});
    for (const cluster::Vdi* vdi : cluster::members_of(state, group)) entries.back().vdis.push_back(vdi->name);
    entries.back().in_trash = group.members.size() - entries.back().vdis.size();
  });
}

void GroupRequests::on(GroupSnapshot& request) {
  if (auto vdis = targets(request.vdis, {}))
    call_.propose_checked(cluster::SnapshotGroup{std::move(*vdis), request.tag},
                          "take a snapshot of " + quoted_vdis(request.vdis));
}

void GroupRequests::roll_back(const GroupRollback& request, Waiting::Answer answer) {
  const auto vdis = targets(request.vdis, {});
  if (!vdis) return;
  const auto snapshots = targets(request.vdis, "@" + request.tag);
  if (!snapshots) return;
  const cluster::State& state = call_.backend.state();
  cluster::RollbackGroup command{*snapshots, request.force};
  for (const cluster::DiskId& id : *vdis)
    command.keep_s = std::max(command.keep_s, trash_time_s(state, *cluster::find_target(state, id), request.keep_s));
  Waiting waiting;
  waiting.answer = answer;
  waiting.what = "roll " + quoted_vdis(request.vdis) + " back";
  if (vdis->size() != 1 || command.keep_s != 0) {
    if (!call_.refuses(objection(state, command))) call_.propose(std::move(command), std::move(waiting));
    return;
  }
  const cluster::Vdi& vdi = *cluster::find_target(state, vdis->front());
  const cluster::Vdi& snapshot = *find_target(state, snapshots->front());
  if (call_.refuses(rollback_objection(state, vdi, snapshot, false))) return;
  if (call_.refuses(growth_objection(state, vdi, snapshot.size))) return;
  propose_destructive(call_, vdi, request.force, cluster::RollbackVdi{vdis->front(), snapshots->front()},
                      std::move(waiting));
}

void GroupRequests::on(GroupClone& request) {
  if (auto snapshots = targets(request.vdis, "@" + request.tag))
    call_.propose_checked(
        cluster::CloneGroup{std::move(*snapshots), group_named(request.group, request.clones), request.pool},
        "clone " + quoted_vdis(request.vdis));
}

}  // namespace sd::client
