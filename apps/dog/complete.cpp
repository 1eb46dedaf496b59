#include "apps/dog/complete.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <numeric>
#include <vector>

#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/node/drives.hpp"
#include "apps/dog/protection/protection.hpp"

namespace sd::dog {

namespace {

using Words = std::vector<std::string>;

// Bash cuts words at colons, which addresses have; zsh does not.
constexpr std::string_view bash_script = R"text(# dog completion bash > /usr/share/bash-completion/completions/dog
_dog() {
  local IFS=$'\n' word=$2 line
  COMPREPLY=()
  for line in $(dog complete -- "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null); do
    [[ $line == "$word"* ]] && COMPREPLY+=("$(printf %q "$line")")
  done
}
complete -o default -F _dog dog
)text";
constexpr std::string_view zsh_script = R"text(#compdef dog
# dog completion zsh > /usr/share/zsh/site-functions/_dog
_dog() {
  local -a found
  found=("${(@f)$(dog complete -- "${(@)words[2,CURRENT]}" 2>/dev/null)}")
  [[ -n $found[1] ]] && compadd -a found || _files
}
[[ $funcstack[1] == _dog ]] && _dog "$@" || compdef _dog dog
)text";

bool is_hidden(const CLI::App* command) { return command->get_group().empty(); }

std::vector<const CLI::App*> commands_of(const CLI::App& app) {
  std::vector<const CLI::App*> commands;
  for (const CLI::App* command : app.get_subcommands([](const CLI::App*) { return true; }))
    if (!is_hidden(command)) commands.push_back(command);
  return commands;
}

const CLI::App* find_command(const CLI::App& app, const std::string& word) {
  for (const CLI::App* command : commands_of(app))
    if (command->check_name(word)) return command;
  return nullptr;
}

const CLI::Option* find_option(const CLI::App* command, const std::string& word) {
  for (; command; command = command->get_parent())
    for (const CLI::Option* option : command->get_options())
      if (!option->get_positional() && option->check_name(word)) return option;
  return nullptr;
}

// What has been typed before the word to complete.
struct Typed {
  const CLI::App* command = nullptr;
  Words arguments;

  [[nodiscard]] bool takes_new_drive() const {
    return command->check_name("add") || command->check_name("plug") || command->check_name("salvage");
  }
};

Words names_for(const CLI::Option& argument, const Typed& typed, const Options& options, Client& client) {
  Words names;
  const std::string type = argument.get_type_name(), name = argument.get_name(true);
  if (type.starts_with("NAME"))
    for (const auto& vdi : all_vdis(client, false)) names.push_back(vdi.name);
  else if (type == "POOL")
    for (const auto& pool : pools_of(client)) names.push_back(pool.name);
  else if (name == "NODE" || type == "NODE")
    for (const auto& node : cluster_report(client).nodes)
      names.insert(names.end(), {client.names().of(node.id).name, node.address});
  else if (type.starts_with("SCHEDULE"))
    for (const auto& schedule : all_entries<client::SchedulePage>(client, client::ScheduleList{}))
      names.push_back(schedule.settings.name);
  else if (type.starts_with("TAG") && !typed.arguments.empty())
    for (const auto& vdi : all_vdis(client, false))
      names.push_back(vdi.name.starts_with(typed.arguments[0] + "@") ? vdi.name.substr(vdi.name.find('@') + 1) : "");
  else if ((name == "OLD" && typed.command->check_name("replace")) || (name == "DRIVE" && !typed.takes_new_drive()))
    for (const DrivesOfNode& node : list_drives(options, client, "", true))
      for (const auto& drive : node.drives) names.push_back(drive.path);
  std::erase(names, "");
  return names;
}

// `dog help vdi create` is `dog vdi create --help`.
void help(const CLI::App& app, const Words& words) {
  const CLI::App* command = &app;
  std::string before;
  for (const std::string& word : words) {
    const CLI::App* next = find_command(*command, word);
    before += (before.empty() ? "" : " ") + command->get_name();
    if (!next) throw CommandError(exit_code::usage, fmt::format("'{}' has no command '{}'", before, word));
    command = next;
  }
  fmt::print("{}",
             command->get_formatter()->make_help(command, before + (before.empty() ? "" : " ") + command->get_name(),
                                                 CLI::AppFormatMode::Normal));
}

// What may stand in place of the last word.
Words candidates(const CLI::App& app, const Words& words, const Options& options, Client& client) {
  const CLI::App* command = &app;
  Words arguments;
  for (std::size_t i = 0; i + 1 < words.size(); ++i) {
    const std::string& word = words[i];
    if (word.starts_with('-')) {
      const CLI::Option* option = find_option(command, word);
      if (!option || option->get_items_expected_max() == 0) continue;
      if (++i + 1 == words.size()) return names_for(*option, {command, arguments}, options, client);  // its value
    } else if (const CLI::App* next = find_command(*command, word); next && arguments.empty()) {
      command = next;
    } else {
      arguments.push_back(word);
    }
  }
  Words found;
  if (!words.empty() && words.back().starts_with('-')) {
    for (const CLI::App* level = command; level; level = level->get_parent())
      for (const CLI::Option* option : level->get_options())
        for (const std::string& name : option->get_lnames())
          if (!option->get_group().empty()) found.push_back("--" + name);
    return found;
  }
  for (const CLI::App* next : commands_of(*command)) found.push_back(next->get_name());
  if (!found.empty()) return found;
  std::size_t position = 0;
  for (const CLI::Option* option : command->get_options())
    if (option->get_positional() && position++ == arguments.size())
      return names_for(*option, {command, arguments}, options, client);
  return found;
}

// --- The manual

std::string roff(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if (c == '\\')
      out += "\\e";
    else if (c == '-')
      out += "\\-";
    else if ((c == '.' || c == '\'') && (out.empty() || out.back() == '\n'))
      out += std::string("\\&") + c;
    else
      out += c;
  }
  return out;
}

void add_options(const CLI::App& command, std::string& out) {
  for (const CLI::Option* option : command.get_options()) {
    if (option->get_group().empty() || option->get_name() == "--help") continue;
    const std::string type = option->get_items_expected_max() > 0 && !option->get_positional()
                                 ? " " + option->get_type_name()
                                 : std::string();
    out += fmt::format(".TP\n.B {}{}\n{}\n", roff(option->get_name(option->get_positional(), true)), roff(type),
                       roff(option->get_description()));
  }
}

void add_command(const CLI::App& command, const std::string& path, std::string& out) {
  const std::string name = path + " " + command.get_name();
  const auto inner = commands_of(command);
  if (inner.empty() || command.get_require_subcommand_min() == 0) {
    std::string line = name;
    for (const CLI::Option* option : command.get_options())
      if (option->get_positional())
        line += option->get_required() ? " " + option->get_name(true) : " [" + option->get_name(true) + "]";
    out += fmt::format(".SS {}\n{}.\n", roff(line), roff(command.get_description()));
    add_options(command, out);
    std::string examples = command.get_footer();
    if (const auto end = examples.find("\nOptions for every command"); end != examples.npos) examples.resize(end);
    if (!examples.empty()) out += fmt::format(".PP\n.nf\n{}\n.fi\n", roff(examples));
  }
  for (const CLI::App* next : inner) add_command(*next, name, out);
}

std::string manual(const CLI::App& app) {
  std::string out = ".TH DOG 1 \"\" \"sheepdog\" \"User Commands\"\n.SH NAME\ndog \\- manages a Sheepdog cluster\n";
  out += ".SH SYNOPSIS\n.B dog\n[OPTIONS] COMMAND [ARGUMENTS]\n.SH OPTIONS\n";
  add_options(app, out);
  out += fmt::format(".SH DESCRIPTION\n.nf\n{}\n.fi\n.SH COMMANDS\n", roff(app.get_footer()));
  for (const CLI::App* command : commands_of(app)) add_command(*command, "dog", out);
  return out;
}

std::size_t distance(std::string_view a, std::string_view b) {
  if (a != b && std::ranges::is_permutation(a, b)) return 1;  // swapped letters
  std::vector<std::size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), std::size_t{0});
  for (std::size_t i = 0; i < a.size(); ++i) {
    std::size_t corner = std::exchange(row[0], i + 1);
    for (std::size_t j = 0; j < b.size(); ++j)
      corner = std::exchange(row[j + 1], std::min({row[j] + 1, row[j + 1] + 1, corner + (a[i] != b[j])}));
  }
  return row.back();
}

}  // namespace

std::string similar_command(const CLI::App& app, const std::string& word) {
  std::string best;
  std::size_t least = 2 + word.size() / 4;  // what is further away is another word
  for (const CLI::App* command : commands_of(app)) {
    const std::string& name = command->get_name();
    const std::size_t edits = word.size() >= 2 && name.starts_with(word) ? 0 : distance(word, name);
    if (edits >= least) continue;
    least = edits;
    best = name;
  }
  return best;
}

void add_documentation_commands(CLI::App& app, const Options& options, Client& client) {
  auto words = std::make_shared<Words>();
  auto* sub = app.add_subcommand("complete", "List the completions of the last word")->group("");
  sub->add_option("words", *words);
  sub->callback([&app, &options, &client, words] {
    for (const std::string& candidate : candidates(app, *words, options, client)) fmt::print("{}\n", candidate);
  });
  sub = app.add_subcommand("help", "Show the help of a command")->group("");
  sub->add_option("command", *words);
  sub->callback([&app, words] { help(app, *words); });
  sub = app.add_subcommand("version", "Print the version")->group("");
  sub->callback([&app] { fmt::print("{}\n", app.version()); });
  auto shell = std::make_shared<std::string>();
  sub = app.add_subcommand("completion", "Print the shell completion script")->group("");
  sub->add_option("shell", *shell, "bash or zsh")->required()->check(CLI::IsMember({"bash", "zsh"}));
  sub->callback([shell] { fmt::print("{}", *shell == "bash" ? bash_script : zsh_script); });
  sub = app.add_subcommand("manual", "Print the manual page")->group("");
  sub->callback([&app] { fmt::print("{}", manual(app)); });
}

}  // namespace sd::dog
