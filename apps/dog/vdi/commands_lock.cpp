// dog vdi lock: who has attached a disk exclusively, taking it, and taking it away. And who uses disks at all.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>

#include "apps/dog/commands.hpp"
#include "apps/dog/output/table.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/shell_command.hpp"
#include "core/cluster/holders.hpp"

namespace sd::dog {

namespace {

// A VDI's lock, and what the cluster knows of its holders.
struct Lock {
  client::VdiEntry vdi;
  client::HolderEntry holders;
};

// Of the named VDI, or of all that are locked; by the VDI's name. A node of an older release knows of none.
std::map<std::string, client::HolderEntry> holders_of(Client& client, const std::string& name) try {
  std::map<std::string, client::HolderEntry> all;
  for (const auto& page : client.pages<client::HolderPage>(client::VdiHolders{0, name}))
    for (const auto& entry : page.entries) all[entry.vdi] = entry;
  return all;
} catch (const NotSupported&) {
  return {};
}

Lock lock_of(Client& client, const std::string& name) {
  return {find_vdi(client, name), holders_of(client, name)[name]};
}

std::string holder_text(Client& client, const Lock& lock) {
  if (lock.vdi.lock == 0) return "nobody";
  if (!lock.holders.holder.empty()) return fmt::format("holder '{}'", lock.holders.holder);
  if (lock.vdi.lock_client == 0) return "an operator";
  if (lock.holders.reserved)
    return fmt::format("a client of {}, until it reconnects", client.names().text(lock.vdi.lock_address));
  return fmt::format("client {} of {}", lock.vdi.lock_client, client.names().text(lock.vdi.lock_address));
}

json lock_json(const Lock& lock) {
  const auto& [vdi, holders] = lock;
  const bool named = !holders.holder.empty();
  json out = {{"name", vdi.name}, {"locked", vdi.lock != 0}};
  out["by"] = vdi.lock == 0 ? json() : json(named ? "holder" : vdi.lock_client == 0 ? "operator" : "client");
  out["node"] = vdi.lock_address.empty() ? json() : json(vdi.lock_address);
  out["client"] = vdi.lock_client == 0 ? json() : json(vdi.lock_client);
  out["since_index"] = vdi.lock == 0 ? json() : json(vdi.lock);
  out["holder"] = named ? json(holders.holder) : json();
  out["connections"] = json::array();
  for (const auto& each : holders.connections) out["connections"].push_back({{"node", each.node}, {"client", each.id}});
  out["reserved"] = holders.reserved;
  out["fenced"] = holders.fenced;
  out["registered"] = json::array();
  for (const auto& each : holders.registered) out["registered"].push_back(each.holder);
  return out;
}

// The lock as it is now in JSON, or else the text.
void print_lock(const Options& options, Client& client, const std::string& name, const std::string& text) {
  fmt::print("{}\n", options.json ? lock_json(lock_of(client, name)).dump(2) : client::printable(text));
}

void list_locks(const Options& options, Client& client) {
  std::vector<Lock> locks;
  auto holders = holders_of(client, {});
  for (const auto& vdi : all_vdis(client))
    if (vdi.lock != 0 && !vdi.deleting) locks.push_back({vdi, holders[vdi.name]});
  if (options.json) {
    json out = json::array();
    for (const Lock& lock : locks) out.push_back(lock_json(lock));
    fmt::print("{}\n", out.dump(2));
    return;
  }
  if (locks.empty() && options.output != "plain") {
    fmt::print("No VDI is attached exclusively.\n");
    return;
  }
  Table table({{"NAME"}, {"HELD BY"}});
  for (const Lock& lock : locks) table.add({{lock.vdi.name}, {holder_text(client, lock)}});
  print(options, table);
}

void show_lock(const Options& options, Client& client, const std::string& name) {
  const Lock lock = lock_of(client, name);
  if (options.json) return fmt::print("{}\n", lock_json(lock).dump(2));
  fmt::print("Held by:    {}\n", client::printable(holder_text(client, lock)));
  for (const auto& each : lock.holders.registered) fmt::print("Registered: {}\n", client::printable(each.holder));
  if (!lock.holders.holder.empty() && lock.holders.connections.empty()) fmt::print("Connection: none\n");
  for (const auto& each : lock.holders.connections)
    fmt::print("Connection: client {} of {}\n", each.id, client.names().text(each.node));
  for (const std::string& holder : lock.holders.fenced) fmt::print("Fenced:     {}\n", client::printable(holder));
}

void expect_holder(const std::string& holder) {
  if (!cluster::valid_holder_name(holder)) throw CommandError(exit_code::usage, std::string(cluster::holder_name_rule));
}

void transfer_lock(const Options& options, Client& client, const std::string& name, const std::string& to,
                   const std::string& from) {
  expect_holder(to);
  if (!from.empty()) expect_holder(from);
  client.call(client::VdiTransferLock{name, to, from});
  print_lock(options, client, name,
             fmt::format("VDI '{}' is held by '{}'. The previous holder, if there was one, is fenced.", name, to));
}

void readmit_holder(const Options& options, Client& client, const std::string& name, const std::string& holder) {
  expect_holder(holder);
  client.call(client::VdiReadmitHolder{name, holder});
  print_lock(options, client, name, fmt::format("Holder '{}' may attach VDI '{}' again.", holder, name));
}

// A misspelled name must not look like a fenced holder.
void unregister_holder(const Options& options, Client& client, const std::string& name, const std::string& holder) {
  const Lock before = lock_of(client, name);
  client.call_until_done(client::VdiUnregisterHolder{name, holder});  // its registration may be in flight
  if (std::ranges::count(before.holders.registered, holder, &client::RegistrationEntry::holder) == 0)
    throw CommandError(exit_code::missing,
                       fmt::format("VDI '{}' has no registered holder '{}'; see `dog vdi lock show`", name, holder));
  print_lock(options, client, name, fmt::format("Holder '{}' is fenced from VDI '{}'.", holder, name));
}

void take(const Options& options, Client& client, const std::string& name) {
  if (find_vdi(client, name).snapshot)
    throw CommandError(exit_code::failed, fmt::format("'{}' is a snapshot and is read-only; it needs no lock", name));
  client.call(client::VdiLock{name});
  print_lock(options, client, name,
             fmt::format("VDI '{}' is locked against changes and new clients. To release it: {}", name,
                         shell_command("dog vdi lock unlock", {name})));
}

void unlock(const Options& options, Client& client, const std::string& name) {
  const Lock before = lock_of(client, name);
  client.call(client::VdiUnlock{name});
  print_lock(options, client, name,
             fmt::format("VDI '{}' is unlocked. It was held by {}, which can no longer write to it.", name,
                         holder_text(client, before)));
}

}  // namespace

DiskUsers users_of_disks(const Options& options, Client& client, const std::string& disk) {
  DiskUsers found;
  for (auto& answer : ask_all_nodes<client::DiskUserList>(options, cluster_report(client), client::DiskUsers{})) {
    if (!answer.report) {
      found.silent.push_back(client.names().text(answer.node));
      continue;
    }
    for (auto& user : answer.report->users)
      if (disk.empty() || user.disk == disk)
        found.users.push_back({answer.node.address, std::move(user), client.names().text(answer.node)});
  }
  return found;
}

std::string lock_text(Client& client, const client::VdiEntry& vdi) {
  return holder_text(client, {vdi, holders_of(client, vdi.name)[vdi.name]});
}

void call_destructive(Client& client, const client::SdRequest& plain, bool force, const client::SdRequest& forced) {
  try {
    client.call(force ? forced : plain);
  } catch (const NotSupported&) {
    if (!force) throw;
    client.call(plain);  // an older node does not look at the lock
  }
}

std::string user_text(const DiskUsers::User& user) {
  return fmt::format("{} at {}{}", user.user.address.empty() ? "a local client" : user.user.address, user.node_text,
                     user.user.exclusive ? ", exclusively" : "");
}

void add_lock_commands(CLI::App& app, const Options& options, Client& client) {
  auto* lock = app.get_subcommand("vdi")->add_subcommand("lock", "Manage exclusive locks on VDIs");
  lock->require_subcommand(1);
  auto name = std::make_shared<std::string>();
  const auto named = [&](const char* command, const char* what) {
    return add_vdi_command(*lock, command, what, *name);
  };
  auto* sub = lock->add_subcommand("list", "List locked VDIs");
  sub->footer(examples({{"dog vdi lock list", "locks of NBD clients (nbd://HOST/NAME?exclusive) and of operators"}}));
  sub->callback([&] { list_locks(options, client); });
  sub = named("take", "Lock a VDI against changes and new clients");
  sub->footer(examples({{"dog vdi lock take vm1", "refused if it is already locked; reads continue"}}));
  sub->callback([&options, &client, name] { take(options, client, *name); });
  sub = named("unlock", "Break the lock of a VDI; a named holder stays fenced");
  sub->footer(examples({{"dog vdi lock unlock vm1", "the holder's writes in flight are rejected"}}));
  sub->callback([&options, &client, name] { unlock(options, client, *name); });
  sub = named("show", "Show the lock holder of a VDI, its connections, and fenced holders");
  sub->footer(examples({{"dog vdi lock show vm1", "also works on an unlocked VDI"}}));
  sub->callback([&options, &client, name] { show_lock(options, client, *name); });
  auto holder = std::make_shared<std::string>();
  auto from = std::make_shared<std::string>();
  sub = named("transfer", "Give the lock to a new holder and fence the previous one, in one step");
  sub->add_option("holder", *holder, "The new holder, which then attaches NAME?exclusive=HOLDER")->required();
  sub->add_option("--from", *from,
                  "Holder to replace; exit code 9 if another holder has the lock or has already replaced it");
  sub->footer(examples({{"dog vdi lock transfer vm1 vm7-b --from vm7-a", "before a VM is restarted on another host"}}));
  sub->callback([&options, &client, name, holder, from] { transfer_lock(options, client, *name, *holder, *from); });
  sub = named("readmit", "Let a fenced holder attach again");
  sub->add_option("holder", *holder, "The fenced holder")->required();
  sub->footer(examples({{"dog vdi lock readmit vm1 vm7-a", "only after the process that used this name has ended"}}));
  sub->callback([&options, &client, name, holder] { readmit_holder(options, client, *name, *holder); });
  auto group = std::make_shared<std::string>();
  sub = named("register", "Reserve a VDI for a holder, which can attach only while it is registered");
  sub->add_option("holder", *holder, "The holder, as MANAGER~HOST")->required();
  sub->add_option("--group", *group, "Share the lock with the other holders of this group");
  sub->footer(examples({{"dog vdi lock register vm1 ha~host1", "exit code 9 if somebody else has the lock"}}));
  sub->callback([&options, &client, name, holder, group] {
    client.call_until_done(client::VdiRegisterHolder{*name, *holder, *group});
    print_lock(options, client, *name, fmt::format("Holder '{}' may attach VDI '{}'.", *holder, *name));
  });
  sub = named("unregister", "Fence one registered holder");
  sub->add_option("holder", *holder, "The registered holder")->required();
  sub->footer(examples({{"dog vdi lock unregister vm1 ha~host1", "the other holders of its group continue"}}));
  sub->callback([&options, &client, name, holder] { unregister_holder(options, client, *name, *holder); });
}

}  // namespace sd::dog
