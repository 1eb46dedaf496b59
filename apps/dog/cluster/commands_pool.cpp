// `dog pool`.
#include <fmt/format.h>

#include <memory>

#include "apps/dog/cluster/pool_report.hpp"
#include "apps/dog/cluster/service_redundancy.hpp"
#include "apps/dog/protection/protection.hpp"
#include "apps/dog/vdi/durable_writes.hpp"
#include "core/api/size_text.hpp"
#include "core/base/node_labels.hpp"

namespace sd::dog {

namespace {

struct PoolArguments {
  std::string name, node_class, domain, policy, quota;
  unsigned copies = 0;
  std::optional<bool> durable_writes;
  bool yes = false, dry_run = false;
};

std::uint64_t pool_quota_argument(const std::string& text) {
  if (text.empty()) return 0;
  if (lower_case_label(text) == "none") return client::PoolSet::no_quota;
  if (const std::uint64_t bytes = client::parse_size(text).value_or(0); bytes > 0) return bytes;
  throw CommandError(exit_code::usage,
                     fmt::format("'{}' is not a valid quota: give a size above zero, such as 10T, or none", text));
}

client::PoolSet pool_request(const PoolArguments& arguments, bool create) {
  if (const std::string problem = word_problem("a pool name", arguments.name); !problem.empty())
    throw CommandError(exit_code::usage, problem);
  const RedundancyWish wish = redundancy_wish(arguments.copies, arguments.policy);
  return {arguments.name,
          create,
          arguments.node_class,
          arguments.domain,
          wish.copies,
          wish.policy,
          pool_quota_argument(arguments.quota),
          false,
          arguments.durable_writes};
}

std::string pool_settings_text(const client::PoolEntry& pool) {
  return fmt::format("{}{}, failure domain {}, {} for new VDIs, {}{}", counted(pool.nodes.size(), "node", "nodes"),
                     pool.node_class.empty() || pool.node_class == any_class ? "" : " of class " + pool.node_class,
                     pool.domain, to_string(usual_redundancy(pool)),
                     pool.quota == 0 ? "no quota" : "quota " + client::format_size(pool.quota),
                     pool.durable_writes ? ", durable writes" : "");
}

void create_pool(const Options& options, Client& client, const PoolArguments& arguments) {
  const client::PoolSet request = pool_request(arguments, true);
  expect_pools_level(client);
  expect_durable_writes(client, request.durable_writes);
  client.call(request);
  const auto pool = pool_named(client, request.name);
  print_result(options, pool_settings_json(pool),
               fmt::format("Created pool '{}': {}.", pool.name, pool_settings_text(pool)));
}

void change_pool(const Options& options, Client& client, const PoolArguments& arguments) {
  const client::PoolSet request = pool_request(arguments, false);
  if (request.node_class.empty() && request.domain.empty() && request.copies + request.policy == 0 &&
      request.quota == 0 && !request.durable_writes)
    throw CommandError(exit_code::usage,
                       "specify what to change: --class, --failure-domain, --copies, --copy-policy, --quota or "
                       "--durable-writes");
  expect_pools_level(client);
  expect_durable_writes(client, request.durable_writes);
  client::PoolSet preview = request;
  preview.dry_run = true;
  const bool moves = client.report<client::PoolSetPreview>(preview).moves_data;
  if (arguments.dry_run)
    return print_result(options, {{"name", request.name}, {"moves_data", moves}},
                        fmt::format("The change is possible, and would move {}.", moves ? "data" : "no data"));
  if (moves)
    confirm_action("moves data",
                   fmt::format("Objects of pool '{}' will be copied to other nodes, which need free space for them. "
                               "Its VDIs stay usable meanwhile.",
                               request.name),
                   arguments.yes);
  client.call(request);
  const auto pool = pool_named(client, request.name);
  if (pool.quota != 0 && pool.provisioned > pool.quota && !options.json)
    fmt::print(stderr, "warning: {} is provisioned, which is above the quota; no VDI can be added or grown\n",
               client::format_size(pool.provisioned));
  json out = pool_settings_json(pool);
  out["moves_data"] = moves;
  print_result(options, out,
               fmt::format("Pool '{}' has {}. {}", pool.name, pool_settings_text(pool),
                           moves ? "Data is being moved; see `dog node recovery`." : "No data moves."));
  if (request.copies + request.policy != 0) raise_service_redundancy(options, client, request.name);
}

void delete_pool(const Options& options, Client& client, const PoolArguments& arguments) {
  expect_pools_level(client);
  client.call(client::PoolDelete{arguments.name});
  print_result(options, {{"name", arguments.name}, {"deleted", true}},
               fmt::format("Deleted pool '{}'.", arguments.name));
}

// `inherited` says what an omitted option means.
void add_pool_settings(CLI::App* command, PoolArguments& arguments, const std::string& inherited) {
  command->add_option("--class", arguments.node_class, "Use only the nodes of this class, such as ssd; any: all nodes")
      ->type_name("CLASS");
  command
      ->add_option("--failure-domain", arguments.domain,
                   "What copies must not share: a location key such as rack or host, zone, or node" + inherited)
      ->type_name("KEY");
  add_redundancy_options(command, arguments.copies, arguments.policy, " of new VDIs" + inherited);
  command->add_option("--quota", arguments.quota, "Limit on the sum of the sizes of its VDIs, such as 10T, or none")
      ->type_name("SIZE");
  add_durable_writes_option(command, arguments.durable_writes, " to its VDIs");
}

}  // namespace

void add_pool_commands(CLI::App& app, const Options& options, Client& client) {
  auto* pool = app.add_subcommand("pool", "Manage pools, which decide where VDIs are stored")->require_subcommand(1);
  auto arguments = std::make_shared<PoolArguments>();
  const auto command = [&](const char* name, const char* what) {
    auto* added = pool->add_subcommand(name, what);
    added->add_option("name", arguments->name, "Name of the pool")->required()->type_name("POOL");
    return added;
  };

  auto* sub = command("create", "Create a pool");
  sub->footer(examples({{"dog pool create fast --class ssd --failure-domain rack", "each copy in another rack"},
                        {"dog pool create bulk --class hdd --copy-policy 4:2", "new VDIs are erasure-coded"},
                        {"dog pool create team1 --quota 10T", "on all nodes"}}));
  add_pool_settings(sub, *arguments, "; default: as in the default pool");
  sub->callback([&options, &client, arguments] { create_pool(options, client, *arguments); });

  sub = command("set", "Change the class, failure domain, default redundancy, quota or durability of a pool");
  sub->footer(examples({{"dog pool set fast --quota none", "remove the quota"},
                        {"dog pool set default --failure-domain rack", "asks first if that moves data"}}));
  add_pool_settings(sub, *arguments, "");
  sub->add_flag("-n,--dry-run", arguments->dry_run, "Show whether data would move, and change nothing");
  sub->add_flag("--yes", arguments->yes, "Do not ask for confirmation");
  sub->callback([&options, &client, arguments] { change_pool(options, client, *arguments); });

  sub = pool->add_subcommand("list", "List pools")->alias("ls");
  sub->footer(examples({{"dog pool list", "settings, used and writable space"}}));
  sub->callback([&options, &client] { list_pools(options, client); });

  sub = command("info", "Show details of a pool");
  sub->footer(examples({{"dog pool info fast", "settings, space, and nodes with their failure domains"}}));
  sub->callback([&options, &client, arguments] { show_pool(options, client, arguments->name); });

  sub = command("delete", "Delete an empty pool")->alias("rm");
  sub->footer(examples({{"dog pool delete fast", "refused while it has VDIs or snapshots, also in the trash"}}));
  sub->callback([&options, &client, arguments] { delete_pool(options, client, *arguments); });
}

}  // namespace sd::dog
