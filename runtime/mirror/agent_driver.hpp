// Runs the mirror agent (core/mirror/agent.hpp) on real connections.
#pragma once
#include <functional>
#include <memory>
#include <stop_token>
#include <string>

#include "core/base/ids.hpp"
#include "runtime/os/log.hpp"
#include "runtime/secure/keys.hpp"

namespace sd::mirror {

struct DriverOptions {
  Endpoint node;                                                   // this node's client port
  std::function<std::shared_ptr<const secure::Keys>()> node_keys;  // its current keys, or null
  std::string remote_keys;                                         // see secure::load_remote_keys
  runtime::Log log;
};

// Blocks until `stop`, and then returns without waiting for the network.
void run_agent(const DriverOptions& options, const std::stop_token& stop);

}  // namespace sd::mirror
