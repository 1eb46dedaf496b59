// dog status: the effect on guests, then nodes, data, space and the next step.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>

#include "apps/dog/cluster/health.hpp"
#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/output/terminal.hpp"
#include "core/admin/cluster_view.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/base/name_list.hpp"
#include "core/health/wait_findings.hpp"

namespace sd::dog {

namespace status_command {

struct Facts {
  client::ClusterReport cluster;
  client::CheckReport check;
  std::optional<client::PoolSpace> space = {};  // of the default pool

  [[nodiscard]] const client::Finding* find(std::initializer_list<std::string_view> codes) const {
    const auto at = std::ranges::find_if(check.findings,
                                         [&](const auto& each) { return std::ranges::count(codes, each.code) > 0; });
    return at == check.findings.end() ? nullptr : &*at;
  }
  // What to deal with first; null if the cluster is healthy.
  [[nodiscard]] const client::Finding* next() const {
    if (const auto* cause = find({"NO_MAJORITY", "OTHER_CLUSTER", "NOT_FORMATTED", "SHUT_DOWN", "NODE_AWAITED"}))
      return cause;
    const auto at = std::ranges::find_if(check.findings, client::is_unhealthy);
    return at == check.findings.end() ? nullptr : &*at;
  }
};

struct Verdict {
  std::string_view word;
  Tone tone = Tone::bad;
  std::string effect;
};

std::string tolerance_text(const client::ServiceSummary& summary) {
  if (!summary.tolerated_failures) return {};
  if (*summary.tolerated_failures == 0) return " One node failure would stop guests.";
  return " " + counted(*summary.tolerated_failures, "node", "nodes") + " may fail.";
}

Verdict verdict_of(const Facts& facts) {
  const client::ClusterReport& cluster = facts.cluster;
  if (cluster.leader == 0) return {"DOWN", Tone::bad, "This node reaches no majority, and serves no guest."};
  if (!cluster.formatted) return {"DOWN", Tone::bad, "The cluster is not formatted."};
  if (cluster.shut_down) return {"DOWN", Tone::bad, "The cluster is shut down."};
  const client::ServiceSummary summary = facts.check.summary.value_or(client::ServiceSummary{});
  if (summary.waiting > 0)
    return {"BLOCKED", Tone::bad, "Requests for some data of " + counted(summary.waiting, "VDI", "VDIs") + " wait."};
  if (summary.writes_wait > 0)
    return {"BLOCKED", Tone::bad, "Writes to " + counted(summary.writes_wait, "VDI", "VDIs") + " wait."};
  if (facts.find({"DATA_UNAVAILABLE", "BELOW_MIN_COPIES", "NODE_AWAITED", "NOT_SERVING", "DISK_SILENT"}))
    return {"BLOCKED", Tone::bad, "Some requests may wait."};
  if (facts.find({"DATA_LOST", "BLOCKS_LOST"})) return {"DAMAGED", Tone::bad, "Some data is lost."};
  if (facts.find({"DISK_FULL"})) return {"FULL", Tone::bad, "Writes that need space may fail."};
  const std::string effect = (cluster.vdis == 1 ? "The VDI is" : fmt::format("All {} VDIs are", cluster.vdis)) +
                             " served." + tolerance_text(summary);
  if (!facts.next()) return {"HEALTHY", Tone::good, effect};
  return {summary.degraded > 0 ? "DEGRADED" : "WARNING", Tone::warning, effect};
}

std::string nodes_text(Client& client, const client::ClusterReport& cluster) {
  if (cluster.leader == 0) return fmt::format("{} when last known", cluster.nodes.size());
  NameList unusual(4);
  for (const client::NodeEntry& node : cluster.nodes) {
    const std::string name = client.names().of(node.id).name, state = state_text(node);
    if (state != "up") unusual.add((name.empty() ? node.address : name) + " is " + state);
  }
  return fmt::format("{} of {} up{}", client::nodes_known_up(cluster), cluster.nodes.size(),
                     unusual.count() == 0 ? "" : "; " + unusual.text());
}

std::string data_text(const Facts& facts) {
  const client::ClusterReport& cluster = facts.cluster;
  std::string text =
      fmt::format("{}, {} provisioned", counted(cluster.vdis, "VDI", "VDIs"), client::format_size(cluster.vdi_bytes));
  if (const auto& summary = facts.check.summary; summary && summary->degraded > 0)
    text += "; " + counted(summary->degraded, "VDI or snapshot lacks", "VDIs or snapshots lack") + " copies";
  return text + (cluster.clean_epoch == cluster.epoch ? "" : "; recovery has not finished");
}

std::string notes_text(const client::CheckReport& check) {
  std::set<std::string> codes;
  NameList list;
  for (const client::Finding& finding : check.findings)
    if (codes.insert(finding.code).second) list.add(finding.code + (finding.is_muted ? " (muted)" : ""));
  return codes.empty() ? "" : list.text() + "; see `dog cluster check`";
}

json facts_json(const Facts& facts, const Verdict& verdict) {
  const auto& summary = facts.check.summary;
  const client::Finding* next = facts.next();
  return {{"status", verdict.word},
          {"effect", verdict.effect},
          {"tolerated_failures", summary && summary->tolerated_failures ? json(*summary->tolerated_failures) : json()},
          {"nodes", facts.cluster.nodes.size()},
          {"nodes_up", client::nodes_known_up(facts.cluster)},
          {"vdis", facts.cluster.vdis},
          {"vdis_waiting", summary ? json(summary->waiting) : json()},
          {"vdis_below_min_copies", summary ? json(summary->writes_wait) : json()},
          {"degraded", summary ? json(summary->degraded) : json()},
          {"writable", facts.space ? json(facts.space->writable) : json()},
          {"next", next ? json{{"code", next->code}, {"text", next->text}} : json()}};
}

void show(const Options& options, Client& client) {
  Facts facts{cluster_report(client), ask_for_findings(options, client)};
  const bool is_known = facts.cluster.formatted && facts.cluster.leader != 0;
  if (is_known) {
    const client::PoolEntry pool = pools_of(client).front();
    facts.space = client::pool_space(pool, node_spaces(options, facts.cluster), usual_redundancy(pool));
  }
  const Verdict verdict = verdict_of(facts);
  if (options.json) return fmt::print("{}\n", facts_json(facts, verdict).dump(2));
  const std::size_t columns = std::min<std::size_t>(columns_of(STDOUT_FILENO, 80), 80);
  const auto row = [&](std::string_view title, const std::string& text, Tone tone = Tone::plain) {
    if (text.empty()) return;
    const std::string lines = wrapped(fmt::format("{:<10}", title), client::printable(text), columns);
    fmt::print("{}{}", toned(tone, title), lines.substr(title.size()));
  };
  row(verdict.word, verdict.effect, verdict.tone);
  row("Nodes", nodes_text(client, facts.cluster));
  if (is_known) row("Data", data_text(facts));
  if (facts.space)
    row("Space", fmt::format("{} writable of {}", client::format_size(facts.space->writable),
                             client::format_size(facts.space->capacity)));
  row("Findings", notes_text(facts.check));
  const client::Finding* next = facts.next();
  row("Next", next ? next->text : "nothing to do");
}

}  // namespace status_command

void add_status_command(CLI::App& app, const Options& options, Client& client) {
  auto* sub = app.add_subcommand("status", "Show whether guests are served, and what to do next");
  sub->footer(examples({{"dog status", "`dog cluster check` has all findings, and an exit code for scripts"}}));
  sub->callback([&options, &client] { status_command::show(options, client); });
}

}  // namespace sd::dog
