#include <fmt/format.h>
#include <sys/random.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <thread>
#include <vector>

#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/output/table.hpp"
#include "apps/dog/services/commands_catalog.hpp"
#include "apps/dog/services/service_admin.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/base/shell_command.hpp"
#include "core/services/nfs/label.hpp"
#include "runtime/backup/vdi_settings.hpp"

namespace sd::dog {

namespace {

struct FsArguments {
  std::string name, tag, quota, policy, pool = "default";
  unsigned copies = 0;
  std::vector<std::string> clients;
  std::string access, root;  // "ro" or "rw"; "squash" or "trust"
  bool yes = false;
};

constexpr std::chrono::milliseconds answer_interval{50};
constexpr int optional_timeout_s = 5;  // of requests that a command can do without

struct Found : nfs::Blocks {
  std::string name, pool;
  // A snapshot that is taken has a root at least.
  bool ready() const { return !nfs::is_snapshot(name) || (answer.request > 0 && used.files > 0); }
};

// Nothing if no holder replies: none is up, or it runs a release without the admin channel.
std::optional<json> ask_holder(const Options& options, Client& client, const json& request) try {
  return ask_service(options, client, nfs_service, request);
} catch (const CommandError& error) {
  if (error.code != exit_code::system && error.code != exit_code::missing) throw;
  return std::nullopt;
}

// An empty object after any failure.
json try_holder(Options options, Client& client, const json& request) try {
  options.timeout_s = std::min(options.timeout_s, optional_timeout_s);
  return ask_service(options, client, nfs_service, request);
} catch (const CommandError&) {
  return json::object();
}

// The figures beside a label lag by a second, and stand still while the cluster is full.
void update_usage(const Options& options, Client& client, std::span<Found> all) {
  std::map<services::CatalogId, json> usage;
  for (Found& found : all) {
    json& known = usage[found.label.catalog];
    if (known.is_null())
      known = try_holder(options, client, {{"do", "contents"}, {"catalog", found.label.catalog}})
                  .value("usage", json::object());
    if (const auto at = known.find(found.name); at != known.end())
      found.used = {at->value("bytes", 0ull), at->value("files", 0ull), at->value("pending", 0ull)};
  }
}

// The NFS port also serves MOUNT, so this needs no rpcbind.
std::string mount_command(const Options& options, Client& client, const std::string& name) {
  const json reply = try_holder(options, client, {{"do", "port"}});
  return fmt::format("mount -t nfs -o vers=3,tcp,nolock,{}port={},mountport={} {} /mnt",
                     nfs::is_snapshot(name) ? "ro," : "", reply.value("port", 2049), reply.value("port", 2050),
                     shell_word("NODE:/" + name));
}

// Nothing if the label is damaged or not written yet.
std::optional<nfs::Blocks> read_blocks(Client& client, const std::string& name,
                                       std::uint32_t size = nfs::blocks_size) try {
  std::string bytes = client.bytes(client.call_until_done(client::VdiRead{nfs::disk_of(name), 0, size}));
  bytes.resize(nfs::blocks_size);
  return nfs::decode_blocks(std::as_bytes(std::span(bytes)));
} catch (const IoError&) {
  return size == nfs::label_size ? std::nullopt : read_blocks(client, name, nfs::label_size);
} catch (const CommandError& error) {
  if (error.code != exit_code::missing) throw;
  throw CommandError(error.code, fmt::format("file system '{}' not found; see `dog fs list`", name));
}

// A snapshot stays in its pool when its file system is moved.
std::string pool_of_data(Client& client, const std::string& name) try {
  const auto page = client.report_until_done<client::VdiDetailsPage>(client::VdiDetails{nfs::data_disk_of(name)});
  return page.entries.empty() ? "-" : page.entries.front().pool;
} catch (const NotSupported&) {
  return "default";
}

Found read(Client& client, const std::string& name) {
  auto blocks = read_blocks(client, name);
  if (!blocks)
    throw CommandError(exit_code::failed,
                       fmt::format("VDI {} does not contain a file system label; if it is damaged, `{}` restores it",
                                   nfs::disk_of(name), shell_command("dog fs set", {name})));
  if (nfs::is_snapshot(name))
    blocks->label = nfs::snapshot_label(read(client, nfs::origin_of(name)).label, blocks->label.id);
  return {*blocks, name, pool_of_data(client, name)};
}

// Each file system, and behind it its snapshots.
std::vector<std::string> all_names(Client& client) {
  std::vector<std::string> names;
  for (const client::VdiEntry& vdi : all_vdis(client))
    if (const auto name = nfs::filesystem_on(vdi.name)) names.push_back(*name);
  std::ranges::sort(names, {}, [](const std::string& name) { return std::pair(nfs::origin_of(name), name); });
  return names;
}

std::vector<Found> read_all(Client& client) {
  std::vector<Found> all;
  for (const std::string& name : all_names(client))
    if (read_blocks(client, name) && (!nfs::is_snapshot(name) || read_blocks(client, nfs::origin_of(name))))
      all.push_back(read(client, name));
    else
      fmt::print(stderr, "note: '{0}' has no readable label; see `{1}`\n", name, shell_command("dog fs info", {name}));
  return all;
}

std::size_t count_snapshots(Client& client, const std::string& name) {
  return static_cast<std::size_t>(
      std::ranges::count_if(all_names(client), [&](const std::string& one) { return one.starts_with(name + "@"); }));
}

std::uint64_t drawn_id() {
  std::uint64_t id = 0;
  if (::getrandom(&id, sizeof id, 0) != sizeof id)
    throw CommandError(exit_code::system, "cannot get random numbers from the kernel");
  return id;
}

std::string access_text(const Options& options, const Found& found) {
  return !found.ready()          ? unless_plain(options, "pending", "not taken")
         : found.label.read_only ? "read-only"
                                 : "read, write";
}

std::string clients_text(const nfs::Label& label) {
  std::string text;
  for (const nfs::Network& network : label.clients) text += (text.empty() ? "" : ", ") + to_string(network);
  return text.empty() ? "all" : text;
}

json as_json(const Found& found) {
  json clients = json::array();
  for (const nfs::Network& network : found.label.clients) clients.push_back(to_string(network));
  return {{"name", found.name},
          {"snapshot", nfs::is_snapshot(found.name)},
          {"ready", found.ready()},
          {"used", found.used.bytes},
          {"files", found.used.files},
          {"pending_objects", found.used.pending},
          {"catalog", found.label.catalog},
          {"pool", found.pool},
          {"quota", found.label.quota == 0 ? json() : json(found.label.quota)},
          {"read_only", found.label.read_only},
          {"squash_root", found.label.squash_root},
          {"clients", clients}};
}

// Changes what was given, and nothing else.
void apply(const FsArguments& arguments, nfs::Label& label) {
  if (!arguments.quota.empty()) label.quota = quota_argument(arguments.quota);
  if (!arguments.access.empty()) label.read_only = arguments.access == "ro";
  if (!arguments.root.empty()) label.squash_root = arguments.root == "squash";
  if (arguments.clients.empty()) return;
  label.clients.clear();
  for (const std::string& text : arguments.clients) {
    if (text == "all") continue;
    const auto network = nfs::parse_network(text);
    if (!network)
      throw CommandError(exit_code::usage, "'" + text + "' is not an address or a network such as 10.0.0.0/8");
    label.clients.push_back(*network);
  }
  if (label.clients.size() > nfs::max_networks)
    throw CommandError(exit_code::usage,
                       fmt::format("a file system allows at most {} client networks", nfs::max_networks));
}

void write(Client& client, const std::string& name, const nfs::Label& label) {
  client.call_until_done(client::VdiWrite{nfs::disk_of(name), 0, true, {}}, encode(label));
}

// Labels are in the pool of the catalogs, because every holder reads all of them.
void create_label_vdi(Client& client, const std::string& name) {
  const std::string catalog = services::catalog_vdi(services::nfs_prefix, services::first_catalog);
  create_in_pool(client, nfs::disk_of(name), nfs::label_disk_size, settings_of(client, catalog).pool, {});
}

bool has_orphaned_data(Client& client, const std::string& name) {
  const auto all = all_vdis(client);
  const auto exists = [&](const std::string& vdi) { return std::ranges::count(all, vdi, &client::VdiEntry::name) > 0; };
  return exists(nfs::data_disk_of(name)) && !exists(nfs::disk_of(name));
}

void create_filesystem(const Options& options, Client& client, const FsArguments& arguments) {
  if (const auto problem = nfs::filesystem_name_problem(arguments.name); !problem.empty())
    throw CommandError(exit_code::usage, problem);
  const RedundancyWish wish = redundancy_wish(arguments.copies, arguments.policy);
  nfs::Label label;
  apply(arguments, label);
  label.id = drawn_id();
  if (has_orphaned_data(client, arguments.name))
    throw CommandError(exit_code::exists,
                       fmt::format("an earlier file system of this name left its data behind; to delete them: "
                                   "{}",
                                   shell_command("dog vdi delete", {nfs::data_disk_of(arguments.name)})));
  // The data disk first: its redundancy may be refused, and then nothing is left behind.
  create_in_pool(client, nfs::data_disk_of(arguments.name), nfs::data_disk_size, arguments.pool, wish);
  create_label_vdi(client, arguments.name);
  label.catalog = try_holder(options, client, {{"do", "place"}}).value("catalog", services::first_catalog);
  write(client, arguments.name, label);
  try_holder(options, client, {{"do", "contents"}, {"catalog", label.catalog}});  // returns once the holder has seen it
  if (options.json)
    fmt::print("{}\n", as_json({{label, {}, 0, {}}, arguments.name, arguments.pool}).dump(2));
  else
    fmt::print("Created file system '{}'. Nodes that run with --nfs serve it within seconds:\n  {}\n", arguments.name,
               mount_command(options, client, arguments.name));
  if (arguments.pool != "default") note_catalog_domain(client, "nfs");
}

// Only the label says which catalog has the file system, so each is asked. False if nothing was restored.
bool restore_label(const Options& options, Client& client, const std::string& name) {
  if (read_blocks(client, name)) return false;
  for (services::CatalogId catalog = 0; catalog < services::max_catalogs; ++catalog)
    if (!find_holder(client, nfs_service, catalog).address.empty() &&
        ask_holder(options, client, {{"do", "restore-label"}, {"catalog", catalog}, {"name", name}}))
      return true;
  return false;
}

void set_filesystem(const Options& options, Client& client, const FsArguments& arguments) {
  if (restore_label(options, client, arguments.name) && nfs::is_snapshot(arguments.name)) return;
  if (nfs::is_snapshot(arguments.name))
    throw CommandError(exit_code::usage, "a snapshot uses the settings of its file system; change those instead");
  Found found = read(client, arguments.name);
  apply(arguments, found.label);
  write(client, arguments.name, found.label);
  update_usage(options, client, {&found, 1});  // which also puts the settings into effect
  if (options.json)
    fmt::print("{}\n", as_json(found).dump(2));
  else if (read_number(arguments.quota).value_or(0) > 0)
    fmt::print(stderr, "note: a number without a unit means bytes; the quota is {}\n",
               client::format_size(found.label.quota));
}

void list_filesystems(const Options& options, Client& client) {
  auto all = read_all(client);
  update_usage(options, client, all);
  if (options.json) {
    json out = json::array();
    for (const Found& found : all) out.push_back(as_json(found));
    fmt::print("{}\n", out.dump(2));
    return;
  }
  if (all.empty() && options.output != "plain") {
    fmt::print("There are no file systems. Create one: dog fs create NAME\n");
    return;
  }
  using Align = Table::Align;
  const bool pools = options.output != "plain" &&
                     std::ranges::any_of(all, [](const Found& each) { return each.pool != "default" && each.ready(); });
  std::vector<Table::Column> columns(
      {{"NAME"}, {"USED", Align::right}, {"FILES", Align::right}, {"QUOTA", Align::right}, {"ACCESS"}, {"CLIENTS"}});
  if (pools) columns.push_back({"POOL"});
  Table table(columns);
  for (const Found& found : all) {
    std::vector<Table::Cell> row({{found.name},
                                  size_cell(found.used.bytes),
                                  {std::to_string(found.used.files)},
                                  quota_cell(found.label.quota),
                                  {access_text(options, found)},
                                  {clients_text(found.label)}});
    if (pools) row.push_back({found.pool});
    table.add(row);
  }
  print(options, table);
  for (const Found& found : all)
    if (found.used.pending > 0 && options.output != "plain")
      fmt::print("{}: {} still to be freed\n", found.name, counted(found.used.pending, "object", "objects"));
}

void info_filesystem(const Options& options, Client& client, const FsArguments& arguments) {
  Found found = read(client, arguments.name);
  update_usage(options, client, {&found, 1});
  if (options.json) {
    fmt::print("{}\n", as_json(found).dump(2));
    return;
  }
  const auto line = [](std::string_view name, const std::string& value) {
    fmt::print("{:<10}{}\n", fmt::format("{}:", name), value);
  };
  line("Name", found.name);
  line("Used",
       fmt::format("{} in {}", client::format_size(found.used.bytes), counted(found.used.files, "file", "files")));
  line("Quota", found.label.quota == 0 ? "none" : client::format_size(found.label.quota));
  line("Access", access_text(options, found));
  line("Root", found.label.squash_root ? "squashed to nobody" : "trusted");
  line("Clients", clients_text(found.label));
  line("VDI", nfs::data_disk_of(found.name));
  if (options.output == "plain") return;
  line("Pool", found.pool);
  line("Catalog", services::catalog_vdi(services::nfs_prefix, found.label.catalog));
  line("Freeing", counted(found.used.pending, "object", "objects"));
}

void delete_disks(const Options& options, Client& client, const std::string& name) {
  client.call(client::VdiDelete{nfs::disk_of(name)});
  // A server lets go of the data when it sees that the label is gone.
  for (int second = 0;; ++second) try {
      client.call(client::VdiDelete{nfs::data_disk_of(name)});
      return;
    } catch (const CommandError& error) {
      if (error.code == exit_code::missing) return;  // a snapshot that was never taken
      if (second == options.timeout_s) throw;
      std::this_thread::sleep_for(std::chrono::seconds(1));
    }
}

// For holders without the admin channel. The request also waits there while no node serves NFS.
Found ask_by_mailbox(const Options& options, Client& client, const std::string& name, std::uint64_t request) {
  client.call_until_done(client::VdiWrite{nfs::disk_of(name), nfs::request_offset, true, {}},
                         nfs::encode_request(request));
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(options.timeout_s);
  do {
    std::this_thread::sleep_for(answer_interval);
    if (Found found = read(client, name); found.answer.request >= request) return found;
  } while (std::chrono::steady_clock::now() < end);
  throw CommandError(exit_code::not_now,
                     fmt::format("no NFS server has handled the request for '{}' yet; it stays queued. Check that a "
                                 "node runs with --nfs. Large file systems need a longer --timeout",
                                 name));
}

void snapshot_filesystem(const Options& options, Client& client, const FsArguments& arguments) {
  for (const std::string& part : {arguments.name, arguments.tag})
    if (const auto problem = nfs::filesystem_name_problem(part); !problem.empty())
      throw CommandError(exit_code::usage, problem);
  const Found origin = read(client, arguments.name);
  const std::string name = arguments.name + "@" + arguments.tag;
  if (std::ranges::count(all_vdis(client), nfs::data_disk_of(name), &client::VdiEntry::name) > 0)
    throw CommandError(exit_code::exists, fmt::format("the snapshot '{}' already exists; choose another tag", name));
  if (count_snapshots(client, arguments.name) >= nfs::max_snapshots)
    throw CommandError(exit_code::full, fmt::format("a file system can have at most {} snapshots; delete one first",
                                                    nfs::max_snapshots));
  create_label_vdi(client, name);
  write(client, name, nfs::snapshot_label(origin.label, drawn_id()));
  std::string problem;
  try {
    ask_holder(options, client, {{"do", "snapshot"}, {"catalog", origin.label.catalog}, {"name", name}});
  } catch (const CommandError& error) {
    problem = error.what();
  }
  Found taken = read(client, name);
  if (problem.empty() && !taken.ready()) taken = ask_by_mailbox(options, client, name, nfs::snapshot_request);
  if (taken.answer.request == nfs::snapshot_request && !taken.answer.problems.empty())
    problem = taken.answer.problems.front();
  if (!problem.empty()) {
    delete_disks(options, client, name);
    throw CommandError(exit_code::failed,
                       fmt::format("the file system snapshot failed: {}", client::printable(problem)));
  }
  if (options.json)
    fmt::print("{}\n", as_json(taken).dump(2));
  else
    fmt::print("Created snapshot '{}':\n  {}\n", name, mount_command(options, client, name));
}

std::vector<std::string> find_problems(const Options& options, Client& client, Found& found) {
  json request{{"do", "check"}, {"catalog", found.label.catalog}, {"name", found.name}};
  const auto first = ask_holder(options, client, request);
  if (!first) {
    found = ask_by_mailbox(options, client, found.name, std::max(found.request, found.answer.request) + 1);
    return found.answer.problems;
  }
  std::vector<std::string> problems;
  for (json reply = *first;; reply = ask_service(options, client, nfs_service, request)) {
    for (const json& one : reply.at("problems")) {
      const std::string name = one.value("name", "");
      problems.push_back((name == found.name ? "" : name + ": ") + one.value("problem", ""));
    }
    if (!reply.contains("cursor")) break;
    request["cursor"] = reply.at("cursor");
  }
  update_usage(options, client, {&found, 1});
  return problems;
}

void check_filesystem(const Options& options, Client& client, const FsArguments& arguments) {
  Found found = read(client, arguments.name);
  if (!found.ready())
    throw CommandError(exit_code::not_now,
                       fmt::format("the snapshot '{}' is still pending; wait, or delete it", found.name));
  const auto problems = find_problems(options, client, found);
  if (options.json) {
    const json out = {
        {"name", found.name}, {"good", problems.empty()}, {"files", found.used.files}, {"problems", problems}};
    fmt::print("{}\n", out.dump(2));
  } else if (problems.empty()) {
    fmt::print("Names, links and objects of {} are consistent.\n`{}` reads every copy of the contents.\n",
               counted(found.used.files, "file", "files"),
               shell_command("dog vdi check", {nfs::data_disk_of(found.name)}));
  } else {
    for (const std::string& problem : problems)
      fmt::print("{}: {}\n", toned(Tone::bad, "error"), client::printable(problem));
    fmt::print("Nothing was changed. Run `dog catalog check` next.\n");
  }
  if (!problems.empty()) throw CommandError(exit_code::unhealthy, "");
}

void remove_filesystem(const Options& options, Client& client, const FsArguments& arguments) {
  const nfs::Blocks found = read_blocks(client, arguments.name).value_or(nfs::Blocks{});
  if (count_snapshots(client, arguments.name) > 0)
    throw CommandError(exit_code::in_use,
                       fmt::format("the file system '{}' has snapshots: delete them first", arguments.name));
  confirm_loss(fmt::format("All {} of the file system '{}' will be lost.", counted(found.used.files, "file", "files"),
                           arguments.name),
               arguments.yes);
  delete_disks(options, client, arguments.name);
  if (options.json)
    fmt::print("{}\n", json({{"name", arguments.name}, {"deleted", true}}).dump(2));
  else
    fmt::print("Deleted file system '{}'.\n", arguments.name);
}

void add_settings(CLI::App* command, FsArguments& arguments) {
  command->add_option("--quota", arguments.quota, "Maximum space that the files take, such as 20G; 0 for no limit");
  command->add_option("--client", arguments.clients, "Address or network that may mount it, or 'all'; repeatable");
  command->add_option("--access", arguments.access, "Client access: read-write or read-only")
      ->check(CLI::IsMember({"rw", "ro"}));
  command->add_option("--root", arguments.root, "Map the clients' root user to nobody (squash), or trust it")
      ->check(CLI::IsMember({"squash", "trust"}));
}

}  // namespace

void add_fs_commands(CLI::App& app, const Options& options, Client& client) {
  auto arguments = std::make_shared<FsArguments>();
  auto* fs = app.add_subcommand("fs", "Manage NFS file systems")->require_subcommand(1);
  const auto add = [&](const char* name, const char* what, auto&& work) {
    auto* command = fs->add_subcommand(name, what);
    command->callback([&options, &client, arguments, work] { work(options, client, *arguments); });
    return command;
  };
  auto* sub = add("create", "Create a file system", create_filesystem);
  sub->add_option("NAME", arguments->name, "File system name; clients mount NODE:/NAME")->required();
  add_settings(sub, *arguments);
  add_pool_option(sub, arguments->pool, "Pool for the contents of its files");
  add_redundancy_options(sub, arguments->copies, arguments->policy);
  sub->footer(
      examples({{"dog fs create home --quota 100G", "any client may mount it"},
                {"dog fs create backup --copy-policy 4:2 --client 10.0.0.0/8 --root trust", "only for one network"}}));
  sub = fs->add_subcommand("list", "List file systems and their snapshots");
  sub->callback([&options, &client] { list_filesystems(options, client); });
  sub->footer(examples({{"dog fs list", "names, usage and access"}}));
  sub = add("info", "Show the settings and usage of a file system", info_filesystem);
  sub->add_option("NAME", arguments->name, "File system name")->required();
  sub->footer(examples({{"dog fs info home", "quota, access and usage"}}));
  sub = add("set", "Change the settings of a file system", set_filesystem);
  sub->add_option("NAME", arguments->name, "File system name")->required();
  add_settings(sub, *arguments);
  sub->footer(examples(
      {{"dog fs set home --quota 200G", "change the quota"}, {"dog fs set home --access ro", "make it read-only"}}));
  sub = add("snapshot", "Create a read-only snapshot of a file system; writes pause meanwhile", snapshot_filesystem);
  sub->add_option("NAME", arguments->name, "File system name")->required();
  sub->add_option("-s,--snapshot", arguments->tag, "Tag of the snapshot")->required()->type_name("TAG");
  sub->footer(examples({{"dog fs snapshot home -s monday", "clients mount NODE:/home@monday"}}));
  sub = add("check", "Check the metadata of a file system; exit code 6 if it is inconsistent", check_filesystem);
  sub->add_option("NAME", arguments->name, "File system name, or NAME@TAG")->required();
  sub->footer(examples({{"dog fs check home", "safe while it is mounted"}}));
  sub = add("delete", "Delete a file system with all its files, or a snapshot", remove_filesystem);
  sub->add_option("NAME", arguments->name, "File system name, or NAME@TAG")->required();
  sub->add_flag("-y,--yes", arguments->yes, "Do not ask for confirmation");
  sub->footer(
      examples({{"dog fs delete home", "asks for confirmation"}, {"dog fs delete home@monday", "only this snapshot"}}));
}

}  // namespace sd::dog
