// A gRPC server for plain functions. Each call has its own thread, because mounts and cluster requests can block.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "apps/csi/protocol/refusal.hpp"

namespace sd::csi {

// By path, such as /csi.v1.Node/NodeGetInfo. Each maps a request's bytes to those of its reply, or throws.
using Methods = std::map<std::string, std::function<std::string(const std::string&)>>;

// Serves on a Unix socket until the process exits.
void start_server(const std::string& socket, Methods methods);

void log_line(const std::string& text);

}  // namespace sd::csi
