#include "runtime/services/monitor/follower.hpp"

#include <algorithm>
#include <chrono>
#include <functional>
#include <future>

#include "core/admin/cluster_view.hpp"
#include "core/base/level.hpp"
#include "core/cluster/pools.hpp"
#include "core/health/cluster_check.hpp"
#include "core/health/degraded_report.hpp"
#include "core/space/pool_space.hpp"
#include "runtime/net/address.hpp"

namespace sd::monitor {

namespace {
constexpr int patience_ms = 3000;
constexpr std::size_t at_once = 32;
constexpr unsigned looks_between_disks = 5;
// Replaces the connection to a node that has restarted. A request that has timed out is not retried.
constexpr runtime::RetryPolicy reconnect_once{.timeout_ms = patience_ms / 2, .max_attempts = 2};

std::int64_t wall_time_ms() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}
}  // namespace

template <typename T>
std::optional<T> Follower::with_node(const std::string& address, const auto& use) {
  if (ended_) return std::nullopt;
  std::unique_lock lock(mutex_);
  const auto at = runtime::split_address(address, {});
  if (!at) {
    problem_ = at.error();
    return std::nullopt;
  }
  idle_.try_emplace(address, runtime::ClusterClientOptions{.nodes = {*at},
                                                           .connect_timeout_ms = patience_ms,
                                                           .reply_timeout_ms = patience_ms,
                                                           .keys = keys_.keys(),
                                                           .check_release = false});
  auto node = idle_.extract(address);
  lock.unlock();
  runtime::ClusterResult<T> result = use(node.mapped());
  lock.lock();
  if (result || result.error().code) idle_.insert(std::move(node));
  if (result) return std::move(*result);
  problem_ = result.error().message;
  return std::nullopt;
}

template <typename Report>
std::optional<Report> Follower::ask(const std::string& address, const client::SdRequest& request) {
  return with_node<Report>(address,
                           [&](runtime::ClusterClient& node) { return node.report<Report>(request, reconnect_once); });
}

template <typename Page>
std::vector<Page> Follower::ask_pages(const std::string& address, const auto& request) {
  const auto read = [&](runtime::ClusterClient& node) { return node.pages<Page>(request, reconnect_once); };
  return with_node<std::vector<Page>>(address, read).value_or(std::vector<Page>());
}

// One that hears from a majority, if there is one; else whoever answers.
bool Follower::ask_any(Look& look, std::string& asked) {
  std::vector<std::string> candidates;
  for (const Endpoint& node : first_) candidates.push_back(to_string(node));
  candidates.insert(candidates.end(), known_.begin(), known_.end());
  for (const std::string& address : candidates) {
    auto report = ask<client::ClusterReport>(address, client::ClusterStatus{});
    if (!report || (!asked.empty() && report->leader == 0)) continue;
    if (std::string why = cluster_.objection(address, *report); !why.empty()) {
      problem_ = std::move(why);
      continue;
    }
    auto findings = ask<client::CheckReport>(address, client::ClusterCheck{});
    if (!findings) continue;
    cluster_.follow(*report);
    look.cluster = std::move(*report);
    look.findings = std::move(*findings);
    asked = address;
    if (look.cluster.leader != 0) break;
  }
  return !asked.empty();
}

void Follower::identify(const client::NodeReport& node, const std::string& address, Process& process) {
  if (process.incarnation == node.incarnation) return;
  const auto upgrade = ask<client::UpgradeReport>(address, client::UpgradeStatus{});
  if (!upgrade) return;
  process = {std::nullopt, upgrade->program, {}, upgrade->newest >= pools_level, {}};
  if (process.knows_pools) {
    const auto labels = ask<client::NodeLabelReport>(address, client::NodeLabelList{});
    if (!labels) return;
    process.labels = labels->own;
    process.host_name = labels->host_name;
  }
  process.incarnation = node.incarnation;
}

std::optional<std::vector<client::NodeDrive>> Follower::ask_for_drives(const std::string& address,
                                                                       const Process& process) {
  if (process.knows_pools) {
    auto list = ask<client::NodeDriveList>(address, client::NodeDrives{});
    return list ? std::optional(std::move(list->drives)) : std::nullopt;
  }
  const auto list = ask<client::NodeDiskList>(address, client::NodeDisks{});
  if (!list) return std::nullopt;
  std::vector<client::NodeDrive> drives;
  for (const client::NodeDisk& disk : list->disks) drives.push_back({disk});
  return drives;
}

// Runs on a thread of its own for each node.
Follower::NodeReplies Follower::ask_node(Look::Node& node, Process& process) {
  const std::string& address = node.entry.address;
  auto report = ask<client::NodeReport>(address, client::NodeDetail{});
  if (!report) return {};
  NodeReplies replies{ask<client::CheckReport>(address, client::ClusterCheck{}), {}};
  if (!replies.findings) return {};  // what was wrong with it may be so still
  identify(*report, address, process);
  node.report = std::move(report);
  node.recovery = ask<client::RecoveryReport>(address, client::NodeRecovery{});
  if (node.entry.vnodes > 0) node.drives = ask_for_drives(address, process);
  if (auto users = ask<client::DiskUserList>(address, client::DiskUsers{})) node.clients = std::move(users->users);
  if (const auto traffic = ask<client::TrafficReport>(address, client::DiskTraffic{}))
    for (const auto& [disk, counts] : traffic->disks) node.traffic[disk] = counts;
  const auto is_slowness = [](const client::Finding& f) { return f.code == "NODE_SLOW" || f.code == "NODE_FLAPPING"; };
  if (std::ranges::any_of(replies.findings->findings, is_slowness))
    if (auto slow = ask<client::SlowNodeReport>(address, client::SlowNodes{})) replies.slow = std::move(slow->nodes);
  return replies;
}

void Follower::ask_nodes(Look& look) {
  std::erase_if(processes_, [&](const auto& known) { return !look.find_node(known.first); });
  std::vector<NodeReplies> replies(look.nodes.size());
  std::vector<std::future<void>> asking;
  known_.clear();
  for (std::size_t i = 0; i < look.nodes.size(); ++i) {
    if (!look.nodes[i].entry.up) continue;
    known_.push_back(look.nodes[i].entry.address);
    Process* process = &processes_[look.nodes[i].entry.id];
    asking.push_back(
        std::async(std::launch::async, [&, i, process] { replies[i] = ask_node(look.nodes[i], *process); }));
    if (asking.size() == at_once) asking.clear();  // waits for them
  }
  asking.clear();

  std::map<std::uint64_t, client::SlowNode> slow;
  for (const NodeReplies& each : replies)
    for (const client::SlowNode& node : each.slow) {
      client::SlowNode& known = slow[node.id];
      known = {node.id, known.slow || node.slow, known.flapping || node.flapping, known.sidelined || node.sidelined};
    }
  std::vector<client::NodeFindings> others;
  for (std::size_t i = 0; i < look.nodes.size(); ++i) {
    const client::NodeEntry& node = look.nodes[i].entry;
    look.nodes[i].slow = slow[node.id];
    look.nodes[i].release = processes_[node.id].release;
    if (node.up && !node.witness && node.id != look.cluster.node)
      others.push_back({node.address, std::move(replies[i].findings)});
  }
  look.findings = client::join_findings(std::move(look.findings), others);
  // A node remembers a refused connection until it has something to send there again.
  std::erase_if(look.findings.findings, [&](const client::Finding& finding) {
    const auto answered = [&](const Look::Node& node) { return node.report && node.entry.address == finding.node; };
    return finding.code == "NODE_GONE" && std::ranges::any_of(look.nodes, answered);
  });
}

// False if the asked node runs a release without pools. Then the cluster has no labels, limits or named holders either.
bool Follower::may_ask_for_pools(const Look& look) const {
  const auto at = processes_.find(look.cluster.node);
  return at == processes_.end() || at->second.knows_pools;
}

void Follower::ask_for_labels(Look& look, const std::string& asked) {
  if (may_ask_for_pools(look))
    if (const auto report = ask<client::NodeLabelReport>(asked, client::NodeLabelList{}); report && report->recorded) {
      look.labels_recorded = true;
      for (const client::NodeLabelEntry& labels : report->nodes) processes_[labels.id].labels = labels;
    }
  std::map<std::string, std::size_t> claims;
  for (const auto& [id, process] : processes_)
    ++claims[process.labels.name.empty() ? process.host_name : process.labels.name];
  for (Look::Node& node : look.nodes) {
    const Process& process = processes_[node.entry.id];
    node.labels = process.labels;
    if (look.labels_recorded || !node.labels.name.empty() || process.host_name.empty()) continue;
    const std::string port = node.entry.address.substr(node.entry.address.rfind(':') + 1);
    node.labels.name = claims[process.host_name] > 1 ? process.host_name + "-" + port : process.host_name;
  }
}

void Follower::ask_for_pools(Look& look, const std::string& asked, client::PoolEntry only_pool) {
  if (!look.cluster.formatted) {
    look.pools.emplace();
  } else if (!may_ask_for_pools(look)) {
    only_pool.vdis = static_cast<std::uint64_t>(std::ranges::count_if(look.disks, counts_as_vdi));
    look.pools.emplace().push_back(std::move(only_pool));
  } else if (look.cluster.leader == 0 && pools_) {
    look.pools = pools_;
  } else if (auto report = ask<client::PoolReport>(asked, client::PoolList{})) {
    look.pools = std::move(report->pools);
  }
  pools_ = look.pools;
}

// In every fifth look. Also after a change of the cluster log, as long as that takes little of the time.
void Follower::ask_for_disks(Look& look, const std::string& asked) {
  const Look::Node* node = look.find_node(look.cluster.node);
  const std::uint64_t index = node && node->report ? node->report->applied_index : listed_index_;
  const bool regular = looks_++ % looks_between_disks == 0;
  const bool changed = index != listed_index_;
  // Without a leader, a node delays each of these requests before it replies from its last known state.
  if ((regular && (changed || look.cluster.leader != 0)) || (changed && list_pace_.is_due())) {
    client::VdiTreePage tree;
    list_pace_.begin();
    const bool listed = list_vdis(look, asked, tree);
    list_pace_.end();
    if (listed) {
      listed_index_ = index;
      const auto is_new = [&](const auto& entry) { return !inventory_.space.lineage.contains(entry.vid); };
      if (survey_pace_.is_due() && (regular || std::ranges::any_of(tree.nodes, is_new))) ask_for_space(look, tree);
      inventory_.tree = std::move(tree.nodes);
    }
  }
  static_cast<Inventory&>(look) = inventory_;
}

// Changes nothing unless all lists can be read.
bool Follower::list_vdis(const Look& look, const std::string& asked, client::VdiTreePage& tree) {
  const auto read = [&]<typename Page>(std::vector<Page>& pages, const auto& request) {
    pages = ask_pages<Page>(asked, request);
    return !pages.empty();
  };
  std::vector<client::VdiPage> vdis;
  std::vector<client::VdiTreePage> entries;
  std::vector<client::WeakVdiPage> weak;
  std::vector<client::VdiDetailsPage> details;
  std::vector<client::HolderPage> holders;
  if (!read(vdis, client::VdiList{}) || !read(entries, client::VdiTree{})) return false;
  if (may_ask_for_pools(look) &&
      !(read(weak, client::WeakVdis{}) && read(details, client::VdiDetails{}) && read(holders, client::VdiHolders{})))
    return false;

  tree = runtime::join_pages(std::move(entries));
  Inventory next;
  next.listed_ms = wall_time_ms();
  next.disks = runtime::join_pages(std::move(vdis));
  for (const auto& page : weak)
    for (const auto& vdi : page.vdis) next.weak[vdi.vid] = redundancy_of(vdi.copies, vdi.policy);
  for (const auto& page : details)
    for (const auto& entry : page.entries) next.details[entry.vid] = entry;
  if (details.empty())
    for (const auto& vdi : next.disks) next.details[vdi.vid].pool = cluster::default_pool_name;
  for (const auto& page : holders)
    for (const auto& entry : page.entries) next.holders[entry.vdi] = entry;
  next.surveyed_ms = inventory_.surveyed_ms;
  next.space = std::move(inventory_.space);
  inventory_ = std::move(next);
  return true;
}

void Follower::ask_for_space(const Look& look, const client::VdiTreePage& tree) {
  std::vector<client::NodeEntry> nodes;
  for (const Look::Node& node : look.nodes) nodes.emplace_back(node.entry).up = node.report.has_value();
  survey_pace_.begin();
  // A long census is not waited for: a later survey has the result.
  inventory_.space = {client::Lineage(tree),
                      runtime::survey_nodes(nodes, {.census_wait_ms = 200}, {patience_ms, keys_.keys(), &ended_})};
  inventory_.surveyed_ms = wall_time_ms();
  survey_pace_.end();
}

void Follower::ask_for_health(Look& look, const std::string& asked) {
  look.health_known = std::ranges::none_of(look.findings.findings, client::questions_redundancy) &&
                      std::ranges::all_of(look.nodes, [](const Look::Node& node) { return node.entry.up; }) &&
                      !look.cluster.recovery_off;
  if (look.health_known) return;
  for (const auto& page : ask_pages<client::DegradedVdiPage>(asked, client::DegradedVdis{})) {
    look.health_known = page.current;
    for (const auto& vdi : page.vdis) {
      if (vdi.cause >= page.causes.size()) continue;
      const auto shortfall = client::shortfall_of(vdi);
      look.degraded[vdi.vid] = {to_string(shortfall), shortfall.available - shortfall.wanted.data,
                                look.causes.size() + vdi.cause};
    }
    look.causes.insert(look.causes.end(), page.causes.begin(), page.causes.end());
  }
}

// A node without a leader would keep these requests waiting. One of an older release rejects them.
void Follower::ask_for_protection(Look& look, const std::string& asked) {
  if (look.cluster.leader == 0) return;
  auto mirrors = ask<client::MirrorPage>(asked, client::MirrorList{});
  if (!mirrors) return;
  look.mirrors = std::move(mirrors->mirrors);
  client::ScheduleList request;
  while (const auto page = ask<client::SchedulePage>(asked, request)) {
    look.schedules.insert(look.schedules.end(), page->entries.begin(), page->entries.end());
    if (page->next <= request.first) break;
    request.first = page->next;
  }
  look.trash = ask<client::TrashPage>(asked, client::TrashList{}).value_or(client::TrashPage{});
}

void Follower::ask_for_events(Look& look, const std::string& asked) {
  constexpr std::uint32_t most = 200;
  if (look.cluster.leader == 0 || !look.findings.summary) return;  // an older release has neither
  if (auto report = ask<client::EventReport>(asked, client::EventList{0, most}))
    look.events = std::move(report->events);
}

// Adds the KEYS findings that no storage node reports: those of witnesses and of the monitor itself.
void Follower::check_certificates(Look& look) {
  if (!keys_.keys()) return;
  auto& findings = look.findings.findings;
  bool is_member = false;
  for (const Look::Node& node : look.nodes) {
    is_member = is_member || node.entry.id == keys_.keys()->self().node;
    if (!node.entry.up || !node.entry.witness || node.entry.id == look.cluster.node) continue;
    if (const auto report = ask<client::CheckReport>(node.entry.address, client::ClusterCheck{}))
      std::ranges::copy_if(report->findings, std::back_inserter(findings),
                           [](const client::Finding& finding) { return finding.code == "KEYS"; });
  }
  if (const auto own = is_member ? std::nullopt : keys_.check(std::time(nullptr)))
    findings.push_back({client::Severity::warning, "KEYS", *own, {}});
  std::ranges::stable_sort(findings, std::greater(), &client::Finding::severity);
}

Look Follower::look() {
  Look look;
  if (keys_.reload()) idle_.clear();  // nodes would go on warning about the previous certificate
  std::string asked;
  if (ask_any(look, asked)) {
    auto only_pool = client::default_pool_of(look.cluster);
    auto nodes = std::move(look.cluster.nodes);
    client::sort_by_address(nodes);
    for (auto& entry : nodes) {
      const auto address = runtime::parse_address(entry.address, std::nullopt);
      Look::Node& node = look.nodes.emplace_back();
      node.default_zone = address && runtime::default_zone(*address) == entry.zone;
      node.entry = std::move(entry);
    }
    ask_nodes(look);
    ask_for_labels(look, asked);
    ask_for_disks(look, asked);
    ask_for_health(look, asked);
    ask_for_pools(look, asked, std::move(only_pool));
    ask_for_protection(look, asked);
    ask_for_events(look, asked);
  } else {
    look.trouble = "no node replies: " + problem_;
  }
  check_certificates(look);
  look.time_ms = wall_time_ms();
  return look;
}

}  // namespace sd::monitor
