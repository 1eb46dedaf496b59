// Requests about slow and flapping nodes.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

class SidelineRequests {
 public:
  explicit SidelineRequests(Call& call) : call_(call) {}

  void on(SlowNodes&);
  void on(ClusterSideline& request);
  void on(NodeReadmit& request);

 private:
  void propose(cluster::CommandBody command, std::string what);

  Call& call_;
};

}  // namespace sd::client
