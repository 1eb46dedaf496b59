// Requests that make disks of others: snapshots, clones, what was before.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

class SnapshotRequests {
 public:
  explicit SnapshotRequests(Call& call) : call_(call) {}

  void on(Snapshot& request);
  void on(VdiSnapshot& request);
  void on(VdiClone& request);
  void on(VdiRollback& request);
  void on(VdiRename& request);
  void on(VdiShrink& request);
  void on(VdiFlatten& request);

 private:
  void take(const std::string& name, const std::string& tag, Waiting::Answer answer);
  bool name_is_free(const std::string& name);
  bool is_changing(const cluster::Vdi& vdi);

  Call& call_;
};

}  // namespace sd::client
