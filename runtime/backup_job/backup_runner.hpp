// The thread of a node that performs the backup jobs of schedules, one at a time, as a client of its own cluster.
#pragma once
#include <filesystem>
#include <functional>
#include <thread>

#include "runtime/client/cluster_client.hpp"
#include "runtime/os/log.hpp"

namespace sd::backup {

struct BackupRunnerOptions {
  runtime::ClusterClientOptions cluster{};  // of this node only
  std::filesystem::path remote_keys{};      // has the credentials files, which each job reads again
  runtime::Log log = runtime::Log::none();
  // Called on the runner's thread. While it is false, the runner does not connect to the node.
  std::function<bool()> has_jobs = [] { return true; };
};

// Destruction abandons the job in progress within a few seconds, provided that the node replies or has closed its
// connections. The next runner continues the job.
class BackupRunner {
 public:
  explicit BackupRunner(BackupRunnerOptions options);
  void request_stop() { thread_.request_stop(); }

 private:
  std::jthread thread_;
};

}  // namespace sd::backup
