// Supervisors outlive the plugin's pod and its Secret, so they use a copy of the keys in the host's /run.
#pragma once
#include <filesystem>
#include <mutex>

#include "apps/csi/session.hpp"

namespace sd::csi {

class HostKeys {
 public:
  HostKeys(const ClusterAccess& cluster, const std::filesystem::path& directory);
  const secure::KeyPaths& paths() const { return copy_; }

  // Copies changed keys, but only if the cluster accepts them. A wrong Secret must not stop devices from failing over.
  void refresh();

 private:
  const ClusterAccess& cluster_;
  secure::KeyPaths copy_;
  std::mutex mutex_;
};

}  // namespace sd::csi
