// dog cluster check, dog vdi check: what is wrong, and putting it right.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <vector>

#include "apps/dog/cluster/health.hpp"
#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/cluster/reweight.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/output/progress.hpp"
#include "apps/dog/output/table.hpp"
#include "apps/dog/output/terminal.hpp"
#include "apps/dog/services/commands_catalog.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/health/muting.hpp"
#include "core/health/wait_findings.hpp"
#include "core/space/space_account.hpp"

namespace sd::dog {

namespace {

// --- Disks

struct Checked {
  std::string name;
  client::VdiCheckReport found;  // all steps together
  bool good() const { return found.good(); }
};

// Step by step: none takes long, and whichever node owns the disk by then goes on. `request`: VdiCheck or EntryCheck.
Checked check_steps(Client& client, const std::string& name, std::uint64_t size, auto request) {
  Checked checked{name, {}};
  auto& sum = checked.found;
  Progress progress("Checking " + client::printable(name), size);
  do {
    request.first = sum.next;
    const auto step = client.report_until_done<client::VdiCheckReport>(request);
    if (!step.gets_on_from(sum.next))
      throw CommandError(exit_code::system,
                         "the check makes no progress; compare the nodes' releases with `dog upgrade status`");
    const std::uint64_t objects = step.next - std::min(step.next, sum.next);
    sum.add(step);
    progress.add(objects * limits::object_size);
  } while (sum.next < sum.end);
  return checked;
}

// Its own objects, without those that it shares with its ancestors.
Checked check_vdi(Client& client, const client::VdiEntry& vdi) {
  return check_steps(client, vdi.name, vdi.size, client::VdiCheck{vdi.name, 0});
}

void check_entries(Client& client, const std::vector<client::VdiTreeNode>& nodes, std::vector<Checked>& checked) {
  for (const auto& node : nodes) {
    try {
      checked.push_back(check_steps(client, entry_name(node), node.size, client::EntryCheck{node.vid, 0}));
    } catch (const NotSupported&) {
      fmt::print(stderr, "warning: {} runs an older release and did not check inherited data\n", client.where());
      return;
    } catch (const CommandError& error) {
      if (error.code != exit_code::missing) throw;  // given back meanwhile
    }
  }
}

json as_json(const Checked& checked) {
  const auto& f = checked.found;
  return {{"name", checked.name},
          {"good", checked.good()},
          {"objects", f.objects},
          {"copies", f.copies},
          {"bytes", f.bytes},
          {"damaged_blocks", f.damaged},
          {"repaired_blocks", f.repaired},
          {"mended_blocks", f.repaired},  // its name in release 1739b1e
          {"restored_copies", f.restored},
          {"lost_blocks", f.lost},
          {"absent_copies", f.absent},
          {"unchecked_objects", f.unchecked},
          {"misfit_blocks", f.misfits},
          {"refitted_blocks", f.refitted}};
}

// Columns that would only have zeros are left out.
void print_table(const Options& options, const std::vector<Checked>& disks) {
  using Report = client::VdiCheckReport;
  struct Count {
    const char* title;
    std::uint64_t Report::* count;
    Tone tone;
  };
  const Count counts[] = {{"DAMAGED BLOCKS", &Report::damaged, Tone::warning},
                          {"REPAIRED", &Report::repaired, Tone::good},
                          {"COPIES RESTORED", &Report::restored, Tone::good},
                          {"LOST BLOCKS", &Report::lost, Tone::bad},
                          {unless_plain(options, "COPIES MISSING", "COPIES AWAY"), &Report::absent, Tone::bad},
                          {"NOT CHECKED", &Report::unchecked, Tone::bad},
                          {unless_plain(options, "MISMATCHES", "MISFITS"), &Report::misfits, Tone::warning},
                          {unless_plain(options, "MISMATCHES FIXED", "REFITTED"), &Report::refitted, Tone::good}};
  using Align = Table::Align;
  std::vector<Table::Column> columns{
      {"NAME"}, {"OBJECTS", Align::right}, {"COPIES READ", Align::right}, {"BYTES", Align::right}};
  std::vector<Count> shown;
  for (const Count& each : counts)
    if (std::ranges::any_of(disks, [&](const Checked& disk) { return disk.found.*each.count > 0; })) {
      shown.push_back(each);
      columns.push_back({each.title, Align::right});
    }
  Table table(columns);
  for (const Checked& disk : disks) {
    const auto& f = disk.found;
    std::vector<Table::Cell> row{
        {disk.name}, {std::to_string(f.objects)}, {std::to_string(f.copies)}, {client::format_size(f.bytes)}};
    for (const Count& each : shown)
      row.push_back({std::to_string(f.*each.count), f.*each.count == 0 ? Tone::plain : each.tone});
    table.add(std::move(row));
  }
  fmt::print("{}", table.text());
}

// What is left to do, in words. `why_missing` ends the sentence about missing copies.
void print_advice(const std::vector<Checked>& disks, const std::string& why_missing) {
  client::VdiCheckReport sum;
  for (const Checked& disk : disks) sum.add(disk.found);
  if (sum.lost > 0)
    fmt::print(
        "{}: no good copy of {} is available, so reads there fail. If `dog cluster check` names missing nodes, start "
        "them; "
        "otherwise restore the data from a backup\n",
        toned(Tone::bad, "error"), counted(sum.lost, "block", "blocks"));
  if (sum.absent > 0)
    fmt::print("{}: {} missing; {}\n", toned(Tone::bad, "error"), counted(sum.absent, "copy is", "copies are"),
               why_missing);
  if (sum.unchecked > 0)
    fmt::print(
        "{}: {} could not be checked or repaired yet; see the log of the node that serves the VDI, then run the check "
        "again\n",
        toned(Tone::bad, "error"), counted(sum.unchecked, "object", "objects"));
  if (sum.misfits > sum.refitted)
    fmt::print(
        "{}: mismatch in {}: copies or strips differ although their checksums are valid, so the correct data is "
        "unknown. Where all copies or strips are available, they were rewritten to match what clients read. Compare "
        "the VDI with a backup; the log of the node that serves it lists the locations\n",
        toned(Tone::bad, "error"), counted(sum.misfits - sum.refitted, "place", "places"));
}

void check_one(const Options& options, Client& client, const std::string& name) {
  const auto vdi = find_vdi(client, name);
  std::vector<Checked> checked{check_vdi(client, vdi)};
  // The tree is read now: a snapshot that was taken meanwhile has objects that the disk had.
  const auto tree = vdi_tree(client);
  const auto now = std::ranges::find(tree, name, &client::VdiTreeNode::name);
  check_entries(client, ancestors_of(tree, now == tree.end() ? vdi.vid : now->vid), checked);
  Checked all{name, {}};
  for (const Checked& each : checked) all.found.add(each.found);
  client::VdiListing listing{{{vdi}}};
  try {
    listing = list_vdis(client, name);
  } catch (const CommandError& error) {
    if (error.code != exit_code::missing) throw;  // the results still hold if it was renamed meanwhile
  }
  add_space_causes(options, client, listing);
  const client::LossSummary& loss = listing.vdis.front().loss;
  if (options.json) {
    json out = as_json(all);
    out["loss"] = loss_json(loss);
    add_health(out, listing, listing.vdis.front());
    for (const Checked& each : checked) out["parts"].push_back(as_json(each));
    fmt::print("{}\n", out.dump(2));
  } else {
    print_table(options, checked);
    const std::string degraded = health_text(listing, listing.vdis.front());
    print_advice(checked, degraded.empty() ? "see `dog cluster check`" : "the VDI is " + degraded);
    if (loss.has_older)
      fmt::print("{}: parts may be older data; `dog vdi loss` lists them\n", toned(Tone::bad, "error"));
    else if (all.good())
      fmt::print("{}\n", toned(Tone::good, "Every copy is good."));
  }
  if (!all.good() || loss.has_older) throw CommandError(exit_code::unhealthy, "");
}

// --- The cluster

bool healthy(const client::CheckReport& report) { return std::ranges::none_of(report.findings, client::is_unhealthy); }

constexpr std::string_view severity_names[] = {"note", "warning", "error"};

json as_json(const std::vector<client::Remedy>& remedies) {
  json out = json::array();
  for (const client::Remedy& remedy : remedies)
    out.push_back({{"action", remedy.action},
                   {"node", remedy.node == 0 ? json() : json(id_text(remedy.node))},
                   {"subject", text_or_null(remedy.subject)},
                   {"command", text_or_null(remedy.command())},
                   {"gives_up_data", remedy.gives_up_data()}});
  return out;
}

json as_json(const client::CheckReport& report) {
  json findings = json::array();
  for (const auto& finding : report.findings)
    findings.push_back({{"code", finding.code},
                        {"severity", severity_names[static_cast<std::size_t>(finding.severity)]},
                        {"node", finding.node.empty() ? json() : json(finding.node)},
                        {"pool", finding.subject.pool().empty() ? json() : json(finding.subject.pool())},
                        {"text", finding.text},
                        {"muted", finding.is_muted},
                        {"in_maintenance", finding.in_maintenance},
                        {"remedies", as_json(finding.remedies)}});
  return findings;
}

void print(const client::CheckReport& report) {
  static constexpr Tone tones[] = {Tone::faint, Tone::warning, Tone::bad};
  for (const auto& finding : report.findings) {
    const auto severity = static_cast<std::size_t>(finding.severity);
    const std::string grade = toned(tones[severity], severity_names[severity]), text = client::printable(finding.text);
    if (const std::size_t columns = columns_of(STDOUT_FILENO, 0); columns > 0)
      fmt::print("{}: {}\n{}", grade, client::printable(finding.code), wrapped("  ", text, columns));
    else
      fmt::print("{}: {}\n", grade, text);
  }
}

std::vector<Checked> check_all(Client& client) {
  std::vector<Checked> checked;
  for (const auto& vdi : all_vdis(client)) {
    try {
      checked.push_back(check_vdi(client, vdi));
    } catch (const CommandError& error) {
      if (error.code != exit_code::missing) throw;  // deleted meanwhile
    }
  }
  std::set<std::string> done;
  for (const Checked& each : checked) done.insert(each.name);
  auto rest = vdi_tree(client);
  std::erase_if(rest, [&](const auto& node) { return done.contains(node.name); });
  check_entries(client, rest, checked);
  return checked;
}

// Its VDIs and snapshots, and their ancestors in any pool.
std::vector<Checked> check_pool(Client& client, const std::string& pool) {
  const client::Lineage lineage(whole_tree(client));
  auto vdis = list_vdis(client).vdis;
  std::erase_if(
      vdis, [&](const auto& vdi) { return vdi.status.details.pool != pool && vdi.status.details.next_pool != pool; });
  const auto chains = lineage.chains(vdis);
  const std::set<std::uint32_t> wanted(chains.begin(), chains.end());
  auto entries = vdi_tree(client);
  std::erase_if(entries, [&](const auto& entry) { return !wanted.contains(entry.vid); });
  std::vector<Checked> checked;
  check_entries(client, entries, checked);
  return checked;
}

// With a pool, it leaves out what concerns only other pools or their nodes and drives.
client::CheckReport findings_for(const Options& options, Client& client, const std::string& name) {
  auto report = ask_for_findings(options, client);
  add_balance_findings(options, client, report);
  client::apply_mutes(report);
  if (name.empty()) return report;
  const auto cluster = cluster_report(client);
  if (cluster.leader == 0) return report;
  const auto pool = pool_named(client, name);
  std::set<std::string> relevant;  // addresses
  for (const auto& node : cluster.nodes)
    if (node.vnodes == 0 || has_node(pool, node.id)) relevant.insert(node.address);
  std::erase_if(report.findings, [&](const client::Finding& finding) {
    if (!finding.node.empty())
      return !relevant.contains(finding.node) &&
             (finding.code.starts_with("NODE_") || finding.code.starts_with("DISK_") || finding.code == "UNBALANCED");
    return !finding.subject.pool().empty() && finding.subject.pool() != name && finding.code != "CATALOG_DOMAIN";
  });
  return report;
}

void check_cluster(const Options& options, Client& client, const std::string& pool, bool repair) {
  auto report = findings_for(options, client, pool);
  std::vector<Checked> disks;
  json before;
  if (repair) {
    if (options.json)
      before = as_json(report);
    else
      print(report);
    std::fflush(stdout);
    disks = pool.empty() ? check_all(client) : check_pool(client, pool);
    if (!options.json) {
      if (!disks.empty()) print_table(options, disks);
      fmt::print("\nAfter the repair:\n");
      print_advice(disks, "the findings below give the cause");
    }
    report = findings_for(options, client, pool);
  }
  if (std::ranges::any_of(report.findings, [](const auto& finding) {
        return finding.code == "BLOCKS_LOST" || finding.code == "DATA_LOST";
      }))
    add_catalog_findings(options, client, report);
  const bool well = healthy(report) && std::ranges::all_of(disks, &Checked::good);
  if (options.json) {
    json out = {{"healthy", well}, {"findings", as_json(report)}};
    if (repair) {
      out["findings_before"] = before;
      out["disks"] = json::array();
      for (const Checked& disk : disks) out["disks"].push_back(as_json(disk));
    }
    fmt::print("{}\n", out.dump(2));
  } else {
    print(report);
    if (well) fmt::print("{}\n", toned(Tone::good, pool.empty() ? "The cluster is healthy." : "The pool is healthy."));
  }
  if (!well) throw CommandError(exit_code::unhealthy, "");
}

}  // namespace

void add_check_commands(CLI::App& app, const Options& options, Client& client) {
  auto* cluster = app.get_subcommand("cluster")->add_subcommand(
      "check", "Check the health of the cluster; exit code 6 if it is unhealthy");
  cluster->footer(
      examples({{"dog cluster check", "list each problem and its remedy"},
                {"dog cluster check --repair", "also verify and repair every copy of every VDI"},
                {"dog cluster check >/dev/null || mail ...", "for cron: 0 healthy, 6 unhealthy, 2 unreachable"}}));
  auto repair = std::make_shared<bool>(false);
  cluster->add_flag("--repair", *repair, "Also run `dog vdi check` on every VDI, then report the remaining problems");
  auto pool = std::make_shared<std::string>();
  add_pool_option(cluster, *pool, "Leave out other pools and their nodes");
  cluster->callback([&options, &client, pool, repair] { check_cluster(options, client, *pool, *repair); });

  auto* vdi = app.get_subcommand("vdi")->add_subcommand(
      "check", "Verify and repair all copies of a VDI and its ancestors; exit code 6 if problems remain");
  vdi->footer(examples({{"dog vdi check vm1", "safe while clients use the VDI"}}));
  auto name = std::make_shared<std::string>();
  vdi->add_option("name", *name, "Name of the VDI")->required()->type_name("NAME");
  vdi->callback([&options, &client, name] { check_one(options, client, *name); });
}

}  // namespace sd::dog
