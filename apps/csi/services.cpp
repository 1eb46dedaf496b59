#include "apps/csi/services.hpp"

#include <set>

#include "apps/csi/controller/create_volume.hpp"
#include "apps/csi/controller/snapshots.hpp"
#include "apps/csi/controller/volumes.hpp"
#include "core/base/program_version.hpp"

namespace sd::csi {

namespace {

// A call that has timed out goes on, and its retry must not run beside it.
class InFlight {
 public:
  // The subject stays busy while the result lives.
  std::shared_ptr<void> claim(const std::string& subject) {
    if (subject.empty()) return {};
    const std::lock_guard lock(mutex_);
    if (!subjects_.insert(subject).second) refuse(Code::ABORTED, "another call for '{}' is in flight; retry", subject);
    return {nullptr, [this, subject](void*) {
              const std::lock_guard release(mutex_);
              subjects_.erase(subject);
            }};
  }

 private:
  std::mutex mutex_;
  std::set<std::string> subjects_;
};

Methods::mapped_type constant(const google::protobuf::Message& reply) {
  return [bytes = reply.SerializeAsString()](const std::string&) { return bytes; };
}

template <typename Context>
struct Routes {
  Methods& methods;
  std::string service;
  Context& context;
  std::shared_ptr<InFlight> in_flight = std::make_shared<InFlight>();

  // Calls that change something name their `subject`.
  template <typename Request>
  void add(const std::string& name, auto handler, const std::string& (Request::*subject)() const = nullptr) {
    method(name) = [=, &with = context, busy = in_flight](const std::string& bytes) {
      Request request;
      if (!request.ParseFromString(bytes)) refuse(Code::INVALID_ARGUMENT, "the request is malformed");
      const auto claim = busy->claim(subject ? (request.*subject)() : "");
      std::string reply;
      if constexpr (std::is_void_v<decltype(std::invoke(handler, with, request))>)
        std::invoke(handler, with, request);
      else
        reply = std::invoke(handler, with, request).SerializeAsString();
      if (subject) log_line(name + " " + (request.*subject)() + ": done");
      return reply;
    };
  }
  Methods::mapped_type& method(const std::string& name) { return methods["/csi.v1." + service + "/" + name]; }
};

// The protocol file lists only what the driver can do, after UNKNOWN.
v1::Capabilities all_of(const google::protobuf::EnumDescriptor* kinds) {
  v1::Capabilities reply;
  for (int i = 1; i < kinds->value_count(); ++i)
    reply.add_capabilities()->mutable_rpc()->set_type(kinds->value(i)->number());
  return reply;
}

void add_identity(Methods& methods, bool has_node) {
  v1::PluginInfo info;
  info.set_name("sheepdog.csi");
  info.set_vendor_version(program_version());
  v1::Capabilities capabilities = all_of(v1::PluginCan::Type_descriptor());
  capabilities.add_capabilities()->mutable_volume_expansion()->set_type(v1::PluginCan::ONLINE);
  methods["/csi.v1.Identity/GetPluginInfo"] = constant(info);
  methods["/csi.v1.Identity/GetPluginCapabilities"] = constant(capabilities);
  // It ignores the cluster, because restarting the plugin would not bring that back.
  methods["/csi.v1.Identity/Probe"] = [has_node](const std::string&) {
    if (has_node) expect_nbd_module();
    return std::string();
  };
}

void add_controller(Methods& methods, const ClusterAccess& cluster) {
  Routes<const ClusterAccess> routes{methods, "Controller", cluster};
  const auto needing_space = [space = std::make_shared<SpaceCheck>()](auto handler) {
    return [=](const ClusterAccess& access, const auto& request) { return handler(access, *space, request); };
  };
  routes.method("ControllerGetCapabilities") = constant(all_of(v1::ControllerCan::Type_descriptor()));
  routes.add("CreateVolume", needing_space(create_volume), &v1::CreateVolumeRequest::name);
  routes.add("DeleteVolume", delete_volume, &v1::VolumeRequest::volume_id);
  routes.add("ControllerPublishVolume", attach_volume, &v1::AttachRequest::volume_id);
  routes.add("ControllerUnpublishVolume", detach_volume, &v1::DetachRequest::volume_id);
  routes.add("ControllerExpandVolume", needing_space(expand_volume), &v1::ExpandRequest::volume_id);
  routes.add("CreateSnapshot", needing_space(create_snapshot), &v1::CreateSnapshotRequest::name);
  routes.add("DeleteSnapshot", delete_snapshot, &v1::SnapshotRequest::snapshot_id);
  routes.add<v1::ValidateRequest>("ValidateVolumeCapabilities", validate_volume);
  routes.add<v1::VolumeRequest>("ControllerGetVolume", get_volume);
  routes.add<v1::VolumeRequest>("ControllerGetVolumeHealth", get_volume_health);
  routes.add<v1::CapacityRequest>("GetCapacity", get_capacity);
  routes.add<v1::SnapshotRequest>("GetSnapshot", get_snapshot);
  routes.add<v1::ListRequest>("ListVolumes", list_volumes);
  routes.add<v1::ListRequest>("ListSnapshots", list_snapshots);

  routes.service = "GroupController";
  routes.method("GroupControllerGetCapabilities") = constant(all_of(v1::GroupControllerCan::Type_descriptor()));
  routes.add("CreateVolumeGroupSnapshot", needing_space(create_group), &v1::CreateGroupRequest::name);
  routes.add("DeleteVolumeGroupSnapshot", delete_group, &v1::GroupRequest::group_snapshot_id);
  routes.add<v1::GroupRequest>("GetVolumeGroupSnapshot", get_group);
}

void add_node(Methods& methods, NodePlugin& node) {
  Routes<NodePlugin> routes{methods, "Node", node};
  v1::NodeInfo info;
  info.set_node_id(node.id());
  routes.method("NodeGetInfo") = constant(info);
  routes.method("NodeGetCapabilities") = constant(all_of(v1::NodeCan::Type_descriptor()));
  routes.add("NodeStageVolume", &NodePlugin::stage, &v1::StageRequest::volume_id);
  routes.add("NodeUnstageVolume", &NodePlugin::unstage, &v1::PathRequest::volume_id);
  routes.add("NodePublishVolume", &NodePlugin::publish, &v1::PublishRequest::volume_id);
  routes.add("NodeUnpublishVolume", &NodePlugin::unpublish, &v1::PathRequest::volume_id);
  routes.add("NodeExpandVolume", &NodePlugin::expand, &v1::NodeExpandRequest::volume_id);
  routes.add<v1::PathRequest>("NodeGetVolumeStats", &NodePlugin::stats);
  routes.add<v1::PathRequest>("NodeGetVolumeHealth", &NodePlugin::health);
}

}  // namespace

Methods methods_of(const ClusterAccess* controller, NodePlugin* node) {
  Methods methods;
  add_identity(methods, node != nullptr);
  if (controller) add_controller(methods, *controller);
  if (node) add_node(methods, *node);
  return methods;
}

}  // namespace sd::csi
