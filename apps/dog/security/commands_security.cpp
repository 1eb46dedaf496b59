// Keys and certificates, which are files on this machine, and who may use what, which the cluster keeps.
#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <memory>
#include <nlohmann/json.hpp>

#include "apps/dog/commands.hpp"
#include "apps/dog/output/table.hpp"
#include "apps/dog/security/client_keys.hpp"
#include "core/access/names.hpp"
#include "core/access/rules.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/shell_command.hpp"
#include "runtime/node/data_directory.hpp"
#include "runtime/node/extent_device.hpp"
#include "runtime/secure/authority.hpp"
#include "runtime/secure/certificate.hpp"
#include "runtime/secure/disk_key.hpp"
#include "runtime/secure/expiry.hpp"
#include "runtime/secure/key_file.hpp"

namespace sd::dog {

namespace {

void say(const Options& options, const json& for_programs, const std::string& for_people) {
  fmt::print("{}\n", options.json ? for_programs.dump(2) : for_people);
}

struct SecurityArguments {
  std::string path, role, name, id, output, old_key, new_key;
  std::vector<std::string> addresses;
  int days = -1;
  bool finish = false, new_id = false;
  std::string disk, action, client;
  bool read_only = false, off = false, force = false;
};

std::string mirror_key_advice(const std::string& directory) {
  return fmt::format(
      "Copy {}/* to /etc/sheepdog/remote/REMOTE/ on every node of the other cluster,\n"
      "readable only by the user of sheep. Its mirrors select the key with --remote REMOTE.",
      directory);
}

// --- Shared keys

void make_key(const Options& options, const std::string& path) {
  const secure::SharedKey key = must(secure::make_cluster_key(1));
  must(secure::write_key_file(path, std::span(&key, 1), false));
  say(options, {{"file", path}, {"key", access::to_string(key.name)}},
      fmt::format("Created the cluster key {0}. Copy it to every node (mode 600) and start each with\n"
                  "  sheep --cluster-key {0} ...\n"
                  "For dog, pass --cluster-key {0} or set SHEEPDOG_CLUSTER_KEY={0}\n"
                  "The key grants full access. `dog security issue` derives restricted keys from it.",
                  path));
}

// --- Keys of data directories

void make_disk_key(const Options& options, const std::string& path) {
  must(secure::make_disk_key(path));
  say(options, {{"file", path}},
      fmt::format("Created the drive key {0}. Start a new node with\n"
                  "  sheep --disk-key {0} ...\n"
                  "The node needs it at every start. Keep a backup, but not on the drive that it protects.",
                  path));
}

void change_disk_key(const Options& options, const SecurityArguments& a) {
  if (runtime::is_block_device(a.path)) {
    must(runtime::change_device_key(a.path, a.old_key, a.new_key));
  } else {
    if (!secure::has_data_key(a.path))
      throw CommandError(exit_code::missing,
                         a.path + " is not an encrypted data directory: it has no file named `key`");
    const auto directory = must(runtime::DataDirectory::open(a.path, ""));
    must(secure::change_disk_key(directory.path(), a.old_key, a.new_key));
  }
  say(options, {{"directory", a.path}, {"file", a.new_key}},
      fmt::format("The drive key of {} is now {} instead of {}. Start its node with --disk-key {}.", a.path, a.new_key,
                  a.old_key, shell_word(a.new_key)));
}

void issue_from_key(const Options& options, const SecurityArguments& a, access::Role role) {
  if (role == access::Role::node)
    throw CommandError(exit_code::usage,
                       "nodes use the cluster key itself; for a node certificate, pass --ca (see `dog security init`)");
  const auto keys = must(secure::read_key_file(options.cluster_key));
  const auto cluster =
      std::ranges::find_if(keys, [](const secure::SharedKey& key) { return key.name.role == access::Role::cluster; });
  if (cluster == keys.end())
    throw CommandError(exit_code::failed,
                       options.cluster_key + " is not a cluster key; keys can only be derived from the cluster key");
  const secure::SharedKey key = secure::derived_key(*cluster, role, a.name);
  const std::string directory = a.output.empty() ? a.name : a.output;
  if (::mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST)
    throw CommandError(exit_code::system, fmt::format("cannot create {}: {}", directory, std::strerror(errno)));
  const std::string path = directory + "/keys.psk";
  must(secure::write_key_file(path, std::span(&key, 1), true));
  const std::string name = access::to_string(key.name);
  say(options, {{"file", path}, {"key", name}},
      role == access::Role::client
          ? fmt::format("Created {0}/keys.psk for client {1}. Grant it access with: dog vdi acl VDI allow {1}\n"
                        "QEMU:  -object tls-creds-psk,id=tls0,endpoint=client,dir={3},username={2}\n"
                        "       -blockdev driver=nbd,tls-creds=tls0,...\n"
                        "libnbd: nbds://{2}@HOST/VDI?tls-psk-file={0}/keys.psk",
                        directory, a.name, name, shell_word(directory))
      : role == access::Role::mirror
          ? fmt::format("Created {} for mirror {}.\n{}", path, a.name, mirror_key_advice(directory))
          : fmt::format("Created {0} for {1}. Use it with: dog --cluster-key {2} cluster check", path,
                        access::to_string(access::Principal{role, a.name, 0, {}, {}}), shell_word(path)));
}

// --- Certificates

// "--ca" or the directory that was made last by `init`, as far as this machine knows: there is none to guess.
const std::string& authority_path(const SecurityArguments& a) {
  if (a.path.empty())
    throw CommandError(exit_code::usage, "pass --ca DIR to issue a certificate, or --cluster-key FILE to derive a key");
  return a.path;
}

void init(const Options& options, const SecurityArguments& a) {
  const auto authority = must(secure::Authority::create(a.path, a.days));
  say(options, {{"directory", a.path}},
      fmt::format("Created a certificate authority in {0}. Keep it private and back it up; nodes do not need it.\n"
                  "Next, for each node:  dog security issue node NAME --ca {1} --address ADDRESS",
                  a.path, shell_word(a.path)));
}

std::string certificate_advice(const secure::Issued& one, const std::string& directory, bool renewed) {
  if (one.role == access::Role::mirror) return mirror_key_advice(directory);
  const std::string copy = fmt::format("Copy {}/* to its host, ", directory);
  if (renewed) return copy + "over the old files. Nodes and monitors reload them; restart or migrate guests.";
  const std::string then = copy + "readable only by the user that needs them. Then:\n";
  if (one.role == access::Role::node) return then + fmt::format("  sheep --tls-certificates {} ...", one.name);
  if (one.role != access::Role::client) return then + fmt::format("  dog --tls-certificates {} cluster info", one.name);
  return then + fmt::format(
                    "  dog vdi acl VDI allow {0}\n"
                    "  qemu ... -object tls-creds-x509,id=tls0,endpoint=client,dir={0}",
                    one.name);
}

void issue(const Options& options, const SecurityArguments& a) {
  const auto role = access::parse_role(a.role);
  if (!role)
    throw CommandError(exit_code::usage, a.role + " is not a role; use client, monitor, mirror, admin or node");
  if (!access::valid_name(a.name)) throw CommandError(exit_code::usage, std::string(access::name_rule));
  if (a.path.empty() && !options.cluster_key.empty()) return issue_from_key(options, a, *role);
  secure::Request request;
  request.role = *role;
  request.name = a.name;
  request.addresses = a.addresses;
  if (a.days >= 0) request.days = a.days;
  request.new_id = a.new_id;
  request.copy_to = a.output;
  if (!a.id.empty()) {
    const auto parsed = std::from_chars(a.id.data(), a.id.data() + a.id.size(), request.node, 16);
    if (parsed.ec != std::errc() || parsed.ptr != a.id.data() + a.id.size() || *role != access::Role::node ||
        request.node == 0)
      throw CommandError(exit_code::usage,
                         "--id applies only to the role node, and takes an id as shown by `dog node list`");
  }
  auto authority = must(secure::Authority::open(authority_path(a)));
  const secure::Issued* previous = authority.latest(*role, a.name);
  const bool existed = previous != nullptr;
  const NodeId previous_id = existed ? previous->node : 0;
  const std::string directory = must(authority.issue(request));
  const secure::Issued& one = authority.issued().back();
  const bool renewed = existed && previous_id == one.node;
  say(options,
      {{"directory", directory},
       {"name", one.name},
       {"role", a.role},
       {"id", id_text(one.node)},
       {"expires", secure::date_text(one.expires)},
       {"renewed", renewed}},
      fmt::format("{} the certificate of {} {}{}, valid until {}.\n{}", renewed ? "Renewed" : "Issued", a.role,
                  one.name, one.node != 0 ? " (id " + id_text(one.node) + ")" : "", secure::date_text(one.expires),
                  certificate_advice(one, directory, renewed)));
}

void revoke(const Options& options, const SecurityArguments& a) {
  auto authority = must(secure::Authority::open(authority_path(a)));
  const std::size_t count = must(authority.revoke(a.name));
  if (count == 0) throw CommandError(exit_code::missing, "no unrevoked certificate has the name " + a.name);
  must(authority.update_holders());
  say(options, {{"name", a.name}, {"revoked", count}},
      fmt::format("Revoked {} of {}. Copy {} into the certificate directory of every node.\n"
                  "Nodes reload it within a second and close the affected connections.",
                  counted(count, "certificate", "certificates"), a.name, authority.path("ca-crl.pem")));
}

void finish_rotation(const Options& options, const SecurityArguments& a, secure::Authority& authority) {
  std::string commands;
  for (const secure::Issued& one : authority.not_renewed())
    commands +=
        fmt::format("\n  dog security issue {} {} --ca {}", access::to_string(one.role), one.name, shell_word(a.path));
  if (!commands.empty() && !a.force)
    throw CommandError(exit_code::in_use,
                       "certificates of the old root would stop working. Renew and install them first:" + commands +
                           "\nRevoke those that are no longer used, or pass --force");
  must(authority.end_rotation());
  must(authority.update_holders());
  say(options, {{"roots", authority.roots()}},
      fmt::format("Removed the old root. Copy {}/NAME/* to every certificate holder.\n"
                  "Nodes then reject certificates of the old root.",
                  a.path));
}

void rotate(const Options& options, const SecurityArguments& a) {
  struct stat about{};
  if (::stat(a.path.c_str(), &about) == 0 && S_ISREG(about.st_mode)) {
    std::string told;
    const auto keys = must(secure::rotated(must(secure::read_key_file(a.path)), told));
    must(secure::write_key_file(a.path, keys, true));
    return say(options, {{"file", a.path}, {"speaks_with", access::to_string(keys[0].name)}, {"believes", keys.size()}},
               told);
  }
  auto authority = must(secure::Authority::open(a.path));
  if (a.finish) return finish_rotation(options, a, authority);
  must(authority.begin_rotation(a.days));
  must(authority.update_holders());
  say(options, {{"roots", authority.roots()}},
      fmt::format(
          "Added a new root, which signs all certificates from now on. Continue in this order:\n"
          "  1. Copy {0}/NAME/* to every node, administrator, monitor and client, so that they trust both roots.\n"
          "  2. Renew every certificate except those of nodes (`dog security issue ROLE NAME --ca {1}`) and copy\n"
          "     the files. Restart or migrate every guest: QEMU reads its certificates only at startup.\n"
          "  3. Renew the certificates of the nodes and copy the files.\n"
          "  4. Run `{2}` and copy all files again.\n"
          "Nodes and monitors reload their files without a restart.",
          a.path, shell_word(a.path), shell_command("dog security rotate", {a.path}, {"--finish"})));
}

void list(const Options& options, const SecurityArguments& a) {
  const auto authority = must(secure::Authority::open(authority_path(a)));
  const std::time_t now = std::time(nullptr);
  const auto state = [&](const secure::Issued& one) {
    return one.revoked != 0 ? "revoked" : one.expires < now ? "expired" : "good";
  };
  if (options.json) {
    json out = json::array();
    for (const auto& one : authority.issued())
      out.push_back({{"role", access::to_string(one.role)},
                     {"name", one.name},
                     {"id", id_text(one.node)},
                     {"expires", secure::date_text(one.expires)},
                     {"state", state(one)},
                     {"root", one.root}});
    fmt::print("{}\n", out.dump(2));
    return;
  }
  Table table({{"ROLE"}, {"NAME"}, {"NODE"}, {"EXPIRES"}, {"STATE"}});
  std::map<std::pair<access::Role, std::string>, const secure::Issued*> newest;
  for (const auto& one : authority.issued()) newest[{one.role, one.name}] = &one;
  constexpr std::time_t soon = std::time_t{secure::expiry_warning_days} * 24 * 3600;
  for (const auto& one : authority.issued()) {
    const bool good = one.revoked == 0 && one.expires >= now;
    const bool renewed = newest.at({one.role, one.name}) != &one,
               expiring = good && !renewed && one.expires < now + soon;
    const char* shown = expiring ? "expiring" : good && renewed ? "superseded" : state(one);
    table.add({{std::string(access::to_string(one.role))},
               {one.name},
               {id_text(one.node)},
               {secure::date_text(one.expires), expiring ? Tone::warning : Tone::plain},
               {unless_plain(options, shown, state(one)), expiring ? Tone::warning
                                                          : good   ? Tone::good
                                                                   : Tone::bad}});
  }
  print(options, table);
}

// --- What the cluster keeps

void acl(const Options& options, Client& client, const SecurityArguments& a) {
  if (a.action == "list") {
    const auto report = client.report<client::GrantsReport>(client::VdiGrants{a.disk});
    if (options.json) {
      json clients = json::array();
      for (const auto& grant : report.grants)
        clients.push_back({{"client", grant.client}, {"read_only", grant.read_only}});
      fmt::print("{}\n", json({{"name", a.disk}, {"listed", report.listed}, {"clients", clients}}).dump(2));
    } else if (report.grants.empty()) {
      fmt::print(options.output == "plain" ? stderr : stdout, "{}\n",
                 report.listed ? "The access list is empty: only administrators may use this VDI."
                               : "This VDI has no access list. Client keys are refused, unless the node "
                                 "accepts connections without a key; then any client may use it.");
    } else {
      Table table({{"CLIENT"}, {"ACCESS"}});
      for (const auto& grant : report.grants)
        table.add({{grant.client}, {grant.read_only ? "read" : "read and write"}});
      print(options, table);
    }
    return;
  }
  const bool open = a.action == "open", deny = a.action == "deny";
  if (open != a.client.empty())
    throw CommandError(exit_code::usage, open ? "`open` removes the whole access list and takes no client name"
                                              : "the client name is missing; use the name that its key was issued to");
  const access::Use use = open || deny ? access::Use::none : a.read_only ? access::Use::read : access::Use::write;
  client.call(client::VdiGrant{a.disk, a.client, static_cast<std::uint8_t>(use)});
  say(options, {{"name", a.disk}, {"client", a.client}, {"action", a.action}, {"read_only", a.read_only}},
      open   ? fmt::format("Removed the access list of VDI '{}'.", client::printable(a.disk))
      : deny ? fmt::format("Client {} may not use VDI '{}'.", a.client, client::printable(a.disk))
             : fmt::format("Client {} may {} VDI '{}'.", a.client, a.read_only ? "read" : "use",
                           client::printable(a.disk)));
}

void show_security(const Options& options, Client& client) {
  const auto report = client.report<client::SecurityReport>(client::SecurityStatus{});
  if (options.json) {
    fmt::print("{}\n", json({{"secure", report.secure},
                             {"takes_plain", report.takes_plain},
                             {"you", report.asker},
                             {"without_keys", report.without_keys}})
                           .dump(2));
    return;
  }
  fmt::print("The cluster {}.\n", report.secure ? "is secure: all nodes require authentication"
                                  : report.takes_plain
                                      ? "is open: this node accepts connections without a key"
                                      : "is not in secure mode, but this node requires authentication");
  fmt::print("You are {}.\n", client::printable(report.asker));
  for (const std::string& address : report.without_keys) fmt::print("{} has no keys.\n", client.names().text(address));
}

// False if the cluster is secure already, or if the node will refuse the switch and say why.
bool would_become_secure(Client& client) {
  const auto report = client.report<client::SecurityReport>(client::SecurityStatus{});
  return !report.secure && report.without_keys.empty() && report.asker != access::to_string(access::Principal{});
}

void set_security(const Options& options, Client& client, bool on, bool force) {
  if (on && !force && would_become_secure(client)) expect_no_keyless_clients(options, client);
  client.call(client::ClusterSecure{on});
  say(options, {{"secure", on}},
      on ? "The cluster is secure: all nodes require authentication from nodes, dog and NBD clients."
         : "Nodes that were started with --allow-plain accept connections without a key again.");
}

}  // namespace

void add_security_commands(CLI::App& app, const Options& options, Client& client) {
  auto* security = app.add_subcommand("security", "Manage keys and certificates (local files)")->require_subcommand(1);
  auto a = std::make_shared<SecurityArguments>();
  const auto days = [&](CLI::App* sub, int usual) {
    sub->add_option_function<int>(
           "--days", [a](const int& n) { a->days = n; }, "Validity in days")
        ->check(CLI::Range(0, 36500))
        ->type_name("DAYS")
        ->default_str(std::to_string(usual));
  };

  auto* sub = security->add_subcommand("key", "Create a cluster key, shared by all nodes and administrators");
  sub->footer(examples({{"dog security key cluster.key", "then: sheep --cluster-key cluster.key ..."}}));
  sub->add_option("FILE", a->path, "File to create; must not exist")->required();
  sub->callback([&options, a] { make_key(options, a->path); });

  sub = security->add_subcommand("disk-key", "Create a drive key, which encrypts a node's data at rest");
  sub->footer(examples({{"dog security disk-key disk.key", "then, for a new node: sheep --disk-key disk.key ..."}}));
  sub->add_option("FILE", a->path, "File to create; must not exist")->required();
  sub->callback([&options, a] { make_disk_key(options, a->path); });

  sub = security->add_subcommand("change-disk-key",
                                 "Change the drive key of a data directory without rewriting its data");
  sub->footer(
      examples({{"dog security change-disk-key /var/lib/sheep disk.key new.key", "while its node is stopped"}}));
  sub->add_option("DIR", a->path, "Data directory, data drive or device; its node must be stopped")->required();
  sub->add_option("OLD", a->old_key, "File with the current drive key")->required();
  sub->add_option("NEW", a->new_key, "File with the new drive key")->required();
  sub->callback([&options, a] { change_disk_key(options, *a); });

  sub = security->add_subcommand("init", "Create a certificate authority (CA) for the cluster");
  sub->footer(examples({{"dog security init ca", "then, for each node: dog security issue node NAME --ca ca"}}));
  sub->add_option("DIR", a->path, "CA directory to create")->required();
  days(sub, 3650);
  sub->callback([&options, a] {
    if (a->days < 0) a->days = 3650;
    init(options, *a);
  });

  sub = security->add_subcommand("issue", "Issue or renew a certificate, or derive a key from the cluster key");
  sub->footer(examples({{"dog security issue node rack1 --ca ca --address 10.0.0.1", "for the node at that address"},
                        {"dog security issue node rack1 --ca ca", "renew it; the id and addresses stay"},
                        {"dog security issue client vm1 --ca ca", "then: dog vdi acl VDI allow vm1"},
                        {"dog --cluster-key cluster.key security issue client vm1", "a derived key, without a CA"}}));
  sub->add_option("ROLE", a->role,
                  "node, admin (full access), monitor (status only), client (VDIs that list it) or mirror (another "
                  "cluster that sends mirrors to this one)")
      ->required()
      ->check(CLI::IsMember({"node", "admin", "monitor", "client", "mirror"}));
  sub->add_option("NAME", a->name, "Name of the holder; an existing name is renewed")->required();
  sub->add_option("--ca", a->path, "CA directory; without it, a key is derived from --cluster-key")->type_name("DIR");
  sub->add_option("--address", a->addresses,
                  "Host name or IP address that clients use for the node; repeatable (default: as before)")
      ->type_name("ADDR")
      ->allow_extra_args(false);
  auto* id =
      sub->add_option("--id", a->id, "Id of an existing node, from `dog node list` (default: as before, or a new id)")
          ->type_name("ID");
  sub->add_flag("--new-id", a->new_id, "Give the node a new id, to rejoin with an empty data directory")->excludes(id);
  sub->add_option("--out", a->output,
                  "Output directory (default: NAME); certificates are also kept in the CA directory")
      ->type_name("DIR");
  days(sub, secure::Request::default_days);
  sub->callback([&options, a] { issue(options, *a); });

  sub = security->add_subcommand("revoke", "Revoke all certificates of a holder");
  sub->footer(examples({{"dog security revoke vm1 --ca ca", "then copy ca/ca-crl.pem to the nodes"}}));
  sub->add_option("NAME", a->name, "Name of the holder")->required();
  sub->add_option("--ca", a->path, "CA directory")->type_name("DIR")->required();
  sub->callback([&options, a] { revoke(options, *a); });

  sub = security->add_subcommand("rotate", "Replace the cluster key or the CA's root certificate without downtime");
  sub->footer(examples({{"dog security rotate cluster.key", "run three times; each run prints what to do next"},
                        {"dog security rotate ca", "add a new root and print the next steps"},
                        {"dog security rotate ca --finish", "remove the old root"}}));
  sub->add_option("PATH", a->path, "Cluster key file or CA directory")->required();
  auto* finish = sub->add_flag("--finish", a->finish, "Remove the CA's old root");
  sub->add_flag("--force", a->force, "Finish even if some certificates were not renewed")->needs(finish);
  days(sub, 3650);
  sub->callback([&options, a] {
    if (a->days < 0) a->days = 3650;
    rotate(options, *a);
  });

  sub = security->add_subcommand("list", "List the certificates of a CA");
  sub->footer(examples({{"dog security list --ca ca", "roles, names and expiry dates"}}));
  sub->add_option("--ca", a->path, "CA directory")->type_name("DIR")->required();
  sub->callback([&options, a] { list(options, *a); });

  sub = app.get_subcommand("vdi")->add_subcommand("acl", "Show or change which clients may use a VDI");
  sub->footer(examples({{"dog vdi acl web1 allow vm1", "client vm1 may attach it"},
                        {"dog vdi acl web1 allow backup --ro", "client backup may read it"},
                        {"dog vdi acl web1 deny vm1", "also closes its connections"},
                        {"dog vdi acl web1 list", "show the access list"}}));
  sub->add_option("name", a->disk, "Name of the VDI")->required()->type_name("NAME");
  sub->add_option("action", a->action, "allow, deny, list, or open (remove the access list)")
      ->required()
      ->check(CLI::IsMember({"allow", "deny", "list", "open"}));
  sub->add_option("client", a->client, "Name in the client's key or certificate")->type_name("CLIENT");
  sub->add_flag("--ro", a->read_only, "Allow read-only access");
  sub->callback([&options, &client, a] { acl(options, client, *a); });

  auto* secure = app.get_subcommand("cluster")
                     ->add_subcommand("secure", "Show or set whether the cluster requires authentication")
                     ->require_subcommand(0, 1);
  secure->footer(examples({{"dog cluster secure", "show the mode and your identity"},
                           {"dog --cluster-key cluster.key cluster secure on", "require authentication"}}));
  secure->callback([&options, &client, secure] {
    if (secure->get_subcommands().empty()) show_security(options, client);
  });
  auto* on = secure->add_subcommand("on", "Require authentication from nodes, dog and NBD clients");
  on->footer(examples(
      {{"dog --cluster-key cluster.key cluster secure on", "refused while a node or an attached client has no key"}}));
  on->add_flag("--force", a->force, "Disconnect attached clients that have no key");
  on->callback([&options, &client, a] { set_security(options, client, true, a->force); });
  auto* off = secure->add_subcommand("off", "Let nodes started with --allow-plain accept connections without a key");
  off->footer(examples(
      {{"dog --cluster-key cluster.key cluster secure off", "nodes without --allow-plain still require a key"}}));
  off->callback([&options, &client] { set_security(options, client, false, false); });
}

}  // namespace sd::dog
