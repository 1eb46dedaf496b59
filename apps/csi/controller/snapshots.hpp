// The calls about snapshots and group snapshots. The name of either becomes a tag, which no other VDI may have.
#pragma once
#include "apps/csi/controller/capacity.hpp"

namespace sd::csi {

v1::SnapshotResponse create_snapshot(const ClusterAccess& cluster, SpaceCheck& space,
                                     const v1::CreateSnapshotRequest& request);
v1::SnapshotResponse get_snapshot(const ClusterAccess& cluster, const v1::SnapshotRequest& request);
v1::SnapshotList list_snapshots(const ClusterAccess& cluster, const v1::ListRequest& request);
void delete_snapshot(const ClusterAccess& cluster, const v1::SnapshotRequest& request);

v1::GroupResponse create_group(const ClusterAccess& cluster, SpaceCheck& space, const v1::CreateGroupRequest& request);
v1::GroupResponse get_group(const ClusterAccess& cluster, const v1::GroupRequest& request);
void delete_group(const ClusterAccess& cluster, const v1::GroupRequest& request);

}  // namespace sd::csi
