// Performs the backup jobs of schedules, one at a time, as a client of the node's own cluster.
#pragma once
#include <filesystem>
#include <stop_token>

#include "runtime/client/cluster_client.hpp"
#include "runtime/os/log.hpp"

namespace sd::backup {

struct BackupRunnerOptions {
  runtime::ClusterClientOptions cluster{};  // of this node only
  std::filesystem::path remote_keys{};      // has the credentials files, which each job reads again
  runtime::Log log = runtime::Log::none();
};

// Never throws. Returns within a few seconds of `stop`, provided that the node replies or has closed its connections.
// The next runner continues the job in progress.
void run_backup_jobs(const BackupRunnerOptions& options, const std::stop_token& stop);

}  // namespace sd::backup
