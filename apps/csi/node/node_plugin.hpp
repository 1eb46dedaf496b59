// The node service. Its whole state is the registry of mappings and the mount table, both of which are the host's.
#pragma once
#include "apps/csi/node/host_keys.hpp"
#include "apps/csi/node/mapper.hpp"
#include "apps/csi/node/mounts.hpp"
#include "apps/csi/protocol/fields.hpp"

namespace sd::csi {

void expect_nbd_module();

class NodePlugin {
 public:
  // Call it before any thread starts.
  NodePlugin(const ClusterAccess& cluster, const std::string& node_name);
  const std::string& id() const { return id_; }
  // Restarts lost supervisors, and then follows changes of the keys. Returns only if the mapper dies.
  void maintain();

  void stage(const v1::StageRequest& request);
  void unstage(const v1::PathRequest& request);
  v1::ExpandResponse expand(const v1::NodeExpandRequest& request);
  // In publishing.cpp:
  void publish(const v1::PublishRequest& request);
  void unpublish(const v1::PathRequest& request);
  v1::StatsResponse stats(const v1::PathRequest& request);
  v1::HealthResponse health(const v1::PathRequest& request);

 private:
  std::optional<map::Mapping> mapping_of(const std::string& volume) const;
  bool shows_another(const std::string& volume, const std::string& path) const;  // another volume is mounted there
  std::pair<map::Mapping, Mount> mounted(const std::string& volume, const std::string& path) const;  // it must be
  map::Mapping wanted_mapping(Session& session, const std::string& volume, const Access& access);
  void release(const map::Mapping& mapping, const std::string& staging_path);

  const ClusterAccess& cluster_;
  const std::string id_;
  HostKeys keys_;
  Mapper mapper_;
};

}  // namespace sd::csi
