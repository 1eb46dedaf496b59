#include "core/admin/named_disks.hpp"

namespace sd::client {

bool only_asks(const SdRequest& request) {
  if (request.visit([]<typename T>(const T&) { return requires { T::observes; }; })) return true;
  return request.is<GetVdiInfo, ReadVdis, VdiList, VdiTree, VdiAttributes, VdiHolders, VdiPins, ListAttachments>();
}

bool names_disks(const SdRequest& request) {
  if (request.visit([]<typename T>(const T&) { return requires { T::needs_current_state; }; })) return true;
  return request.is<NewVdi, DelVdi, LockVdi, ReleaseVdi, GetVdiInfo, ReadVdis, VdiList, VdiCreate, VdiDelete, VdiResize,
                    Snapshot, VdiSnapshot, VdiShrink, VdiClone, VdiRollback, VdiRename, VdiTree, VdiLock, VdiUnlock,
                    VdiGrant, VdiSetAttribute, VdiAttributes, VdiHolders, VdiTransferLock, VdiReadmitHolder, VdiPins,
                    VdiAlterCopy, VdiFlatten, VdiAttach, VdiDetach, ListAttachments>();
}

}  // namespace sd::client
