#include "apps/dog/vdi/commands_move.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <nlohmann/json.hpp>
#include <thread>

#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/vdi/conversion.hpp"
#include "apps/dog/vdi/min_copies.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/shell_command.hpp"

namespace sd::dog {

namespace {

struct MoveArguments : PoolMove {
  std::string node, policy;
  unsigned copies = 0;
  bool automatic = false, cancel = false;
};

void print_move_json(const client::VdiEntry& vdi, const json& pinned_to) {
  const json owner = vdi.owner_address.empty() ? json() : json(vdi.owner_address);
  fmt::print("{}\n", json({{"name", vdi.name}, {"owner", owner}, {"pinned_to", pinned_to}}).dump(2));
}

void unpin_vdi(const Options& options, Client& client, const std::string& name) {
  client.call(client::VdiSet{name, {.pin = 0}});
  if (options.json)
    print_move_json(find_changed(client, name, "the VDI was unpinned"), json());
  else
    fmt::print("VDI '{}' is not pinned; it follows its client.\n", client::printable(name));
}

void move_data(const Options& options, Client& client, MoveArguments arguments) {
  arguments.wish = redundancy_wish(arguments.copies, arguments.policy);
  print_pool_move(options, client, move_to_pool(options, client, arguments), arguments.pool);
}

// For `dog vdi move NAME POOL`, the error points to --pool.
const client::NodeEntry& find_new_owner(const Options& options, Client& client, const client::ClusterReport& cluster,
                                        const MoveArguments& arguments) try {
  return find_node(options, client, cluster, arguments.node);
} catch (const CommandError& error) {
  if (std::ranges::count(pools_of(client), arguments.node, &client::PoolEntry::name) == 0) throw;
  throw CommandError(
      error.code, fmt::format("node '{0}' not found; to move the VDI to that pool, pass --pool {0}", arguments.node));
}

void move_vdi(const Options& options, Client& client, const MoveArguments& arguments) {
  if (arguments.cancel) return cancel_conversion(options, client, arguments.name, !arguments.no_wait);
  if (!arguments.pool.empty()) return move_data(options, client, arguments);
  if (arguments.automatic) return unpin_vdi(options, client, arguments.name);
  if (arguments.node.empty())
    throw CommandError(exit_code::usage, "specify the node to move the VDI to, or --auto, or --pool POOL");
  const client::ClusterReport cluster = cluster_report(client);
  const client::NodeEntry& node = find_new_owner(options, client, cluster, arguments);
  const std::string name = client::printable(arguments.name);
  const std::string unpin = shell_command("dog vdi move", {arguments.name}, {"--auto"});
  client.call(client::VdiSet{arguments.name, {.pin = node.id}});
  const auto look = [&] { return find_changed(client, arguments.name, "the VDI was pinned"); };
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(options.timeout_s);
  client::VdiEntry vdi = look();
  for (; vdi.owner != node.id && !arguments.no_wait; vdi = look()) {
    if (std::chrono::steady_clock::now() >= deadline)
      throw CommandError(exit_code::failed,
                         fmt::format("VDI '{0}' is pinned to {1} but has not moved yet; its owner keeps trying. See "
                                     "`dog cluster check`, or cancel with `{2}`",
                                     name, client.names().text(node), unpin));
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  if (options.json) return print_move_json(vdi, node.address);
  fmt::print("VDI '{0}' {1} {2}, and stays there until you run `{3}`.\n", name,
             vdi.owner == node.id ? "is served by" : "will move to", client.names().text(node), unpin);
  for (const auto& user : users_of_disks(options, client, arguments.name).users)
    if (user.node != node.address)
      fmt::print("Requests of this client are forwarded: {}\n", client::printable(user_text(user)));
}

}  // namespace

void add_move_command(CLI::App& vdi, const Options& options, Client& client) {
  auto arguments = std::make_shared<MoveArguments>();
  auto* command =
      add_vdi_command(vdi, "move", "Move a VDI to another pool, or choose the node that serves it", arguments->name);
  command->footer(
      examples({{"dog vdi move vm1 --pool fast", "move its data, also while it is in use"},
                {"dog vdi move vm1 --cancel", "stop a running move or conversion, and move the data back"},
                {"dog vdi move vm1 node2", "pin it to that node, wherever its client is attached; no data moves"},
                {"dog vdi move vm1 --auto", "remove the pin: the VDI follows its client again"}}));
  auto* node = command->add_option("node", arguments->node, "Name, address or ID of the node")->type_name("NODE");
  command->add_flag("--auto", arguments->automatic, "Remove the pin")->excludes(node);
  command->add_flag("--no-wait", arguments->no_wait, "Return once the move has started");
  command->add_flag("--wait")->description("Wait until the move is complete (default)")->excludes("--no-wait");
  auto* pool =
      add_pool_option(command, arguments->pool, "Pool to move the data to")->excludes(node)->excludes("--auto");
  command->add_flag("--cancel", arguments->cancel, "Cancel the running move or conversion")
      ->excludes(node, pool)
      ->excludes("--auto");
  add_redundancy_options(command, arguments->copies, arguments->policy, "; default: the new pool's");
  add_min_copies_option(command, arguments->min_copies, "the cluster's minimum");
  command->add_flag("--force", arguments->force, "Start even if the pool seems to lack free space");
  for (const char* option : {"--copies", "--copy-policy", "--min-copies", "--force"})
    command->get_option(option)->needs(pool);
  command->callback([&options, &client, arguments] { move_vdi(options, client, *arguments); });
}

}  // namespace sd::dog
