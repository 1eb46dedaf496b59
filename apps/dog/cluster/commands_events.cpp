// dog events and dog cluster mute.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <memory>

#include "apps/dog/cluster/health.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/output/terminal.hpp"
#include "core/api/printable_text.hpp"
#include "core/cluster/time_text.hpp"

namespace sd::dog {

namespace event_commands {

struct Arguments {
  std::uint32_t most = 50;
  std::uint64_t after = 0;
  std::string code, node, subject, span = "1d";
  bool end = false;
};

void list_events(const Options& options, Client& client, const Arguments& arguments) {
  const auto report = client.report_until_done<client::EventReport>(client::EventList{arguments.after, arguments.most});
  json out = json::array();
  for (const client::EventEntry& event : report.events) {
    const std::string time = cluster::time_text(event.wall_s);
    const std::string outcome = event.refusal.empty() ? "done" : "refused: " + event.refusal;
    const std::string text =
        event.actor.empty() ? event.text : fmt::format("{}: {}; {}", event.actor, event.text, outcome);
    if (options.json)
      out.push_back({{"index", event.index},
                     {"time", event.wall_s},
                     {"actor", text_or_null(event.actor)},
                     {"text", event.text},
                     {"refusal", text_or_null(event.refusal)}});
    else if (options.output == "plain")
      fmt::print("{}\t{}\t{}\t{}\t{}\n", event.index, time, client::printable(event.actor),
                 client::printable(event.text), client::printable(outcome));
    else
      fmt::print("{}",
                 wrapped(fmt::format("{:<22}", time), client::printable(text), columns_of(STDOUT_FILENO, SIZE_MAX)));
  }
  if (options.json) fmt::print("{}\n", out.dump(2));
}

void list_mutes(const Options& options, Client& client) {
  const auto report = client.report<client::CheckReport>(client::ClusterCheck{});
  Table table({{"CODE"}, {"NODE"}, {"SUBJECT"}, {"ENDS IN"}});
  json out = json::array();
  for (const client::MuteEntry& mute : report.mutes) {
    out.push_back({{"code", mute.code},
                   {"node", text_or_null(mute.node)},
                   {"subject", text_or_null(mute.subject)},
                   {"left_s", mute.left_s}});
    table.add({{mute.code},
               text_cell(mute.node.empty() ? "" : client.names().text(mute.node)),
               text_cell(mute.subject),
               {cluster::age_text(mute.left_s), Tone::plain, std::to_string(mute.left_s)}});
  }
  options.json ? fmt::print("{}\n", out.dump(2)) : print(options, table);
}

void mute(const Options& options, Client& client, const Arguments& arguments) {
  if (arguments.code.empty() && arguments.end)
    throw CommandError(exit_code::usage, "name the CODE whose mute is to end");
  if (arguments.code.empty()) return list_mutes(options, client);
  client::MuteFindings request{arguments.code, 0, arguments.subject,
                               arguments.end ? 0 : duration_argument(arguments.span)};
  std::ranges::transform(request.code, request.code.begin(),
                         [](char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c; });
  if (!arguments.node.empty()) request.node = find_node(options, client, cluster_report(client), arguments.node).id;
  client.call(request);
  const auto report = ask_for_findings(options, client);
  const auto muted = std::ranges::count_if(
      report.findings, [&](const auto& each) { return each.is_muted && each.code == request.code; });
  if (options.json)
    return fmt::print("{}\n", json({{"code", request.code}, {"left_s", request.span_s}, {"findings", muted}}).dump(2));
  if (request.span_s == 0) return fmt::print("That mute of {} has ended.\n", client::printable(request.code));
  fmt::print("{} is muted for {}. That concerns {} now.\n", client::printable(request.code),
             cluster::duration_text(request.span_s), counted(static_cast<std::uint64_t>(muted), "finding", "findings"));
}

}  // namespace event_commands

void add_event_commands(CLI::App& app, const Options& options, Client& client) {
  const auto a = std::make_shared<event_commands::Arguments>();
  auto* sub = app.add_subcommand("events", "Show the cluster's history: who changed what, and what happened to nodes");
  sub->add_option("-n,--last", a->most, "Show only the latest events; 0: all that are kept")
      ->capture_default_str()
      ->type_name("N");
  sub->add_option("--after", a->after, "Show only events with a higher index, as --json gives it")->type_name("N");
  sub->footer(examples({{"dog events", "the latest 50"}, {"dog --json events -n 0", "all of up to 1,000"}}));
  sub->callback([&options, &client, a] { event_commands::list_events(options, client, *a); });

  sub = app.get_subcommand("cluster")->add_subcommand(
      "mute", "Turn a finding of the check into a note for a time, or list the mutes");
  sub->add_option("CODE", a->code, "Code of the finding, as `dog status` shows it");
  sub->add_option("NODE", a->node, "Mute it only for this node");
  sub->add_option("--subject", a->subject, "Mute it only for this pool, mirror or schedule")->type_name("NAME");
  auto* span =
      sub->add_option("--for", a->span, "How long, such as 12h or 3d")->capture_default_str()->type_name("TIME");
  sub->add_flag("--end", a->end, "End the mute now")->excludes(span);
  sub->footer(examples({{"dog cluster mute DISK_FAILED node3 --for 3d", "until the new drive arrives"},
                        {"dog cluster mute", "list the mutes"}}));
  sub->callback([&options, &client, a] { event_commands::mute(options, client, *a); });
}

}  // namespace sd::dog
