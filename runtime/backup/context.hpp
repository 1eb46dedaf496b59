// What the calling program provides: connections to the cluster, and ways to inform the user.
#pragma once
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <vector>
#include "runtime/backup/vdi_client.hpp"

namespace sd::backup {

// Takes the bytes done since the last call. The activity ends when the meter is destroyed.
using ProgressMeter = std::function<void(std::uint64_t bytes)>;

struct Attachment {
  std::string vdi;
  std::string user;  // for messages
};

struct Context {
  // A new client, which may be used concurrently with the others.
  std::function<std::unique_ptr<VdiClient>()> connect;
  // Likewise, of one particular node.
  std::function<std::unique_ptr<VdiClient>(const client::NodeEntry&)> connect_to;
  // The NBD clients of all nodes.
  std::function<std::vector<Attachment>()> attachments;
  std::function<ProgressMeter(const char* activity, std::uint64_t total_bytes)> progress;
  // Reports a cleanup that has failed, or a setting that is not restored.
  std::function<void(const std::string&)> warn;
  // Of a save's reads. The simulator defers them, so that they come in order.
  std::launch launch = std::launch::async;
};

}  // namespace sd::backup
