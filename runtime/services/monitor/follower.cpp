#include "runtime/services/monitor/follower.hpp"

#include <algorithm>
#include <chrono>
#include <functional>
#include <future>

#include "core/client/cluster_check.hpp"
#include "core/client/cluster_view.hpp"
#include "core/client/degraded_report.hpp"
#include "runtime/net/address.hpp"

namespace sd::monitor {

namespace {
constexpr int patience_ms = 3000;
constexpr std::size_t at_once = 32;
constexpr unsigned looks_between_disks = 5;
// Replaces the connection to a node that has restarted. A request that has timed out is not retried.
constexpr runtime::RetryPolicy reconnect_once{.timeout_ms = patience_ms / 2, .max_attempts = 2};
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
    auto findings = ask<client::CheckReport>(address, client::ClusterCheck{});
    if (!findings) continue;
    look.cluster = std::move(*report);
    look.findings = std::move(*findings);
    asked = address;
    if (look.cluster.leader != 0) break;
  }
  return !asked.empty();
}

void Follower::ask_for_disks(Look& look, const std::string& asked) {
  if (looks_++ % looks_between_disks == 0) {
    disks_ = runtime::join_pages(ask_pages<client::VdiPage>(asked, client::VdiList{}));
    weak_.clear();
    for (const auto& page : ask_pages<client::WeakVdiPage>(asked, client::WeakVdis{}))
      for (const auto& vdi : page.vdis) weak_[vdi.vid] = redundancy_of(vdi.copies, vdi.policy);
    if (survey_pace_.is_due()) ask_for_space(look, asked);
  }
  look.disks = disks_;
  look.space = space_;
  look.weak = weak_;
  if (std::ranges::none_of(look.findings.findings, client::questions_redundancy) && !look.cluster.recovery_off) return;
  for (const auto& page : ask_pages<client::DegradedVdiPage>(asked, client::DegradedVdis{}))
    for (const auto& vdi : page.vdis) look.degraded[vdi.vid] = to_string(client::shortfall_of(vdi));
}

void Follower::ask_for_space(const Look& look, const std::string& asked) {
  auto tree = ask_pages<client::VdiTreePage>(asked, client::VdiTree{});
  if (tree.empty()) return;
  std::vector<client::NodeEntry> nodes;
  for (const Look::Node& node : look.nodes) nodes.emplace_back(node.entry).up = node.report.has_value();
  survey_pace_.begin();
  // A long census is not waited for: a later survey has the result.
  space_ = {client::Lineage(runtime::join_pages(std::move(tree))),
            runtime::survey_nodes(nodes, {.census_wait_ms = 200}, {patience_ms, keys_.keys(), &ended_})};
  survey_pace_.end();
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
    auto nodes = std::move(look.cluster.nodes);
    client::sort_by_address(nodes);
    for (auto& node : nodes) {
      const auto address = runtime::parse_address(node.address, std::nullopt);
      const bool default_zone = address && runtime::default_zone(*address) == node.zone;
      look.nodes.push_back({std::move(node), {}, {}, {}, {}, default_zone});
    }

    std::vector<std::optional<client::CheckReport>> findings(look.nodes.size());
    const auto ask_one = [&](std::size_t i) {
      Look::Node& node = look.nodes[i];
      const std::string& address = node.entry.address;
      node.report = ask<client::NodeReport>(address, client::NodeDetail{});
      if (!node.report) return;
      node.recovery = ask<client::RecoveryReport>(address, client::NodeRecovery{});
      findings[i] = ask<client::CheckReport>(address, client::ClusterCheck{});
      if (!findings[i]) return node.report.reset();  // what was wrong with it may be so still
      if (const auto users = ask<client::DiskUserList>(address, client::DiskUsers{}))
        for (const client::DiskUser& user : users->users) ++node.clients[user.disk];
      if (const auto traffic = ask<client::TrafficReport>(address, client::DiskTraffic{}))
        for (const auto& [disk, counts] : traffic->disks) node.traffic[disk] = counts;
    };
    std::vector<std::future<void>> asking;
    known_.clear();
    for (std::size_t i = 0; i < look.nodes.size(); ++i) {
      if (!look.nodes[i].entry.up) continue;
      known_.push_back(look.nodes[i].entry.address);
      asking.push_back(std::async(std::launch::async, ask_one, i));
      if (asking.size() == at_once) asking.clear();  // waits for them
    }
    asking.clear();

    std::vector<client::NodeFindings> others;
    for (std::size_t i = 0; i < look.nodes.size(); ++i) {
      const client::NodeEntry& node = look.nodes[i].entry;
      if (node.up && !node.witness && node.id != look.cluster.node)
        others.push_back({node.address, std::move(findings[i])});
    }
    look.findings = client::join_findings(std::move(look.findings), others);
    // A node remembers a refused connection until it has something to send there again.
    std::erase_if(look.findings.findings, [&](const client::Finding& finding) {
      const auto answered = [&](const Look::Node& node) { return node.report && node.entry.address == finding.node; };
      return finding.code == "NODE_GONE" && std::ranges::any_of(look.nodes, answered);
    });
    ask_for_disks(look, asked);
    ask_for_protection(look, asked);
  } else {
    look.trouble = "no node replies: " + problem_;
  }
  check_certificates(look);
  look.time_ms =
      std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::system_clock::now().time_since_epoch())
          .count();
  return look;
}

}  // namespace sd::monitor
