#include "runtime/map/remote_cluster.hpp"

#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <cstring>

#include "core/api/protocol.hpp"
#include "core/base/codec.hpp"
#include "core/cluster/registrations.hpp"
#include "runtime/map/tls_relay.hpp"
#include "runtime/net/address.hpp"
#include "runtime/secure/keys.hpp"

namespace sd::map {

namespace {

constexpr int reply_timeout_s = 3;    // for what a live node does at once
constexpr int attach_timeout_s = 20;  // a node may delay a handshake for 15 seconds
constexpr int silence_timeout_s = 15;
constexpr int send_timeout_s = 60;  // a blocked send also blocks the kernel's own timeouts and disconnects

template <typename T>
using Outcome = std::expected<T, std::string>;

Outcome<runtime::ClusterClient> client_for(const std::string& node, const Mapping& mapping) {
  const auto address = runtime::split_address(node, {});
  if (!address) return std::unexpected(address.error());
  runtime::ClusterClientOptions options{.nodes = {*address},
                                        .connect_timeout_ms = reply_timeout_s * 1000,
                                        .reply_timeout_ms = reply_timeout_s * 1000,
                                        .check_release = false};
  // Loaded each time, because a mapping outlives key rotations.
  if (const secure::KeyPaths paths{mapping.cluster_key, mapping.certificates}; !paths.empty()) {
    const auto keys = secure::Keys::load(paths);
    if (!keys) return std::unexpected(keys.error());
    options.keys = *keys;
  }
  return runtime::ClusterClient(std::move(options));
}

// An entry without a name if there is none. All VDIs are listed only if the name no longer matches.
Outcome<client::VdiEntry> find_mapped(runtime::ClusterClient& node, const Mapping& mapping) {
  for (const std::string& name : {mapping.vdi, std::string()}) {
    const auto pages = node.pages<client::VdiPage>(client::VdiList{0, name});
    if (!pages) return std::unexpected(pages.error().message);
    for (const auto& page : *pages)
      for (const auto& vdi : page.vdis)
        if (!vdi.deleting && (mapping.identity == 0 ? vdi.name == name : vdi.taken == mapping.identity)) return vdi;
  }
  return client::VdiEntry{};
}

Outcome<View> read_view(runtime::ClusterClient& node, const Mapping& mapping) {
  auto report = node.report<client::ClusterReport>(client::ClusterStatus{});
  if (!report) return std::unexpected(report.error().message);
  if (!report->serving) return std::unexpected(fmt::format("{} is not serving: {}", node.where(), report->trouble));
  if (report->uuid != mapping.cluster) return std::unexpected(node.where() + " belongs to another cluster");
  const auto vdi = find_mapped(node, mapping);
  if (!vdi) return std::unexpected(vdi.error());

  View view{.vdi = vdi->name, .size = vdi->size, .lock = vdi->lock};
  std::ranges::sort(report->nodes, {}, [&](const client::NodeEntry& each) {
    return std::pair(std::ranges::find(mapping.nodes, each.address), each.id);
  });
  for (const auto& each : report->nodes) {
    if (each.witness) continue;
    view.nodes.push_back(each.address);
    if (each.up) view.up.push_back(each.address);
  }
  if (view.lock == 0 || mapping.holder.empty()) return view;
  const auto holders = node.report<client::HolderPage>(client::VdiHolders{0, view.vdi});
  if (!holders) return std::unexpected(holders.error().message);
  for (const auto& entry : holders->entries) {
    view.holder = entry.holder;
    std::uint64_t registration = 0;
    if (cluster::needs_registration(mapping.holder)) {
      const auto own = std::ranges::find(entry.registered, mapping.holder, &client::RegistrationEntry::holder);
      view.lock = registration = own == entry.registered.end() ? 0 : own->id;
      if (registration != 0) view.holder = mapping.holder;
    }
    for (const auto& each : entry.connections)
      if (each.registration == registration) view.connections.push_back(fmt::format("{}/{}", each.node, each.id));
  }
  return view;
}

Outcome<Endpoint> nbd_address_of(const std::string& node, const Mapping& mapping) {
  const auto at = runtime::parse_address(node, {});
  if (!at) return at;
  auto asked = client_for(node, mapping);
  if (!asked) return std::unexpected(asked.error());
  const auto detail = asked->report<client::NodeReport>(client::NodeDetail{});
  if (!detail) return std::unexpected(detail.error().message);
  if (detail->nbd_port == 0) return std::unexpected("it does not serve NBD over TCP");
  const auto bound = asked->report<client::NbdHostReport>(client::NbdHost{});
  if (!bound) return std::unexpected(bound.error().message);
  const auto nbd = runtime::resolve_address({bound->host.empty() ? address_text(*at) : bound->host, detail->nbd_port});
  const auto is_node = [&](const runtime::OwnAddress& own) { return own.endpoint.address == at->address; };
  if (nbd && runtime::is_loopback(*nbd) && !runtime::is_loopback(*at) &&
      std::ranges::none_of(runtime::own_addresses(), is_node))
    return std::unexpected("it serves NBD only to its own machine");
  return nbd;
}

void set_socket_option(int fd, int level, int option, const auto& value) {
  ::setsockopt(fd, level, option, &value, sizeof value);
}

std::string socket_error() { return std::strerror(errno == EAGAIN || errno == EINPROGRESS ? ETIMEDOUT : errno); }

Outcome<UniqueFd> dial(const std::string& endpoint, const Mapping& mapping) {
  sockaddr_storage address{};
  socklen_t length = sizeof(sockaddr_un);
  if (endpoint == mapping.socket) {
    sockaddr_un local{AF_UNIX, {}};
    endpoint.copy(local.sun_path, sizeof local.sun_path - 1);
    std::memcpy(&address, &local, sizeof local);
  } else {
    const auto remote = nbd_address_of(endpoint, mapping);
    if (!remote) return std::unexpected(remote.error());
    length = runtime::to_socket_address(*remote, address);
  }
  UniqueFd socket(::socket(address.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int fd = socket.get();
  if (fd < 0) return std::unexpected(socket_error());
  set_socket_option(fd, SOL_SOCKET, SO_SNDTIMEO, timeval{reply_timeout_s, 0});
  if (::connect(fd, reinterpret_cast<const sockaddr*>(&address), length) != 0) return std::unexpected(socket_error());
  set_socket_option(fd, SOL_SOCKET, SO_SNDTIMEO, timeval{send_timeout_s, 0});
  if (address.ss_family == AF_UNIX) return socket;
  set_socket_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  set_socket_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_socket_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, silence_timeout_s / 3);
  set_socket_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, silence_timeout_s / 3);
  set_socket_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, silence_timeout_s * 1000);
  return socket;
}

// The kernel understands simple replies only.
Outcome<nbd::ServedExport> negotiate(int fd, const Mapping& mapping) {
  BufferPool pool;
  const bool has_written = mapping.lock != 0 && !mapping.read_only;  // perhaps: only the kernel sees the requests
  nbd::Client client({.export_name = mapping.export_name(),
                      .structured_replies = false,
                      .identity = true,
                      .wait_for_space = true,
                      .position = true,
                      .resume = has_written ? std::optional(mapping.position) : std::nullopt},
                     pool);
  nbd::ClientEffects effects;
  for (int timeout_s = reply_timeout_s; !effects.ready && !effects.failed; timeout_s = attach_timeout_s) {
    while (!client.output().empty()) {
      ssize_t sent = 0;
      client.output().peek(1, [&](auto bytes) { sent = ::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL); });
      if (sent < 0) return std::unexpected(socket_error());
      client.on_sent(static_cast<std::size_t>(sent));
    }
    pollfd watched{fd, POLLIN, 0};
    if (::poll(&watched, 1, timeout_s * 1000) <= 0) return std::unexpected("the NBD handshake timed out");
    const auto buffer = client.receive_buffer();
    const ssize_t received = ::recv(fd, buffer.data(), buffer.size(), 0);
    if (received <= 0) return std::unexpected("the node closed the connection");
    client.on_received(static_cast<std::size_t>(received), effects);
  }
  if (!effects.failed) return *effects.ready;
  return std::unexpected(*effects.failed);
}

// Asked with a key, so that nobody on the network can make a secure cluster look like a plain one.
Outcome<bool> is_secure(const std::string& node, const Mapping& mapping) {
  auto asked = client_for(node, mapping);
  if (!asked) return std::unexpected(asked.error());
  const auto report = asked->report<client::SecurityReport>(client::SecurityStatus{});
  if (!report) return std::unexpected(report.error().message);
  return report->secure;
}

Outcome<UniqueFd> dial_with_tls(const std::string& endpoint, const Mapping& mapping) {
  const auto keys = secure::Keys::load({mapping.cluster_key, mapping.certificates});
  if (!keys) return std::unexpected(keys.error());
  auto node = dial(endpoint, mapping);
  if (!node) return node;
  set_socket_option(node->get(), SOL_SOCKET, SO_RCVTIMEO, timeval{reply_timeout_s, 0});
  auto local = start_tls_relay(std::move(*node), *keys, mapping);
  if (local) set_socket_option(local->get(), SOL_SOCKET, SO_SNDTIMEO, timeval{send_timeout_s, 0});
  return local;
}

}  // namespace

Outcome<View> RemoteCluster::view(const Mapping& mapping) {
  Outcome<View> found = std::unexpected("no node is known");
  for (std::size_t tried = 0; tried < mapping.nodes.size(); ++tried, ++asked_) {
    if (!client_) {
      auto next = client_for(mapping.nodes[asked_ % mapping.nodes.size()], mapping);
      if (!next) return std::unexpected(next.error());
      client_ = std::move(*next);
    }
    found = read_view(*client_, mapping);
    if (found) break;
    client_.reset();
  }
  return found;
}

bool RemoteCluster::is_full(const std::string& node, const Mapping& mapping) {
  auto asked = client_for(node, mapping);
  if (!asked) return false;
  const auto detail = asked->report<client::NodeReport>(client::NodeDetail{});
  return detail && detail->full;
}

Outcome<nbd::ServedExport> RemoteCluster::connect(const std::string& endpoint, const Mapping& mapping) {
  drop();
  const auto attach = [&](Outcome<UniqueFd> dialed) -> Outcome<nbd::ServedExport> {
    if (!dialed) return std::unexpected(dialed.error());
    auto served = negotiate(dialed->get(), mapping);
    if (served) socket_ = std::move(*dialed);
    return served;
  };
  const bool may_use_tls = endpoint != mapping.socket && !(mapping.cluster_key.empty() && mapping.certificates.empty());
  const Outcome<bool> secure = may_use_tls ? is_secure(endpoint, mapping) : false;
  if (!secure) return std::unexpected(secure.error());
  if (!*secure) {
    auto served = attach(dial(endpoint, mapping));
    if (served || !served.error().contains("TLS is required")) return served;
    if (!may_use_tls) return std::unexpected("it requires TLS: pass a key, or use --socket with a local node");
  }
  return attach(dial_with_tls(endpoint, mapping));
}

void RemoteCluster::drop() {
  if (socket_) ::shutdown(socket_.get(), SHUT_RDWR);
  socket_ = UniqueFd();
}

void RemoteCluster::disconnect() {
  std::string request;
  BigEndianWriter out(request);
  out.u32(nbd::request_magic);
  out.u16(0);
  out.u16(static_cast<std::uint16_t>(nbd::Command::disconnect));
  request.append(20, '\0');  // handle, offset and length
  if (socket_ && ::send(socket(), request.data(), request.size(), MSG_NOSIGNAL) > 0)
    hangs_up(socket(), reply_timeout_s * 1000);
  drop();
}

}  // namespace sd::map
