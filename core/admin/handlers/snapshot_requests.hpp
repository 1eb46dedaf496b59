// Requests that make disks of others: snapshots, clones, what was before.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

class SnapshotRequests {
 public:
  explicit SnapshotRequests(Call& call) : call_(call) {}

  void on(Snapshot& request);
  void on(VdiSnapshot& request);
  void on(VdiClone& request) { clone(request, nullptr); }
  void on(VdiCloneToPool& request);
  void on(VdiRollback& request) { roll_back(request, false); }
  void on(VdiForceRollback& request) { roll_back({request.name, request.tag}, true); }
  void on(VdiRename& request);
  void on(VdiShrink& request) { shrink(request, false); }
  void on(VdiForceShrink& request) { shrink({request.name, request.size}, true); }
  void on(VdiFlatten& request);
  void on(VdiTree& request);
  void on(WeakVdis& request);

 private:
  void take(const std::string& name, const std::string& tag, Waiting::Answer answer);
  void clone(const VdiClone& request, const cluster::Pool* pool);
  void roll_back(const VdiRollback& request, bool force);
  void shrink(const VdiShrink& request, bool force);
  bool name_is_free(const std::string& name);
  bool is_changing(const cluster::Vdi& vdi);

  Call& call_;
};

}  // namespace sd::client
