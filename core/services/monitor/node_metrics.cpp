#include "core/services/monitor/node_metrics.hpp"

#include <algorithm>
#include <set>
#include <tuple>

#include "core/services/monitor/protection_status.hpp"

namespace sd::monitor {

namespace {

using M = NodeMeasured;
using S = Samples;
using enum MetricKind;

std::string_view severity_text(client::Severity severity) {
  return severity == client::Severity::error ? "error" : severity == client::Severity::warning ? "warning" : "note";
}

template <ServiceCounts M::* Service>
void add_latencies(const M& m, S& s) {
  for (const auto& each : (m.*Service).operations) s.add(each.latencies, {{"op", each.name}});
}

template <ServiceCounts M::* Service>
void add_errors(const M& m, S& s) {
  for (const auto& each : (m.*Service).operations) s.add(each.errors, {{"op", each.name}});
}

template <ServiceCounts M::* Service>
void add_bytes(const M& m, S& s) {
  if ((m.*Service).operations.empty()) return;
  s.add((m.*Service).bytes_received, {{"direction", "received"}});
  s.add((m.*Service).bytes_sent, {{"direction", "sent"}});
}

constexpr Metric<NodeMeasured> table[] = {
    // --- The node
    {"sheepdog_node_info", gauge, "1; labels identify the node",
     [](const M& m, S& s) {
       const NodeMetrics& n = m.node;
       s.add(1, {{"node", id_text(n.status.id)},
                 {"address", n.address},
                 {"zone", std::to_string(n.zone)},
                 {"role", n.witness       ? "witness"
                          : n.vnodes == 0 ? "gateway"
                                          : "store"}});
     }},
    {"sheepdog_serving", gauge, "1 if the node serves clients", [](const M& m, S& s) { s.add(m.node.status.serving); }},
    {"sheepdog_lease", gauge, "1 if the node holds a lease", [](const M& m, S& s) { s.add(m.node.status.has_lease); }},
    {"sheepdog_leader", gauge, "1 if the node is the leader", [](const M& m, S& s) { s.add(m.node.status.leader); }},
    {"sheepdog_voter", gauge, "1 if the node votes", [](const M& m, S& s) { s.add(m.node.status.voter); }},
    {"sheepdog_log_term", gauge, "Raft election term", [](const M& m, S& s) { s.add(m.node.status.term); }},
    {"sheepdog_log_last_index", gauge, "Last cluster log index",
     [](const M& m, S& s) { s.add(m.node.status.last_index); }},
    {"sheepdog_log_applied_index", gauge, "Last applied cluster log index",
     [](const M& m, S& s) { s.add(m.node.status.applied_index); }},
    {"sheepdog_connections", gauge, "Open connections",
     [](const M& m, S& s) {
       s.add(m.node.status.nbd_connections, {{"service", "nbd"}});
       s.add(m.node.status.client_connections, {{"service", "client"}});
       s.add(m.node.status.peer_links, {{"service", "peer"}});
     }},

    // --- The cluster, as the node knows it
    {"sheepdog_finding", gauge, "1 per `dog cluster check` finding",
     [](const M& m, S& s) {
       std::set<std::tuple<client::Severity, std::string_view, std::string_view>> seen;  // two drives, one series
       for (const client::Finding& f : m.node.findings.findings)
         if (seen.emplace(f.alert_severity(), f.code, f.node).second)
           s.add(1, {{"severity", severity_text(f.alert_severity())}, {"code", f.code}, {"subject", f.node}});
     }},
    {"sheepdog_members", gauge, "Cluster members",
     [](const M& m, S& s) {
       s.add(m.node.members_up, {{"state", "up"}});
       s.add(m.node.members_down, {{"state", "down"}});
     }},
    {"sheepdog_members_sidelined", gauge, "Members that are up but out of the write path",
     [](const M& m, S& s) { s.add(m.node.members_sidelined); }},
    {"sheepdog_replica_latency_seconds", gauge, "Recent latency of this node's requests to a replica",
     [](const M& m, S& s) {
       for (const auto& [peer, replica] : m.node.replicas) {
         const std::pair<const char*, Time> by_op[] = {
             {"read", replica.read}, {"write", replica.write}, {"flush", replica.flush}};
         for (const auto& [op, latency] : by_op)
           if (latency != 0) s.add_us(latency / microseconds(1), {{"peer", peer}, {"op", op}});
       }
     }},
    {"sheepdog_replica_slow", gauge, "1 if a replica replies far more slowly than the others",
     [](const M& m, S& s) {
       for (const auto& [peer, replica] : m.node.replicas) s.add(replica.slow, {{"peer", peer}});
     }},
    {"sheepdog_epoch", gauge, "Current placement epoch", [](const M& m, S& s) { s.add(m.node.epoch); }},
    {"sheepdog_clean_epoch", gauge, "Latest epoch whose recovery has finished",
     [](const M& m, S& s) { s.add(m.node.clean_epoch); }},
    {"sheepdog_disks", gauge, "VDIs", [](const M& m, S& s) { s.add(m.node.disks); }},
    {"sheepdog_disks_size_bytes", gauge, "Provisioned VDI size, before redundancy",
     [](const M& m, S& s) { s.add(m.node.disk_bytes); }},

    // --- Mirrors and schedules
    {"sheepdog_mirror_lag_seconds", gauge, "Age of the secondary's snapshot",
 [](const M& m, S& s) { add_each(s, m.node.mirrors, &client::MirrorEntry::lag_s); }},
    {"sheepdog_mirror_max_lag_seconds", gauge, "Limit set by `--max-lag`",
 [](const M& m, S& s) { add_each(s, m.node.mirrors, &client::MirrorEntry::max_lag_s); }},
    {"sheepdog_mirror_split_brain", gauge, "1 if both clusters were promoted",
 [](const M& m, S& s) { add_each(s, m.node.mirrors, &client::MirrorEntry::split); }},
    {"sheepdog_mirror_transfers_total", counter, "Completed transfers",
 [](const M& m, S& s) { add_each(s, m.node.mirrors, &client::MirrorEntry::transfers); }},
    {"sheepdog_mirror_last_sent_bytes", gauge, "Size of the last transfer",
 [](const M& m, S& s) { add_each(s, m.node.mirrors, &client::MirrorEntry::sent_bytes); }},
    {"sheepdog_schedule_missed_runs", gauge, "Runs missed since the last one that was on time",
 [](const M& m, S& s) { add_each(s, m.node.schedules, &client::ScheduleEntry::missed); }},
    {"sheepdog_schedule_misses_total", counter, "Runs missed since the schedule was created",
 [](const M& m, S& s) { add_each(s, m.node.schedules, &client::ScheduleEntry::missed_in_all); }},
    {"sheepdog_schedule_last_success_seconds", gauge, "Start of the last complete run (Unix time); 0 if none",
 [](const M& m, S& s) { add_each(s, m.node.schedules, &client::ScheduleEntry::last_success_s); }},

    // --- Requests of clients
    {"sheepdog_request_seconds", histogram, "Client request latency",
     [](const M& m, S& s) {
       s.add(m.node.requests.read, {{"op", "read"}});
       s.add(m.node.requests.write, {{"op", "write"}});
       s.add(m.node.requests.flush, {{"op", "flush"}});
       s.add(m.node.requests.trim, {{"op", "trim"}});
     }},
    {"sheepdog_request_errors_total", counter, "Failed client requests",
     [](const M& m, S& s) { s.add(m.node.requests.errors); }},
    {"sheepdog_requests_limited_total", counter, "Client requests that waited for an I/O limit",
     [](const M& m, S& s) { s.add(m.node.limited_requests); }},
    {"sheepdog_requests_paced_total", counter, "Client requests that waited in favour of a quieter VDI",
     [](const M& m, S& s) { s.add(m.node.paced_requests); }},
    {"sheepdog_requests_in_flight", gauge, "Client requests in flight",
     [](const M& m, S& s) { s.add(m.node.status.requests); }},
    {"sheepdog_disk_requests_total", counter, "Client requests per VDI",
     [](const M& m, S& s) {
       for (const auto& [disk, t] : m.node.traffic.disks) {
         s.add(t.reads, {{"disk", disk}, {"op", "read"}});
         s.add(t.writes, {{"disk", disk}, {"op", "write"}});
         s.add(t.flushes, {{"disk", disk}, {"op", "flush"}});
         s.add(t.trims, {{"disk", disk}, {"op", "trim"}});
       }
     }},
    {"sheepdog_disk_bytes_total", counter, "Bytes transferred per VDI",
     [](const M& m, S& s) {
       for (const auto& [disk, t] : m.node.traffic.disks) {
         s.add(t.read_bytes, {{"disk", disk}, {"op", "read"}});
         s.add(t.write_bytes, {{"disk", disk}, {"op", "write"}});
       }
     }},
    {"sheepdog_disk_seconds_total", counter, "Summed request latency per VDI",
     [](const M& m, S& s) {
       for (const auto& [disk, t] : m.node.traffic.disks) {
         s.add_us(t.read_us, {{"disk", disk}, {"op", "read"}});
         s.add_us(t.write_us, {{"disk", disk}, {"op", "write"}});
         s.add_us(t.flush_us, {{"disk", disk}, {"op", "flush"}});
       }
     }},
    {"sheepdog_disk_errors_total", counter, "Failed requests per VDI",
     [](const M& m, S& s) {
       for (const auto& [disk, t] : m.node.traffic.disks) s.add(t.errors, {{"disk", disk}});
     }},

    // --- What the node stores
    {"sheepdog_space_bytes", gauge, "Capacity of the node's drives",
     [](const M& m, S& s) { s.add(m.node.status.space_total); }},
    {"sheepdog_space_free_bytes", gauge, "Free drive space",
     [](const M& m, S& s) { s.add(m.node.status.space_total == 0 ? 0 : m.node.status.space_free); }},
    {"sheepdog_full", gauge, "1 if allocating writes are refused", [](const M& m, S& s) { s.add(m.node.status.full); }},
    {"sheepdog_objects", gauge, "Stored copies and strips", [](const M& m, S& s) { s.add(m.node.store.objects); }},
    {"sheepdog_disk_sync_seconds", histogram, "Drive sync latency", [](const M& m, S& s) { s.add(m.node.disk_syncs); }},
    {"sheepdog_disk_silent_seconds", gauge, "Time a drive has been unresponsive",
     [](const M& m, S& s) { s.add_us(m.node.status.disk_silent_for / microseconds(1)); }},
    {"sheepdog_disk_operations_in_flight", gauge, "Drive operations in flight",
     [](const M& m, S& s) { s.add(m.node.store.disk_in_flight); }},
    {"sheepdog_store_queue", gauge, "Operations queued for the local store",
     [](const M& m, S& s) { s.add(m.node.store.queued_ops); }},
    {"sheepdog_journal_bytes", gauge, "Journal size", [](const M& m, S& s) { s.add(m.node.store.journal_capacity); }},
    {"sheepdog_journal_used_bytes", gauge, "Journal bytes a restart would replay",
     [](const M& m, S& s) { s.add(m.node.store.journal_used); }},
    {"sheepdog_journal_records_total", counter, "Journal records written",
     [](const M& m, S& s) { s.add(m.node.store.records); }},
    {"sheepdog_journal_batches_total", counter, "Journal write batches",
     [](const M& m, S& s) { s.add(m.node.store.batches); }},
    {"sheepdog_journal_syncs_total", counter, "Journal syncs",
     [](const M& m, S& s) { s.add(m.node.store.journal_syncs); }},
    {"sheepdog_checkpoints_total", counter, "Journal checkpoints",
     [](const M& m, S& s) { s.add(m.node.store.checkpoints); }},
    {"sheepdog_dirty_bytes", gauge, "Journaled data not yet in object files",
     [](const M& m, S& s) { s.add(m.node.store.dirty_bytes); }},
    {"sheepdog_damaged_blocks_total", counter, "4 KiB blocks with checksum mismatches",
     [](const M& m, S& s) { s.add(m.node.store.damaged_blocks); }},
    {"sheepdog_unreadable_objects", gauge, "Objects with unrecoverable blocks",
     [](const M& m, S& s) { s.add(m.node.status.recovery.unreadable_objects); }},
    {"sheepdog_objects_without_space", gauge, "Copies that the node has no space for",
     [](const M& m, S& s) { s.add(m.node.status.recovery.objects_without_space); }},

    // --- The cache of what other nodes store, if there is one
    {"sheepdog_cache_size_bytes", gauge, "Read cache size", [](const M& m, S& s) { s.add(m.node.status.cache_size); }},
    {"sheepdog_cache_used_bytes", gauge, "Read cache usage", [](const M& m, S& s) { s.add(m.node.status.cache_used); }},
    {"sheepdog_cache_reads_bytes_total", counter, "Bytes looked up in the read cache",
     [](const M& m, S& s) {
       s.add(m.node.status.cache_hit, {{"found", "yes"}});
       s.add(m.node.status.cache_missed, {{"found", "no"}});
     }},

    // --- Recovery
    {"sheepdog_recovery_enabled", gauge, "1 if recovery is enabled",
     [](const M& m, S& s) { s.add(m.node.status.recovery.enabled); }},
    {"sheepdog_sweep_objects", gauge, "Objects in the recovery scan",
     [](const M& m, S& s) { s.add(m.node.epoch == m.node.clean_epoch ? 0 : m.node.status.recovery.end); }},
    {"sheepdog_sweep_done_objects", gauge, "Scanned objects with full redundancy",
     [](const M& m, S& s) {
       const RecoveryStatus& r = m.node.status.recovery;
       s.add(m.node.epoch == m.node.clean_epoch ? 0 : r.at - std::min(r.at, r.open));
     }},
    {"sheepdog_recovery_pulls", gauge, "Objects being copied to this node",
     [](const M& m, S& s) { s.add(m.node.status.recovery.pulls); }},
    {"sheepdog_recovery_objects_total", counter, "Objects copied to this node",
     [](const M& m, S& s) { s.add(m.node.status.recovery.pulled_objects); }},
    {"sheepdog_recovery_bytes_total", counter, "Bytes copied to this node",
     [](const M& m, S& s) { s.add(m.node.status.recovery.pulled_bytes); }},
    {"sheepdog_repaired_blocks_total", counter, "Damaged blocks repaired",
     [](const M& m, S& s) { s.add(m.node.status.recovery.repaired_blocks); }},
    {"sheepdog_lost_blocks_total", counter, "Damaged blocks without a good copy",
     [](const M& m, S& s) { s.add(m.node.status.recovery.lost_blocks); }},
    {"sheepdog_scrub_passes_total", counter, "Completed scrub passes",
     [](const M& m, S& s) { s.add(m.node.status.recovery.scrub_passes); }},
    {"sheepdog_scrub_bytes_total", counter, "Bytes scrubbed",
     [](const M& m, S& s) { s.add(m.node.status.recovery.scrubbed_bytes); }},

    // --- The data plane, if the node has one
    {"sheepdog_replica_requests_total", counter, "Requests sent to replicas",
     [](const M& m, S& s) { s.add(m.node.replica_requests); }},
    {"sheepdog_data_plane_nodes", gauge, "Peers on the UDP transport",
     [](const M& m, S& s) { s.add(m.node.data_plane_nodes); }},
    {"sheepdog_datagrams_total", counter, "Datagrams sent and received",
     [](const M& m, S& s) {
       s.add(m.node.datagrams.sent, {{"direction", "sent"}});
       s.add(m.node.datagrams.received, {{"direction", "received"}});
     }},
    {"sheepdog_datagrams_lost_total", counter, "Datagrams lost and retransmitted",
     [](const M& m, S& s) { s.add(m.node.datagrams.lost); }},
    {"sheepdog_datagrams_dropped_total", counter, "Damaged or unknown datagrams dropped",
     [](const M& m, S& s) { s.add(m.node.datagrams.dropped); }},

    // --- S3, Swift and NFS
    {"sheepdog_s3_request_seconds", histogram, "S3 and Swift request latency", add_latencies<&M::s3>},
    {"sheepdog_s3_errors_total", counter, "S3 and Swift replies with a status of 500 or more", add_errors<&M::s3>},
    {"sheepdog_s3_bytes_total", counter, "Bytes in S3 and Swift bodies", add_bytes<&M::s3>},
    {"sheepdog_nfs_request_seconds", histogram, "NFS call latency", add_latencies<&M::nfs>},
    {"sheepdog_nfs_errors_total", counter, "NFS calls that met an I/O error, a lack of space or a delay",
     add_errors<&M::nfs>},
    {"sheepdog_nfs_bytes_total", counter, "Bytes in NFS calls and replies", add_bytes<&M::nfs>},

    // --- The process
    {"sheepdog_payload_bytes", gauge, "Memory for data in flight",
     [](const M& m, S& s) { s.add(m.node.payload_bytes); }},
    {"sheepdog_payload_limit_bytes", gauge, "Limit set by `--memory`",
     [](const M& m, S& s) { s.add(m.node.payload_limit); }},
    {"process_resident_memory_bytes", gauge, "Resident memory",
     [](const M& m, S& s) { s.add(m.process.resident_bytes); }},
    {"process_cpu_seconds_total", counter, "CPU time", [](const M& m, S& s) { s.add_us(m.process.cpu_us); }},
    {"process_open_fds", gauge, "Open file descriptors", [](const M& m, S& s) { s.add(m.process.open_files); }},
    {"process_max_fds", gauge, "File descriptor limit", [](const M& m, S& s) { s.add(m.process.max_open_files); }},
    {"process_start_time_seconds", gauge, "Start time (Unix time)",
     [](const M& m, S& s) { s.add(m.process.started_s); }},
};

}  // namespace

std::span<const Metric<NodeMeasured>> node_metrics() { return table; }

}  // namespace sd::monitor
