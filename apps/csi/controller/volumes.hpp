// The controller's calls about existing volumes.
#pragma once
#include "apps/csi/controller/capacity.hpp"

namespace sd::csi {

void delete_volume(const ClusterAccess& cluster, const v1::VolumeRequest& request);
v1::ExpandResponse expand_volume(const ClusterAccess& cluster, SpaceCheck& space, const v1::ExpandRequest& request);

// A node may use a volume for exactly as long as it is a registered holder, so detaching it also fences it.
void attach_volume(const ClusterAccess& cluster, const v1::AttachRequest& request);
void detach_volume(const ClusterAccess& cluster, const v1::DetachRequest& request);

v1::ValidateResponse validate_volume(const ClusterAccess& cluster, const v1::ValidateRequest& request);
v1::VolumeResponse get_volume(const ClusterAccess& cluster, const v1::VolumeRequest& request);
v1::HealthResponse get_volume_health(const ClusterAccess& cluster, const v1::VolumeRequest& request);
// The driver's own VDIs, and others while they are attached.
v1::VolumeList list_volumes(const ClusterAccess& cluster, const v1::ListRequest& request);

}  // namespace sd::csi
