// Users and buckets of the object store. They are asked of the node that serves it, whose address and secret stand on a
// disk of the cluster.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>

#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/output/table.hpp"
#include "apps/dog/services/commands_catalog.hpp"
#include "apps/dog/services/service_admin.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/services/http/disks.hpp"
#include "core/services/http/text.hpp"
#include "runtime/net/address.hpp"

namespace sd::dog {

namespace {

struct HttpArguments {
  std::string id, name, email, access, secret, owner;
  std::string max_bytes;
  std::uint64_t max_buckets = 0, max_objects = 0;
  unsigned copies = 0;
  std::string policy, pool = "default";
  bool member = false;
};

json ask(const Options& options, Client& client, const json& request) {
  return ask_service(options, client, s3_service, request);
}

std::string bound(const json& value, bool size) {
  const auto number = value.get<std::uint64_t>();
  return number == 0 ? "-" : size ? client::format_size(number) : std::to_string(number);
}

void print_user(const json& user) {
  fmt::print("User {} ({})\n", client::printable(user["id"].get<std::string>()),
             client::printable(user["name"].get<std::string>()));
  for (const json& key : user["keys"])
    fmt::print("  access key  {}\n  secret key  {}\n", key["access"].get<std::string>(),
               key["secret"].get<std::string>());
}

// All buckets of one redundancy share a disk. Returns its name.
std::string make_data_disk(Client& client, unsigned copies, const std::string& policy) {
  const RedundancyWish wish = redundancy_wish(copies, policy);
  std::string name = std::string(http::data_disk) + "." + (wish.copies > 0 ? std::to_string(wish.copies) : policy);
  std::ranges::replace(name, ':', '-');
  try {
    client.call(client::VdiCreate{name, services::data_vdi_size, wish.copies, wish.policy});
  } catch (const CommandError& error) {
    if (error.code != exit_code::exists) throw;
  }
  return name;
}

using Print = std::function<void(const json&)>;
void run(const Options& options, Client& client, const json& request, const Print& print) {
  const json answer = ask(options, client, request);
  if (options.json)
    fmt::print("{}\n", answer.dump(2));
  else
    print(answer);
}

void print_users(const Options& options, const json& users) {
  if (users.empty() && options.output != "plain") {
    fmt::print("There are no users. Add one: dog http user add NAME\n");
    return;
  }
  using Align = Table::Align;
  Table table({{"USER"},
               {"NAME"},
               {"BUCKETS", Align::right},
               {"OBJECTS", Align::right},
               {"BYTES", Align::right},
               {"ACCESS KEYS"}});
  for (const json& user : users) {
    std::string keys;
    for (const json& key : user["keys"]) keys += (keys.empty() ? "" : " ") + key["access"].get<std::string>();
    table.add({{user["id"].get<std::string>()},
               {user["name"].get<std::string>()},
               {std::to_string(user["buckets"].get<std::uint64_t>())},
               {std::to_string(user["objects"].get<std::uint64_t>())},
               size_cell(user["bytes"].get<std::uint64_t>()),
               {keys}});
  }
  print(options, table);
}

void print_buckets(const Options& options, const json& buckets) {
  if (buckets.empty() && options.output != "plain") {
    fmt::print("There are no buckets.\n");
    return;
  }
  using Align = Table::Align;
  const auto pool_of = [](const json& bucket) { return bucket.value("pool", "default"); };
  const bool pools = options.output != "plain" &&
                     std::ranges::any_of(buckets, [&](const json& each) { return pool_of(each) != "default"; });
  std::vector<Table::Column> columns({{"BUCKET"},
                                      {"OWNER"},
                                      {"OBJECTS", Align::right},
                                      {"BYTES", Align::right},
                                      {"MAX OBJECTS", Align::right},
                                      {"MAX BYTES", Align::right},
                                      {"VERSIONS"},
                                      {"VDI"}});
  if (pools) columns.push_back({"POOL"});
  Table table(columns);
  for (const json& bucket : buckets) {
    std::vector<Table::Cell> row({{bucket["name"].get<std::string>()},
                                  {bucket["owner"].get<std::string>()},
                                  {std::to_string(bucket["objects"].get<std::uint64_t>())},
                                  size_cell(bucket["bytes"].get<std::uint64_t>()),
                                  {bound(bucket["max_objects"], false)},
                                  quota_cell(bucket["max_bytes"].get<std::uint64_t>()),
                                  {bucket["versioning"].get<std::string>()},
                                  {bucket["disk"].get<std::string>()}});
    if (pools) row.push_back({pool_of(bucket)});
    table.add(row);
  }
  print(options, table);
}

void add_user_commands(CLI::App& http, const Options& options, Client& client,
                       const std::shared_ptr<HttpArguments>& a) {
  auto* user = http.add_subcommand("user", "Manage S3 and Swift users")->require_subcommand(1);
  auto* sub = user->add_subcommand("add", "Add a user and create an access key");
  sub->add_option("ID", a->id, "User ID; for Swift, ACCOUNT:NAME shares an account with other users")->required();
  sub->add_option("--name", a->name, "Display name");
  sub->add_option("--email", a->email, "Email address, for grants in ACLs");
  sub->add_option("--access-key", a->access, "Access key; default: random");
  sub->add_option("--secret-key", a->secret, "Secret key; default: random");
  sub->add_flag("--member", a->member, "Restrict the user to what the account's container ACLs allow");
  sub->footer(examples({{"dog http user add alice", "prints the keys for aws, s3cmd and other clients"}}));
  sub->callback([&options, &client, a] {
    json request{{"do", "user-add"}, {"id", a->id}, {"email", a->email}, {"member", a->member}};
    if (!a->name.empty()) request["name"] = a->name;
    if (!a->access.empty()) request["access"] = a->access;
    if (!a->secret.empty()) request["secret"] = a->secret;
    run(options, client, request, print_user);
  });
  sub = user->add_subcommand("list", "List users, their usage and their keys");
  sub->footer(examples({{"dog http user list", "bucket and object counts, bytes and access keys"}}));
  sub->callback([&options, &client] {
    run(options, client, {{"do", "user-list"}}, [&](const json& users) { print_users(options, users); });
  });
  sub = user->add_subcommand("remove", "Remove a user who has no buckets");
  sub->add_option("ID", a->id, "User ID")->required();
  sub->footer(examples({{"dog http user remove alice", "the user's keys stop working"}}));
  sub->callback([&options, &client, a] {
    run(options, client, {{"do", "user-remove"}, {"id", a->id}},
        [a](const json&) { fmt::print("Removed user {}.\n", client::printable(a->id)); });
  });
  sub = user->add_subcommand("limit", "Set the quotas of a user; 0 removes a quota");
  sub->add_option("ID", a->id, "User ID")->required();
  auto* buckets = sub->add_option("--buckets", a->max_buckets, "Maximum number of buckets");
  auto* most = sub->add_option("--bytes", a->max_bytes, "Maximum total size of all buckets, such as 2T");
  sub->footer(examples({{"dog http user limit alice --buckets 10", "at most 10 buckets"},
                        {"dog http user limit alice --bytes 2T", "at most 2 TiB"}}));
  sub->callback([&options, &client, a, buckets, most] {
    json request{{"do", "user-limit"}, {"id", a->id}};
    if (buckets->count() > 0) request["max_buckets"] = a->max_buckets;
    if (most->count() > 0) request["max_bytes"] = quota_argument(a->max_bytes);
    run(options, client, request, [a](const json& now) {
      fmt::print("User {}: max buckets {}, max bytes {}\n", client::printable(a->id), bound(now["max_buckets"], false),
                 bound(now["max_bytes"], true));
    });
  });
  auto* key = user->add_subcommand("key", "Manage the access keys of a user")->require_subcommand(1);
  sub = key->add_subcommand("add", "Add an access key to a user");
  sub->add_option("ID", a->id, "User ID")->required();
  sub->footer(examples({{"dog http user key add alice", "to rotate keys, remove the old one afterwards"}}));
  sub->callback([&options, &client, a] {
    run(options, client, {{"do", "key-add"}, {"id", a->id}}, [](const json& made) {
      fmt::print("access key  {}\nsecret key  {}\n", made["access"].get<std::string>(),
                 made["secret"].get<std::string>());
    });
  });
  sub = key->add_subcommand("remove", "Revoke an access key");
  sub->add_option("ACCESS_KEY", a->access, "The access key to revoke")->required();
  sub->footer(examples({{"dog http user key remove AKIAEXAMPLE", "requests signed with it are refused"}}));
  sub->callback([&options, &client, a] {
    run(options, client, {{"do", "key-remove"}, {"access", a->access}},
        [](const json&) { fmt::print("Removed the key.\n"); });
  });
}

}  // namespace

void add_http_commands(CLI::App& app, const Options& options, Client& client) {
  const auto a = std::make_shared<HttpArguments>();
  auto* http = app.add_subcommand("http", "Manage the S3 gateway")->require_subcommand(1);
  add_user_commands(*http, options, client, a);

  auto* bucket = app.add_subcommand("bucket", "Manage S3 buckets")->require_subcommand(1);
  auto* sub = bucket->add_subcommand("list", "List buckets");
  sub->add_option("--owner", a->owner, "Only buckets of this user");
  sub->footer(examples({{"dog bucket list --owner alice", "with their usage"}}));
  sub->callback([&options, &client, a] {
    json all = json::array();
    for (json request{{"do", "bucket-list"}, {"owner", a->owner}};;) {
      const json page = ask(options, client, request);
      all.insert(all.end(), page.begin(), page.end());
      if (page.empty()) break;
      request["after"] = page.back()["name"];
    }
    options.json ? fmt::print("{}\n", all.dump(2)) : print_buckets(options, all);
  });
  const auto print_one = [&options](const json& one) { print_buckets(options, json::array({one})); };
  sub = bucket->add_subcommand("info", "Show a bucket");
  sub->add_option("NAME", a->name, "Bucket name")->required();
  sub->footer(examples({{"dog bucket info photos", "owner, usage and quotas"}}));
  sub->callback([&options, &client, a, print_one] {
    run(options, client, {{"do", "bucket-info"}, {"name", a->name}}, print_one);
  });
  sub = bucket->add_subcommand("create", "Create a bucket for a user");
  sub->add_option("NAME", a->name, "Bucket name")->required();
  sub->add_option("--owner", a->owner, "User who owns the bucket")->required();
  add_redundancy_options(sub, a->copies, a->policy, " (default: the pool's)");
  add_pool_option(sub, a->pool, "Pool for its objects");
  sub->footer(examples({{"dog bucket create photos --owner alice", "same as creating it through S3"},
                        {"dog bucket create archive --owner alice --copy-policy 4:2", "with erasure coding"}}));
  sub->callback([&options, &client, a, print_one] {
    json request{{"do", "bucket-create"}, {"name", a->name}, {"owner", a->owner}};
    if (a->pool != "default") {
      pool_named(client, a->pool);
      const RedundancyWish wish = redundancy_wish(a->copies, a->policy);
      request.update({{"pool", a->pool}, {"copies", wish.copies}, {"policy", wish.policy}});
    } else if (a->copies > 0 || !a->policy.empty()) {
      request["disk"] = make_data_disk(client, a->copies, a->policy);
    }
    run(options, client, request, print_one);
    if (a->pool != "default") note_catalog_domain(client, "s3");
  });
  sub = bucket->add_subcommand("remove", "Remove an empty bucket");
  sub->add_option("NAME", a->name, "Bucket name")->required();
  sub->footer(examples({{"dog bucket remove photos", "refused unless the bucket is empty"}}));
  sub->callback([&options, &client, a] {
    run(options, client, {{"do", "bucket-remove"}, {"name", a->name}},
        [a](const json&) { fmt::print("Removed bucket {}.\n", client::printable(a->name)); });
  });
  sub = bucket->add_subcommand("quota", "Set the quotas of a bucket; 0 removes a quota");
  sub->add_option("NAME", a->name, "Bucket name")->required();
  auto* bytes = sub->add_option("--bytes", a->max_bytes, "Maximum total size, such as 20G");
  auto* objects = sub->add_option("--objects", a->max_objects, "Maximum number of objects");
  sub->footer(examples({{"dog bucket quota photos --bytes 20G", "uploads beyond 20 GiB are refused"}}));
  sub->callback([&options, &client, a, print_one, bytes, objects] {
    json request{{"do", "bucket-limit"}, {"name", a->name}};
    if (bytes->count() > 0) request["max_bytes"] = quota_argument(a->max_bytes);
    if (objects->count() > 0) request["max_objects"] = a->max_objects;
    run(options, client, request, print_one);
  });
}

}  // namespace sd::dog
