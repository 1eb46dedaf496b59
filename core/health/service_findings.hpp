// Findings about the S3 gateway and the NFS server, derived from their internal VDIs.
#pragma once
#include <map>
#include <string>
#include <vector>

#include "core/api/finding.hpp"
#include "core/base/time.hpp"
#include "core/cluster/state.hpp"

namespace sd::client {

// SERVICE_OFFLINE and WEAK_SERVICE.
void add_service_findings(const cluster::State& state, std::vector<Finding>& findings);

// Finds catalogs that no node keeps. A handover leaves a short gap, and a catalog that does not open is locked and
// released in turn, so one look at the lock is not enough.
class CatalogWatch {
 public:
  static constexpr Time steady_after = seconds(5), report_after = seconds(15);
  // To be called about once a second. Returns CATALOG_UNHELD findings.
  std::vector<Finding> observe(Time now, const cluster::State& state);

 private:
  struct Seen {
    std::uint64_t lock = 0;  // DiskLock::since; 0: not held
    Time lock_since = 0, steady_at = 0;
  };
  std::map<std::string, Seen> catalogs_;
};

}  // namespace sd::client
