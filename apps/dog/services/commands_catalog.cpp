#include "apps/dog/services/commands_catalog.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <memory>
#include <set>

#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/services/service_admin.hpp"
#include "apps/dog/vdi/conversion.hpp"
#include "core/api/internal_vdis.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/shell_command.hpp"
#include "core/services/nfs/label.hpp"
#include "runtime/backup/vdi_settings.hpp"
#include "runtime/services/rescue/inspect.hpp"
#include "runtime/services/rescue/salvage.hpp"
#include "runtime/services/rescue/saves.hpp"

namespace sd::dog {

namespace {

rescue::Service service_named(const Options& options, Client& client, const std::string& name) {
  const ServiceName which = name == "s3" ? s3_service : nfs_service;
  return {name, which.prefix, client,
          [&options, &client, which](const json& request) { return ask_service(options, client, which, request); },
          std::chrono::seconds(options.timeout_s)};
}

struct CatalogCommand {
  const Options& options;
  Client& client;
  std::string service_name{}, name{}, directory{}, pool{};
  std::optional<services::CatalogId> catalog{};
  bool data = false, yes = false;

  rescue::Service service() const { return service_named(options, client, service_name); }
  std::vector<rescue::Service> chosen_services() const {
    if (!service_name.empty()) return {service()};
    return {service_named(options, client, "s3"), service_named(options, client, "nfs")};
  }
  void show(const json& out, const std::string& text) const {
    fmt::print("{}\n", options.json ? out.dump(2, ' ', false, json::error_handler_t::replace) : text);
  }
  void show(const json& rows, const Table& table, const std::string& if_empty) const {
    options.json || (rows.empty() && options.output.empty()) ? show(rows, if_empty) : print(options, table);
  }
  static json save_json(const rescue::Service& of, const rescue::SaveInfo& info) {
    return {{"service", of.name},
            {"save", info.name},
            {"time", info.time},
            {"vdis", info.vdis},
            {"complete", info.complete}};
  }
  static void describe(const rescue::Service& of, const std::vector<rescue::Problem>& problems, json& out,
                       std::string& text) {
    for (const rescue::Problem& each : problems) {
      out.push_back({{"service", of.name}, {"catalog", each.catalog}, {"name", each.name}, {"problem", each.text}});
      text += client::printable(fmt::format("{}: {}: {}", of.name, each.name, each.text)) + "\n";
    }
  }
  // Nodes of earlier releases neither pause nor go offline.
  void expect_upgraded() const {
    if (client.report<client::UpgradeReport>(client::UpgradeStatus{}).level < services::services_level)
      throw CommandError(exit_code::not_now, "saves and salvage need format level 4; see `dog upgrade status`");
  }

  void list() const;
  void check() const;
  void move() const;
  void save() const;
  void saves() const;
  void delete_save() const;
  void restore() const;
  void salvage() const;
};

void CatalogCommand::list() const {
  json out = json::array();
  Table table(
      {{"SERVICE"}, {"CATALOG", Table::Align::right}, {"HOLDER"}, {"OPERATIONS", Table::Align::right}, {"CONTENTS"}});
  const auto or_null = [](const std::string& text) { return text.empty() ? json() : json(text); };
  for (const rescue::Service& each : chosen_services())
    for (const rescue::CatalogStatus& status : rescue::list_catalogs(each)) {
      out.push_back({{"service", each.name},
                     {"catalog", status.catalog},
                     {"vdi", each.catalog_vdi(status.catalog)},
                     {"pool", settings_of(client, each.catalog_vdi(status.catalog)).pool},
                     {"holder", or_null(status.holder)},
                     {"operations", status.operations},
                     {"contents", status.names},
                     {"problem", or_null(status.problem)}});
      table.add({{each.name},
                 {std::to_string(status.catalog)},
                 {status.holder.empty() ? "-" : status.holder},
                 {std::to_string(status.operations)},
                 status.problem.empty() ? Table::Cell{fmt::format("{}", fmt::join(status.names, " "))}
                                        : Table::Cell{status.problem, Tone::bad}});
    }
  show(out, table, "There are no catalogs. A node with --http-port or --nfs creates one.");
}

void CatalogCommand::check() const {
  json problems = json::array();
  std::string text;
  std::uint64_t checked = 0;
  bool complete = true;
  for (const rescue::Service& each : chosen_services()) {
    const rescue::CheckResult result = rescue::check_catalogs(each, {.data = data});
    describe(each, result.problems, problems, text);
    checked += result.checked;
    complete = complete && result.complete;
  }
  show({{"healthy", problems.empty()}, {"complete", complete}, {"checked", checked}, {"problems", problems}},
       fmt::format("{}Checked {}: {}{}.", text, counted(checked, "entry", "entries"), complete ? "" : "stopped after ",
                   counted(problems.size(), "problem", "problems")));
  if (!problems.empty()) throw CommandError(exit_code::unhealthy, "");
}

void CatalogCommand::move() const {
  pool_named(client, pool);
  const rescue::Service moving = service();
  if (moving.catalogs().empty())
    throw CommandError(exit_code::missing, fmt::format("this cluster has no catalog of {}", service_name));
  std::set<std::string> moved;
  // Until the first catalog has moved, new catalogs and labels appear in its old pool. The second pass finds them.
  for (int pass = 0; pass < 2; ++pass) {
    std::vector<std::string> started;
    for (const client::VdiEntry& vdi : moving.vdis()) {
      const bool is_metadata = client::catalog_of_vdi(moving.prefix, vdi.name) || nfs::filesystem_on(vdi.name);
      if (!is_metadata || vdi.snapshot || !moved.insert(vdi.name).second) continue;
      if (is_changing(move_to_pool(options, client, {.name = vdi.name, .pool = pool, .no_wait = true})))
        started.push_back(vdi.name);
    }
    for (const std::string& vdi : started) follow_conversion(options, client, vdi, true);
  }
  show({{"service", service_name}, {"pool", pool}, {"vdis", moved}},
       fmt::format("The catalogs of {} are in pool '{}'.", service_name, pool));
}

void CatalogCommand::save() const {
  expect_upgraded();
  const std::string wanted = name.empty() ? rescue::save_name_for_now() : name;
  const rescue::SaveInfo made = directory.empty() ? rescue::save(service(), wanted)
                                                  : rescue::save_to(service(), wanted, context_of(options), directory);
  show(save_json(service(), made), fmt::format("Saved {} of {} as '{}' in {}.", counted(made.vdis, "VDI", "VDIs"),
                                               service_name, made.name, directory.empty() ? "the cluster" : directory));
}

void CatalogCommand::saves() const {
  json out = json::array();
  Table table({{"SERVICE"}, {"SAVE"}, {"TIME"}, {"VDIS", Table::Align::right}, {"STATE"}});
  for (const rescue::Service& each : chosen_services())
    for (const rescue::SaveInfo& info : rescue::list_saves(each)) {
      out.push_back(save_json(each, info));
      table.add({{each.name},
                 {info.name},
                 {info.time},
                 {std::to_string(info.vdis)},
                 {info.complete ? "complete" : "incomplete"}});
    }
  show(out, table, "There are no saves in the cluster.");
}

void CatalogCommand::delete_save() const {
  rescue::delete_save(service(), name);
  show({{"service", service_name}, {"deleted", name}}, fmt::format("Deleted the save '{}'.", name));
}

void CatalogCommand::restore() const {
  expect_upgraded();
  const rescue::Service restored = service();
  const bool was_served = restored.is_held();
  const auto confirm = [&] {
    confirm_loss(fmt::format("All changes to {} since the save '{}' will be lost.", service_name, name), yes);
  };
  directory.empty() ? rescue::restore(restored, name, confirm)
                    : rescue::restore_from(restored, name, context_of(options), directory, confirm);
  const bool served = was_served && restored.wait_until([&] {
    return std::ranges::none_of(rescue::list_catalogs(restored), [](const auto& each) { return each.holder.empty(); });
  });
  show({{"service", service_name}, {"restored", name}, {"served", served}},
       fmt::format("Restored {} from '{}'.{}", service_name, name,
                   served ? "" : " `dog catalog list` shows when it is served."));
}

void CatalogCommand::salvage() const {
  expect_upgraded();
  confirm_loss(fmt::format("The {} service will be offline, and its unreadable entries will be dropped.", service_name),
               yes);
  const rescue::SalvageResult result = rescue::salvage(service(), catalog);
  json lost = json::array(), unrepaired = json::array();
  std::string text;
  describe(service(), result.losses, lost, text);
  describe(service(), result.unrepaired, unrepaired, text);
  show({{"service", service_name},
        {"save", result.save},
        {"rows", result.rows},
        {"lost", lost},
        {"unrepaired", unrepaired}},
       fmt::format("{}Kept {}{}. When you no longer need the previous state: {}", text,
                   counted(result.rows, "row", "rows"), text.empty() ? "; nothing was lost" : "",
                   shell_command("dog catalog delete-save", {std::string(service_name), result.save})));
  if (!unrepaired.empty())
    throw CommandError(exit_code::unhealthy,
                       "the rows were salvaged but not made consistent; salvage again when a node runs the service");
}

}  // namespace

void add_catalog_findings(const Options& options, Client& client, client::CheckReport& report) {
  constexpr std::chrono::seconds max_time(10);
  const Options quick = impatient(options);
  const auto add = [&](const char* code, const std::string& text) {
    const auto lesser = [](const client::Finding& each) { return each.severity != client::Severity::error; };
    report.findings.insert(std::ranges::find_if(report.findings, lesser), {client::Severity::error, code, text, {}});
  };
  for (const char* name : {"s3", "nfs"}) {
    try {
      const rescue::Service service = service_named(quick, client, name);
      const auto result = rescue::check_catalogs(service, {.data = true, .max_problems = 20, .max_time = max_time});
      for (const rescue::Problem& each : result.problems)
        add("SERVICE_DAMAGED", fmt::format("{}: {}: {}", name, each.name, each.text));
      if (!result.complete)
        report.findings.push_back(
            {client::Severity::note,
             "SERVICE_UNCHECKED",
             fmt::format("{0} was checked only in part; run `dog catalog check {0} --data`", name),
             {}});
    } catch (const CommandError&) {
      return;  // the other findings say why the cluster does not reply
    }
  }
}

void note_catalog_domain(Client& client, const std::string& service) try {
  for (const client::Finding& finding : client.report<client::CheckReport>(client::ClusterCheck{}).findings)
    if (finding.code == "CATALOG_DOMAIN" && finding.text.starts_with(service))
      fmt::print(stderr, "note: {}\n", client::printable(finding.text));
} catch (const CommandError&) {
  return;  // the caller's change has succeeded
}

void add_catalog_commands(CLI::App& app, const Options& options, Client& client) {
  auto* group = app.add_subcommand("catalog", "Check, save, restore and salvage the S3 gateway and the NFS server");
  group->require_subcommand(1);
  const auto state = std::make_shared<CatalogCommand>(CatalogCommand{options, client});
  const auto add = [&](const char* name, const char* what, void (CatalogCommand::*run)() const, bool one_service,
                       Example example) {
    auto* command = group->add_subcommand(name, what);
    command->add_option("service", state->service_name, one_service ? "The service" : "The service; default: both")
        ->check(CLI::IsMember({"s3", "nfs"}))
        ->type_name("SERVICE")
        ->required(one_service);
    command->footer(examples({example}));
    return command->callback([state, run] { (*state.*run)(); });
  };
  add("list", "List the catalogs with their holders and contents", &CatalogCommand::list, false,
      {"dog catalog list s3", "which node serves which bucket"});
  add("check", "Name damaged buckets, objects and files; exit code 6 if there are any", &CatalogCommand::check, false,
      {"dog catalog check --data", "read everything; safe while clients work"})
      ->add_flag("--data", state->data, "Also read the data of large objects and files");
  auto* moving = add("move", "Move a service's catalogs to another pool", &CatalogCommand::move, true,
                     {"dog catalog move s3 --pool fast", "names and small objects; clients go on working"});
  add_pool_option(moving, state->pool, "The new pool")->required();
  auto* saving = add("save", "Save a service's catalogs and data as of one moment", &CatalogCommand::save, true,
                     {"dog catalog save s3 monday --to /mnt/backup", "save outside the cluster"});
  saving->add_option("save", state->name, "Name of the save; default: the date and time")->type_name("SAVE");
  saving->add_option("--to", state->directory, "Write the save to this archive directory")->type_name("DIR");
  add("saves", "List the saves in the cluster", &CatalogCommand::saves, false,
      {"dog catalog saves", "of both services"});
  add("delete-save", "Delete a save in the cluster", &CatalogCommand::delete_save, true,
      {"dog catalog delete-save s3 monday", "free the data that only this save uses"})
      ->add_option("save", state->name, "Name of the save")
      ->required()
      ->type_name("SAVE");
  auto* restoring = add("restore", "Return a whole service to a save", &CatalogCommand::restore, true,
                        {"dog catalog restore s3 monday", "all buckets, objects and users"});
  restoring->add_option("save", state->name, "Name of the save")->required()->type_name("SAVE");
  restoring->add_option("--from", state->directory, "Read the save from this archive directory")->type_name("DIR");
  auto* salvaging = add("salvage", "Rebuild damaged catalogs from their readable rows", &CatalogCommand::salvage, true,
                        {"dog catalog salvage nfs", "keeps a save, and says what was lost"});
  salvaging->add_option("--catalog", state->catalog, "Rebuild only this catalog")->type_name("N");
  for (auto* command : {restoring, salvaging}) command->add_flag("-y,--yes", state->yes, "Do not ask for confirmation");
}

}  // namespace sd::dog
