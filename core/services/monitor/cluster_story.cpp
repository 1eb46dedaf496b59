#include "core/services/monitor/cluster_story.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "core/base/ids.hpp"
#include "core/base/redundancy.hpp"
#include "core/health/drive_findings.hpp"
#include "core/services/monitor/pool_status.hpp"
#include "core/services/monitor/protection_status.hpp"

namespace sd::monitor {

using json = nlohmann::ordered_json;
using client::Severity;

namespace {

constexpr std::string_view severity_names[] = {"note", "warning", "error"};

std::string_view text_of(Severity severity) { return severity_names[static_cast<std::size_t>(severity)]; }

constexpr std::string_view no_answer = "NO_ANSWER";

// A look without the finding proves its end only if those who would know have answered.
bool would_show(const Look& look, const client::Finding& finding) {
  if (finding.code == no_answer) return true;
  if (!look.trouble.empty() || look.cluster.leader == 0) return false;
  bool listed = false;
  for (const Look::Node& node : look.nodes) {
    if (node.entry.address != finding.node) continue;
    if (node.report || (node.entry.witness && node.entry.up)) return true;
    listed = true;
  }
  return !listed;
}

// Of counters, which begin anew with their node. `ms` is not 0.
std::uint64_t rate(std::uint64_t now, std::uint64_t before, std::int64_t ms) {
  return (now - std::min(now, before)) * 1000 / static_cast<std::uint64_t>(ms);
}

std::string_view state_of(const Look::Node& node) {
  const client::NodeEntry& entry = node.entry;
  if (!entry.up) return entry.placed ? "down, its share is kept" : "down, others hold its share";
  if (entry.is_retired()) return "drained";
  if (entry.draining) return "being drained";
  if (entry.witness) return "up";
  if (!node.report) return "does not answer";
  return node.report->serving ? "up" : "does not serve";
}

struct Swept {
  std::uint64_t done = 0, all = 0, bytes = 0;
};
Swept swept(const Look& look) {
  Swept sum;
  for (const Look::Node& node : look.nodes) {
    if (!node.recovery) continue;
    const client::RecoveryReport& r = *node.recovery;
    sum.bytes += r.pulled_bytes;
    if (r.epoch == r.clean_epoch) continue;
    sum.done += r.at - std::min(r.at, r.open);
    sum.all += r.end;
  }
  return sum;
}

struct Space {
  std::uint64_t size = 0, free = 0;
};
Space space_of(const Look& look) {
  Space sum;
  for (const Look::Node& node : look.nodes) {
    if (!node.report || node.entry.vnodes == 0) continue;
    sum.size += node.report->space_total;
    sum.free += std::min(node.report->space_free, node.report->space_total);
  }
  return sum;
}

void add_limits(Samples& samples, const Look& look, std::uint64_t cluster::IoLimits::* limit) {
  for (const client::VdiEntry& vdi : look.disks)
    if (const auto* details = look.details_of(vdi); details && details->limits.*limit != 0)
      samples.add(details->limits.*limit, {{"disk", vdi.name}});
}

void add_losses(const Look& look, Samples& samples) {
  for (const client::VdiEntry& vdi : look.disks) {
    if (vdi.loss.has_unreadable) samples.add(vdi.loss.unreadable, {{"disk", vdi.name}, {"kind", "unreadable"}});
    if (vdi.loss.has_older) samples.add(vdi.loss.older, {{"disk", vdi.name}, {"kind", "older"}});
  }
}

}  // namespace

std::string key_of(const client::Finding& finding) {
  if (const auto& [kind, name] = finding.subject; !kind.empty()) return finding.code + " " + kind + " " + name;
  return finding.node.empty() ? finding.code : finding.code + " " + finding.node;
}

std::string to_string(const Alert& alert) {
  if (alert.resolved) return "resolved: " + key_of(alert.finding);
  return std::string(text_of(alert.finding.severity)) + " " + alert.finding.code + ": " + alert.finding.text;
}

json alert_message(std::span<const Alert> alerts, std::int64_t time_ms) {
  std::string text;
  json list = json::array();
  for (const Alert& alert : alerts) {
    if (!text.empty()) text += '\n';
    text += to_string(alert);
    list.push_back({{"status", alert.resolved ? "resolved" : "firing"},
                    {"code", alert.finding.code},
                    {"node", alert.finding.node},
                    {"key", key_of(alert.finding)},
                    {"severity", text_of(alert.finding.severity)},
                    {"text", alert.finding.text},
                    {"since", alert.since_ms}});
  }
  return {{"text", text}, {"time", time_ms}, {"alerts", std::move(list)}};
}

void ClusterStory::tell(const Look& at, Severity severity, std::string text) {
  past_.events.push_back({at.time_ms, severity, std::move(text)});
  if (past_.events.size() > events) past_.events.pop_front();
}

void ClusterStory::open_findings(const Look& next, std::vector<Alert>& alerts) {
  std::set<std::string> seen;
  for (const client::Finding& finding : next.findings.findings) {
    const std::string key = key_of(finding);
    if (!seen.insert(key).second) continue;  // several drives of one node: the gravest finding counts
    const auto [at, is_new] = past_.open.try_emplace(key, OpenFinding{finding, next.time_ms});
    if (is_new) tell(next, finding.severity, finding.text);
    OpenFinding& open = at->second;
    if (finding.severity == Severity::note && std::exchange(open.alerted, false)) {  // a drive was dismissed
      alerts.push_back({open.finding, open.since_ms, true});
      alerted_ms_.erase(key);
    }
    open.finding = finding;
    open.since_ms = std::min(open.since_ms, next.time_ms);  // the clock may have been set back
    if (finding.in_maintenance) continue;
    if (finding.severity == Severity::note || next.time_ms - open.since_ms < failure_timeout_ms_) continue;
    if (const auto last = alerted_ms_.find(key); last != alerted_ms_.end() && next.time_ms - last->second < reminder_ms)
      continue;
    open.alerted = true;
    alerted_ms_[key] = next.time_ms;
    alerts.push_back({finding, open.since_ms, false});
  }
}

void ClusterStory::close_findings(const Look& next, std::vector<Alert>& alerts) {
  std::set<std::string> seen;
  for (const client::Finding& finding : next.findings.findings) seen.insert(key_of(finding));
  for (auto at = past_.open.begin(); at != past_.open.end();) {
    const auto& [key, open] = *at;
    if (seen.contains(key) || !would_show(next, open.finding)) {
      ++at;
      continue;
    }
    tell(next, Severity::note, open.finding.code == no_answer ? "the cluster is reachable again" : "resolved: " + key);
    if (open.alerted) alerts.push_back({open.finding, open.since_ms, true});
    alerted_ms_.erase(key);
    at = past_.open.erase(at);
  }
}

void ClusterStory::note_epoch(const Look& next) {
  if (next.trouble.empty() && look_.cluster.epoch != 0 && next.cluster.epoch != look_.cluster.epoch)
    tell(next, Severity::note,
         "epoch " + std::to_string(next.cluster.epoch) + ": the set of nodes that store data changed");
}

// A node that was started anew counts from nothing.
void ClusterStory::measure_disks(const Look::Node& now, const Look::Node& before, std::int64_t ms) {
  for (const auto& [disk, t] : now.traffic) {
    const auto known = before.traffic.find(disk);
    const client::Traffic old = known == before.traffic.end() ? client::Traffic{} : known->second;
    if (t.reads + t.writes <= old.reads + old.writes) continue;
    Rates& rates = disk_rates_[disk];
    rates.read += rate(t.read_bytes, old.read_bytes, ms);
    rates.write += rate(t.write_bytes, old.write_bytes, ms);
    rates.requests += rate(t.reads + t.writes, old.reads + old.writes, ms);
    answered_ += t.reads + t.writes - old.reads - old.writes;
    const std::uint64_t us = t.read_us + t.write_us;
    taken_us_ += us - std::min(us, old.read_us + old.write_us);
  }
}

void ClusterStory::measure(const Look& next) {
  node_rates_.clear();
  disk_rates_.clear();
  answered_ = taken_us_ = recovery_rate_ = 0;
  recovery_left_s_.reset();
  const std::int64_t ms = next.time_ms - look_.time_ms;
  if (ms <= 0 || !next.trouble.empty() || !look_.trouble.empty() || look_.nodes.empty()) return;

  std::map<std::uint64_t, const Look::Node*> before;
  for (const Look::Node& node : look_.nodes)
    if (node.report) before[node.entry.id] = &node;
  Point point{next.time_ms};
  for (const Look::Node& node : next.nodes) {
    const auto known = before.find(node.entry.id);
    if (!node.report || known == before.end()) continue;
    const client::NodeReport &now = *node.report, &old = *known->second->report;
    const Rates rates{rate(now.read_bytes, old.read_bytes, ms), rate(now.write_bytes, old.write_bytes, ms),
                      rate(now.reads + now.writes, old.reads + old.writes, ms)};
    node_rates_[node.entry.address] = rates;
    point.read_rate += rates.read;
    point.write_rate += rates.write;
    point.requests += rates.requests;
    measure_disks(node, *known->second, ms);
  }
  point.latency_us = answered_ == 0 ? 0 : taken_us_ / answered_;
  const Space space = space_of(next);
  point.size = space.size;
  point.used = space.size - space.free;
  past_.points.push_back(point);
  if (past_.points.size() > points) past_.points.pop_front();

  const Swept now = swept(next), old = swept(look_);
  recovery_rate_ = rate(now.bytes, old.bytes, ms);
  if (now.all == old.all && now.done > old.done)
    recovery_left_s_ = (now.all - now.done) * static_cast<std::uint64_t>(ms) / (now.done - old.done) / 1000;
}

std::vector<Alert> ClusterStory::add(Look look) {
  if (!look.trouble.empty()) look.findings.findings = {{Severity::error, std::string(no_answer), look.trouble, {}}};
  std::vector<Alert> alerts;
  open_findings(look, alerts);
  close_findings(look, alerts);
  note_epoch(look);
  measure(look);
  grace_.add(look);
  look_ = std::move(look);
  return alerts;
}

std::optional<ClusterStory::Rates> ClusterStory::rates_of(const Look::Node& node) const {
  const auto at = node_rates_.find(node.entry.address);
  return node.report && at != node_rates_.end() ? std::optional(at->second) : std::nullopt;
}

std::optional<ClusterStory::Rates> ClusterStory::rates_of(const client::VdiEntry& vdi) const {
  if (node_rates_.empty()) return std::nullopt;
  const auto at = disk_rates_.find(vdi.name);
  return at == disk_rates_.end() ? Rates{} : at->second;
}

json ClusterStory::as_json(const Event& event) {
  return {{"time", event.time_ms}, {"severity", text_of(event.severity)}, {"text", event.text}};
}

json ClusterStory::overview() const {
  const client::ClusterReport& cluster = look_.cluster;
  json findings = json::array(), nodes = json::array();
  for (const client::Finding& finding : look_.findings.findings)
    findings.push_back({{"severity", text_of(finding.severity)},
                        {"code", finding.code},
                        {"node", finding.node},
                        {"pool", finding.subject.pool()},
                        {"text", finding.text},
                        {"muted", finding.is_muted},
                        {"in_maintenance", finding.in_maintenance},
                        {"since", past_.open.at(key_of(finding)).since_ms}});
  for (const Look::Node& node : look_.nodes) {
    const client::NodeEntry& entry = node.entry;
    json one = {{"address", entry.address},
                {"zone", entry.zone},
                {"default_zone", node.default_zone},
                {"state", state_of(node)},
                {"up", entry.up},
                {"role", entry.witness       ? "witness"
                         : entry.vnodes == 0 ? "gateway"
                                             : "store"},
                {"leader", entry.leader}};
    if (node.report) {
      const Rates of = rates_of(node).value_or(Rates{});
      one.update({{"size", node.report->space_total},
                  {"free", std::min(node.report->space_free, node.report->space_total)},
                  {"clients", node.report->nbd_connections},
                  {"read", of.read},
                  {"written", of.write},
                  {"trouble", node.report->trouble}});
    }
    nodes.push_back(std::move(one));
  }
  const Swept sweep = swept(look_);
  json recovery = {{"under_way", cluster.epoch != cluster.clean_epoch},
                   {"enabled", !cluster.recovery_off},
                   {"done", sweep.done},
                   {"all", sweep.all},
                   {"rate", recovery_rate_},
                   {"seconds_left", recovery_left_s_ ? json(*recovery_left_s_) : json()}};
  const Space space = space_of(look_);
  json out = {
      {"time", look_.time_ms},
      {"findings", std::move(findings)},
      {"formatted", cluster.formatted},
      {"epoch", cluster.epoch},
      {"disks", look_.disks.size()},
      {"snapshots", std::ranges::count_if(look_.disks, [](const client::VdiEntry& vdi) { return vdi.snapshot; })},
      {"disk_bytes", cluster.vdi_bytes},
      {"size", space.size},
      {"free", space.free},
      {"recovery", std::move(recovery)},
      {"mirrors", status_rows(look_.mirrors)},
      {"schedules", status_rows(look_.schedules)},
      {"nodes", std::move(nodes)}};
  if (!past_.points.empty() && past_.points.back().time_ms == look_.time_ms) {
    const Point& p = past_.points.back();
    out["point"] = {p.time_ms, p.read_rate, p.write_rate, p.requests, p.latency_us, p.used, p.size};
  }
  out["events"] = json::array();
  for (const Event& event : past_.events)
    if (event.time_ms == look_.time_ms) out["events"].push_back(as_json(event));
  return out;
}

json ClusterStory::history() const {
  json past = json::array(), told = json::array();
  for (const Point& p : past_.points)
    past.push_back({p.time_ms, p.read_rate, p.write_rate, p.requests, p.latency_us, p.used, p.size});
  for (const Event& event : past_.events) told.push_back(as_json(event));
  return {{"time", look_.time_ms},
          {"point", {"time", "read", "written", "requests", "latency_us", "used", "size"}},
          {"points", std::move(past)},
          {"events", std::move(told)}};
}

json ClusterStory::disks(const std::string& search, std::size_t first) const {
  json found = json::array();
  std::size_t matching = 0;
  auto clients = look_.client_counts();
  for (const client::VdiEntry& disk : look_.disks) {
    if (!disk.name.contains(search) || matching++ < first || found.size() == disks_at_once) continue;
    const client::VdiSpace space = look_.space.of(disk);
    const Rates of = rates_of(disk).value_or(Rates{});
    found.push_back({{"name", disk.name},
                     {"size", disk.size},
                     {"used", space.complete ? json(space.used) : json()},
                     {"stored", space.complete ? json(space.stored) : json()},
                     {"redundancy", to_string(look_.redundancy_now(disk))},
                     {"degraded", look_.degraded.contains(disk.vid) ? json(look_.degraded.at(disk.vid).text) : json()},
                     {"snapshot", disk.snapshot},
                     {"owner", disk.owner_address},
                     {"clients", clients[disk.name]},
                     {"read", of.read},
                     {"written", of.write},
                     {"requests", of.requests}});
  }
  return {{"matching", matching}, {"first", first}, {"disks", std::move(found)}};
}

std::string ClusterStory::trouble() const {
  if (look_.time_ms == 0) return "the cluster has not been polled yet\n";
  std::string text;
  for (const client::Finding& finding : look_.findings.findings)
    if ((finding.severity == Severity::error || client::is_failed_drive(finding)) && !finding.in_maintenance &&
        !finding.is_muted)
      text += finding.code + ": " + finding.text + "\n";
  return text;
}

std::span<const Metric<Look>> cluster_metrics() {
  using enum MetricKind;
  static constexpr Metric<Look> table[] = {
      {"sheepdog_cluster_answers", gauge, "1 if any node replies",
       [](const Look& l, Samples& s) { s.add(l.trouble.empty()); }},
      {"sheepdog_cluster_finding", gauge, "1 for each finding of `dog cluster check`",
       [](const Look& l, Samples& s) {
         std::set<std::pair<Severity, std::string>> seen;  // two mirrors, one series
         for (const client::Finding& f : l.findings.findings)
           if (seen.emplace(f.alert_severity(), f.code + " " + f.node).second)
             s.add(1, {{"severity", text_of(f.alert_severity())}, {"code", f.code}, {"subject", f.node}});
       }},
      {"sheepdog_cluster_node_up", gauge, "1 if the node is up",
       [](const Look& l, Samples& s) {
         for (const Look::Node& node : l.nodes) s.add(node.entry.up, {{"node", node.entry.address}});
       }},
      {"sheepdog_cluster_node_maintenance_seconds", gauge, "Time until the node's maintenance ends; 0: it has none",
       [](const Look& l, Samples& s) {
         for (const Look::Node& node : l.nodes) s.add(node.entry.maintenance_s, {{"node", node.entry.address}});
       }},
      {"sheepdog_cluster_tolerated_failures", gauge,
       "Further nodes that may fail before guests wait; absent if unknown",
       [](const Look& l, Samples& s) {
         if (const auto& summary = l.findings.summary; summary && summary->tolerated_failures)
           s.add(unsigned{*summary->tolerated_failures});
       }},
      {"sheepdog_cluster_impaired_vdis", gauge, "VDIs whose requests or writes wait, or that lack copies",
       [](const Look& l, Samples& s) {
         if (!l.findings.summary) return;
         s.add(l.findings.summary->waiting, {{"kind", "waiting"}});
         s.add(l.findings.summary->writes_wait, {{"kind", "below_min_copies"}});
         s.add(l.findings.summary->degraded, {{"kind", "degraded"}});
       }},
      {"sheepdog_cluster_mutes", gauge, "Mutes of findings that have not expired",
       [](const Look& l, Samples& s) { s.add(l.findings.mutes.size()); }},
      {"sheepdog_cluster_space_bytes", gauge, "Total drive capacity",
       [](const Look& l, Samples& s) { s.add(space_of(l).size); }},
      {"sheepdog_cluster_space_free_bytes", gauge, "Total free space",
       [](const Look& l, Samples& s) { s.add(space_of(l).free); }},
      {"sheepdog_cluster_disks", gauge, "VDIs and snapshots", [](const Look& l, Samples& s) { s.add(l.disks.size()); }},
      {"sheepdog_cluster_disk_used_bytes", gauge, "Allocated data per VDI or snapshot; absent while unknown",
       [](const Look& l, Samples& s) {
         for (const client::VdiEntry& disk : l.disks)
           if (const auto space = l.space_of(disk); space.complete) s.add(space.used, {{"disk", disk.name}});
       }},
      {"sheepdog_cluster_disk_stored_bytes", gauge, "Allocated data per VDI or snapshot, with redundancy",
       [](const Look& l, Samples& s) {
         for (const client::VdiEntry& disk : l.disks)
           if (const auto space = l.space_of(disk); space.complete) s.add(space.stored, {{"disk", disk.name}});
       }},
      {"sheepdog_cluster_node_stored_bytes", gauge, "Object data and metadata per node",
       [](const Look& l, Samples& s) {
         for (const client::UsageSurvey::Node& node : l.space.survey.nodes) {
           if (!node.gives_figures() || l.space.survey.whole_objects) continue;
           s.add(node.stored, {{"node", node.entry.address}, {"kind", "data"}});
           s.add(node.metadata, {{"node", node.entry.address}, {"kind", "metadata"}});
         }
       }},
      {"sheepdog_cluster_sweep_objects", gauge, "Objects in the recovery scan",
       [](const Look& l, Samples& s) { s.add(swept(l).all); }},
      {"sheepdog_cluster_sweep_done_objects", gauge, "Scanned objects with full redundancy",
       [](const Look& l, Samples& s) { s.add(swept(l).done); }},
      {"sheepdog_cluster_mirror_lag_seconds", gauge, "Age of the secondary's snapshot",
       [](const Look& l, Samples& s) { add_each(s, l.mirrors, &client::MirrorEntry::lag_s); }},
      {"sheepdog_cluster_schedule_missed_runs", gauge, "Runs missed since the last one that was on time",
       [](const Look& l, Samples& s) { add_each(s, l.schedules, &client::ScheduleEntry::missed); }},
      {"sheepdog_cluster_schedule_last_success_seconds", gauge, "Start of the last complete run (Unix time); 0 if none",
       [](const Look& l, Samples& s) { add_each(s, l.schedules, &client::ScheduleEntry::last_success_s); }},
      {"sheepdog_cluster_node_info", gauge, "1; the labels give the node's name, class, location and release",
       [](const Look& l, Samples& s) {
         for (const Look::Node& n : l.nodes)
           s.add(1, {{"node", n.entry.address},
                     {"id", id_text(n.entry.id)},
                     {"name", n.labels.name},
                     {"class", n.labels.node_class},
                     {"location", n.labels.location},
                     {"release", n.release}});
       }},
      {"sheepdog_cluster_pool_space_bytes", gauge, "Drive capacity of the pool's nodes that reply",
       [](const Look& l, Samples& s) {
         for (const PoolStatus& p : pool_statuses(l))
           if (p.space_known()) s.add(p.space.raw_total, {{"pool", p.entry.name}});
       }},
      {"sheepdog_cluster_pool_space_free_bytes", gauge, "Free space of those nodes",
       [](const Look& l, Samples& s) {
         for (const PoolStatus& p : pool_statuses(l))
           if (p.space_known()) s.add(p.space.raw_free, {{"pool", p.entry.name}});
       }},
      {"sheepdog_cluster_pool_writable_bytes", gauge, "Data that clients can still write, with the pool's redundancy",
       [](const Look& l, Samples& s) {
         for (const PoolStatus& p : pool_statuses(l))
           if (p.space_known()) s.add(p.space.writable, {{"pool", p.entry.name}});
       }},
      {"sheepdog_cluster_pool_capacity_bytes", gauge, "Data that clients could write if the nodes were empty",
       [](const Look& l, Samples& s) {
         for (const PoolStatus& p : pool_statuses(l))
           if (p.space_known()) s.add(p.space.capacity, {{"pool", p.entry.name}});
       }},
      {"sheepdog_cluster_pool_used_bytes", gauge, "Allocated data, without redundancy; absent while unknown",
       [](const Look& l, Samples& s) {
         for (const auto& [pool, bytes] : pool_usage(l)) s.add(bytes, {{"pool", pool}});
       }},
      {"sheepdog_cluster_pool_provisioned_bytes", gauge, "VDI sizes that count against the quota",
       [](const Look& l, Samples& s) {
         for (const PoolStatus& p : pool_statuses(l)) s.add(p.entry.provisioned, {{"pool", p.entry.name}});
       }},
      {"sheepdog_cluster_pool_quota_bytes", gauge, "Quota; absent if there is none",
       [](const Look& l, Samples& s) {
         for (const PoolStatus& p : pool_statuses(l))
           if (p.entry.quota != 0) s.add(p.entry.quota, {{"pool", p.entry.name}});
       }},
      {"sheepdog_cluster_pool_vdis", gauge, "VDIs, without snapshots and hidden VDIs",
       [](const Look& l, Samples& s) {
         for (const PoolStatus& p : pool_statuses(l)) s.add(p.entry.vdis, {{"pool", p.entry.name}});
       }},
      {"sheepdog_cluster_pool_degraded_vdis", gauge, "Degraded VDIs and snapshots; absent while unknown",
       [](const Look& l, Samples& s) {
         for (const PoolStatus& p : pool_statuses(l))
           if (l.health_known) s.add(p.entry.degraded, {{"pool", p.entry.name}});
       }},
      {"sheepdog_cluster_pool_domains_up", gauge, "Failure domains that can store data",
       [](const Look& l, Samples& s) {
         for (const PoolStatus& p : pool_statuses(l)) s.add(p.domains_up, {{"pool", p.entry.name}});
       }},
      {"sheepdog_cluster_disk_limit_iops", gauge, "IOPS limit per VDI; absent if there is none",
       [](const Look& l, Samples& s) { add_limits(s, l, &cluster::IoLimits::iops); }},
      {"sheepdog_cluster_disk_limit_bytes_per_second", gauge, "Bandwidth limit per VDI; absent if there is none",
       [](const Look& l, Samples& s) { add_limits(s, l, &cluster::IoLimits::bandwidth); }},
      {"sheepdog_cluster_disk_lost_bytes", gauge,
       "Bytes of a VDI that are unreadable or may be older, at most; absent if none are", add_losses},
  };
  return table;
}

}  // namespace sd::monitor
