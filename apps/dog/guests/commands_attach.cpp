#include "apps/dog/guests/commands_attach.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <thread>

#include "apps/dog/guests/guest_config.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/shell_command.hpp"
#include "core/cluster/attachments.hpp"

namespace sd::dog {

namespace {

using client::AttachmentEntry;

struct AttachArguments {
  client::VdiAttach request;
  std::string format = "qemu", target = "vda", node;
  bool force = false;

  ReconnectOption reconnect() const {
    return format == "qemu10" ? ReconnectOption::milliseconds : ReconnectOption::seconds;
  }
  bool names(const AttachmentEntry& entry) const {
    return request.socket.empty() || request.socket == entry.socket || request.socket == entry.status.path;
  }
};

// A socket is on one machine, so these commands must not fail over to another address.
Options first_node_only(Options options) {
  options.addresses = options.addresses.substr(0, options.addresses.find(','));
  return options;
}

std::vector<AttachmentEntry> list_attachments(Client& client, const std::string& name) {
  return client.report<client::AttachmentList>(client::ListAttachments{name}).entries;
}

json attachment_json(const AttachmentEntry& entry, const AttachArguments& arguments) {
  const auto only_if = [](bool known, json value) { return known ? std::move(value) : json(); };
  return {{"name", entry.vdi},
          {"node", entry.address},
          {"socket", entry.local ? entry.status.path : entry.socket},
          {"holder", only_if(!entry.holder.empty(), entry.holder)},
          {"read_only", entry.holder.empty()},
          {"serial", entry.serial},
          {"queues", only_if(entry.queues != 0, entry.queues)},
          {"connected", only_if(entry.local, entry.status.guest != 0)},
          {"error", only_if(!entry.status.problem.empty(), entry.status.problem)},
          {"qemu_args", only_if(entry.local, qemu_arguments(entry, arguments.reconnect()))},
          {"libvirt_xml", only_if(entry.local, libvirt_disk(entry, arguments.target))}};
}

// False after the timeout.
bool wait_for_node(const Options& options, const std::function<bool()>& done) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(options.timeout_s);
  while (!done()) {
    if (std::chrono::steady_clock::now() >= deadline) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return true;
}

void attach_vdi(const Options& options, const AttachArguments& arguments) {
  Client node(options);
  const client::VdiAttach& request = arguments.request;
  const auto or_default = [](const std::string& text) { return text.empty() ? "default" : text; };
  const auto refusal =
      cluster::check_settings({0, or_default(request.socket), request.holder, or_default(request.serial)});
  if (refusal.status != Status::ok) throw CommandError(exit_code::usage, refusal.why);
  const bool read_only = find_vdi(node, request.name).snapshot || request.read_only;
  node.call(request);
  AttachmentEntry entry;
  const auto listens = [&] {
    const auto all = list_attachments(node, request.name);
    const auto at = std::ranges::find_if(all, [&](const AttachmentEntry& each) {
      return each.local && each.holder.empty() == read_only && arguments.names(each);
    });
    if (at == all.end()) throw CommandError(exit_code::failed, "another command has removed the new attachment");
    entry = *at;
    return entry.status.listening;
  };
  if (!wait_for_node(options, listens))
    throw CommandError(exit_code::not_now, "the VDI is attached, but its socket is not ready: " + entry.status.problem);
  if (options.json) return fmt::print("{}\n", attachment_json(entry, arguments).dump(2));
  const bool libvirt = arguments.format == "libvirt";
  fmt::print(stderr, "Attached at {}, {}. The guest needs shared memory:\n  {}\n",
             node.names().text(entry.node, entry.address), read_only ? "read-only" : "as holder " + entry.holder,
             libvirt ? "<memoryBacking><source type='memfd'/><access mode='shared'/></memoryBacking>"
                     : "-m 2G -object memory-backend-memfd,id=ram,size=2G,share=on -machine memory-backend=ram");
  fmt::print("{}\n", libvirt ? libvirt_disk(entry, arguments.target)
                             : shell_command("", {}, qemu_arguments(entry, arguments.reconnect())).substr(1));
}

bool lock_lists_guest(Client& node, const AttachmentEntry& entry) {
  for (const auto& holder : node.report<client::HolderPage>(client::VdiHolders{0, entry.vdi}).entries)
    for (const auto& connection : holder.connections)
      if (connection.node == entry.address && connection.id == entry.status.guest) return true;
  return false;
}

void detach_vdi(const Options& options, const AttachArguments& arguments) {
  Client node(options);
  const std::string& name = arguments.request.name;
  const NodeId at = arguments.node.empty() ? 0 : find_node(options, node, cluster_report(node), arguments.node).id;
  auto found = list_attachments(node, name);
  std::erase_if(found, [&](const AttachmentEntry& each) {
    return !(at == 0 ? each.local : each.node == at) || !arguments.names(each);
  });
  if (found.empty())
    throw CommandError(exit_code::missing, fmt::format("VDI '{}' is not attached there; see `{}`", name,
                                                       shell_command("dog vdi attachments", {name})));
  if (found.size() > 1)
    throw CommandError(exit_code::usage,
                       fmt::format("VDI '{}' has several sockets there; choose one with --socket", name));
  const AttachmentEntry& entry = found.front();
  node.call(client::VdiDetach{name, entry.id, arguments.force});
  // The lock is released when the node has cut the guest off.
  if (entry.status.guest != 0) wait_for_node(options, [&] { return !lock_lists_guest(node, entry); });
  if (options.json) return fmt::print("{}\n", attachment_json(entry, arguments).dump(2));
  fmt::print("VDI '{}' is detached from {}.\n", client::printable(name), node.names().text(entry.node, entry.address));
}

void show_attachments(const Options& options, const AttachArguments& arguments) {
  Client node(options);
  const auto all = list_attachments(node, arguments.request.name);
  if (options.json) {
    json out = json::array();
    for (const AttachmentEntry& entry : all) out.push_back(attachment_json(entry, arguments));
    return fmt::print("{}\n", out.dump(2));
  }
  Table table({{"NAME"}, {"NODE"}, {"SOCKET"}, {"HOLDER"}, {"GUEST"}, {"LAST ERROR"}});
  for (const AttachmentEntry& entry : all)
    table.add({{entry.vdi},
               {node.names().text(entry.node, entry.address)},
               {entry.local ? entry.status.path : entry.socket},
               {entry.holder.empty() ? "(read-only)" : entry.holder},
               {!entry.local              ? "-"
                : entry.status.guest != 0 ? "connected"
                                          : "none"},
               {entry.status.problem.empty() ? "-" : entry.status.problem}});
  print(options, table);
}

}  // namespace

void add_attach_commands(CLI::App& vdi, const Options& options) {
  auto arguments = std::make_shared<AttachArguments>();
  client::VdiAttach& request = arguments->request;

  auto* sub = add_vdi_command(vdi, "attach", "Serve a VDI to a guest on this node over vhost-user-blk", request.name);
  sub->add_option("--holder", request.holder,
                  "Lock holder; the same on both sides of a live migration (default: a new name)");
  sub->add_flag("--read-only", request.read_only, "Take no lock and refuse writes, as for a snapshot");
  sub->add_option("--socket", request.socket, "File name in the node's --vhost-socket-dir (default: NAME.sock)");
  sub->add_option("--serial", request.serial, "Serial number that the guest sees (default: derived from the name)");
  sub->add_option("--queues", request.queues, "Number of queues (default: one for each virtual CPU)")
      ->check(CLI::Range(std::size_t{1}, cluster::max_attachment_queues));
  sub->add_option("--format", arguments->format,
                  "Print arguments for QEMU up to 9 (default) or from 10 on, or libvirt XML")
      ->check(CLI::IsMember({"qemu", "qemu10", "libvirt"}));
  sub->add_option("--target", arguments->target, "Device name in the libvirt XML (default: vda)");
  sub->footer(examples({{"dog vdi attach vm1", "prints the QEMU arguments"},
                        {"dog vdi attach vm1 --holder vm7-a --format libvirt", "prints a disk element"}}));
  sub->callback([&options, arguments] { attach_vdi(first_node_only(options), *arguments); });

  sub = add_vdi_command(vdi, "detach", "Remove a vhost-user-blk socket and release its lock", request.name);
  sub->add_option("--socket", request.socket, "Socket to remove, if the VDI has several on the node");
  sub->add_option("--node", arguments->node, "Detach from another node, such as one that is down; needs --force")
      ->type_name("NODE");
  sub->add_flag("--force", arguments->force, "Detach even if a guest is connected; its requests fail");
  sub->footer(examples({{"dog vdi detach vm1", "after the guest has stopped or migrated"}}));
  sub->callback([&options, arguments] { detach_vdi(first_node_only(options), *arguments); });

  sub = add_vdi_command(vdi, "attachments", "List the vhost-user-blk sockets of this node or of a VDI", request.name,
                        false);
  sub->footer(examples({{"dog vdi attachments", "all on this node"}, {"dog vdi attachments vm1", "on all nodes"}}));
  sub->callback([&options, arguments] { show_attachments(first_node_only(options), *arguments); });
}

}  // namespace sd::dog
