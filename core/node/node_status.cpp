#include "core/admin/cluster_view.hpp"
#include "core/cluster/drain.hpp"
#include "core/health/cluster_check.hpp"
#include "core/health/drive_findings.hpp"
#include "core/health/mirror_findings.hpp"
#include "core/health/schedule_status.hpp"
#include "core/node/clean_stop.hpp"
#include "core/node/node_impl.hpp"

namespace sd {

RecoveryStatus Node::Impl::recovery_at(Time now, const ShardCounts& counts) const {
  const cluster::State& state = control.state();
  RecoveryStatus r;
  r.enabled = !state.recovery_off;
  const SweepProgress& sweep = counts.sweep;
  r.sweeping = state.epochs.size() > 1 && sweep.at < sweep.end;
  r.waits = state.epochs.size() > 1 && sweep.waiting > 0;
  r.found = sweep.found;
  r.open = sweep.open;
  r.at = sweep.at;
  r.end = sweep.end;
  if (state.level >= ranges_level) {
    const auto progress = coordinator ? coordinator->progress(now) : recovery::Coordinator::Progress{};
    r.sweeping = sweep.end > 0;
    r.at = progress.done;
    r.end = std::max<std::uint64_t>(progress.all, coordinator && state.epochs.size() > 1);
    if (progress.left) r.seconds_left = *progress.left / seconds(1) + 1;
  }
  r.pulls = replica->pulling();
  const ReplicaStats& stats = replica->stats();
  r.pulled_objects = stats.pulled_objects;
  r.pulled_bytes = stats.pulled_bytes;
  r.repaired_blocks = stats.repaired_blocks;
  r.lost_blocks = stats.lost_blocks;
  chores->describe(r);
  r.collected = r.collected && !counts.frees_space;
  r.scrubbed_bytes = stats.scanned_bytes;
  r.unreadable_objects = replica->unreadable();
  r.objects_without_space = replica->reserve().missing();
  r.vdis_without_space = replica->reserve().vdis(6);
  r.rates = state.recovery_rates;
  r.rate_now = replica->throttle().busy_rate(r.rates);
  r.busy = replica->throttle().busy(now);
  return r;
}

bool Node::Impl::is_unreached() const {
  return control.running() && control.group() == 0 && !control.awaits_write_off() && peers.connected() == 0 &&
         control.reaches_a_seed();
}

std::string Node::Impl::trouble_at(Time now) const {
  if (!control.opened()) return "starting";
  if (phase < Phase::running) return "starting: reading the cluster log and the journal";
  if (last_flush == LastFlush::complete) return std::string(stopped_and_flushed);
  if (phase > Phase::running) return "stopping";
  if (is_unreached())
    return "has not joined the cluster yet: it reaches a seed, but no leader connects to its peer port " +
           to_string(Endpoint{options.address.address, static_cast<std::uint16_t>(options.address.port + 1)}) +
           "; open that port in the firewall, check --advertise, and run `dog cluster check` at the seed";
  if (!control.is_member()) return "has not joined the cluster yet: no node that is part of a majority can be reached";
  if (!control.lease().holds(now) && control.raft().lacks_space())
    return "cannot write its cluster log; free some space on the file system of its data directory";
  if (!control.lease().holds(now)) return "a majority of the cluster cannot be reached, so this node has no lease";
  if (!control.claimant(now).empty()) return "an existing cluster knows this address; see `dog cluster check`";
  if (!control.state().formatted) return "the cluster is not formatted; run `dog cluster format`";
  if (control.state().shut_down) return "the cluster is shutting down";
  if (evacuating()) return "its VDIs are moving to another node";
  return {};
}

NodeStatus Node::Impl::status_at(Time now) const {
  NodeStatus s;
  s.id = identity.id();
  s.incarnation = identity.incarnation();
  s.open = phase >= Phase::running;
  s.starting = !s.open || control.awaits_leader(now);
  storage.describe(s);
  const ShardCounts all = counts();
  s.nbd_connections = static_cast<std::uint32_t>(all.nbd_connections);
  s.client_connections = static_cast<std::uint32_t>(fronts.clients.connections());
  s.peer_links = static_cast<std::uint32_t>(peers.connected());
  s.reads = all.reads;
  s.writes = all.writes;
  s.flushes = all.flushes;
  s.read_bytes = all.read_bytes;
  s.write_bytes = all.write_bytes;
  s.buffers = all.buffers;
  s.has_data_plane = peers.has_data_plane();
  s.data_plane_nodes = static_cast<std::uint32_t>(peers.reached_by_datagrams());
  s.cache_size = all.cache.capacity;
  s.cache_used = all.cache.used;
  s.cache_hit = all.cache.hit;
  s.cache_missed = all.cache.missed;
  s.trouble = trouble_at(now);
  s.nbd_port = options.nbd_port;
  s.nbd_host = options.nbd_host;
  s.levels = options.levels;
  s.labels = options.labels;
  s.exposed = (options.security.exposed || options.security.has_keys) && fronts.takes_plain();
  s.key_findings = key_findings;
  s.service_failures = service_failures;
  s.service_findings = service_findings;
  if (!control.opened()) return s;
  const raft::Raft& raft = control.raft();
  s.member = control.is_member();
  s.has_lease = control.lease().holds(now);
  s.serving = control.may_serve(now);
  s.leader = raft.is_leader();
  s.voter = raft.config().is_voter(s.id);
  s.voters.assign(raft.config().voters.begin(), raft.config().voters.end());
  s.leader_id = raft.leader();
  s.term = raft.term();
  s.commit_index = raft.commit_index();
  s.applied_index = control.state().applied;
  s.last_index = raft.last_index();
  if (raft.ready()) s.last_term = raft.term_at(s.last_index);
  s.group = raft.group();
  s.log_lacks_space = raft.lacks_space();
  s.stored_level = identity.level();
  s.other_cluster = control.claimant(now);
  s.unreachable_joiners = control.unreachable_joiners(now);
  s.is_unreached = is_unreached();
  s.has_lost_log = control.awaits_write_off();
  if (const auto* copy = control.inherited()) {
    s.last_index = copy->header.index;
    s.last_term = copy->header.term;
    s.group = copy->header.group;
    s.stored_level = copy->state.level;
  }
  s.requests = all.requests;
  s.checks = all.checks;
  const auto stats = store->stats();
  s.objects = stats.objects;
  s.misses_disk = store->missing_since().has_value();
  s.lost_writes = store->lost_writes() != 0;
  s.recovery = recovery_at(now, all);
  for (const auto& detour : peers.cut_links()) s.cut_links.push_back(detour.to);
  s.replicas = all.replicas;
  s.all_remote_slow = all.all_remote_slow;
  s.journal_used = stats.journal_used;
  s.dirty_bytes = stats.dirty_bytes;
  s.full = options.vnodes > 0 && s.space_total > 0 && store->space_left() < options.reserve_bytes;
  return s;
}

void Node::Impl::report_storage_loss(Time now) {
  const cluster::State& cluster = control.state();
  if (!control.is_member() || cluster.level < storage_loss_level || now < due.loss_report) return;
  cluster::StorageLoss loss{store->missing_since(), store->lost_writes()};
  const auto recorded = cluster.storage_losses.find(identity.id());
  const bool is_recorded = recorded != cluster.storage_losses.end();
  if (loss.empty() && !is_recorded) return;
  due.loss_report = now + milliseconds(500);
  loss.is_taken_back = loss.empty() && recorded->second.writes_through == 0 && storage.has_taken_back_all();
  if (loss.drive_since) {
    NodeStatus status;
    storage.describe(status);
    loss.drives = client::unused_drives_text(status.disks);
    loss.missing.drives = storage.missing_drives();
  }
  if (!is_recorded || recorded->second != loss)
    control.propose_untracked(now, cluster::LoseDisk{identity.id(), identity.incarnation(), std::move(loss)});
}

// The loss of the last drive is in the log first: peering must not take this node for a witness of its old epochs.
void Node::Impl::report_drives(Time now) {
  const cluster::State& cluster = control.state();
  if (phase != Phase::running || !control.is_member() || cluster.level < operations_level || now < due.drives_report)
    return;
  const cluster::Member& self = *cluster.member(identity.id());
  const bool has_none = !store->has_place();
  if (has_none == self.lacks_drives || (has_none && (!has_successors(cluster, self) || storage.owes_loss()))) return;
  due.drives_report = now + milliseconds(500);
  control.propose_untracked(now, cluster::ReportDrives{self.id, self.incarnation, has_none});
}

// A node without a data drive has no space, for which owners would fail writes. So their requests wait until the other
// nodes have taken its share.
bool Node::Impl::serves_owners() const {
  if (!control.is_member() || store->has_place()) return control.is_member();
  const cluster::Member& self = *control.state().member(identity.id());
  return !self.has_share() || !has_successors(control.state(), self);
}

NodeMetrics Node::Impl::metrics_at(Time now) {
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
  m.disks = cluster.live_disks().size();
  m.disk_bytes = cluster.lookup.live_bytes;
  for (const auto& [id, member] : cluster.members) m.members_sidelined += member.sidelined;
  for (const ReplicaLatency& each : m.status.replicas) m.replicas.emplace_back(control.name_of(each.id), each);
  // With a large table, regular scrapes get the tally that the previous one has started. Others wait for a new one.
  client::VdiTallies& tallies = fronts.clients.tallies();
  const bool is_regular = now < std::exchange(scrape_expected_until, now + seconds(120));
  while (!tallies.reaches(cluster, cluster.applied) && !is_regular) tallies.step();
  m.findings = client::check_cluster(cluster, m.status, control.gone_members(), tallies.latest());
  for (const auto& [name, mirror] : cluster.mirrors.by_name)
    m.mirrors.push_back(client::mirror_status(cluster, mirror, fronts.wall_s()));
  for (const auto& [name, schedule] : cluster.schedules)
    m.schedules.push_back(client::describe_schedule(cluster, schedule));
  const ShardCounts all = counts();
  m.requests = all.latencies;
  m.traffic = fronts.traffic();
  m.limited_requests = all.limited;
  m.paced_requests = all.paced;
  if (store) m.store = store->stats();
  m.replica_requests = all.replica_requests;
  m.payload_bytes = pool.outstanding_bytes();
  m.data_plane_nodes = peers.reached_by_datagrams();
  return m;
}

NodeStatus Node::status(Time now) const { return impl_->status_at(now); }

Node::Standing Node::standing(Time now) const {
  const Impl& n = *impl_;
  if (!n.control.opened()) return {.id = n.identity.id()};
  const raft::Raft& raft = n.control.raft();
  std::size_t requests = n.vdis.requests();
  for (const ShardSummary& each : n.workers.summaries()) requests += each.counts.requests;
  return {.id = n.identity.id(),
          .serving = n.control.may_serve(now),
          .leader = raft.is_leader(),
          .term = raft.term(),
          .commit_index = raft.commit_index(),
          .durable_index = raft.durable_index(),
          .damaged_blocks = n.replica->stats().repaired_blocks + n.replica->stats().lost_blocks,
          .requests = requests};
}

LogLine::Level Node::log_level() const { return impl_->options.log_level; }
NodeMetrics Node::metrics(Time now) const { return impl_->metrics_at(now); }
client::UsagePage Node::usage(const client::SpaceUsage& request) { return impl_->fronts.usage(request); }
const cluster::State& Node::state() const { return impl_->control.state(); }

}  // namespace sd
