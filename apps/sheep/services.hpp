// Connects NBD, the S3 gateway, NFS, the metrics server, mirrors and scheduled backups to a node's event loop.
#pragma once
#include <expected>
#include <memory>
#include <optional>
#include <string>

#include "apps/daemon/daemon.hpp"
#include "apps/sheep/job_thread.hpp"
#include "apps/sheep/service_options.hpp"
#include "core/health/service_findings.hpp"
#include "runtime/services/gateway/object_server.hpp"
#include "runtime/services/monitor/node_server.hpp"
#include "runtime/services/nfs/server.hpp"

namespace sd::daemon {

// Owns the servers that run on their own threads. It must outlive the loop, and so must both arguments.
class Services {
 public:
  Services(const ServiceOptions& options, const Arguments& node) : options_(options), node_(node) {}

  // Makes `loop` start the enabled services. Its addresses and keys must be set. With --check, no socket is opened.
  // The error is a message for the user.
  std::expected<void, std::string> add_to(runtime::LoopOptions& loop);

 private:
  struct Addresses {
    Endpoint clients;
    std::optional<Endpoint> relay;  // see relay_address
  };
  // A server that is to run. The node keeps running without it: its VDIs do not depend on one.
  struct Startup {
    std::function<std::string()> start;  // returns the error, or nothing
    runtime::Log log;
    std::string error = {};
  };
  template <typename Server, typename Options>
  void add_server(runtime::LoopOptions& loop, const Options& options, std::unique_ptr<Server>& server);
  void start_servers();
  void watch(Node& node);

  std::expected<Endpoint, std::string> bind_address(const char* option, const std::string& host, std::uint16_t port,
                                                    const runtime::LoopOptions& loop) const;
  std::expected<Addresses, std::string> relayed_addresses(const char* option, const std::string& host,
                                                          std::uint16_t port, const runtime::LoopOptions& loop) const;
  std::string internal_socket(runtime::LoopOptions& loop) const;

  std::expected<void, std::string> add_nbd_port(runtime::LoopOptions& loop) const;
  std::expected<void, std::string> add_vhost(runtime::LoopOptions& loop) const;
  std::expected<void, std::string> add_nbd_socket(runtime::LoopOptions& loop) const;
  std::expected<void, std::string> add_http_tls(const Security& security, http::ObjectServerOptions& http) const;
  std::expected<void, std::string> add_http(runtime::LoopOptions& loop);
  std::expected<void, std::string> add_nfs(runtime::LoopOptions& loop);
  std::expected<void, std::string> add_metrics(runtime::LoopOptions& loop);
  void add_jobs(runtime::LoopOptions& loop);

  const ServiceOptions& options_;
  const Arguments& node_;
  std::vector<Startup> unstarted_;
  client::CatalogWatch catalogs_;
  std::unique_ptr<http::ObjectServer> http_;
  std::unique_ptr<nfs::Server> nfs_;
  monitor::NodeServer metrics_;
  std::optional<JobThread> mirrors_, backups_;
};

}  // namespace sd::daemon
