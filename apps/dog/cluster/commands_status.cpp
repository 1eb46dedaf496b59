// dog status: the effect on guests, then nodes, data, space and the next step.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "apps/dog/cluster/health.hpp"
#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/output/terminal.hpp"
#include "core/admin/cluster_view.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/base/name_list.hpp"
#include "core/health/service_verdict.hpp"

namespace sd::dog {

namespace status_command {

struct Facts {
  client::ClusterReport cluster;
  client::CheckReport check;
  std::optional<client::PoolSpace> space = {};  // of the default pool
};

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

json facts_json(const Facts& facts, const client::ServiceVerdict& verdict) {
  const auto& summary = facts.check.summary;
  const client::Finding* next = client::next_finding(facts.check);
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
  const client::ServiceVerdict verdict = client::service_verdict(facts.cluster, facts.check);
  if (options.json) return fmt::print("{}\n", facts_json(facts, verdict).dump(2));
  const std::size_t columns = std::min<std::size_t>(columns_of(STDOUT_FILENO, 80), 80);
  const auto row = [&](std::string_view title, const std::string& text, Tone tone = Tone::plain) {
    if (text.empty()) return;
    const std::string lines = wrapped(fmt::format("{:<10}", title), client::printable(text), columns);
    fmt::print("{}{}", toned(tone, title), lines.substr(title.size()));
  };
  constexpr std::array tones{Tone::good, Tone::warning, Tone::bad};
  row(verdict.word, verdict.effect, tones.at(static_cast<std::size_t>(verdict.severity)));
  row("Nodes", nodes_text(client, facts.cluster));
  if (is_known) row("Data", data_text(facts));
  if (facts.space)
    row("Space", fmt::format("{} writable of {}", client::format_size(facts.space->writable),
                             client::format_size(facts.space->capacity)));
  row("Findings", notes_text(facts.check));
  const client::Finding* next = client::next_finding(facts.check);
  row("Next", next ? next->text : "nothing to do");
}

}  // namespace status_command

void add_status_command(CLI::App& app, const Options& options, Client& client) {
  auto* sub = app.add_subcommand("status", "Show whether guests are served, and what to do next");
  sub->footer(examples({{"dog status", "`dog cluster check` has all findings, and an exit code for scripts"}}));
  sub->callback([&options, &client] { status_command::show(options, client); });
}

}  // namespace sd::dog
