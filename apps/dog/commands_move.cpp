#include "apps/dog/commands_move.hpp"

#include <fmt/format.h>

#include <chrono>
#include <memory>
#include <nlohmann/json.hpp>
#include <thread>

#include "core/client/printable_text.hpp"

namespace sd::dog {

namespace {

struct MoveArguments {
  std::string name, node;
  bool automatic = false, no_wait = false;
};

void print_move_json(const client::VdiEntry& vdi, const json& pinned_to) {
  const json owner = vdi.owner_address.empty() ? json() : json(vdi.owner_address);
  fmt::print("{}\n", json({{"name", vdi.name}, {"owner", owner}, {"pinned_to", pinned_to}}).dump(2));
}

void unpin_vdi(const Options& options, Client& client, const std::string& name) {
  client.call(client::VdiPin{name, 0});
  if (options.json)
    print_move_json(find_changed(client, name, "the VDI was unpinned"), json());
  else
    fmt::print("VDI '{}' is not pinned; it follows its client.\n", client::printable(name));
}

void move_vdi(const Options& options, Client& client, const MoveArguments& arguments) {
  if (arguments.automatic) return unpin_vdi(options, client, arguments.name);
  if (arguments.node.empty()) throw CommandError(exit_code::usage, "specify the node to move the VDI to, or --auto");
  const client::ClusterReport cluster = cluster_report(client);
  const client::NodeEntry& node = find_node(options, cluster, arguments.node);
  const std::string name = client::printable(arguments.name);
  client.call(client::VdiPin{arguments.name, node.id});
  const auto look = [&] { return find_changed(client, arguments.name, "the VDI was pinned"); };
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(options.timeout_s);
  client::VdiEntry vdi = look();
  for (; vdi.owner != node.id && !arguments.no_wait; vdi = look()) {
    if (std::chrono::steady_clock::now() >= deadline)
      throw CommandError(exit_code::failed,
                         fmt::format("VDI '{0}' is pinned to {1} but has not moved yet; its owner keeps trying. See "
                                     "`dog cluster check`, or cancel with `dog vdi move {0} --auto`",
                                     name, node.address));
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  if (options.json) return print_move_json(vdi, node.address);
  fmt::print("VDI '{0}' {1} {2}, and stays there until you run `dog vdi move {0} --auto`.\n", name,
             vdi.owner == node.id ? "is served by" : "will move to", node.address);
  for (const auto& user : users_of_disks(options, client, arguments.name).users)
    if (user.node != node.address)
      fmt::print("Requests of this client are forwarded: {}\n", client::printable(user_text(user)));
}

}  // namespace

std::map<std::string, std::string> pinned_vdis(Client& client) {
  std::map<std::string, std::string> pins;
  try {
    for (const auto& page : client.pages_until_done<client::PinPage>(client::VdiPins{}))
      for (const auto& pin : page.pins) pins.emplace(pin.vdi, pin.node);
  } catch (const NotSupported&) {
    return {};
  }
  return pins;
}

void add_move_command(CLI::App& vdi, const Options& options, Client& client) {
  auto arguments = std::make_shared<MoveArguments>();
  auto* command = add_vdi_command(vdi, "move", "Choose the node that serves a VDI; no data is copied", arguments->name);
  command->footer(examples({{"dog vdi move vm1 10.0.0.2:7000", "pin it to that node, wherever its client is attached"},
                            {"dog vdi move vm1 --auto", "remove the pin: the VDI follows its client again"}}));
  auto* node = command->add_option("node", arguments->node, "Address or id of the node")->type_name("NODE");
  command->add_flag("--auto", arguments->automatic, "Remove the pin")->excludes(node);
  command->add_flag("--no-wait", arguments->no_wait, "Return once the VDI is pinned");
  command->callback([&options, &client, arguments] { move_vdi(options, client, *arguments); });
}

}  // namespace sd::dog
