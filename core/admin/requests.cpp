#include "core/admin/requests.hpp"

#include <type_traits>

#include "core/admin/handlers/attachment_requests.hpp"
#include "core/admin/handlers/cluster_requests.hpp"
#include "core/admin/handlers/data_requests.hpp"
#include "core/admin/handlers/disk_requests.hpp"
#include "core/admin/handlers/event_requests.hpp"
#include "core/admin/handlers/group_requests.hpp"
#include "core/admin/handlers/invitation_requests.hpp"
#include "core/admin/handlers/list_requests.hpp"
#include "core/admin/handlers/lock_requests.hpp"
#include "core/admin/handlers/loss_requests.hpp"
#include "core/admin/handlers/min_copies_requests.hpp"
#include "core/admin/handlers/mirror_requests.hpp"
#include "core/admin/handlers/node_requests.hpp"
#include "core/admin/handlers/object_requests.hpp"
#include "core/admin/handlers/pool_requests.hpp"
#include "core/admin/handlers/property_requests.hpp"
#include "core/admin/handlers/recovery_requests.hpp"
#include "core/admin/handlers/refused_requests.hpp"
#include "core/admin/handlers/safety_requests.hpp"
#include "core/admin/handlers/schedule_requests.hpp"
#include "core/admin/handlers/security_requests.hpp"
#include "core/admin/handlers/sideline_requests.hpp"
#include "core/admin/handlers/snapshot_requests.hpp"
#include "core/admin/handlers/trash_requests.hpp"

namespace sd::client {

namespace {

// A request that belongs to none of them, or to two, does not compile.
template <typename... Family>
struct Joined : Family... {
  explicit Joined(Call& call) : Family(call)... {}
  using Family::on...;
};
using Families =
    Joined<AttachmentRequests, ClusterRequests, DataRequests, DiskRequests, EventRequests, GroupRequests,
           InvitationRequests, ListRequests, LockRequests, LossRequests, MinCopiesRequests, MirrorRequests,
           NodeRequests, ObjectRequests, PoolRequests, PropertyRequests, RecoveryRequests, RefusedRequests,
           SafetyRequests, ScheduleRequests, SecurityRequests, SidelineRequests, SnapshotRequests, TrashRequests>;

}  // namespace

void perform(Call& call, Session::Request& request) {
  if (call.header.proto_ver > own_version)
    return call.fail(SdError::ver_mismatch, "this node supports protocol versions up to 16; upgrade it");
  if (request.malformed && call.header.tagged) request.request = Unsupported{0, wire::Problem::too_long};
  if (request.malformed && !call.header.tagged)
    return call.fail(SdError::invalid_parms,
                     "the request is malformed; if client and node are of different releases, upgrade the older one");
  Families families(call);
  request.request.visit([&]<typename T>(T& body) {
    if (T::number >= first_own_variant && !call.own() && !std::is_same_v<T, Unsupported>)
      call.fail(SdError::no_support, {});
    else
      families.on(body);
  });
}

}  // namespace sd::client
