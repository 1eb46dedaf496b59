#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"
#include "core/node/node_impl.hpp"
#include "core/node/usage_page.hpp"
#include "core/ring/ring.hpp"

namespace sd {

Node::Impl::Fronts::Fronts(Impl& node) : node_(node), clients(*this, node.pool, node.options.client_memory) {}

void Node::Impl::Fronts::on_removed(Time now, Effects& fx) {
  if (SD_BUG(keep_clients_when_removed)) return;
  node_.vdis.on_removed(fx);
  clients.on_removed();
  node_.vdis.abandon(clients, 0);
  node_.removed_at = now;
}

std::vector<NodeId> Node::Impl::Fronts::voters() const {
  return node_.control.opened() ? node_.control.raft().config().voters : std::vector<NodeId>{};
}

std::uint64_t Node::Impl::Fronts::io(client::IoRequest request) {
  if (node_.phase != Phase::running) return 0;
  IoRequest io = front::ClientFront::io_of(std::move(request));
  if (const auto* vdi = node_.control.state().find(io.vid)) io.created_index = vdi->known_as;
  node_.submit(++node_.last_ticket, std::move(io));
  return node_.last_ticket;
}

void Node::Impl::Fronts::drop_throttled(std::uint64_t ticket) {
  node_.vdis.drop_throttled(clients, ticket);
  node_.workers.tell_all(shard_message::DropThrottled{ticket});
}

client::CacheHitList Node::Impl::Fronts::cache_hits() const {
  client::CacheHitList list;
  if (!node_.vdis.is_open()) return list;
  auto all = node_.vdis.gateway().cache_hits();
  for (const ShardSummary& each : node_.workers.summaries()) all.insert(each.cache_hits.begin(), each.cache_hits.end());
  for (const auto& [vid, hits] : all)
    if (const cluster::Vdi* vdi = state().find(vid); vdi && list.disks.size() < wire::max_elements)
      list.disks.push_back({vdi->full_name(), hits.read, hits.hit});
  return list;
}

client::TrafficReport Node::Impl::Fronts::traffic() const {
  client::TrafficReport report = node_.vdis.counters().by_disk(node_.now_, state());
  for (auto& each : node_.workers.traffic().by_disk(node_.now_, state()).disks) report.disks.push_back(std::move(each));
  if (report.disks.size() > wire::max_elements) report.disks.resize(wire::max_elements);
  return report;
}

void Node::Impl::Fronts::empty_cache() {
  if (!node_.vdis.is_open()) return;
  node_.vdis.empty_cache();
  node_.workers.tell_all(shard_message::EmptyCache{});
}

std::uint16_t Node::Impl::Fronts::vnodes_by_size() const {
  const std::uint64_t size = node_.options.vnodes_by_size ? status().space_total : 0;
  return size == 0 ? 0 : vnodes_for(size);
}

std::vector<client::DiskUser> Node::Impl::Fronts::disk_users() const {
  std::vector<client::DiskUser> users;
  node_.each_clients(
      [&](const ShardClients& each) { users.insert(users.end(), each.users.begin(), each.users.end()); });
  for (client::DiskUser& user : users)
    if (const Endpoint* from = node_.places.origin(user.id)) user.address = address_text(*from);
  return users;
}

access::Principal Node::Impl::Fronts::principal_of(const client::DiskUser& user) const {
  for (const ShardSummary& each : node_.workers.summaries())
    if (const auto at = each.clients.principals.find(user.id); at != each.clients.principals.end()) return at->second;
  return node_.vdis.nbd.principal_of(user.id);
}

std::string Node::Impl::Fronts::check_socket(const std::string& name) {
  if (socket_status(name).listening) return {};  // its removal is pending
  const auto usable = node_.vdis.guests.sockets().check(name);
  return usable ? std::string() : usable.error();
}

client::SocketStatus Node::Impl::Fronts::socket_status(const std::string& name) {
  front::VhostSockets& sockets = node_.vdis.guests.sockets();
  if (const auto* socket = sockets.find(name)) return node_.vdis.status_of(*socket);
  for (const ShardSummary& each : node_.workers.summaries())
    if (const auto at = each.clients.sockets.find(name); at != each.clients.sockets.end()) return at->second;
  return {sockets.path_of(name), false, 0, "the node is not serving yet"};
}

client::UsageReport Node::Impl::Fronts::stored_objects() const {
  node_.due.census = 0;
  return node_.store ? usage_in_objects(*node_.store, state()) : client::UsageReport{};
}

client::UsagePage Node::Impl::Fronts::usage(const client::SpaceUsage& request) {
  node_.due.census = 0;
  if (node_.phase < Phase::running) return {.uncounted = 1};
  return usage_page({node_.identity.id(), *node_.store, state(), node_.placement}, request);
}

bool Node::Impl::Fronts::is_current(Time since) {
  if (!node_.control.opened() || SD_BUG(stale_exports)) return true;
  if (node_.control.is_current(node_.now_, since)) return true;
  if (node_.control.running()) node_.control.ask_current(node_.now_);
  return false;
}

bool Node::Impl::knows_disks(Time since) {
  if (!control.running() || !control.is_member() || !control.lease().holds(now_) || !fronts.is_current(since))
    return false;
  current_as_of = std::max(current_as_of, since);
  return true;
}

std::string Node::Impl::Fronts::dismiss_drive(const std::string& name) {
  return node_.phase == Phase::running ? node_.storage.dismiss(name) : "the node is starting or stopping";
}

std::string Node::Impl::Fronts::change_disk(const std::string& path, client::DiskChange change,
                                            const client::DriveSetup& setup, bool force) {
  return node_.phase == Phase::running ? node_.storage.change(node_.now_, path, change, setup, force)
                                       : "the node is starting or stopping";
}

}  // namespace sd
