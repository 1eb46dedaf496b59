#include "core/admin/permission.hpp"

namespace sd::client {

namespace {

template <typename T>
inline constexpr bool only_observes =
    among<T, GetVdiInfo, ReadVdis, GetNodeList, StatSheep, StatCluster, GetStoreList, GetClusterInfo, GetRecovery,
          GetCacheInfo, MdInfo, GetLogLevel, Stat, ClusterStatus, VdiList, NodeDetail, ClusterCheck, NodeRecovery,
          SecurityStatus, VdiGrants, DiskUsers, StoredObjects, VdiTrack, EntryTrack, DiskTraffic, DiskCacheHits,
          VdiTree, VdiAttributes, NodeDisks, UpgradeStatus, VdiHolders, DiskUserKeys, WeakVdis, NbdHost, GetMinCopies,
          SpaceUsage, DegradedVdis, VdiPins, SlowNodes, ListAttachments, NodeDrives>;

}  // namespace

Need need_of(const SdRequest& request) {
  return request.visit([]<typename T>(const T& body) {
    Need need;
    if constexpr (only_observes<T> || requires { T::observes; }) need.operation = access::Operation::observe;
    if constexpr (requires { T::from_peer; }) need.operation = access::Operation::mirror;
    if constexpr (requires { T::redeems; }) need.operation = access::Operation::redeem;
    if constexpr (among<T, VdiRead, VdiFlush, VdiMap, VdiSources, VdiList, VdiDetails, GetMinCopies>)
      need.use = access::Use::read;
    if constexpr (among<T, VdiWrite, VdiDiscard>) need.use = access::Use::write;
    if constexpr (among<T, VdiRead, VdiFlush, VdiMap, VdiSources, VdiList, VdiDetails, GetMinCopies, VdiWrite,
                        VdiDiscard>)
      need.disk = &body.name;
    if constexpr (std::is_same_v<T, VdiList>)
      if (body.with_status) need.disk = nullptr;  // the status tells about other nodes
    return need;
  });
}

std::string why_forbidden(const SdRequest& request, const access::Principal& who, const Backend& backend) {
  const bool plain = backend.takes_plain();
  const Need need = need_of(request);
  if (access::may(who.role, need.operation, plain)) return {};
  if (who.role == access::Role::mirror && request.is<Unsupported>())
    return {};  // so that a later release can fall back
  if (who.role == access::Role::mirror) return access::to_string(who) + " may not do that: its key only sends mirrors";
  if (need.operation == access::Operation::mirror)
    return access::to_string(who) + " may not do that: a mirror key is required";
  if (need.disk) {
    const cluster::State& state = backend.state();
    const cluster::Vdi* vdi = state.find(std::string_view(*need.disk));
    if (vdi && access::use_of(who, state.list_of(*vdi), plain) >= need.use) return {};
    return access::to_string(who) +
           " may not use that VDI in this way; an admin can grant access with `dog vdi acl NAME allow CLIENT`";
  }
  return access::to_string(who) + " may not do that: an admin key is required";
}

}  // namespace sd::client
