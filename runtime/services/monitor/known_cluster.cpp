#include "runtime/services/monitor/known_cluster.hpp"

#include <fstream>
#include <tuple>
#include <utility>

#include "core/base/ids.hpp"
#include "core/base/limits.hpp"
#include "runtime/secure/key_file.hpp"

namespace sd::monitor {

KnownCluster::KnownCluster(std::string path) : path_(std::move(path)) {
  std::ifstream file(path_);
  file >> std::hex >> uuid_;
  for (std::uint64_t id = 0; members_.size() < limits::max_members && file >> id;) members_.insert(id);
}

std::string KnownCluster::objection(const std::string& address, const client::ClusterReport& report) const {
  if (uuid_ == 0 || members_.contains(report.node) || (report.formatted && report.uuid == uuid_)) return {};
  return address + " is not a node of cluster " + id_text(uuid_) + "; to monitor another cluster, " +
         (path_.empty() ? "" : "delete " + path_ + " and ") + "restart the monitor";
}

void KnownCluster::follow(const client::ClusterReport& report) {
  if (!report.formatted || report.leader == 0) return;
  std::set<std::uint64_t> members;
  for (const client::NodeEntry& node : report.nodes) members.insert(node.id);
  if (uuid_ == report.uuid && members_ == members) return;
  uuid_ = report.uuid;
  members_ = std::move(members);
  std::string text = id_text(uuid_) + "\n";
  for (const std::uint64_t id : members_) text += id_text(id) + "\n";
  // A monitor with a full drive must go on.
  if (!path_.empty()) std::ignore = secure::write_file(path_, text, 0600, true);
}

}  // namespace sd::monitor
