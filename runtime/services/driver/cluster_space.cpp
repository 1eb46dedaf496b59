#include "runtime/services/driver/node_cluster.hpp"

namespace sd::services {

Cluster::Result<std::vector<Cluster::Space>> NodeCluster::space(Fiber& fiber, const std::vector<std::string>& vdis) {
  const auto reply = ask<client::ResponseResult>(
      fiber, [](runtime::ClusterClient& node) { return node.call(client::StatSheep{}, {}, reconnect); });
  if (!reply) return std::unexpected(reply.error());
  const auto* info = std::get_if<client::NodeInfo>(&*reply);
  return std::vector(vdis.size(), info ? Space{info->store_size, info->store_free} : Space());
}

}  // namespace sd::services
