#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/sim_bug.hpp"
#include "core/node/node_impl.hpp"
#include "core/node/usage_page.hpp"
#include "core/ring/ring.hpp"

namespace sd {

namespace {

nbd::SessionOptions nbd_options(const NodeOptions& options) {
  nbd::SessionOptions n;
  n.preferred_block = options.nbd_preferred_block;
  n.offers_tls = options.security.nbd_tls;
  n.demands_tls = options.security.nbd_tls && !options.security.nbd_plain;
  return n;
}

}  // namespace

Node::Impl::Fronts::Fronts(Impl& node)
    : node_(node),
      nbd(*this, locks, node.pool, nbd_options(node.options), node.options.nbd_memory, node.options.nbd_patience),
      guests(*this, locks, node.pool, node.options.vhost_sockets, node.options.nbd_memory / 2),
      clients(*this, node.pool, node.options.client_memory) {}

void Node::Impl::Fronts::on_done(Time now, IoDone&& done, Effects& fx) {
  const auto ticket = tickets_.take(done.ticket);
  SD_ASSERT(ticket, "a request is answered once");
  counters.on_answer(now, *ticket, done.status);
  if (ticket->front)
    ticket->front->on_io(now, *ticket, std::move(done), fx);
  else
    node_.chores->on_compared(done);
}

void Node::Impl::Fronts::on_removed(Time now, Effects& fx) {
  if (SD_BUG(keep_clients_when_removed)) return;
  nbd.on_removed(now, fx);
  guests.on_removed(fx);
  clients.on_removed();
  abandon(clients, 0);
  node_.removed_at = now;
}

std::vector<NodeId> Node::Impl::Fronts::voters() const {
  return node_.control.opened() ? node_.control.raft().config().voters : std::vector<NodeId>{};
}

std::uint64_t Node::Impl::Fronts::io(client::IoRequest request) {
  if (node_.phase != Phase::running) return 0;
  IoRequest io = front::ClientFront::io_of(std::move(request));
  if (const auto* vdi = node_.control.state().find(io.vid)) io.created_index = vdi->known_as;
  return submit({&clients, 0, 0, io.kind, io.offset, static_cast<std::uint32_t>(io.length)}, std::move(io));
}

client::CacheHitList Node::Impl::Fronts::cache_hits() const {
  client::CacheHitList list;
  if (!node_.gateway) return list;
  for (const auto& [vid, hits] : node_.gateway->cache_hits())
    if (const cluster::Vdi* vdi = state().find(vid); vdi && list.disks.size() < wire::max_elements)
      list.disks.push_back({vdi->full_name(), hits.read, hits.hit});
  return list;
}

void Node::Impl::Fronts::empty_cache() {
  if (node_.cache) node_.cache->remove_all();
}

std::uint16_t Node::Impl::Fronts::vnodes_by_size() const {
  const std::uint64_t size = node_.options.vnodes_by_size ? status().space_total : 0;
  return size == 0 ? 0 : vnodes_for(size);
}

std::vector<client::DiskUser> Node::Impl::Fronts::disk_users() const {
  std::vector<client::DiskUser> users;
  for (const front::NbdFront::Attachment& one : nbd.attachments()) {
    const Endpoint* from = node_.places.origin(one.stream);
    users.push_back({one.stream, one.disk, from ? address_text(*from) : "", one.exclusive,
                     static_cast<std::uint64_t>((node_.now_ - std::min(node_.now_, one.since)) / seconds(1))});
  }
  guests.list_users(node_.now_, users);
  return users;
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

bool Node::Impl::Fronts::knows_disks(Time since) {
  if (!node_.control.running() || !node_.control.is_member() || !node_.control.lease().holds(node_.now_)) return false;
  return is_current(since);
}

std::uint64_t Node::Impl::Fronts::submit(const front::Ticket& ticket, IoRequest&& io) {
  front::Ticket mine = ticket;
  mine.began = node_.now_;
  mine.disk = io.created_index;
  counters.on_request(mine, io);
  if (ticket.front && (io.kind == IoRequest::Kind::read || io.is_change())) node_.report_first_use(io);
  const std::uint64_t number = tickets_.insert(std::move(mine));
  node_.admit(node_.now_, number, std::move(io));
  return number;
}

void Node::Impl::Fronts::abandon(const front::Front& front, StreamId stream) {
  tickets_.each([&](std::uint64_t number, const front::Ticket& ticket) {
    if (ticket.front == &front && ticket.stream == stream) node_.abandon(node_.now_, ticket.disk, number);
  });
}

std::string Node::Impl::Fronts::dismiss_drive(const std::string& name) {
  return node_.phase == Phase::running ? node_.storage.dismiss(name) : "the node is starting or stopping";
}

std::string Node::Impl::Fronts::change_disk(const std::string& path, client::DiskChange change,
                                            const client::DriveSetup& setup) {
  return node_.phase == Phase::running ? node_.storage.change(node_.now_, path, change, setup)
                                       : "the node is starting or stopping";
}

}  // namespace sd
