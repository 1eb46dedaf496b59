// Requests about node labels and pools.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

// Replies with an error and returns null if there is no such pool.
const cluster::Pool* requested_pool(Call& call, const std::string& name);

// The command names no pool if the cluster's level has only the default one.
template <typename Command>
void propose_in_pool(Call& call, const cluster::Pool* pool, Command command, Waiting waiting) {
  if (pool && call.backend.state().level >= pools_level) command.pool = pool->name;
  call.propose(std::move(command), std::move(waiting));
}

class PoolRequests {
 public:
  explicit PoolRequests(Call& call) : call_(call) {}

  void on(NodeLabelList& request);
  void on(PoolList& request);
  void on(PoolSet& request);
  void on(PoolDelete& request);

 private:
  Call& call_;
};

}  // namespace sd::client
