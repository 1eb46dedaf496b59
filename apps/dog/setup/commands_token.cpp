// dog cluster token: creates, lists and revokes the tokens of `dog cluster join`.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <random>

#include "apps/dog/commands.hpp"
#include "apps/dog/setup/token.hpp"
#include "core/cluster/time_text.hpp"

namespace sd::dog {

namespace token_command {

using client::JoinRole;

struct Arguments {
  std::string role = "node", name, span = "1h", revoke;
  bool list = false;
};

secure::SharedKey own_cluster_key(const Options& options) {
  const auto keys =
      options.cluster_key.empty() ? std::vector<secure::SharedKey>() : must(secure::read_key_file(options.cluster_key));
  if (keys.empty() || keys.front().name.role != access::Role::cluster)
    throw CommandError(exit_code::usage,
                       "a token is made from the cluster key: run this as root on a node, or pass --cluster-key");
  return keys.front();
}

client::InvitationEntry invitation_for(const Arguments& arguments) {
  std::random_device random;
  client::InvitationEntry wanted{std::uniform_int_distribution<std::uint64_t>(1)(random), JoinRole::node,
                                 arguments.name, duration_argument(arguments.span)};
  for (const JoinRole role : {JoinRole::witness, JoinRole::monitor, JoinRole::client})
    if (role_name(role) == arguments.role) wanted.role = role;
  if (wanted.role == JoinRole::monitor && wanted.name.empty()) wanted.name = "monitor";
  const bool has_name = wanted.role == JoinRole::monitor || wanted.role == JoinRole::client;
  if (has_name ? !access::valid_name(wanted.name) : !wanted.name.empty())
    throw CommandError(exit_code::usage,
                       fmt::format("--name is for a monitor, and required for a client; {}", access::name_rule));
  if (wanted.span_s == 0) throw CommandError(exit_code::usage, "--for must be longer than 0");
  return wanted;
}

void create(const Options& options, Client& client, const Arguments& arguments) {
  constexpr std::size_t most_seeds = 3;
  const client::InvitationEntry invitation = invitation_for(arguments);
  Token token{0, secure::derived_key(own_cluster_key(options), access::Role::token, id_text(invitation.id)), {}};
  client.call(client::CreateInvitation{invitation});
  const auto cluster = cluster_report(client);
  token.cluster = cluster.uuid;
  for (const client::NodeEntry& node : cluster.nodes)
    if (node.up && !node.witness && token.seeds.size() < most_seeds) token.seeds.push_back(node.address);
  const std::string text = token_text(token);
  if (options.json)
    return fmt::print(
        "{}\n",
        json({{"token", text}, {"id", id_text(invitation.id)}, {"role", arguments.role}, {"left_s", invitation.span_s}})
            .dump(2));
  fmt::print(stderr, "Keep this token secret. For {}, it lets any {} join with: dog cluster join TOKEN{}\n",
             cluster::duration_text(invitation.span_s), arguments.role,
             invitation.role == JoinRole::node ? " --drive DEVICE" : "");
  fmt::print("{}\n", text);
}

void list(const Options& options, Client& client) {
  const auto report = client.report<client::InvitationReport>(client::InvitationList{});
  Table table({{"ID"}, {"ROLE"}, {"NAME"}, {"ENDS IN"}});
  json out = json::array();
  for (const client::InvitationEntry& each : report.invitations) {
    out.push_back({{"id", id_text(each.id)},
                   {"role", role_name(each.role)},
                   {"name", text_or_null(each.name)},
                   {"left_s", each.span_s}});
    table.add({{id_text(each.id)},
               {std::string(role_name(each.role))},
               text_cell(each.name),
               {cluster::age_text(each.span_s), Tone::plain, std::to_string(each.span_s)}});
  }
  options.json ? fmt::print("{}\n", out.dump(2)) : print(options, table);
}

void revoke(const Options& options, Client& client, const std::string& which) {
  auto found = client.report<client::InvitationReport>(client::InvitationList{}).invitations;
  const std::string id = which.starts_with("SD1-") ? parse_token(which).key.name.name : which;
  std::erase_if(found, [&](const auto& each) { return id != "all" && id_text(each.id) != id; });
  if (found.empty() && id != "all")
    throw CommandError(exit_code::missing, "no valid token has this ID; see `dog cluster token --list`");
  client.call(client::DeleteInvitation{id == "all" ? 0 : found.front().id});
  if (options.json) return fmt::print("{}\n", json({{"revoked", found.size()}}).dump(2));
  fmt::print("Revoked {}. Machines that have joined keep their keys.\n", counted(found.size(), "token", "tokens"));
}

}  // namespace token_command

void add_token_command(CLI::App& app, const Options& options, Client& client) {
  const auto a = std::make_shared<token_command::Arguments>();
  auto* sub = app.get_subcommand("cluster")->add_subcommand("token", "Print a token with which further machines join");
  auto* role = sub->add_option("--as", a->role, "What a machine becomes by joining")
                   ->check(CLI::IsMember({"node", "witness", "monitor", "client"}))
                   ->capture_default_str()
                   ->type_name("ROLE");
  sub->add_option("--name", a->name, "Name in the key of a client or monitor")->type_name("NAME");
  sub->add_option("--for", a->span, "How long it is valid")->capture_default_str()->type_name("TIME");
  auto* list = sub->add_flag("--list", a->list, "List the valid tokens instead")->excludes(role);
  sub->add_option("--revoke", a->revoke, "Revoke a token instead: the token, its ID, or all")
      ->type_name("ID")
      ->excludes(role)
      ->excludes(list);
  sub->footer(examples(
      {{"dog cluster token", "for any number of nodes within an hour"},
       {"dog cluster token --as client --name host1", "for a key that opens only the VDIs granted to host1"}}));
  sub->callback([&options, &client, a] {
    if (a->list) return token_command::list(options, client);
    if (!a->revoke.empty()) return token_command::revoke(options, client, a->revoke);
    token_command::create(options, client, *a);
  });
}

}  // namespace sd::dog
