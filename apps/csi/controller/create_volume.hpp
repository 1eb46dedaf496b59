// CreateVolume takes several commands, and the driver may be killed between any two. So it builds a draft, whose name
// follows from the request, and renames it at the end. A retry continues the draft; a volume that has its final name
// is complete, and its token tells which request made it.
#pragma once
#include "apps/csi/controller/capacity.hpp"

namespace sd::csi {

v1::VolumeResponse create_volume(const ClusterAccess& cluster, SpaceCheck& space,
                                 const v1::CreateVolumeRequest& request);

}  // namespace sd::csi
