// Which cluster a monitor follows, so that it does not switch to another one that appears at a seed's address.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "core/api/cluster_protocol.hpp"

namespace sd::monitor {

class KnownCluster {
 public:
  // `path`: the file in which it is kept; empty: none.
  explicit KnownCluster(std::string path);

  // Why the node that has sent this report is not followed; empty if it is.
  [[nodiscard]] std::string objection(const std::string& address, const client::ClusterReport& report) const;
  void follow(const client::ClusterReport& report);

 private:
  std::string path_;
  std::uint64_t uuid_ = 0;           // 0: none yet
  std::set<std::uint64_t> members_;  // a new format changes the id of their cluster
};

}  // namespace sd::monitor
