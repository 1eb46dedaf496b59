// dog cluster init and dog cluster join.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <fstream>
#include <memory>
#include <thread>

#include "apps/dog/commands.hpp"
#include "apps/dog/setup/setup.hpp"
#include "apps/dog/setup/token.hpp"
#include "core/api/printable_text.hpp"
#include "core/cluster/min_copies.hpp"

namespace sd::dog {

namespace setup_commands {

struct Arguments : SetupArguments {
  std::string token, token_file;
  unsigned copies = 3;
};

// A node whose drive was refused is a member too, and stores nothing.
void expect_drives(const Options& options, Client& node) {
  const auto end = Clock::now() + std::chrono::seconds(options.timeout_s);
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds(100))) {
    const auto list = node.report_until_done<client::NodeDiskList>(client::NodeDisks{});
    const auto unused = std::ranges::find_if(list.disks, [](const client::NodeDisk& drive) {
      return drive.state == client::DiskState::starting || drive.state >= client::DiskState::refused;
    });
    if (unused == list.disks.end()) return;
    if (unused->state != client::DiskState::starting || Clock::now() >= end)
      throw CommandError(exit_code::failed,
                         fmt::format("the node runs without {}: {}. See `dog drive list`, then repeat this command",
                                     unused->path, unused->why.empty() ? "it is still being opened" : unused->why));
  }
}

void init(const Options& options, const Arguments& arguments) {
  constexpr std::uint32_t trash_s = 7 * cluster::day_s;
  Setup setup(options, arguments, {});
  if (arguments.dry_run) return setup.print_plan();
  setup.install("");
  Client& node = setup.client();
  const bool is_formatted = setup.await_member().formatted;
  expect_drives(options, node);
  node.call_until_done(client::ClusterSecure{true});
  if (!is_formatted) node.call(client::MakeFs{1, 0, 0, "plain"});
  node.call_until_done(client::ClusterAlterCopy{static_cast<std::uint8_t>(arguments.copies), 0, true});
  node.call_until_done(client::SetMinCopies{"", cluster::auto_min_copies});
  node.call_until_done(client::TrashRetention{trash_s});
  const auto cluster = setup.await_member();
  setup.finish();
  if (options.json)
    return fmt::print(
        "{}\n", json({{"uuid", id_text(cluster.uuid)}, {"address", node.where()}, {"key", setup.key_path()}}).dump(2));
  fmt::print(
      "Created cluster {} at {}, with a trash for 7 days.\n"
      "Back up its key, {}.\n"
      "VDIs have one copy on each machine, up to {}. To add machines, run: dog cluster token\n",
      id_text(cluster.uuid), node.where(), setup.key_path(), arguments.copies);
}

Token read_token(const Arguments& arguments) {
  if (arguments.token.empty() == arguments.token_file.empty())
    throw CommandError(exit_code::usage, "give either TOKEN or --token-file; `dog cluster token` on a node prints one");
  if (!arguments.token.empty()) return parse_token(arguments.token);
  std::ifstream file(arguments.token_file == "-" ? "/dev/stdin" : arguments.token_file, std::ios::binary);
  if (!file) throw CommandError(exit_code::system, "cannot read the token in " + arguments.token_file);
  std::string text(limits::block_size, '\0');
  text.resize(static_cast<std::size_t>(file.read(text.data(), std::ssize(text)).gcount()));
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff")) std::erase(text.erase(0, 2), '\0');  // UTF-16
  return parse_token(text);
}

std::string client_advice(const Setup& setup, const std::string& name) {
  const std::filesystem::path path = setup.key_path();
  return fmt::format(
      "Let it use a VDI with `dog vdi acl VDI allow {}` on a node. QEMU needs:\n"
      "  -object tls-creds-psk,id=tls0,endpoint=client,dir={},username={}\n",
      name, path.parent_path().string(), access::to_string(must(secure::read_key_file(path)).front().name));
}

void join(const Options& options, const Arguments& arguments) {
  using enum client::JoinRole;
  const Token token = read_token(arguments);
  const client::Admission admission = redeem(options, token, true);
  const client::JoinRole role = admission.invitation.role;
  const bool has_name = role == monitor || role == client;
  if (admission.nodes.empty() || (has_name && !access::valid_name(admission.invitation.name)))
    throw CommandError(exit_code::system, "the cluster's reply to the token is invalid");
  Setup setup(options, arguments, admission, [&](const Endpoint& own) { ask_to_connect(options, token, own); });
  if (arguments.dry_run) return setup.print_plan();
  setup.install(redeem(options, token, false).key_file);
  if (!has_name && setup.await_member().uuid != token.cluster)
    throw CommandError(exit_code::failed, "this machine has joined another cluster than the token's; check its seeds");
  if (role == node) expect_drives(options, setup.client());
  setup.finish();
  if (options.json)
    return fmt::print(
        "{}\n", json({{"uuid", id_text(token.cluster)}, {"role", role_name(role)}, {"key", setup.key_path()}}).dump(2));
  fmt::print("Joined cluster {} as a {}{}.\n", id_text(token.cluster), role_name(role),
             has_name ? "" : " at " + setup.client().where());
  if (role == client) fmt::print("{}", client_advice(setup, admission.invitation.name));
}

}  // namespace setup_commands

void add_setup_commands(CLI::App& app, const Options& options) {
  const auto a = std::make_shared<setup_commands::Arguments>();
  const auto add = [&](const char* name, const char* what) {
    auto* sub = app.get_subcommand("cluster")->add_subcommand(name, what);
    sub->add_option("--drive", a->drives,
                    "Unused block device for the data, or an empty directory on a drive; may be repeated")
        ->allow_extra_args(false)
        ->type_name("DEVICE");
    sub->add_flag("--wipe", a->wipe, "Destroy the contents of devices that hold data");
    sub->add_option("-b,--bind-addr", a->address, "This machine's address on the storage network; default: detected")
        ->type_name("ADDR");
    sub->add_option("--name", a->name, "Name of the node; default: the host name")->type_name("NAME");
    sub->add_flag("--dry-run", a->dry_run, "Check everything and show the steps, but change nothing");
    return sub;
  };
  auto* sub = add("init", "Create a cluster on this machine: key, configuration, drives and service");
  sub->add_option("-c,--copies", a->copies, "Copies that VDIs get once there are as many machines")
      ->check(CLI::Range(1U, static_cast<unsigned>(limits::max_copies)))
      ->capture_default_str()
      ->type_name("N");
  sub->footer(examples({{"dog cluster init --drive /dev/nvme1n1", "as root; repeat it after an interruption"}}));
  sub->callback([&options, a] { setup_commands::init(options, *a); });

  sub = add("join", "Add this machine to a cluster, in the role that the token names");
  sub->add_option("TOKEN", a->token, "From `dog cluster token` on a node");
  sub->add_option("--token-file", a->token_file, "Read the token from this file; -: standard input")->type_name("FILE");
  sub->footer(examples({{"dog cluster join SD1-... --drive /dev/nvme1n1", "as root; repeat it after an interruption"},
                        {"dog cluster join --token-file token", "keeps the token out of the process list"}}));
  sub->callback([&options, a] { setup_commands::join(options, *a); });
}

}  // namespace sd::dog
