#include "apps/csi/controller/snapshots.hpp"

#include <set>

#include "apps/csi/controller/listing.hpp"
#include "apps/csi/controller/parameters.hpp"
#include "apps/csi/names.hpp"
#include "core/cluster/groups.hpp"

namespace sd::csi {

namespace {

using Ids = std::set<std::string>;

v1::SnapshotResponse describe_snapshot(const client::VdiEntry& entry) {
  v1::SnapshotResponse reply;
  v1::Snapshot& snapshot = *reply.mutable_snapshot();
  snapshot.set_snapshot_id(entry.name);
  snapshot.set_source_volume_id(volume_of(entry.name));
  snapshot.set_size_bytes(entry.size);
  snapshot.mutable_creation_time()->set_seconds(entry.status.details.created_s);
  snapshot.set_ready_to_use(entry.ready);
  if (tag_of(entry.name).starts_with(group_prefix)) snapshot.set_group_snapshot_id(tag_of(entry.name));
  return reply;
}

v1::GroupResponse describe_group(Session& session, const Ids& members) {
  v1::GroupResponse reply;
  v1::VolumeGroupSnapshot& group = *reply.mutable_group_snapshot();
  for (const std::string& id : members) *group.add_snapshots() = describe_snapshot(session.snapshot(id)).snapshot();
  group.set_group_snapshot_id(group.snapshots(0).group_snapshot_id());
  *group.mutable_creation_time() = group.snapshots(0).creation_time();
  group.set_ready_to_use(std::ranges::all_of(group.snapshots(), &v1::Snapshot::ready_to_use));
  return reply;
}

Ids tagged(Session& session, const std::string& tag) {
  Ids ids;
  for (const auto& each : runtime::join_pages(session.pages<client::VdiPage>(client::VdiList{0, "", false, tag})))
    if (is_snapshot_id(each.name)) ids.insert(each.name);
  return ids;
}

// Returns only when the snapshots are complete: the caller may then thaw an application that it has frozen.
Ids cut_once(Session& session, SpaceCheck& space, const std::vector<std::string>& volumes, const std::string& tag) {
  Ids wanted;
  for (const std::string& volume : volumes) {
    const auto [id, is_new] = wanted.insert(fmt::format("{}@{}", volume, tag));
    if (!is_new) refuse(Code::INVALID_ARGUMENT, "volume '{}' is named twice", volume);
    if (id->size() > max_id)
      refuse(Code::INVALID_ARGUMENT, "'{}' is too long for an ID; give the VDI a shorter name", *id);
  }
  if (const Ids found = tagged(session, tag); found.empty()) {
    // After a snapshot, overwriting needs space and deleting files frees none.
    for (const std::string& volume : volumes) space.expect_space(session, session.volume(volume).status.details.pool);
    session.call(client::GroupSnapshot{volumes, tag}, {client::SdError::vdi_exist});
  } else if (found != wanted) {
    refuse(Code::ALREADY_EXISTS, "the name is taken by '{}', with other volumes; choose another", *found.begin());
  }
  for (const std::string& id : wanted) session.await_cut(id);
  return wanted;
}

// An interrupted deletion leaves only some of the named members.
Ids members_of(Session& session, const v1::GroupRequest& request) {
  const std::string& tag = request.group_snapshot_id();
  require(tag, "group snapshot ID");
  Ids members = tag.starts_with(group_prefix) && is_volume_id(tag) ? tagged(session, tag) : Ids{};
  const Ids named(request.snapshot_ids().begin(), request.snapshot_ids().end());
  const auto is_foreign = [&](const std::string& id) { return !id.ends_with("@" + tag); };
  if (!members.empty() && !named.empty() &&
      (!std::ranges::includes(named, members) || std::ranges::any_of(named, is_foreign)))
    refuse(Code::INVALID_ARGUMENT, "the group has other snapshots: {}", fmt::join(members, ", "));
  return members;
}

void delete_snapshots(Session& session, const Ids& ids) {
  for (const bool dry_run : {true, false})  // none is deleted if one is protected
    for (const std::string& id : ids)
      session.call(client::VdiDelete{.name = id, .dry_run = dry_run},
                   {client::SdError::no_tag, client::SdError::no_vdi});
}

}  // namespace

v1::SnapshotResponse create_snapshot(const ClusterAccess& cluster, SpaceCheck& space,
                                     const v1::CreateSnapshotRequest& request) {
  require(request.name(), "name");
  require(request.source_volume_id(), "source volume ID");
  expect_no_parameters(request.parameters(), "VolumeSnapshotClass");
  Session session(cluster);
  const Ids made = cut_once(session, space, {request.source_volume_id()}, id_for(own_prefix, request.name()));
  return describe_snapshot(session.snapshot(*made.begin()));
}

v1::SnapshotResponse get_snapshot(const ClusterAccess& cluster, const v1::SnapshotRequest& request) {
  require(request.snapshot_id(), "snapshot ID");
  return describe_snapshot(Session(cluster).snapshot(request.snapshot_id()));
}

v1::SnapshotList list_snapshots(const ClusterAccess& cluster, const v1::ListRequest& request) {
  const std::string &id = request.snapshot_id(), &source = request.source_volume_id();
  if ((!id.empty() && !is_snapshot_id(id)) || (!source.empty() && !is_volume_id(source))) return {};
  const auto listed = [&](const client::VdiEntry& each) {
    return is_snapshot_id(each.name) && each.ready && (id.empty() || each.name == id) &&
           (source.empty() || volume_of(each.name) == source);
  };
  Session session(cluster);
  const client::VdiRange range{.snapshots = true, .prefix = id.empty() && !source.empty() ? source + "@" : id};
  return list_page<v1::SnapshotList>(session, request, range, listed, describe_snapshot);
}

void delete_snapshot(const ClusterAccess& cluster, const v1::SnapshotRequest& request) {
  const std::string& id = request.snapshot_id();
  require(id, "snapshot ID");
  if (!is_snapshot_id(id)) return;
  Session session(cluster);
  if (tag_of(id).starts_with(group_prefix) && session.find(id))
    refuse(Code::INVALID_ARGUMENT, "'{}' belongs to a group snapshot; delete that instead", id);
  delete_snapshots(session, {id});
}

v1::GroupResponse create_group(const ClusterAccess& cluster, SpaceCheck& space, const v1::CreateGroupRequest& request) {
  const std::vector volumes(request.source_volume_ids().begin(), request.source_volume_ids().end());
  require(request.name(), "name");
  require(!volumes.empty(), "source volume ID");
  expect_no_parameters(request.parameters(), "VolumeGroupSnapshotClass");
  if (volumes.size() > sd::cluster::max_group_members)
    refuse(Code::FAILED_PRECONDITION, "a group has at most {} volumes; select fewer", sd::cluster::max_group_members);
  Session session(cluster);
  return describe_group(session, cut_once(session, space, volumes, id_for(group_prefix, request.name())));
}

v1::GroupResponse get_group(const ClusterAccess& cluster, const v1::GroupRequest& request) {
  Session session(cluster);
  const Ids members = members_of(session, request);
  if (members.empty()) refuse(Code::NOT_FOUND, "there is no group snapshot '{}'", request.group_snapshot_id());
  if (std::ssize(members) < request.snapshot_ids_size())
    refuse(Code::INVALID_ARGUMENT, "the group has only these snapshots: {}", fmt::join(members, ", "));
  return describe_group(session, members);
}

void delete_group(const ClusterAccess& cluster, const v1::GroupRequest& request) {
  Session session(cluster);
  delete_snapshots(session, members_of(session, request));
}

}  // namespace sd::csi
