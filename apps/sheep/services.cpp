#include "apps/sheep/services.hpp"

#include <fmt/format.h>

#include <sys/prctl.h>
#include <filesystem>

#include <chrono>
#include <functional>
#include <utility>

#include "apps/sheep/listen_address.hpp"
#include "core/cluster/state.hpp"
#include "runtime/backup_job/backup_runner.hpp"
#include "runtime/mirror/agent_driver.hpp"
#include "runtime/net/address.hpp"

namespace sd::daemon {

namespace {

using runtime::Inspector, runtime::Log, runtime::LoopOptions;

// Runs `start` when the loop has started, after the functions that were added before.
void on_start(LoopOptions& loop, std::function<void(const Log&, const Inspector&)> start) {
  loop.started = [earlier = std::move(loop.started), next = std::move(start)](const Log& log, const Inspector& node) {
    if (earlier) earlier(log, node);
    next(log, node);
  };
}

// Where threads of this process reach the node's client port.
Endpoint own_client_port(const LoopOptions& loop) {
  return runtime::is_unspecified(loop.client) ? loop.node.address : loop.client;
}

// The address at which dog reaches an NBD server on `nbd`; empty if that is the node address.
std::string nbd_host(const Endpoint& nbd, const LoopOptions& loop) {
  if (nbd.address == loop.client.address || covers(nbd, loop.node.address)) return {};
  if (!runtime::is_unspecified(nbd)) return address_text(nbd);
  const auto own = runtime::first_own_address(nbd.port);  // NBD is on 0.0.0.0, and the node address is IPv6
  return own && own->is_v4() ? address_text(*own) : "127.0.0.1";
}

}  // namespace

template <typename Server, typename Options>
void Services::add_server(LoopOptions& loop, const Options& options, std::unique_ptr<Server>& server) {
  on_start(loop, [this, options, &server](const Log& log, const Inspector& node) {
    const auto start = [options, log, node, &server]() -> std::string {
      try {
        auto started = Server::start(options, log, node);
        if (!started) return std::move(started.error());
        server = std::move(*started);
        return {};
      } catch (const std::exception& error) {
        return fmt::format("cannot start a server: {}", error.what());
      }
    };
    unstarted_.push_back({start, log});
    start_servers();
  });
}

void Services::start_servers() {
  for (Startup& each : unstarted_) {
    const std::string before = std::exchange(each.error, each.start());
    if (!each.error.empty() && each.error != before) each.log.error(each.error);
  }
  std::erase_if(unstarted_, [](const Startup& each) { return each.error.empty(); });
}

void Services::watch(Node& node) {
  if (mirrors_) mirrors_->set_wanted(node.runs_jobs() && cluster::has_mirror_jobs(node.state()));
  if (backups_) backups_->set_wanted(node.runs_jobs() && cluster::has_backup_jobs(node.state()));
  start_servers();
  std::vector<std::string> failures;
  failures.reserve(unstarted_.size());
  for (const Startup& each : unstarted_) failures.push_back(each.error);
  const std::chrono::nanoseconds now = std::chrono::steady_clock::now().time_since_epoch();
  node.set_service_status(std::move(failures), catalogs_.observe(static_cast<Time>(now.count()), node.state()));
}

std::expected<void, std::string> Services::add_to(LoopOptions& loop) {
  if (auto ok = add_nbd_port(loop); !ok) return ok;
  if (auto ok = add_nbd_socket(loop); !ok) return ok;
  if (auto ok = add_vhost(loop); !ok) return ok;
  if (auto ok = add_metrics(loop); !ok) return ok;
  if (auto ok = add_http(loop); !ok) return ok;
  add_jobs(loop);
  return add_nfs(loop);
}

std::expected<Endpoint, std::string> Services::bind_address(const char* option, const std::string& host,
                                                            std::uint16_t port, const LoopOptions& loop) const {
  if (host.empty()) return Endpoint{loop.client.address, port};
  auto address = listen_address(host, port);
  if (!address) return std::unexpected(fmt::format("{}: {}", option, address.error()));
  if (node_.check_only) return address;
  if (const auto bindable = check_bindable(*address); !bindable)
    return std::unexpected(
        fmt::format("{}: cannot listen on {}: {}; use an address of this machine", option, host, bindable.error()));
  return address;
}

std::expected<Services::Addresses, std::string> Services::relayed_addresses(const char* option, const std::string& host,
                                                                            std::uint16_t port,
                                                                            const LoopOptions& loop) const {
  const auto clients = bind_address(option, host, port, loop);
  if (!clients) return std::unexpected(clients.error());
  const auto relay = relay_address(*clients, loop.client, loop.node.address);
  if (relay && !node_.check_only)
    if (const auto bindable = check_bindable(*relay); !bindable)
      return std::unexpected(
          fmt::format("{}: cannot listen on {} for requests that other nodes forward: {}; set --bind-addr to the local "
                      "address on which other nodes connect",
                      option, to_string(*relay), bindable.error()));
  return Addresses{*clients, relay};
}

// The S3 gateway and NFS use VDIs as any NBD client does. Without --nbd-socket they get a private socket.
std::string Services::internal_socket(LoopOptions& loop) const {
  if (loop.nbd_socket.empty()) loop.nbd_socket = node_.directory + "/nbd.sock";
  return loop.nbd_socket;
}

std::expected<void, std::string> Services::add_nbd_port(LoopOptions& loop) const {
  loop.node.nbd_patience = seconds(options_.nbd_timeout_s);
  if (!options_.nbd) return {};
  const auto address = bind_address("--nbd-bind", options_.nbd_bind, options_.nbd_port, loop);
  if (!address) return std::unexpected(address.error());
  loop.nbd = *address;
  loop.node.nbd_port = address->port;
  loop.node.nbd_host = nbd_host(*address, loop);
  if (!runtime::is_loopback(*address)) loop.node.security.exposed = true;
  return {};
}

std::expected<void, std::string> Services::add_nbd_socket(LoopOptions& loop) const {
  loop.nbd_socket = options_.nbd_socket;
  loop.nbd_socket_mode = nbd_socket_mode(options_);
  if (options_.nbd_socket_group.empty()) return {};
  const auto group = socket_group("--nbd-socket-group", options_.nbd_socket_group);
  if (!group) return std::unexpected(group.error());
  loop.nbd_socket_group = *group;
  return {};
}

std::expected<void, std::string> Services::add_vhost(LoopOptions& loop) const {
  loop.node.vhost_timeout = seconds(options_.vhost_timeout_s);
  std::error_code error;
  const std::string& given = options_.vhost_socket_dir;
  const auto directory = std::filesystem::absolute(given.empty() ? node_.directory + "/vhost" : given, error);
  if (error) return std::unexpected("--vhost-socket-dir: " + error.message());
  loop.vhost.directory = directory.has_filename() ? directory : directory.parent_path();
  if (options_.vhost_socket_group.empty()) return {};
  const auto group = socket_group("--vhost-socket-group", options_.vhost_socket_group);
  if (!group) return std::unexpected(group.error());
  loop.vhost.group = *group;
  return {};
}

std::expected<void, std::string> Services::add_http_tls(const Security& security,
                                                        http::ObjectServerOptions& http) const {
  const std::string& tls = options_.http_tls;
  const bool own = !options_.http_certificate.empty();
  http.plain_clients = tls.empty() ? security.takes_plain && (!own || node_.allow_plain) : tls != "require";
  if (tls == "off") return {};
  if (!own && node_.certificates.empty()) {
    if (tls.empty() && http.plain_clients) return {};
    return std::unexpected(
        "the S3 gateway needs a certificate for TLS: give --http-cert and --http-key, or --tls-certificates; "
        "--http-tls off serves plain HTTP instead, but not after `dog cluster secure on`");
  }
  http.certificate_file = own ? options_.http_certificate : node_.certificates + "/server-cert.pem";
  http.key_file = own ? options_.http_key : node_.certificates + "/server-key.pem";
  auto loaded = secure::Keys::load_open(http.certificate_file, http.key_file);
  if (!loaded) return std::unexpected(std::move(loaded.error()));
  http.certificate = std::move(*loaded);
  ::prctl(PR_SET_DUMPABLE, 0);  // the key must not be in a core dump
  return {};
}

std::expected<void, std::string> Services::add_http(LoopOptions& loop) {
  if (options_.http_port == 0) return {};
  const auto at = relayed_addresses("--http-bind", options_.http_bind, options_.http_port, loop);
  if (!at) return std::unexpected(at.error());
  http::ObjectServerOptions http;
  http.listen = at->clients;
  http.relay = at->relay;
  http.advertise = {loop.node.address.address, options_.http_port};
  http.client = own_client_port(loop);
  http.gateways = {internal_socket(loop)};
  http.s3.domain = options_.http_domain;
  http.s3.expiry.day_ms = std::int64_t{options_.http_lifecycle_day_s} * 1000;
  http.anonymous = options_.http_anonymous;
  if (http.anonymous && !loop.node.security.takes_plain)
    return std::unexpected("--http-anonymous cannot be used on a node that requires authentication; remove the option");
  http.access_log = options_.http_log;
  if (auto ok = add_http_tls(loop.node.security, http); !ok) return ok;
  metrics_.s3 = http.meter;
  add_server(loop, http, http_);
  return {};
}

std::expected<void, std::string> Services::add_nfs(LoopOptions& loop) {
  if (!options_.nfs) return {};
  const auto at = relayed_addresses("--nfs-bind", options_.nfs_bind, options_.nfs_port, loop);
  if (!at) return std::unexpected(at.error());
  nfs::ServerOptions nfs;
  nfs.listen = at->clients;
  nfs.mount = {at->clients.address, options_.nfs_mount_port};
  nfs.relay = at->relay;
  nfs.address = {loop.node.address.address, options_.nfs_port};
  nfs.client = own_client_port(loop);
  nfs.gateways = {internal_socket(loop)};
  metrics_.nfs = nfs.meter;
  add_server(loop, nfs, nfs_);
  return {};
}

// Binds the port now, so that a conflict stops the start.
std::expected<void, std::string> Services::add_metrics(LoopOptions& loop) {
  if (options_.metrics_port == 0) return {};
  const auto at = listen_address(options_.metrics_bind, options_.metrics_port);
  if (!at) return std::unexpected(at.error());
  if (node_.check_only) return {};
  if (auto listens = metrics_.listen(*at); !listens) return listens;
  on_start(loop, [this](const Log&, const Inspector& node) { metrics_.serve(node); });
  return {};
}

void Services::add_jobs(LoopOptions& loop) {
  on_start(loop, [this, port = own_client_port(loop)](const Log& log, const Inspector& node) {
    const mirror::DriverOptions agent{port, [node] { return node.trust().keys; }, options_.remote_keys, log};
    mirrors_.emplace("mirrors", log, std::bind_front(mirror::run_agent, agent));
    const backup::BackupRunnerOptions runner{
        .cluster = {.nodes = {{address_text(port), port.port}}, .check_release = false},
        .remote_keys = options_.remote_keys,
        .log = log};
    backups_.emplace("backups", log, std::bind_front(backup::run_backup_jobs, runner));
  });
  loop.watch = [this](Node& node) { watch(node); };
}

}  // namespace sd::daemon
