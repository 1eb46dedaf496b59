// Requests about node labels, pools and I/O limits. Those that put a VDI into a pool are with their plain forms.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

// Replies with an error and returns null if there is no such pool.
const cluster::Pool* requested_pool(Call& call, const std::string& name);

// Proposes the plain command if no pool is named, or if the cluster's level has only the default pool.
template <typename Command>
void propose_in_pool(Call& call, const cluster::Pool* pool, Command command, Waiting waiting) {
  if (pool && call.backend.state().level >= pools_level)
    call.propose(cluster::InPool<Command>{pool->name, std::move(command)}, std::move(waiting));
  else
    call.propose(std::move(command), std::move(waiting));
}

class PoolRequests {
 public:
  explicit PoolRequests(Call& call) : call_(call) {}

  void on(NodeLabelList& request);
  void on(PoolList& request);
  void on(PoolSet& request);
  void on(PoolDelete& request);
  void on(VdiCharge& request);
  void on(VdiLimit& request);

 private:
  Call& call_;
};

}  // namespace sd::client
