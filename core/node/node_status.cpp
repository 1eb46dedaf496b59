#include <algorithm>
#include <functional>

#include "core/base/sim_bug.hpp"
#include "core/client/cluster_check.hpp"
#include "core/client/cluster_view.hpp"
#include "core/node/node_impl.hpp"

namespace sd {

// --- What fronts ask

std::vector<NodeId> Node::Impl::voters() const {
  return control.opened() ? control.raft().config().voters : std::vector<NodeId>{};
}

std::uint64_t Node::Impl::io(client::IoRequest request) {
  if (phase != Phase::running) return 0;
  IoRequest io = front::ClientFront::io_of(std::move(request));
  if (const auto* vdi = control.state().find(io.vid)) io.created_index = vdi->known_as;
  return submit({&clients, 0, 0, io.kind, io.offset, static_cast<std::uint32_t>(io.length)}, std::move(io));
}

client::CacheHitList Node::Impl::cache_hits() const {
  client::CacheHitList list;
  if (!gateway) return list;
  for (const auto& [vid, hits] : gateway->cache_hits())
    if (const cluster::Vdi* vdi = state().find(vid); vdi && list.disks.size() < client::bincode::max_elements)
      list.disks.push_back({vdi->full_name(), hits.read, hits.hit});
  return list;
}

std::vector<client::DiskUser> Node::Impl::disk_users() const {
  std::vector<client::DiskUser> users;
  for (const front::NbdFront::Attachment& one : nbd.attachments()) {
    const Endpoint* from = places.origin(one.stream);
    users.push_back({one.stream, one.disk, from ? address_text(*from) : "", one.exclusive,
                     static_cast<std::uint64_t>((now_ - std::min(now_, one.since)) / seconds(1))});
  }
  return users;
}

client::UsageReport Node::Impl::stored_objects() const {
  client::UsageReport report;
  if (!store) return report;
  for (const Oid oid : store->objects()) {
    if (!oid.is_data()) continue;
    if (report.disks.empty() || report.disks.back().vid != oid.vid()) report.disks.push_back({oid.vid(), 0});
    ++report.disks.back().objects;
  }
  if (report.disks.size() > client::bincode::max_elements) {
    std::ranges::nth_element(report.disks, report.disks.begin() + client::bincode::max_elements, std::greater(),
                             &client::StoredDisk::objects);
    report.disks.resize(client::bincode::max_elements);
    std::ranges::sort(report.disks, {}, &client::StoredDisk::vid);
  }
  return report;
}

bool Node::Impl::is_current(Time since) {
  if (!control.opened() || SD_BUG(stale_exports)) return true;
  if (control.is_current(now_, since)) return true;
  if (control.running()) control.ask_current(now_);
  return false;
}

bool Node::Impl::knows_disks(Time since) {
  if (!control.running() || !control.is_member() || !control.has_lease(now_)) return false;
  return is_current(since);
}

std::uint64_t Node::Impl::submit(const front::Ticket& ticket, IoRequest&& io) {
  front::Ticket mine = ticket;
  mine.began = now_;
  mine.disk = io.created_index;
  counters.on_request(mine, io);
  const std::uint64_t number = tickets.insert(std::move(mine));
  gateway->submit(now_, number, std::move(io), gateway_fx);
  return number;
}

void Node::Impl::abandon(const front::Front& front, StreamId stream) {
  std::vector<std::uint64_t> orphans;
  tickets.each([&](std::uint64_t number, const front::Ticket& ticket) {
    if (ticket.front == &front && ticket.stream == stream) orphans.push_back(number);
  });
  for (const std::uint64_t number : orphans) gateway->abandon(number, gateway_fx);
}

// --- What operators ask

std::string Node::Impl::change_disk(const std::string& path, client::DiskChange change) {
  return phase == Phase::running ? storage.change(now_, path, change) : "the node is starting or stopping";
}

RecoveryStatus Node::Impl::recovery_at(Time now) const {
  const cluster::State& state = control.state();
  RecoveryStatus r;
  r.enabled = !state.recovery_off;
  const auto sweep = gateway->sweep();
  r.sweeping = state.epochs.size() > 1 && sweep.at < sweep.end;
  r.found = sweep.found;
  r.open = sweep.open;
  r.at = sweep.at;
  r.end = sweep.end;
  r.pulls = replica->pulling();
  const ReplicaStats& stats = replica->stats();
  r.pulled_objects = stats.pulled_objects;
  r.pulled_bytes = stats.pulled_bytes;
  r.repaired_blocks = stats.repaired_blocks;
  r.lost_blocks = stats.lost_blocks;
  chores->describe(r);
  r.collected = r.collected && gateway->reclaimed();
  r.scrubbed_bytes = stats.scanned_bytes;
  r.unreadable_objects = replica->unreadable();
  r.rates = state.recovery_rates;
  r.busy = replica->throttle().busy(now);
  return r;
}

std::string Node::Impl::trouble_at(Time now) const {
  if (!control.opened()) return "starting";
  if (phase < Phase::running) return "starting: reading the log and the journal";
  if (phase > Phase::running) return "stopping";
  if (!control.is_member()) return "has yet to join the cluster; no member that is part of a majority can be reached";
  if (!control.has_lease(now)) return "no lease: a majority of the cluster cannot be reached";
  if (!control.state().formatted) return "the cluster is not formatted; run `dog cluster format`";
  if (control.state().shut_down) return "the cluster is shutting down";
  return {};
}

NodeStatus Node::Impl::status_at(Time now) const {
  NodeStatus s;
  s.id = identity.id();
  s.incarnation = identity.incarnation();
  s.open = phase >= Phase::running;
  s.starting = !s.open || control.awaits_leader(now);
  storage.describe(s);
  s.nbd_connections = static_cast<std::uint32_t>(nbd.connections());
  s.client_connections = static_cast<std::uint32_t>(clients.connections());
  s.peer_links = static_cast<std::uint32_t>(peers.connected());
  counters.describe(s);
  s.buffers = pool.outstanding();
  s.has_data_plane = peers.has_data_plane();
  s.data_plane_nodes = static_cast<std::uint32_t>(peers.reached_by_datagrams());
  if (cache) {
    s.cache_size = cache->stats().capacity;
    s.cache_used = cache->stats().used;
    s.cache_hit = cache->stats().hit;
    s.cache_missed = cache->stats().missed;
  }
  s.trouble = trouble_at(now);
  s.nbd_port = options.nbd_port;
  s.levels = options.levels;
  s.exposed = options.security.exposed && takes_plain();
  s.key_findings = key_findings;
  if (!control.opened()) return s;
  const raft::Raft& raft = control.raft();
  s.member = control.is_member();
  s.has_lease = control.has_lease(now);
  s.serving = control.may_serve(now);
  s.leader = raft.is_leader();
  s.voter = raft.config().is_voter(s.id);
  s.leader_id = raft.leader();
  s.term = raft.term();
  s.commit_index = raft.commit_index();
  s.applied_index = control.state().applied;
  s.last_index = raft.last_index();
  s.requests = gateway->under_way();
  const auto stats = store->stats();
  s.objects = stats.objects;
  s.misses_disk = store->missing_since().has_value();
  s.recovery = recovery_at(now);
  s.journal_used = stats.journal_used;
  s.dirty_bytes = stats.dirty_bytes;
  s.full = options.vnodes > 0 && s.space_total > 0 && store->space_left() < options.reserve_bytes;
  return s;
}

NodeMetrics Node::Impl::metrics_at(Time now) const {
  NodeMetrics m;
  m.status = status_at(now);
  m.address = to_string(options.address);
  m.zone = options.zone;
  m.vnodes = options.vnodes;
  m.witness = options.witness;
  const cluster::State& cluster = control.state();
  m.formatted = cluster.formatted;
  m.epoch = cluster.epoch();
  m.clean_epoch = cluster.epochs.empty() ? 0 : cluster.epochs.front().epoch;
  m.members_up = client::members_up(cluster);
  m.members_down = cluster.members.size() - m.members_up;
  for (const auto& [vid, vdi] : cluster.vdis) {
    if (!vdi.is_disk()) continue;
    ++m.disks;
    m.disk_bytes += vdi.size;
  }
  m.findings = client::check_cluster(cluster, m.status, control.gone_members());
  m.requests = counters.latencies();
  m.traffic = traffic();
  if (store) m.store = store->stats();
  m.payload_bytes = pool.outstanding_bytes();
  m.data_plane_nodes = peers.reached_by_datagrams();
  return m;
}

NodeStatus Node::status(Time now) const { return impl_->status_at(now); }
LogLine::Level Node::log_level() const { return impl_->log_level(); }
NodeMetrics Node::metrics(Time now) const { return impl_->metrics_at(now); }
const cluster::State& Node::state() const { return impl_->control.state(); }

}  // namespace sd
