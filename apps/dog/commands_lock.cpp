// dog vdi lock: who has attached a disk exclusively, taking it, and taking it away. And who uses disks at all.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>

#include "apps/dog/commands.hpp"
#include "apps/dog/table.hpp"
#include "core/client/printable_text.hpp"

namespace sd::dog {

namespace {

std::string holder_text(const client::VdiEntry& vdi) {
  if (vdi.lock_client == 0) return "an operator";
  return fmt::format("client {} of {}", vdi.lock_client, vdi.lock_address);
}

json lock_json(const client::VdiEntry& vdi) {
  json out = {{"name", vdi.name}, {"locked", vdi.lock != 0}};
  out["by"] = vdi.lock == 0 ? json() : json(vdi.lock_client == 0 ? "operator" : "client");
  out["node"] = vdi.lock_address.empty() ? json() : json(vdi.lock_address);
  out["client"] = vdi.lock_client == 0 ? json() : json(vdi.lock_client);
  out["since_index"] = vdi.lock == 0 ? json() : json(vdi.lock);
  return out;
}

void list_locks(const Options& options, Client& client) {
  auto vdis = all_vdis(client);
  std::erase_if(vdis, [](const auto& vdi) { return vdi.lock == 0; });
  if (options.json) {
    json out = json::array();
    for (const auto& vdi : vdis) out.push_back(lock_json(vdi));
    fmt::print("{}\n", out.dump(2));
    return;
  }
  if (vdis.empty()) {
    fmt::print("No VDI is attached exclusively.\n");
    return;
  }
  Table table({{"NAME"}, {"HELD BY"}});
  for (const auto& vdi : vdis) table.add({{vdi.name}, {holder_text(vdi)}});
  fmt::print("{}", table.text());
}

void take(const Options& options, Client& client, const std::string& name) {
  if (find_vdi(client, name).snapshot)
    throw CommandError(exit_code::failed,
                       fmt::format("'{}' is a snapshot, which never changes; it needs no lock", name));
  client.call(client::VdiLock{name});
  if (options.json)
    fmt::print("{}\n", lock_json(find_vdi(client, name)).dump(2));
  else
    fmt::print("Nobody can change or attach VDI '{}' until: dog vdi lock unlock {}\n", client::printable(name),
               client::printable(name));
}

void unlock(const Options& options, Client& client, const std::string& name) {
  const auto before = find_vdi(client, name);
  client.call(client::VdiUnlock{name});
  if (options.json)
    fmt::print("{}\n", lock_json(find_vdi(client, name)).dump(2));
  else
    fmt::print("VDI '{}' was held by {}, who can change nothing of it any more.\n", client::printable(name),
               client::printable(holder_text(before)));
}

}  // namespace

DiskUsers users_of_disks(const Options& options, Client& client, const std::string& disk) {
  DiskUsers found;
  for (auto& answer : ask_all_nodes<client::DiskUserList>(options, cluster_report(client), client::DiskUsers{})) {
    if (!answer.report) {
      found.silent.push_back(answer.node.address);
      continue;
    }
    for (auto& user : answer.report->users)
      if (disk.empty() || user.disk == disk) found.users.push_back({answer.node.address, std::move(user)});
  }
  return found;
}

std::string user_text(const DiskUsers::User& user) {
  return fmt::format("{} at {}{}", user.user.address.empty() ? "a program on the node's machine" : user.user.address,
                     user.node, user.user.exclusive ? ", exclusively" : "");
}

void add_lock_commands(CLI::App& app, const Options& options, Client& client) {
  auto* lock = app.get_subcommand("vdi")->add_subcommand("lock", "Who has attached VDIs exclusively");
  lock->require_subcommand(1);
  auto name = std::make_shared<std::string>();
  const auto named = [&](const char* command, const char* what) {
    return add_vdi_command(*lock, command, what, *name);
  };
  auto* sub = lock->add_subcommand("list", "List the VDIs that somebody holds");
  sub->footer(
      examples({{"dog vdi lock list", "those that a client attached as nbd://HOST/NAME?exclusive, or you took"}}));
  sub->callback([&] { list_locks(options, client); });
  sub = named("take", "Keep everybody from changing and attaching a VDI, until it is unlocked");
  sub->footer(examples({{"dog vdi lock take disk", "refused while somebody holds it; reads go on"}}));
  sub->callback([&options, &client, name] { take(options, client, *name); });
  sub = named("unlock", "Take a VDI from whoever holds it");
  sub->footer(examples({{"dog vdi lock unlock disk", "what the holder has under way can change nothing any more"}}));
  sub->callback([&options, &client, name] { unlock(options, client, *name); });
}

}  // namespace sd::dog
