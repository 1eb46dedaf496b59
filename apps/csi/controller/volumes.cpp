#include "apps/csi/controller/volumes.hpp"

#include "apps/csi/controller/listing.hpp"
#include "apps/csi/names.hpp"

namespace sd::csi {

namespace {

std::optional<Problem> problem_of(const client::VdiEntry& vdi) {
  if (!vdi.status.degraded) return std::nullopt;
  const client::DegradedVdi& state = *vdi.status.degraded;
  const Redundancy wanted = redundancy_of(state.copies, state.policy);
  return Problem{
      state.available < wanted.data ? v1::VolumeHealth::INACCESSIBLE : v1::VolumeHealth::DEGRADED, "ReplicasMissing",
      fmt::format("some data has {} of {} replicas; run `dog cluster check`", state.available, wanted.size())};
}

v1::VolumeResponse describe_volume(const client::VdiEntry& vdi, const std::vector<client::RegistrationEntry>& holders) {
  v1::VolumeResponse reply;
  reply.mutable_volume()->set_volume_id(vdi.name);
  reply.mutable_volume()->set_capacity_bytes(vdi.size);
  *reply.mutable_status()->mutable_volume_condition() = condition_of(problem_of(vdi));
  for (const auto& each : holders)
    if (is_node_id(each.holder)) reply.mutable_status()->add_published_node_ids(each.holder);
  return reply;
}

}  // namespace

void delete_volume(const ClusterAccess& cluster, const v1::VolumeRequest& request) {
  require(request.volume_id(), "volume ID");
  if (is_volume_id(request.volume_id()))
    Session(cluster).call(client::VdiDelete{.name = request.volume_id(), .leave_snapshots = true},
                          {client::SdError::no_vdi});
}

v1::ExpandResponse expand_volume(const ClusterAccess& cluster, SpaceCheck& space, const v1::ExpandRequest& request) {
  require(request.volume_id(), "volume ID");
  require(request.has_capacity_range(), "capacity range");
  if (request.has_volume_capability()) access_of(request.volume_capability());
  Session session(cluster);
  const client::VdiEntry vdi = session.volume(request.volume_id());
  const std::uint64_t size = size_in(request.capacity_range(), vdi.size);
  if (size > vdi.size) {
    space.expect_space(session, vdi.status.details.pool);  // growing the file system would wait
    session.call(client::VdiResize{vdi.name, size});
  }
  v1::ExpandResponse reply;
  reply.set_capacity_bytes(size);
  reply.set_node_expansion_required(true);  // for a raw device, that call waits for the new size
  return reply;
}

void attach_volume(const ClusterAccess& cluster, const v1::AttachRequest& request) {
  require(request.volume_id(), "volume ID");
  require(request.node_id(), "node ID");
  const Access access = access_of(request.volume_capability());
  if (!is_node_id(request.node_id()))
    refuse(Code::NOT_FOUND, "no node plugin has the ID '{}'; see `kubectl get csinode -o yaml`", request.node_id());
  Session session(cluster);
  session.call(
      client::VdiRegisterHolder{session.volume(request.volume_id()).name, request.node_id(), access.lock_group()});
}

void detach_volume(const ClusterAccess& cluster, const v1::DetachRequest& request) {
  const std::string &volume = request.volume_id(), &node = request.node_id();
  require(volume, "volume ID");
  if (!is_volume_id(volume)) return;
  Session session(cluster);
  const auto unregister = [&](const std::string& holder) {
    if (is_node_id(holder)) session.call(client::VdiUnregisterHolder{volume, holder}, {client::SdError::no_vdi});
  };
  if (!node.empty()) return unregister(node);
  unregister(std::string(node_prefix) + "any");  // cancels the registrations in flight
  if (session.find(volume))
    for (const auto& each : session.registrations(volume)) unregister(each.holder);
}

v1::ValidateResponse validate_volume(const ClusterAccess& cluster, const v1::ValidateRequest& request) {
  require(request.volume_id(), "volume ID");
  require(!request.volume_capabilities().empty(), "volume capability");
  Session(cluster).volume(request.volume_id());
  v1::ValidateResponse reply;
  for (const auto& each : request.volume_capabilities())
    require(each.access_mode().mode() != v1::VolumeCapability::UNKNOWN, "access mode");
  if (const auto why = unsupported_among(request.volume_capabilities())) {
    reply.set_message(*why);
  } else {
    *reply.mutable_confirmed()->mutable_volume_capabilities() = request.volume_capabilities();
    reply.DiscardUnknownFields();  // it confirms only what it has checked
  }
  return reply;
}

v1::VolumeResponse get_volume(const ClusterAccess& cluster, const v1::VolumeRequest& request) {
  require(request.volume_id(), "volume ID");
  Session session(cluster);
  const client::VdiEntry vdi = session.volume(request.volume_id());
  return describe_volume(vdi, session.registrations(vdi.name));
}

v1::HealthResponse get_volume_health(const ClusterAccess& cluster, const v1::VolumeRequest& request) {
  require(request.volume_id(), "volume ID");
  return health_of(request.volume_id(), problem_of(Session(cluster).volume(request.volume_id())));
}

v1::VolumeList list_volumes(const ClusterAccess& cluster, const v1::ListRequest& request) {
  Session session(cluster);
  const auto listed = [](const client::VdiEntry& vdi) {
    return std::ranges::any_of(vdi.status.registered, is_node_id, &client::RegistrationEntry::holder) ||
           (vdi.name.starts_with(own_prefix) && !vdi.name.contains(draft_mark));
  };
  return list_page<v1::VolumeList>(session, request, {}, listed,
                                   [](const auto& vdi) { return describe_volume(vdi, vdi.status.registered); });
}

}  // namespace sd::csi
