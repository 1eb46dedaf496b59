// Keys and certificates, which are files on this machine, and who may use what, which the cluster keeps.
#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <memory>
#include <nlohmann/json.hpp>

#include "apps/dog/client_keys.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/table.hpp"
#include "core/access/names.hpp"
#include "core/access/rules.hpp"
#include "core/client/printable_text.hpp"
#include "runtime/data_directory.hpp"
#include "runtime/secure/authority.hpp"
#include "runtime/secure/disk_key.hpp"
#include "runtime/secure/key_file.hpp"

namespace sd::dog {

namespace {

template <typename T>
T must(std::expected<T, std::string> result) {
  if (!result) throw CommandError(exit_code::failed, result.error());
  if constexpr (!std::is_void_v<T>) return std::move(*result);
}

void say(const Options& options, const json& for_programs, const std::string& for_people) {
  fmt::print("{}\n", options.json ? for_programs.dump(2) : for_people);
}

std::string date(std::time_t time) {
  std::tm when{};
  ::gmtime_r(&time, &when);
  return fmt::format("{:04}-{:02}-{:02}", when.tm_year + 1900, when.tm_mon + 1, when.tm_mday);
}

struct SecurityArguments {
  std::string path, role, name, id, output, old_key, new_key;
  std::vector<std::string> addresses;
  int days = -1;
  bool finish = false;
  std::string disk, action, client;
  bool read_only = false, off = false, force = false;
};

// --- Shared keys

void make_key(const Options& options, const std::string& path) {
  const secure::SharedKey key = must(secure::make_cluster_key(1));
  must(secure::write_key_file(path, std::span(&key, 1), false));
  say(options, {{"file", path}, {"key", access::to_string(key.name)}},
      fmt::format("{0} holds the key of a cluster. Copy it to every node (mode 600) and start each with\n"
                  "  sheep --cluster-key {0} ...\n"
                  "and give it to dog: --cluster-key {0}, or SHEEPDOG_CLUSTER_KEY={0}\n"
                  "Whoever has it may do everything. `dog security issue` makes lesser keys from it.",
                  path));
}

// --- Keys of data directories

void make_disk_key(const Options& options, const std::string& path) {
  must(secure::make_disk_key(path));
  say(options, {{"file", path}},
      fmt::format("{0} holds a key for what nodes store. Start a new node with\n"
                  "  sheep --disk-key {0} ...\n"
                  "It is needed at each start, so keep a copy; not on the disk that it is for.",
                  path));
}

void change_disk_key(const Options& options, const SecurityArguments& a) {
  if (!secure::has_data_key(a.path))
    throw CommandError(exit_code::missing, a.path + " is no encrypted data directory: there is no file `key` in it");
  const auto directory = must(runtime::DataDirectory::open(a.path, ""));
  must(secure::change_disk_key(directory.path(), a.old_key, a.new_key));
  say(options, {{"directory", a.path}, {"file", a.new_key}},
      fmt::format("{} opens with {} now, and no longer with {}. Start its node with --disk-key {}.", a.path, a.new_key,
                  a.old_key, a.new_key));
}

void issue_from_key(const Options& options, const SecurityArguments& a, access::Role role) {
  if (role == access::Role::node)
    throw CommandError(exit_code::usage,
                       "nodes share the cluster key itself; keys of their own need an authority: `dog security init`");
  const auto keys = must(secure::read_key_file(options.cluster_key));
  const auto cluster =
      std::ranges::find_if(keys, [](const secure::SharedKey& key) { return key.name.role == access::Role::cluster; });
  if (cluster == keys.end())
    throw CommandError(exit_code::failed,
                       options.cluster_key + " holds no cluster key, and others are made from it only");
  const secure::SharedKey key = secure::derived_key(*cluster, role, a.name);
  const std::string directory = a.output.empty() ? a.name : a.output;
  if (::mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST)
    throw CommandError(exit_code::system, fmt::format("cannot make {}: {}", directory, std::strerror(errno)));
  const std::string path = directory + "/keys.psk";
  must(secure::write_key_file(path, std::span(&key, 1), true));
  const std::string name = access::to_string(key.name);
  say(options, {{"file", path}, {"key", name}},
      role == access::Role::client
          ? fmt::format(
                "{0}/keys.psk is the key of client {1}. Say which disks it may use: dog vdi acl DISK allow {1}\n"
                "QEMU:  -object tls-creds-psk,id=tls0,endpoint=client,dir={0},username={2}\n"
                "       -blockdev driver=nbd,tls-creds=tls0,...\n"
                "libnbd: nbds://{2}@HOST/DISK?tls-psk-file={0}/keys.psk",
                directory, a.name, name)
          : fmt::format("{0} is the key of {1}: dog --cluster-key {0} cluster check", path,
                        access::to_string(access::Principal{role, a.name, 0, {}, {}})));
}

// --- Certificates

// "--ca" or the directory that was made last by `init`, as far as this machine knows: there is none to guess.
const std::string& authority_path(const SecurityArguments& a) {
  if (a.path.empty()) throw CommandError(exit_code::usage, "which authority? Name its directory with --ca");
  return a.path;
}

void init(const Options& options, const SecurityArguments& a) {
  const auto authority = must(secure::Authority::create(a.path, a.days));
  say(options, {{"directory", a.path}},
      fmt::format("{0} is the authority of a cluster. Keep it where nobody else comes; no node needs it.\n"
                  "Next, for each node:  dog security issue node NAME --ca {0} --address ADDRESS",
                  a.path));
}

void issue(const Options& options, const SecurityArguments& a) {
  const auto role = access::parse_role(a.role);
  if (!role) throw CommandError(exit_code::usage, a.role + " is no role: client, monitor, admin or node");
  if (!access::valid_name(a.name)) throw CommandError(exit_code::usage, std::string(access::name_rule));
  if (a.path.empty() && !options.cluster_key.empty()) return issue_from_key(options, a, *role);
  secure::Request request;
  request.role = *role;
  request.name = a.name;
  request.addresses = a.addresses;
  request.days = a.days;
  if (!a.id.empty()) {
    const auto parsed = std::from_chars(a.id.data(), a.id.data() + a.id.size(), request.node, 16);
    if (parsed.ec != std::errc() || parsed.ptr != a.id.data() + a.id.size() || *role != access::Role::node)
      throw CommandError(exit_code::usage,
                         "--id takes the id of a node, as `dog node list` shows it, and only for nodes");
  }
  auto authority = must(secure::Authority::open(authority_path(a)));
  const std::string directory = must(authority.issue(request));
  const secure::Issued& one = authority.issued().back();
  const std::string next = *role == access::Role::node ? fmt::format("  sheep --tls-certificates {} ...", one.name)
                           : *role == access::Role::client
                               ? fmt::format(
                                     "  dog vdi acl DISK allow {0}\n"
                                     "  qemu ... -object tls-creds-x509,id=tls0,endpoint=client,dir={0}",
                                     one.name)
                               : fmt::format("  dog --tls-certificates {} cluster info", one.name);
  say(options,
      {{"directory", directory},
       {"name", one.name},
       {"role", a.role},
       {"id", id_text(one.node)},
       {"expires", date(one.expires)}},
      fmt::format("{} is for {} {}, until {}. Take it there, readable by its user alone, and then:\n{}", directory,
                  a.role, one.name, date(one.expires), next));
}

void revoke(const Options& options, const SecurityArguments& a) {
  auto authority = must(secure::Authority::open(authority_path(a)));
  const std::size_t count = must(authority.revoke(a.name));
  if (count == 0)
    throw CommandError(exit_code::missing, "nothing was issued to " + a.name + " that is not revoked yet");
  say(options, {{"name", a.name}, {"revoked", count}},
      fmt::format("{} of {} revoked. It is refused by every node that has the new {}: copy it into the directory of\n"
                  "each node's certificate. They notice within a second, and end its connections.",
                  counted(count, "certificate", "certificates"), a.name, authority.path("ca-crl.pem")));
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
  if (a.finish) {
    must(authority.end_rotation());
    return say(options, {{"roots", authority.roots()}},
               fmt::format("The old root is gone, and what it issued counts no more once every node has the new {} and "
                           "ca-crl.pem.",
                           authority.path("ca-cert.pem")));
  }
  must(authority.begin_rotation(a.days));
  say(options, {{"roots", authority.roots()}},
      fmt::format("There is a new root beside the old one.\n"
                  "  1. Copy {} and ca-crl.pem to every node and client: both roots are believed.\n"
                  "  2. Issue new certificates to all (`dog security issue`), and put them in place.\n"
                  "  3. dog security rotate {} --finish, and copy both files again.\n"
                  "Nothing is restarted: nodes notice new files within a second.",
                  authority.path("ca-cert.pem"), a.path));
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
                     {"expires", date(one.expires)},
                     {"state", state(one)},
                     {"root", one.root}});
    fmt::print("{}\n", out.dump(2));
    return;
  }
  Table table({{"ROLE"}, {"NAME"}, {"NODE"}, {"EXPIRES"}, {"STATE"}});
  constexpr std::time_t soon = 30 * 24 * 3600;
  for (const auto& one : authority.issued()) {
    const bool good = one.revoked == 0 && one.expires >= now;
    table.add({{std::string(access::to_string(one.role))},
               {one.name},
               {id_text(one.node)},
               {date(one.expires), good && one.expires < now + soon ? Tone::warning : Tone::plain},
               {state(one), good ? Tone::good : Tone::bad}});
  }
  fmt::print("{}", table.text());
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
      fmt::print("{}\n", report.listed ? "No client may use it; admins may."
                                       : "It has no list: no client may use it, unless the cluster takes connections "
                                         "without a key; then anybody may.");
    } else {
      Table table({{"CLIENT"}, {"MAY"}});
      for (const auto& grant : report.grants)
        table.add({{grant.client}, {grant.read_only ? "read" : "read and write"}});
      fmt::print("{}", table.text());
    }
    return;
  }
  const bool open = a.action == "open", deny = a.action == "deny";
  if (open != a.client.empty())
    throw CommandError(exit_code::usage, open ? "`open` takes the whole list away, and names no client"
                                              : "which client? Give the name that its key was issued to");
  const access::Use use = open || deny ? access::Use::none : a.read_only ? access::Use::read : access::Use::write;
  client.call(client::VdiGrant{a.disk, a.client, static_cast<std::uint8_t>(use)});
  say(options, {{"name", a.disk}, {"client", a.client}, {"action", a.action}, {"read_only", a.read_only}},
      open   ? fmt::format("VDI '{}' has no list any more.", client::printable(a.disk))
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
  fmt::print("The cluster {}.\n", report.secure        ? "is secure: no node takes anything without a key"
                                  : report.takes_plain ? "is open: this node takes connections without a key"
                                                       : "is not switched to secure, and this node takes nothing "
                                                         "without a key all the same");
  fmt::print("You are {}.\n", client::printable(report.asker));
  for (const std::string& address : report.without_keys) fmt::print("{} has no keys.\n", client::printable(address));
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
      on ? "The cluster is secure: no node takes anything without a key, on any port."
         : "Nodes take connections without a key again, if they were started with --allow-plain.");
}

}  // namespace

void add_security_commands(CLI::App& app, const Options& options, Client& client) {
  auto* security =
      app.add_subcommand("security", "Keys and certificates: files on this machine")->require_subcommand(1);
  auto a = std::make_shared<SecurityArguments>();
  const auto days = [&](CLI::App* sub, int usual) {
    sub->add_option_function<int>(
           "--days", [a](const int& n) { a->days = n; }, "How long it is good")
        ->check(CLI::Range(0, 36500))
        ->type_name("N")
        ->default_str(std::to_string(usual));
  };

  auto* sub = security->add_subcommand("key", "Make the key of a cluster, which all nodes and operators share");
  sub->footer(examples({{"dog security key cluster.key", "then: sheep --cluster-key cluster.key ..."}}));
  sub->add_option("FILE", a->path, "Where to write it; there must be nothing yet")->required();
  sub->callback([&options, a] { make_key(options, a->path); });

  sub = security->add_subcommand("disk-key", "Make a key to encrypt what nodes store");
  sub->footer(examples({{"dog security disk-key disk.key", "then, for a new node: sheep --disk-key disk.key ..."}}));
  sub->add_option("FILE", a->path, "Where to write it; there must be nothing yet")->required();
  sub->callback([&options, a] { make_disk_key(options, a->path); });

  sub = security->add_subcommand("change-disk-key", "Change the key of an encrypted data directory; its data stay");
  sub->footer(
      examples({{"dog security change-disk-key /var/lib/sheep disk.key new.key", "while its node is stopped"}}));
  sub->add_option("DIR", a->path, "The data directory; its node must not run")->required();
  sub->add_option("OLD", a->old_key, "The file with the key that it has")->required();
  sub->add_option("NEW", a->new_key, "The file with its next one")->required();
  sub->callback([&options, a] { change_disk_key(options, *a); });

  sub = security->add_subcommand("init", "Make an authority, which gives each node, operator and client a certificate");
  sub->footer(examples({{"dog security init ca", "then, for each node: dog security issue node NAME --ca ca"}}));
  sub->add_option("DIR", a->path, "A new directory for it")->required();
  days(sub, 3650);
  sub->callback([&options, a] {
    if (a->days < 0) a->days = 3650;
    init(options, *a);
  });

  sub = security->add_subcommand("issue", "Give a node, an operator or a client a key or a certificate of its own");
  sub->footer(examples({{"dog security issue node rack1 --ca ca --address 10.0.0.1", "for the node at that address"},
                        {"dog security issue client vm1 --ca ca", "then: dog vdi acl DISK allow vm1"},
                        {"dog --cluster-key cluster.key security issue client vm1", "the same without an authority"}}));
  sub->add_option("ROLE", a->role, "node; admin: may do everything; monitor: only looks; client: uses its disks")
      ->required()
      ->check(CLI::IsMember({"node", "admin", "monitor", "client"}));
  sub->add_option("NAME", a->name, "Whose it is")->required();
  sub->add_option("--ca", a->path, "The authority's directory; without it the key is made from --cluster-key")
      ->type_name("DIR");
  sub->add_option("--address", a->addresses, "Of a node: a name or IP address at which clients reach it; repeat it")
      ->type_name("ADDR")
      ->allow_extra_args(false);
  sub->add_option("--id", a->id, "Of a node that exists: its id (`dog node list`)")->type_name("ID");
  sub->add_option("--out", a->output, "Of a key made from the cluster key: the directory for it (default: NAME)")
      ->type_name("DIR");
  days(sub, 825);
  sub->callback([&options, a] {
    if (a->days < 0) a->days = 825;
    issue(options, *a);
  });

  sub = security->add_subcommand("revoke", "Take back what was issued, such as a stolen certificate");
  sub->footer(examples({{"dog security revoke vm1 --ca ca", "then copy ca/ca-crl.pem to the nodes"}}));
  sub->add_option("NAME", a->name, "Whose certificates")->required();
  sub->add_option("--ca", a->path, "The authority's directory")->type_name("DIR")->required();
  sub->callback([&options, a] { revoke(options, *a); });

  sub = security->add_subcommand("rotate", "Change the cluster key or the root of an authority, while everything runs");
  sub->footer(examples({{"dog security rotate cluster.key", "the next of three steps; it says what to do between them"},
                        {"dog security rotate ca", "a second root, which issues from now on"},
                        {"dog security rotate ca --finish", "the old root goes"}}));
  sub->add_option("PATH", a->path, "A key file, or the directory of an authority")->required();
  sub->add_flag("--finish", a->finish, "Of an authority: the old root goes");
  days(sub, 3650);
  sub->callback([&options, a] {
    if (a->days < 0) a->days = 3650;
    rotate(options, *a);
  });

  sub = security->add_subcommand("list", "List what an authority has issued, and when it expires");
  sub->footer(examples({{"dog security list --ca ca", "roles, names, and how long each is good"}}));
  sub->add_option("--ca", a->path, "The authority's directory")->type_name("DIR")->required();
  sub->callback([&options, a] { list(options, *a); });

  sub = app.get_subcommand("vdi")->add_subcommand("acl", "Say which clients may use a VDI");
  sub->footer(examples({{"dog vdi acl disk allow vm1", "client vm1 may attach it"},
                        {"dog vdi acl disk allow backup --ro", "and client backup may read it"},
                        {"dog vdi acl disk deny vm1", "ends its connections, too"},
                        {"dog vdi acl disk list", "who may"}}));
  sub->add_option("name", a->disk, "Name of the VDI")->required()->type_name("NAME");
  sub->add_option("action", a->action, "allow, deny, list, or open: take the whole list away")
      ->required()
      ->check(CLI::IsMember({"allow", "deny", "list", "open"}));
  sub->add_option("client", a->client, "Whom, by the name of the key")->type_name("CLIENT");
  sub->add_flag("--ro", a->read_only, "It may only read");
  sub->callback([&options, &client, a] { acl(options, client, *a); });

  auto* secure = app.get_subcommand("cluster")
                     ->add_subcommand("secure", "Show or set whether nodes take anything without a key")
                     ->require_subcommand(0, 1);
  secure->footer(examples({{"dog cluster secure", "what holds now, and who you are to the cluster"},
                           {"dog --cluster-key cluster.key cluster secure on", "nobody is let in without a key"}}));
  secure->callback([&options, &client, secure] {
    if (secure->get_subcommands().empty()) show_security(options, client);
  });
  auto* on = secure->add_subcommand("on", "Take nothing without a key, on any port of any node");
  on->footer(examples(
      {{"dog --cluster-key cluster.key cluster secure on", "refused while a node or an attached client has no key"}}));
  on->add_flag("--force", a->force, "Disconnect attached clients that have no key");
  on->callback([&options, &client, a] { set_security(options, client, true, a->force); });
  auto* off = secure->add_subcommand("off", "Let nodes that were started with --allow-plain take plain connections");
  off->footer(
      examples({{"dog --cluster-key cluster.key cluster secure off", "nodes without that option stay as they are"}}));
  off->callback([&options, &client] { set_security(options, client, false, false); });
}

}  // namespace sd::dog
