// `dog trash`.
#include <fmt/format.h>

#include <memory>

#include "apps/dog/protection/protection.hpp"
#include "core/cluster/time_text.hpp"

namespace sd::dog {

namespace {

struct TrashArguments {
  std::string name, new_name, time;
  std::uint64_t id = 0;
  bool all = false, yes = false;
};

std::vector<client::TrashEntry> select_trash(Client& client, const TrashArguments& arguments) {
  auto items = all_entries<client::TrashPage>(client, client::TrashList{});
  std::erase_if(items, [&](const client::TrashEntry& item) {
    return (arguments.id != 0 && item.id != arguments.id) || (!arguments.name.empty() && item.name != arguments.name);
  });
  return items;
}

client::TrashEntry select_one_item(Client& client, const TrashArguments& arguments) {
  if (arguments.name.empty() && arguments.id == 0)
    throw CommandError(exit_code::usage, "name a VDI in the trash, or pass --id; see `dog trash list`");
  const auto items = select_trash(client, arguments);
  if (items.empty()) throw CommandError(exit_code::missing, "the trash has no such item; see `dog trash list`");
  if (items.size() > 1)
    throw CommandError(exit_code::usage,
                       fmt::format("the trash has {} items named '{}'; choose one with --id (see `dog trash list`)",
                                   items.size(), arguments.name));
  return items.front();
}

void list_trash(const Options& options, Client& client, const TrashArguments& arguments) {
  constexpr auto right = Table::Align::right;
  Table table({{"ID", right}, {"NAME"}, {"SIZE", right}, {"SNAPSHOTS", right}, {"CAUSE"}, {"SINCE"}, {"EXPIRES IN"}});
  json out = json::array();
  for (const client::TrashEntry& item : select_trash(client, arguments)) {
    const char* cause = item.deleted ? "delete" : "rollback";
    out.push_back({{"id", item.id},
                   {"name", item.name},
                   {"size", item.size},
                   {"snapshots", item.snapshots},
                   {"cause", cause},
                   {"since", time_json(item.since_s)},
                   {"remaining_seconds", item.remaining_s}});
    table.add({{std::to_string(item.id)},
               {item.name},
               size_cell(item.size),
               {std::to_string(item.snapshots)},
               {cause},
               {cluster::time_text(item.since_s)},
               {cluster::age_text(item.remaining_s), Tone::plain, std::to_string(item.remaining_s)}});
  }
  if (options.json || (out.empty() && options.output.empty()))
    return print_result(options, out, arguments.name.empty() ? "The trash is empty." : "The trash has no such item.");
  print(options, table);
}

void restore_item(const Options& options, Client& client, const TrashArguments& arguments) {
  if (!arguments.new_name.empty()) expect_name(arguments.new_name);
  const client::TrashEntry item = select_one_item(client, arguments);
  const std::string& name = arguments.new_name.empty() ? item.name : arguments.new_name;
  client.call(client::TrashRestore{item.id, name});
  print_result(options, {{"id", item.id}, {"name", name}, {"snapshots", item.snapshots}},
               fmt::format("Restored VDI '{}' with {}.", name, counted(item.snapshots, "snapshot", "snapshots")));
}

void purge_items(const Options& options, Client& client, const TrashArguments& arguments) {
  const auto items = arguments.all ? select_trash(client, arguments) : std::vector{select_one_item(client, arguments)};
  const std::string amount = counted(items.size(), "item", "items");
  if (arguments.all && !items.empty()) confirm_loss("This permanently deletes " + amount + ".", arguments.yes);
  json ids = json::array();
  for (const client::TrashEntry& item : items) {
    try {
      client.call(client::TrashPurge{item.id});
      ids.push_back(item.id);
    } catch (const CommandError& error) {
      if (error.code != exit_code::missing) throw;  // it may have expired meanwhile
    }
  }
  print_result(options, {{"purged", ids}}, "Purged " + counted(ids.size(), "item", "items") + ".");
}

void trash_retention(const Options& options, Client& client, const TrashArguments& arguments) {
  if (!arguments.time.empty()) {
    const std::uint32_t span_s = arguments.time == "off" ? 0 : duration_argument(arguments.time);
    if (span_s == 0 && arguments.time != "off")
      throw CommandError(exit_code::usage, "a retention of 0 keeps nothing; to make deletions final, pass 'off'");
    client.call(client::TrashRetention{span_s});
  }
  const std::uint32_t keep_s = trash_retention_s(client);
  print_result(options, {{"retention_seconds", keep_s == 0 ? json() : json(keep_s)}},
               keep_s == 0
                   ? "Deletions and rollbacks are final unless you pass --trash."
                   : "The trash keeps deleted VDIs and rolled-back data for " + cluster::duration_text(keep_s) + ".");
}

}  // namespace

void add_trash_commands(CLI::App& app, const Options& options, Client& client) {
  auto* trash = app.add_subcommand("trash", "List and restore deleted VDIs")->require_subcommand(1);
  auto arguments = std::make_shared<TrashArguments>();
  const auto command = [&](const char* name, const char* what, auto action, std::initializer_list<Example> uses) {
    return trash->add_subcommand(name, what)->footer(examples(uses))->callback([&options, &client, arguments, action] {
      action(options, client, *arguments);
    });
  };
  auto* lister = command("list", "List the trash", list_trash, {{"dog trash list", "oldest first"}})->alias("ls");
  auto* restorer = command("restore", "Restore a VDI with its snapshots, attributes and access list", restore_item,
                           {{"dog trash restore vm1", "undo its deletion"},
                            {"dog trash restore --id 7 --as vm1-before", "get back what a rollback discarded"}});
  auto* purger = command("purge", "Delete items of the trash permanently", purge_items,
                         {{"dog trash purge vm1", "free its space now"}, {"dog trash purge --all", "empty the trash"}});
  for (CLI::App* each : {lister, restorer, purger})
    each->add_option("name", arguments->name, "Name that the VDI had")->type_name("VDI");
  for (CLI::App* each : {restorer, purger})
    each->add_option("--id", arguments->id, "ID of the item, from `dog trash list`")
        ->check(CLI::PositiveNumber)
        ->type_name("N");
  restorer->add_option("--as", arguments->new_name, "Restore under another name")->type_name("NEW");
  purger->add_flag("--all", arguments->all, "Purge all items, or all with that name");
  purger->add_flag("-y,--yes", arguments->yes, "Do not ask for confirmation");
  command("retention", "Show or set how long the trash keeps what is deleted from now on", trash_retention,
          {{"dog trash retention 7d", "every deletion and rollback can be undone for a week"},
           {"dog trash retention off", "they are final (default)"}})
      ->add_option("time", arguments->time, "A duration such as 7d, or off")
      ->type_name("TIME");
}

}  // namespace sd::dog
