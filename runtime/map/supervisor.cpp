#include "runtime/map/supervisor.hpp"

#include <algorithm>
#include <utility>

#include "core/cluster/registrations.hpp"

namespace sd::map {

namespace {

using Names = std::vector<std::string>;

// A view takes several requests, so a single one can miss a VDI that is being renamed or snapshotted.
constexpr int fatal_views_needed = 3;

bool has(const Names& names, const std::string& name) { return std::ranges::find(names, name) != names.end(); }

Names without(Names names, const Names& others) {
  std::erase_if(names, [&](const std::string& name) { return has(others, name); });
  return names;
}

bool is_listed(const Mapping& mapping, const View& view) {
  return without(mapping.connections, view.connections) != mapping.connections;
}

Names endpoints_for(const Mapping& mapping, const View& view) {
  Names endpoints = view.up;
  if (!mapping.socket.empty()) endpoints.insert(endpoints.begin(), mapping.socket);
  return endpoints;
}

std::optional<std::string> fatal_problem(const Mapping& mapping, const View& view) {
  if (view.vdi.empty()) return "the VDI was deleted or rolled back";
  if (mapping.lock != 0 && view.lock != mapping.lock) return "the lock was broken or transferred";
  return std::nullopt;
}

// The handshake does not tell a connection's ID, so it is found as the only new one. That also exposes a stale
// `before`: a connection that it missed looks like a second new one.
std::expected<void, std::string> record_connection(Cluster& cluster, Mapping& mapping, const View& before) {
  const auto after = cluster.view(mapping);
  if (!after) return std::unexpected(after.error());
  if (const auto problem = fatal_problem(mapping, *after)) return std::unexpected(*problem);
  Names added = without(after->connections, before.connections);
  if (added.size() != 1 || after->holder != mapping.holder)
    return std::unexpected("the cluster did not confirm the new connection");
  mapping.connections = std::move(added);
  mapping.lock = after->lock;
  return {};
}

std::expected<nbd::ServedExport, std::string> try_endpoint(Cluster& cluster, Mapping& mapping, const View& before,
                                                           const std::string& endpoint) {
  auto served = cluster.connect(endpoint, mapping);
  if (!served) return served;
  if (served->identity != mapping.identity) {
    cluster.disconnect();
    return std::unexpected("it serves another VDI under that name, or runs an older release");
  }
  if (mapping.holder.empty()) return served;
  const auto recorded = record_connection(cluster, mapping, before);
  if (recorded) return served;
  if (before.lock == 0)
    cluster.disconnect();
  else
    cluster.drop();
  return std::unexpected(recorded.error());
}

}  // namespace

std::expected<nbd::ServedExport, ConnectError> connect_mapping(Cluster& cluster, Mapping& mapping, const View& before) {
  if (const auto problem = fatal_problem(mapping, before)) return std::unexpected(ConnectError{*problem});
  if (is_listed(mapping, before))
    return std::unexpected(ConnectError{"an earlier connection of this holder is still open", true});
  std::string problems;
  for (const std::string& endpoint : endpoints_for(mapping, before)) {
    const auto served = try_endpoint(cluster, mapping, before, endpoint);
    if (served) {
      mapping.endpoint = endpoint;
      mapping.position = served->position;
      mapping.problem.clear();
      return *served;
    }
    problems += (problems.empty() ? "" : "; ") + endpoint + ": " + served.error();
  }
  return std::unexpected(ConnectError{problems});
}

std::expected<void, std::string> release_lock(Cluster& cluster, Mapping mapping) {
  if (mapping.holder.empty() || sd::cluster::needs_registration(mapping.holder)) return {};
  auto view = cluster.view(mapping);
  if (view && view->vdi.empty()) {  // a rollback passes the lock to a new VDI of the same name
    mapping.identity = 0;
    view = cluster.view(mapping);
  }
  if (!view) return std::unexpected(view.error());
  if (view->holder != mapping.holder) return {};
  if (is_listed(mapping, *view)) return std::unexpected("its connection is still open");
  if (!view->connections.empty()) return {};  // another program shares the holder name
  // The connection was lost. Breaking the lock would fence the holder, so attach once more and leave in order.
  mapping.vdi = view->vdi;
  for (const std::string& endpoint : endpoints_for(mapping, *view)) {
    if (!cluster.connect(endpoint, mapping)) continue;
    cluster.disconnect();
    break;
  }
  return std::unexpected("no node has confirmed the release");
}

void Supervisor::step(Time now) {
  if (!device_.exists()) return fail("another program disconnected the device");
  if (cluster_.connected()) {
    own_socket_ = true;
    if (device_.offer(cluster_.socket())) taken_at_ = std::min(taken_at_, now);
  } else if (own_socket_ && !mapping_.endpoint.empty()) {
    return leave("the connection was lost");
  }

  const auto view = cluster_.view(mapping_);
  if (!view) {
    mapping_.problem = view.error();
    return;
  }
  if (!mapping_.endpoint.empty()) mapping_.problem.clear();
  if (const auto problem = fatal_problem(mapping_, *view)) {
    if (++fatal_views_ == fatal_views_needed) fail(*problem);
    return;
  }
  fatal_views_ = 0;
  mapping_.vdi = view->vdi;
  mapping_.nodes = view->nodes;

  if (!own_socket_ || mapping_.endpoint.empty()) {
    reconnect(*view);
  } else if (const auto why = reason_to_leave(*view)) {
    leave(*why);
  } else if (now >= taken_at_) {
    adjust_device(now, *view);
  }
  up_ = view->up;
}

// Only while the requests in flight can complete: none waits for free space, or to be resent on the new socket.
void Supervisor::adjust_device(Time now, const View& view) {
  if (interval_shortened_ && mapping_.size == served_size_) return;
  const bool idle = device_.idle();
  const bool resizes = mapping_.size != served_size_ && now > taken_at_ + (idle ? 0 : resend_interval);
  if ((interval_shortened_ && !resizes) || (!idle && any_node_is_full(view))) return;
  if (resizes) {
    interval_shortened_ = false;
    if (!device_.resize(served_size_, cluster_.socket())) return;
    mapping_.size = served_size_;
  }
  if (!std::exchange(interval_shortened_, true)) device_.shorten_resend_interval();
}

// One request while the same node stays full, whatever the cluster's size.
bool Supervisor::any_node_is_full(const View& view) {
  const auto is_full = [&](const std::string& node) { return cluster_.is_full(node, mapping_); };
  if (has(view.up, full_node_) && is_full(full_node_)) return true;
  const auto found = std::ranges::find_if(view.up, is_full);
  full_node_ = found == view.up.end() ? "" : *found;
  return !full_node_.empty();
}

std::optional<std::string> Supervisor::reason_to_leave(const View& view) const {
  if (view.size != served_size_) return "the VDI was resized";
  // Without a lock the cluster does not list the connection, and any node may be the one behind the Unix socket.
  const bool lost = !mapping_.holder.empty()               ? !is_listed(mapping_, view)
                    : mapping_.endpoint == mapping_.socket ? !without(up_, view.up).empty()
                                                           : !has(view.up, mapping_.endpoint);
  if (lost) return "a node left the cluster";
  return std::nullopt;
}

void Supervisor::reconnect(const View& view) {
  const auto served = connect_mapping(cluster_, mapping_, view);
  if (served) {
    served_size_ = served->size;
    own_socket_ = true;
  } else if (mapping_.endpoint.empty() || !served.error().waiting) {  // else the inherited connection is still good
    leave(served.error().message);
  }
}

void Supervisor::leave(std::string why) {
  cluster_.drop();
  taken_at_ = never;
  mapping_.endpoint.clear();
  mapping_.problem = std::move(why);
}

void Supervisor::fail(std::string why) {
  leave(std::move(why));
  device_.disconnect();
  mapping_.failed = true;
}

}  // namespace sd::map
