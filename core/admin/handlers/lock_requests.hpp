// Requests about VDI locks and their holders (docs/locks.md).
#pragma once
#include "core/admin/call.hpp"
#include "core/cluster/lineage.hpp"

namespace sd::client {

class LockRequests {
 public:
  explicit LockRequests(Call& call) : call_(call) {}

  void on(VdiLock& request);
  void on(VdiUnlock& request);
  void on(VdiTransferLock& request);
  void on(VdiReadmitHolder& request);
  void on(VdiRegisterHolder& request);
  void on(VdiUnregisterHolder& request);
  void on(VdiHolders& request);

 private:
  // These reply with an error and return false.
  bool has_holders_level();
  bool is_valid_holder(const std::string& name);
  bool can_fence(const cluster::Vdi& vdi);

  Call& call_;
};

// Proposes a command that destroys data of `vdi`. Unless forced, it is refused while the VDI is locked: here, and from
// holders_level on also when it is applied.
template <typename Destructive>
void propose_destructive(Call& call, const cluster::Vdi& vdi, bool force, Destructive command, Waiting waiting) {
  if (!force && call.refuses(cluster::lock_objection(vdi))) return;
  command.unless_locked = !force && call.backend.state().level >= holders_level;
  call.propose(std::move(command), std::move(waiting));
}

}  // namespace sd::client
