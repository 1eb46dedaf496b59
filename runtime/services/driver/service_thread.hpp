// The thread of one service in `sheep`: its Asio loop, the real Environment, its Host, its Relay and its ports.
#pragma once
#include <thread>

#include "runtime/node/inspector.hpp"
#include "runtime/os/log.hpp"
#include "runtime/services/driver/admin_channel.hpp"
#include "runtime/services/driver/node_cluster.hpp"
#include "runtime/services/http/server.hpp"

namespace sd::services {

struct ServiceAddresses {
  Endpoint advertised{};                // where other nodes and `dog` reach the service
  Endpoint client{};                    // this node's client port
  std::vector<std::string> gateways{};  // serve NBD, as runtime::parse_gateway has them; this node first
};

// As an http::Application it serves the admin channel, and nothing else.
class ServiceThread : public Environment, public http::Application {
 public:
  ServiceThread(ServiceKind kind, ServiceAddresses addresses, runtime::Log log, runtime::Inspector node);

  // Once, before start(). The listener gets this object's tls_policy() and on_refused().
  Listener& make_listener(ListenerOptions options);
  void start();
  // Closes all connections and waits until the loop has no work left. Call it before this object, or anything else
  // that fibers use, is destroyed.
  void stop();

  boost::asio::io_context& io() { return io_; }
  Host& host() { return host_; }
  const runtime::Inspector& node() const { return node_; }

  TlsPolicy tls_policy() override;
  void on_refused(const std::string& peer, std::string_view why) override;
  bool holds(std::string_view secret) final { return host_.holds(secret); }
  Relay* relay() final { return &relay_; }
  void handle(http::Exchange& exchange) override;

  Time now() const final;
  Tenure tenure() const final { return node_.tenure(); }
  Time wall_time() const final;
  std::uint64_t random() final;
  void info(const std::string& line) final { log_.info(line); }
  void warning(const std::string& line) final { log_.warning(line); }
  BufferPool& pool() final { return pool_; }
  void spawn(std::move_only_function<void(Fiber&)> body) final;
  void after(Time delay, std::move_only_function<void()> job) final;
  bool stopping() const final { return stopping_; }
  std::shared_ptr<Worker> make_worker() final;
  Cluster& cluster() final { return cluster_; }
  Cluster::Result<std::unique_ptr<Vdi>> attach(Fiber& fiber, const std::string& name, Access access) final;
  std::expected<std::unique_ptr<catalog::BlockDevice>, Status> attach_device(
      const std::string& name, const std::function<bool()>& cancelled) final;
  std::expected<Json, CallError> call(Fiber& fiber, const Holder& holder, const Json& request, Time timeout) final;

 private:
  const ServiceAddresses addresses_;
  const runtime::Log log_;
  const runtime::Inspector node_;
  BufferPool pool_{64u << 20};  // outlives the loop, whose handlers hold slices
  boost::asio::io_context io_{1};
  std::list<boost::asio::steady_timer> timers_;
  std::map<const void*, std::function<void()>> attaching_;  // cancels each attachment in progress
  std::atomic<bool> stopping_ = false;
  NodeCluster cluster_;
  Relay relay_;
  AdminClient admin_;
  Host host_;
  std::optional<Listener> listener_;
  std::thread thread_;
};

}  // namespace sd::services
