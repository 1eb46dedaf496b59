#include "runtime/services/nfs/discovery.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "core/services/nfs/portmap.hpp"
#include "runtime/net/address.hpp"

namespace sd::nfs {

Discovery::Discovery(services::ServiceThread& thread, const Endpoint& nfs, const Endpoint& mount)
    : thread_(thread), nfs_(nfs), mount_(mount), entries_(nfs, mount), worker_(thread.make_worker()) {
  thread_.spawn([this](services::Fiber& fiber) {
    do check(fiber);
    while (thread_.sleep(fiber, seconds(1)));
    portmap_.reset();
    worker_->post([this] { entries_.remove(); });
  });
}

void Discovery::on_client(const Endpoint& client) {
  const auto is_client = [&](const runtime::OwnAddress& own) { return own.endpoint.address == client.address; };
  const bool local = runtime::is_loopback(client) || client.address == nfs_.address ||
                     std::ranges::any_of(runtime::own_addresses(), is_client);
  (local ? local_clients_ : remote_clients_) = true;
}

void Discovery::refresh(services::Fiber& fiber) {
  // An rpcbind that does not reply must not delay every mount.
  if (outcome_ && outcome_->has_value() && !thread_.stopping()) check(fiber);
}

void Discovery::check(services::Fiber& fiber) {
  const auto outcome = worker_->run(fiber, [this, local = local_clients_] { return entries_.ensure(local); });
  if (outcome != Registration::no_rpcbind) port_free_until_ = thread_.now() + seconds(60);
  if (thread_.now() < port_free_until_ || thread_.stopping())
    portmap_.reset();
  else if (remote_clients_ && !portmap_)
    open_portmap();
  if (!outcome_ || *outcome_ != outcome) report(outcome);
  outcome_.emplace(outcome);
}

void Discovery::report(const RpcbindEntries::Outcome& outcome) {
  const std::string advice = fmt::format("Clients must mount with port={},mountport={}", nfs_.port, mount_.port);
  if (!outcome)
    thread_.warning(fmt::format("NFS: cannot register with rpcbind: {}. {}", outcome.error(), advice));
  else if (*outcome == Registration::no_rpcbind)
    thread_.info("NFS: rpcbind is not running. " + advice);
  else if (*outcome == Registration::without_locks)
    thread_.warning("NFS: rpcbind lists another lock manager, so lock requests may hang; mount with nolock");
  else if (*outcome == Registration::registered)
    thread_.info("NFS: registered with rpcbind");
}

void Discovery::open_portmap() {
  services::ListenerOptions options{
      .protocol = "port lookups", .max_connections = 64, .serve = std::bind_front(&Discovery::serve_portmap, this)};
  const auto listens = portmap_.emplace(thread_.io(), std::move(options)).listen({nfs_.address, portmap_port});
  if (listens) return thread_.info("NFS: replying to port lookups in place of rpcbind");
  portmap_.reset();
  if (std::exchange(portmap_problem_, listens.error()) != listens.error())
    thread_.warning(
        fmt::format("NFS: {}. Start rpcbind, or lock requests hang on mounts without nolock", portmap_problem_));
}

void Discovery::serve_portmap(services::Connection& connection, const services::Yield& yield) {
  constexpr std::size_t max_lookup = 2048;
  RecordStream records(connection.stream, thread_.pool(), max_lookup, connection.buffered());
  while (const auto record = records.receive(yield)) {
    const ParsedCall parsed = parse_call(record->bytes());
    if (!parsed.call) return;
    std::string reply = answer_portmap(*parsed.call, record->bytes(), nfs_);
    reply.insert(0, record_mark(reply.size()));
    if (!connection.stream.write(boost::asio::buffer(reply), yield)) return;
    connection.touch();
  }
}

}  // namespace sd::nfs
