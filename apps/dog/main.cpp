// dog: the cluster's command line. Parses arguments; the commands are in commands_*.cpp.
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <nlohmann/json.hpp>
#include <set>
#include <span>

#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/complete.hpp"
#include "apps/dog/guests/commands_attach.hpp"
#include "apps/dog/guests/commands_map.hpp"
#include "apps/dog/node/absent.hpp"
#include "apps/dog/node/commands_sideline.hpp"
#include "apps/dog/output/terminal.hpp"
#include "apps/dog/protection/commands_mirror.hpp"
#include "apps/dog/protection/protection.hpp"
#include "apps/dog/services/commands_catalog.hpp"
#include "apps/node_client/local_node.hpp"
#include "apps/options/settings.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "core/base/program_version.hpp"
#include "core/compat/frames.hpp"

namespace sd::dog {

std::string counted(std::uint64_t n, const std::string& one, const std::string& many) {
  return fmt::format("{} {}", n, n == 1 ? one : many);
}

void print(const Options& options, const Table& table) {
  const std::size_t columns = options.output == "wide" ? SIZE_MAX : columns_of(STDOUT_FILENO, SIZE_MAX);
  fmt::print("{}", options.output == "plain" ? table.plain() : table.text(columns));
}

Table::Cell size_cell(std::uint64_t bytes) { return {client::format_size(bytes), Tone::plain, std::to_string(bytes)}; }

void confirm_action(const char* effect, const std::string& warning, bool yes) {
  if (yes) return;
  if (isatty(STDIN_FILENO) != 1)
    throw CommandError(exit_code::usage, fmt::format("this {}; confirm it with --yes:\n{}", effect, warning));
  fmt::print(stderr, "{}\nType \"yes\" to continue: ", warning);
  std::string answer;
  std::getline(std::cin, answer);
  if (answer != "yes") throw CommandError(exit_code::failed, "not confirmed; nothing was changed");
}

std::string examples(std::initializer_list<Example> list) {
  std::size_t width = 0;
  for (const Example& example : list) width = std::max(width, example.command.size());
  std::string text = list.size() == 1 ? "\nExample:\n" : "\nExamples:\n";
  const std::size_t columns = columns_of(STDOUT_FILENO, 120);
  const bool beside =
      std::ranges::all_of(list, [&](const Example& one) { return width + one.effect.size() + 4 <= columns; });
  for (const Example& example : list)
    text += beside ? fmt::format("  {:<{}}  {}\n", example.command, width, example.effect)
                   : fmt::format("  {}\n      {}\n", example.command, example.effect);
  return text + "\nOptions for every command (-a, -p, -t, -o, --json, -v), environment and exit codes: dog --help\n";
}

namespace {

constexpr const char* footer = R"text(
Getting started:
  dog cluster init --drive DEVICE          on the first machine; then `dog cluster token`
  dog cluster join TOKEN --drive DEVICE    on each further machine
  dog vdi create vm1 20G                   a virtual disk for QEMU
  dog status                               whether guests are served, and what to do next
Each command has its own examples: dog vdi read --help, or dog help vdi read

Options may come before or after the command. With --json, the result is JSON on standard output, and an error is one
line of JSON on standard error: {"error": "MESSAGE", "exit": CODE}. Commands such as `vdi read` still write raw data.
-o plain is for scripts: no headings, tabs between columns, exact numbers.

Settings come from the command line, then the environment, then a file: the one given with --config, or else
~/.config/sheepdog/dog.conf, or else /etc/sheepdog/dog.conf (for example: address = "10.0.0.1,10.0.0.2").
Environment: SHEEPDOG_DOG_ADDR (-a), SHEEPDOG_DOG_PORT (-p), SHEEPDOG_CLUSTER_KEY, SHEEPDOG_TLS_CERTIFICATES.
If none of them gives an address, dog uses bind-addr and port from /etc/sheepdog/sheep.conf, or else 127.0.0.1:7000.
-p alone selects the sheep@ instance with that port. A dog in PREFIX/bin looks in PREFIX/etc/sheepdog first.

Exit codes: 0 success; 1 failure; 2 node unreachable or incompatible, or local error; 3 already exists; 4 full;
5 not found; 6 unhealthy (cluster check, vdi check, cluster wait); 7 cluster not formatted;
8 no majority or too busy, nothing was changed; 9 VDI in use; 64 usage error.

Shell completion: eval "$(dog completion bash)", or zsh. Manual page: dog manual | man -l -
)text";

// Our own line breaks stay; what a command was called with, or a system said, may hold anything.
std::string printable_lines(std::string_view text) {
  std::string out;
  while (true) {
    const std::size_t end = text.find('\n');
    out += client::printable(text.substr(0, end));
    if (end == std::string_view::npos) return out;
    out += '\n';
    text.remove_prefix(end + 1);
  }
}

int report(bool as_json, int code, std::string_view message) {
  using nlohmann::json;
  std::fflush(stdout);
  if (message.empty()) return code;
  if (as_json)
    fmt::print(stderr, "{}\n",
               json({{"error", message}, {"exit", code}}).dump(-1, ' ', false, json::error_handler_t::replace));
  else
    fmt::print(stderr, "dog: {}\n", printable_lines(message));
  return code;
}

// What is wrong with the command line, and whose --help says more: that of the innermost command that was recognised.
std::string usage_problem(const CLI::App& app, const sd::options::Settings& settings, const CLI::ParseError& error) {
  if (dynamic_cast<const CLI::ConfigError*>(&error)) return error.what();
  const CLI::App* innermost = &app;
  std::string command = app.get_name();
  while (!innermost->get_subcommands().empty()) {
    innermost = innermost->get_subcommands().front();
    command += " " + innermost->get_name();
  }
  const auto unknown = app.remaining(true);
  if (const auto why = why_absent(command, unknown); !why.empty())
    return fmt::format("'{}' does not support '{}': {}", command, unknown.front(), why);
  std::string problem = error.what();
  const bool wants_command = innermost->get_require_subcommand_min() > 0;
  if (wants_command && !unknown.empty()) {
    problem = fmt::format("'{}' has no command '{}'", command, unknown.front());
    if (const std::string meant = similar_command(*innermost, unknown.front()); !meant.empty())
      problem += fmt::format("; did you mean '{} {}'?", command, meant);
  }
  if (!wants_command && dynamic_cast<const CLI::ExtrasError*>(&error)) {  // the parser names them backwards
    problem = "unexpected arguments:";
    for (const std::string& word : unknown) problem += " " + word;
  }
  // The parser's words for a value that its variable cannot hold.
  constexpr std::string_view no_number = "Could not convert: ";
  if (const std::size_t equals = problem.find(" = "); problem.starts_with(no_number) && equals != problem.npos)
    problem = fmt::format("{}: '{}' is out of range", problem.substr(no_number.size(), equals - no_number.size()),
                          problem.substr(equals + 3));
  constexpr std::string_view before_value = ": Value ", before_range = " not in range ";
  if (const std::size_t at = problem.find(before_value), end = problem.rfind(before_range);
      at < end && end != problem.npos) {
    problem.replace(end, before_range.size(), "' is not a number from ");
    problem.replace(at, before_value.size(), ": '");
  }
  // An option of all commands is not in the help of one. It may come from the environment.
  const std::string option = problem.substr(0, problem.find(':'));
  if (const CLI::Option* common = app.get_option_no_throw(option); common && !innermost->get_option_no_throw(option)) {
    command = app.get_name();
    if (const auto variable = settings.variable_that_set(common); !variable.empty())
      problem += " (from " + variable + ")";
  }
  return fmt::format("{}; see {} --help", problem, command);
}

// The first that there is; or none.
std::string configuration_file() {
  std::vector<std::filesystem::path> places;
  const auto variable = [](const char* name) {
    const char* value = std::getenv(name);
    return std::string(value ? value : "");
  };
  if (const auto config = variable("XDG_CONFIG_HOME"); !config.empty())
    places.push_back(std::filesystem::path(config) / "sheepdog");
  if (const auto home = variable("HOME"); !home.empty())
    places.push_back(std::filesystem::path(home) / ".config/sheepdog");
  for (const auto& directory : node_client::system_config_directories()) places.push_back(directory);
  for (const auto& place : places) {
    std::error_code error;
    if (std::filesystem::is_regular_file(place / "dog.conf", error)) return place / "dog.conf";
  }
  return "";
}

// The file to read if --config names none.
std::string default_file(const CLI::App& app) {
  for (const char* command : {"help", "version", "manual", "completion"})
    if (app.got_subcommand(command)) return "";
  const std::string path = configuration_file();
  // A file that only root may read must not lock out a user who names the cluster in another way.
  return ::access(path.c_str(), R_OK) != 0 && app.count("--address") > 0 ? "" : path;
}

// The type name in the help marks an option as a number. CLI11 alone would read 030 as 24, and -1 as 2^64 - 1.
// Most empty arguments are refused, so that `vdi write NAME "$UNSET"` does not overwrite offset 0.
void set_value_rules(CLI::App& command, sd::options::Settings& settings) {
  for (const char* name : {"value", "words", "--prefix", "--name", "--email", "--since"})
    if (const CLI::Option* option = command.get_option_no_throw(name))
      settings.rule(option).empty = sd::options::Empty::anywhere;
  using sd::options::Unit;
  static const std::map<std::string, Unit> units{{"INT", {}},         {"UINT", {}},   {"N", {}},
                                                 {"COUNT", {}},       {"OBJECT", {}}, {"SECONDS", Unit::seconds},
                                                 {"DAYS", Unit::days}};
  for (CLI::Option* option : command.get_options()) {
    const std::string type = option->get_type_name();
    if (const auto at = units.find(type.substr(0, type.find(':'))); at != units.end())
      option->transform([unit = at->second](const std::string& text) {
        const auto number = read_number(text, unit);
        if (!number) throw CLI::ValidationError(number.error());
        return std::to_string(*number);
      });
  }
  for (CLI::App* inner : command.get_subcommands({})) set_value_rules(*inner, settings);
}

// Whether the command does the same through every node. Scripts use others to test the local node.
bool suits_any_node(const CLI::App& app) {
  static const std::set<std::string> commands{
      "status",          "events",       "cluster check", "cluster mute", "cluster token", "node maintenance",
      "node ok-to-stop", "node drain",   "drive list",    "vdi list",     "vdi info",      "vdi create",
      "vdi delete",      "vdi snapshot", "vdi clone",     "vdi resize",   "vdi tree"};
  std::string words;
  for (const CLI::App* at = &app; !at->get_subcommands().empty();) {
    at = at->get_subcommands().front();
    words += (words.empty() ? "" : " ") + at->get_name();
  }
  return commands.contains(words);
}

// Without an address from the command line, the environment or dog.conf, takes that of the local node.
void choose_address(const CLI::App& app, const sd::options::Settings& settings, Options& options) {
  const CLI::Option* address = app.get_option("--address");
  if (address->count() > 0) {
    const std::string source = settings.variable_that_set(address) + settings.line_that_set(address);
    options.address_origin = "address from " + (source.empty() ? "-a" : source);
    options.names_several_nodes = options.addresses.contains(',');
    return;
  }
  const auto node = node_client::find_local_node(app.count("--port") > 0 ? std::optional(options.port) : std::nullopt);
  options.addresses = fmt::format("{}", fmt::join(node.hosts, ","));
  if (!node.seeds.empty() && suits_any_node(app)) options.addresses += fmt::format(",{}", fmt::join(node.seeds, ","));
  options.port = node.port;
  options.address_origin = node.origin;
}

void add_options(CLI::App& app, sd::options::Settings& settings, Options& options) {
  using sd::options::Empty, sd::options::Kind, sd::options::Unit;
  const std::vector<std::string> forms{"wide", "plain", "json"};
  settings.add_config_option("Configuration file with defaults for these options",
                             [&app] { return default_file(app); });
  app.add_option("-a,--address", options.addresses,
                 "Nodes to try in order, separated by commas: HOST, HOST:PORT or [IPv6]:PORT; default: the local node")
      ->envname("SHEEPDOG_DOG_ADDR")
      ->type_name("ADDR");
  app.add_option("-p,--port", options.port, "Client port, for addresses without one")
      ->envname("SHEEPDOG_DOG_PORT")
      ->capture_default_str()
      ->type_name("PORT")
      ->check(CLI::Range(1, 65535));
  app.add_option("--cluster-key", options.cluster_key, "Cluster key file, for authentication")
      ->envname("SHEEPDOG_CLUSTER_KEY")
      ->type_name("FILE");
  app.add_option("--tls-certificates", options.certificates, "Directory with a client certificate, for authentication")
      ->envname("SHEEPDOG_TLS_CERTIFICATES")
      ->type_name("DIR");
  app.add_option("-t,--timeout", options.timeout_s, "Timeout for each reply")
      ->capture_default_str()
      ->type_name("SECONDS")
      ->check(CLI::Range(1, 86400));
  app.add_option_function<std::string>(
         "-o,--output",
         [&options](const std::string& form) {
           options.output = form;
           options.json = options.json || form == "json";
         },
         "Output format: wide (more columns), plain (for scripts) or json")
      ->check(CLI::IsMember(forms))
      ->type_name("FORM");
  app.add_flag("--json", options.json, "Print JSON; same as -o json");
  app.add_flag("-v,--verbose", options.verbose, "Log each request and its latency to standard error");
  settings.rule(app.get_option("--address")) = {.kind = Kind::names, .empty = Empty::nowhere};
  settings.rule(app.get_option("--port")) = {.kind = Kind::integer, .leading_zeros = true};
  settings.rule(app.get_option("--timeout")) = {.kind = Kind::integer, .unit = Unit::seconds, .leading_zeros = true};
  settings.rule(app.get_option("--output")) = {.kind = Kind::choice, .words = forms};
}

// CLI11 reads "[a,b]" as a list of two values, but it is a valid name. Such words pass the parser with a suffix that
// UTF-8 cannot contain.
constexpr char literal_mark = '\xff';

std::string without_marks(std::string text) {
  std::erase(text, literal_mark);
  return text;
}

void remove_marks_from_values(CLI::App& command) {
  for (CLI::Option* option : command.get_options()) option->transform(without_marks);
  for (CLI::App* sub : command.get_subcommands({})) remove_marks_from_values(*sub);
}

void keep_brackets_literal(CLI::App& app, std::vector<std::string>& words) {
  const auto looks_like_list = [](const std::string& word) { return word.ends_with(']'); };
  if (std::ranges::none_of(words, looks_like_list)) return;
  for (std::string& word : words)
    if (looks_like_list(word)) word += literal_mark;
  remove_marks_from_values(app);
}

int run(int argc, char** argv) {
  CLI::App app("dog: manages a Sheepdog cluster through one of its nodes", "dog");
  app.formatter(help_formatter());  // commands inherit it
  app.require_subcommand(1);
  app.set_version_flag("-V,--version", version_line("dog"));
  // Options may also stand behind the command.
  app.fallthrough();
  Options options;
  sd::options::Settings settings(app);
  add_options(app, settings, options);
  app.parse_complete_callback([&] { choose_address(app, settings, options); });  // runs before any command

  Client client(options);
  add_cluster_commands(app, options, client);
  add_node_commands(app, options, client);
  add_disk_commands(app, options, client);
  add_membership_commands(app, options, client);
  add_sideline_commands(app, options, client);
  add_upgrade_commands(app, options, client);
  add_migrate_commands(app, options, client);
  add_recovery_commands(app, options, client);
  add_pool_commands(app, options, client);
  add_vdi_commands(app, options, client);
  add_snapshot_commands(app, options, client);
  add_data_commands(app, options, client);
  add_backup_commands(app, options, client);
  add_archive_commands(app, options, client);
  add_group_commands(app, options, client);
  add_schedule_commands(app, options, client);
  add_trash_commands(app, options, client);
  add_mirror_commands(app, options, client);
  add_inside_commands(app, options, client);
  add_attach_commands(*app.get_subcommand("vdi"), options);
  add_lock_commands(app, options, client);
  add_map_commands(app, options, client);
  add_attribute_commands(app, options, client);
  add_tuning_commands(app, options, client);
  add_security_commands(app, options, client);
  add_http_commands(app, options, client);
  add_fs_commands(app, options, client);
  add_catalog_commands(app, options, client);
  add_check_commands(app, options, client);
  add_maintenance_commands(app, options, client);
  add_drive_commands(app, options, client);
  add_status_command(app, options, client);
  add_event_commands(app, options, client);
  add_setup_commands(app, options);
  add_token_command(app, options, client);
  add_documentation_commands(app, options, client);
  set_value_rules(app, settings);
  app.footer(footer);  // last: commands inherit it

  std::vector<std::string> words(argv + 1, argv + argc);
  // Where parsing fails, options are not set yet.
  const bool as_json = std::ranges::find(words, "--json") != words.end();
  try {
    // Texts travel as UTF-8; a sheep refuses others without knowing what they were.
    for (const std::string& word : words)
      if (!client::bincode::valid_utf8(word))
        throw CommandError(exit_code::usage, fmt::format("'{}' is not valid UTF-8", word));
    sd::options::refuse_empty_assignments({argv, argv + argc});
    keep_brackets_literal(app, words);
    std::ranges::reverse(words);  // as the parser wants them
    app.parse(std::move(words));
    if (std::fflush(stdout) != 0) throw CommandError(exit_code::system, "cannot write to standard output");
    options.spare_watch->warn(client);
    return exit_code::ok;
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() == 0) return app.exit(error);  // --help, --version
    return report(as_json, exit_code::usage, without_marks(usage_problem(app, settings, error)));
  } catch (const CommandError& error) {
    return report(as_json || options.json, error.code, error.what());
  } catch (const std::exception& error) {
    return report(as_json || options.json, exit_code::system, error.what());
  }
}

}  // namespace
}  // namespace sd::dog

int main(int argc, char** argv) { return sd::dog::run(argc, argv); }
