// The commands of `dog`. Each adds its subcommands, whose callbacks do the work and throw CommandError if they cannot.
#pragma once
#include <CLI/CLI.hpp>
#include <expected>
#include <initializer_list>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "apps/dog/arguments/quantities.hpp"
#include "apps/dog/client.hpp"
#include "apps/dog/node/node_names.hpp"
#include "apps/dog/output/table.hpp"
#include "core/base/redundancy.hpp"
#include "runtime/backup/context.hpp"

namespace sd::dog {

using json = nlohmann::ordered_json;  // keys stay in the order in which they are written

// In this order. `options` and `client` must outlive `app`.
void add_cluster_commands(CLI::App& app, const Options& options, Client& client);
void add_node_commands(CLI::App& app, const Options& options, Client& client);
void add_disk_commands(CLI::App& app, const Options& options, Client& client);
void add_membership_commands(CLI::App& app, const Options& options, Client& client);
void add_upgrade_commands(CLI::App& app, const Options& options, Client& client);
void add_migrate_commands(CLI::App& app, const Options& options, Client& client);
void add_recovery_commands(CLI::App& app, const Options& options, Client& client);
void add_vdi_commands(CLI::App& app, const Options& options, Client& client);
void add_snapshot_commands(CLI::App& app, const Options& options, Client& client);
void add_flatten_command(CLI::App& vdi, const Options& options, Client& client);
void add_loss_command(CLI::App& vdi, const Options& options, Client& client);
void add_data_commands(CLI::App& app, const Options& options, Client& client);
void add_backup_commands(CLI::App& app, const Options& options, Client& client);
void add_archive_commands(CLI::App& app, const Options& options, Client& client);
void add_inside_commands(CLI::App& app, const Options& options, Client& client);
void add_lock_commands(CLI::App& app, const Options& options, Client& client);
void add_attribute_commands(CLI::App& app, const Options& options, Client& client);
void add_tuning_commands(CLI::App& app, const Options& options, Client& client);
// Keys, certificates, and who may use what.
void add_security_commands(CLI::App& app, const Options& options, Client& client);
void add_http_commands(CLI::App& app, const Options& options, Client& client);
void add_fs_commands(CLI::App& app, const Options& options, Client& client);
void add_check_commands(CLI::App& app, const Options& options, Client& client);
void add_maintenance_commands(CLI::App& app, const Options& options, Client& client);
void add_drive_commands(CLI::App& app, const Options& options, Client& client);
void add_status_command(CLI::App& app, const Options& options, Client& client);
void add_event_commands(CLI::App& app, const Options& options, Client& client);
void add_setup_commands(CLI::App& app, const Options& options);
void add_token_command(CLI::App& app, const Options& options, Client& client);

// A command for one VDI, which the command line names first; or for all, if that is not `required`.
CLI::App* add_vdi_command(CLI::App& group, const char* command, const char* what, std::string& vdi,
                          bool required = true);

// The cluster and the terminal, for runtime/backup. `options` must outlive the result.
Context context_of(const Options& options);

// Of the entry `vid`, its parent first.
std::vector<client::VdiTreeNode> ancestors_of(const std::vector<client::VdiTreeNode>& tree, std::uint32_t vid);
std::string entry_name(const client::VdiTreeNode& node);  // its name, or "(deleted 00ab12)"

std::string state_text(const client::NodeEntry& node);  // "up", "down (grace)"
std::string zone_text(const client::NodeEntry& node);

// Throw, as usage, if no VDI can have that size or name.
void expect_disk_size(std::uint64_t size);
void expect_name(const std::string& name);
std::string grace_text(std::uint32_t milliseconds);  // "10 minutes"
std::string duration_text(std::uint64_t seconds);    // "17 min"

// For what only a VDI's owner knows, in commands that have to answer also while the VDI is not served.
Options impatient(Options options);
// The entry that has the data of each object, or 0.
std::vector<Vid> sources_of(Client& client, const std::string& name, std::uint64_t first, std::uint32_t count);

// As `-o` says.
void print(const Options& options, const Table& table);
// Scripts read `-o plain`, so its words never change.
inline const char* unless_plain(const Options& options, const char* text, const char* plain) {
  return options.output == "plain" ? plain : text;
}
inline Table::Cell text_cell(const std::string& text) { return {text.empty() ? "-" : text}; }
inline json text_or_null(const std::string& text) { return text.empty() ? json() : json(text); }
json loss_json(const client::LossSummary& loss);  // null: none; a count is null until it is known
Table::Cell size_cell(std::uint64_t bytes);
inline Table::Cell quota_cell(std::uint64_t bytes) { return bytes == 0 ? Table::Cell{"-"} : size_cell(bytes); }
inline Table::Cell known_size_cell(std::optional<std::uint64_t> bytes) {
  return bytes ? size_cell(*bytes) : Table::Cell{"-"};
}

// Who has attached disks by NBD, at any node; or one disk, if it is named.
struct DiskUsers {
  struct User {
    std::string node;  // its address
    client::DiskUser user;
    std::string node_text = {};  // with its name
  };
  std::vector<User> users;
  std::vector<std::string> silent;  // nodes that are up and do not reply, for messages
};
DiskUsers users_of_disks(const Options& options, Client& client, const std::string& disk = {});
std::string user_text(const DiskUsers::User& user);
// Who holds a locked VDI, in words.
std::string lock_text(Client& client, const client::VdiEntry& vdi);
// Sends a request that nodes refuse on a locked VDI, or with `force` the form of it that they do not refuse.
void call_destructive(Client& client, const client::SdRequest& plain, bool force, const client::SdRequest& forced);
// Throws if it is locked, or if somebody has it attached, or might: whoever does gets errors when it is deleted or
// changed as a whole.
void expect_unused(const Options& options, Client& client, const std::string& vdi);

// The end of a command's --help: command lines as one would type them, each with what it does. For CLI::App::footer.
struct Example {
  std::string_view command, effect;
};
std::string examples(std::initializer_list<Example> list);

// Asks, on the terminal, whether what `warning` says may be done, unless `yes`; throws if it may not, or nobody can be
// asked.
void confirm_action(const char* effect, const std::string& warning, bool yes);
inline void confirm_loss(const std::string& warning, bool yes) { confirm_action("destroys data", warning, yes); }

// What --copies and --copy-policy ask for, as requests carry it; 0 and 0: neither was given. Throws if they make no
// sense.
RedundancyWish redundancy_wish(unsigned copies, const std::string& policy);
// The two options. `what` the first one says beyond "Copies of every object".
void add_redundancy_options(CLI::App* command, unsigned& copies, std::string& policy, const std::string& what = {});

// The value, or its error as a CommandError.
template <typename T>
T must(std::expected<T, std::string> result) {
  if (!result) throw CommandError(exit_code::failed, result.error());
  if constexpr (!std::is_void_v<T>) return std::move(*result);
}

// "1 copy", "3 copies".
std::string counted(std::uint64_t n, const std::string& one, const std::string& many);

// As in "4:2"; null for copies.
inline json policy_json(std::uint8_t policy) {
  return policy == 0 ? json() : json(to_string(Redundancy::of_policy(policy)));
}

}  // namespace sd::dog
