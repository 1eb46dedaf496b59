// Lets clients look up the server's ports: keeps it registered with rpcbind, or replies on rpcbind's port in its place.
//
// rpcbind cannot start while its port is taken. So the port is used only once another machine has become a client, and
// is left free for a minute after each sign of rpcbind. A client on this machine cannot lock without rpcbind anyway.
#pragma once
#include "runtime/services/driver/service_thread.hpp"
#include "runtime/services/nfs/record_stream.hpp"
#include "runtime/services/nfs/rpcbind.hpp"

namespace sd::nfs {

class Discovery {
 public:
  // It works from the start of the thread until its stop, and must outlive that.
  Discovery(services::ServiceThread& thread, const Endpoint& nfs, const Endpoint& mount);

  void on_client(const Endpoint& client);
  // Checks the registration now rather than in a second.
  void refresh(services::Fiber& fiber);

 private:
  void check(services::Fiber& fiber);
  void report(const RpcbindEntries::Outcome& outcome);
  void open_portmap();
  void serve_portmap(services::Connection& connection, const services::Yield& yield);

  services::ServiceThread& thread_;
  const Endpoint nfs_, mount_;
  RpcbindEntries entries_;  // only for jobs of the worker
  std::shared_ptr<services::Worker> worker_;
  std::optional<RpcbindEntries::Outcome> outcome_;  // of the last check
  bool local_clients_ = false, remote_clients_ = false;
  Time port_free_until_ = 0;
  std::optional<services::Listener> portmap_;
  std::string portmap_problem_;
};

}  // namespace sd::nfs
