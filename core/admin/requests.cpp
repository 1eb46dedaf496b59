#include "core/admin/requests.hpp"

#include <type_traits>

#include "core/admin/handlers/attachment_requests.hpp"
#include "core/admin/handlers/cluster_requests.hpp"
#include "core/admin/handlers/data_requests.hpp"
#include "core/admin/handlers/disk_requests.hpp"
#include "core/admin/handlers/group_requests.hpp"
#include "core/admin/handlers/lock_requests.hpp"
#include "core/admin/handlers/min_copies_requests.hpp"
#include "core/admin/handlers/mirror_requests.hpp"
#include "core/admin/handlers/node_requests.hpp"
#include "core/admin/handlers/object_requests.hpp"
#include "core/admin/handlers/owner_requests.hpp"
#include "core/admin/handlers/pool_requests.hpp"
#include "core/admin/handlers/recovery_requests.hpp"
#include "core/admin/handlers/refused_requests.hpp"
#include "core/admin/handlers/schedule_requests.hpp"
#include "core/admin/handlers/security_requests.hpp"
#include "core/admin/handlers/sideline_requests.hpp"
#include "core/admin/handlers/snapshot_requests.hpp"
#include "core/admin/handlers/trash_requests.hpp"

namespace sd::client {

namespace {

// A request that belongs to none of them, or to two, does not compile.
struct Families : AttachmentRequests,
                  ClusterRequests,
                  DataRequests,
                  DiskRequests,
                  GroupRequests,
                  LockRequests,
                  MinCopiesRequests,
                  MirrorRequests,
                  NodeRequests,
                  ObjectRequests,
                  OwnerRequests,
                  PoolRequests,
                  RecoveryRequests,
                  RefusedRequests,
                  ScheduleRequests,
                  SecurityRequests,
                  SidelineRequests,
                  SnapshotRequests,
                  TrashRequests {
  explicit Families(Call& call)
      : AttachmentRequests(call),
        ClusterRequests(call),
        DataRequests(call),
        DiskRequests(call),
        GroupRequests(call),
        LockRequests(call),
        MinCopiesRequests(call),
        MirrorRequests(call),
        NodeRequests(call),
        ObjectRequests(call),
        OwnerRequests(call),
        PoolRequests(call),
        RecoveryRequests(call),
        RefusedRequests(call),
        ScheduleRequests(call),
        SecurityRequests(call),
        SidelineRequests(call),
        SnapshotRequests(call),
        TrashRequests(call) {}
  using AttachmentRequests::on;
  using ClusterRequests::on;
  using DataRequests::on;
  using DiskRequests::on;
  using GroupRequests::on;
  using LockRequests::on;
  using MinCopiesRequests::on;
  using MirrorRequests::on;
  using NodeRequests::on;
  using ObjectRequests::on;
  using OwnerRequests::on;
  using PoolRequests::on;
  using RecoveryRequests::on;
  using RefusedRequests::on;
  using ScheduleRequests::on;
  using SecurityRequests::on;
  using SidelineRequests::on;
  using SnapshotRequests::on;
  using TrashRequests::on;
};

}  // namespace

void perform(Call& call, Session::Request& request) {
  if (call.header.proto_ver > own_version)
    return call.fail(SdError::ver_mismatch, "this node supports protocol versions up to 16; upgrade it");
  if (request.malformed)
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
