#include "apps/options/settings.hpp"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>

#include "core/api/printable_text.hpp"

namespace sd::options {

namespace {

constexpr const char* empty_value = "the value is empty; give one, or leave the option out";

bool is_flag(const CLI::Option& option) { return option.get_expected_max() == 0; }
bool is_list(const CLI::Option& option) { return option.get_expected_max() > 1; }

std::string label_of(const CLI::Option& option) {
  return (option.get_lnames().empty() ? "" : "--") + option.get_single_name();
}

const char* environment_value(const CLI::Option& option) {
  return option.get_envname().empty() ? nullptr : std::getenv(option.get_envname().c_str());
}

bool wants_help(const CLI::App& command) {
  const auto chosen = command.get_subcommands();
  return (command.get_help_ptr() && command.get_help_ptr()->count() > 0) ||
         (!chosen.empty() && wants_help(*chosen.front()));
}

// BIND_ADDR and bind-addr are the same name.
std::string folded(std::string_view name) {
  std::string out = lower_case(name);
  std::erase_if(out, [](char c) { return c == '-' || c == '_'; });
  return out;
}

struct Target {
  CLI::App* command = nullptr;
  CLI::Option* option = nullptr;  // null: the name is unknown
};

// The parts before the last dot name a subcommand. The first may name the program instead.
Target find_target(CLI::App& app, std::string_view name) {
  CLI::App* command = &app;
  for (bool first = true; name.contains('.'); first = false) {
    const std::string part = folded(name.substr(0, name.find('.')));
    name.remove_prefix(name.find('.') + 1);
    if (first && (part == "default" || part == app.get_name())) continue;
    const auto found = command->get_subcommands([&](CLI::App* sub) { return folded(sub->get_name()) == part; });
    if (found.empty()) return {};
    command = found.front();
  }
  const std::string exact(name), loose = folded(name);
  for (CLI::Option* option : command->get_options())
    if (option->check_name(exact) || option->check_sname(exact) ||
        std::ranges::any_of(option->get_lnames(), [&](const std::string& one) { return folded(one) == loose; }))
      return {command, option};
  return {};
}

std::string place(const std::string& path, unsigned line) {
  return line == 0 ? path : fmt::format("{}:{}", path, line);
}

[[noreturn]] void refuse_line(const std::string& path, unsigned line, const std::string& message) {
  constexpr std::size_t longest = 500;  // a message may quote a value of any size
  throw CLI::ConfigError(client::printable(place(path, line) + ": " + message.substr(0, longest)));
}

void assign(CLI::Option& option, std::vector<std::string> values) {
  option.clear();
  if (!values.empty()) option.add_result(std::move(values))->run_callback();
}

}  // namespace

void Settings::add_config_option(const std::string& help, std::function<std::string()> default_file) {
  const auto on_parsed = [this, default_file = std::move(default_file)](const CLI::results_t& paths) {
    if (wants_help(app_)) return true;
    const bool named = on_command_line(app_.get_option("--config"));
    if (named && paths.front().empty()) throw CLI::ValidationError("--config", empty_value);
    apply(named ? paths.front() : default_file ? default_file() : "");
    return true;
  };
  app_.add_option("--config", CLI::callback_t(on_parsed), help)
      ->type_name("FILE")
      ->configurable(false)
      ->force_callback();
}

std::string Settings::variable_that_set(const CLI::Option* option) const {
  return variables_.contains(option) ? variables_.at(option) : "";
}

std::string Settings::line_that_set(const CLI::Option* option) const {
  return lines_.contains(option) ? lines_.at(option) : "";
}

void Settings::apply(const std::string& path) {
  apply_command_line(app_);
  apply_environment();
  if (!path.empty()) apply_file(path);
  refuse_empty_variables();
}

bool Settings::on_command_line(const CLI::Option* option) const {
  return std::ranges::count(app_.parse_order(), option) > 0;
}

std::string Settings::normalized(const CLI::Option& option, const std::string& value) {
  const ValueRule& own = rule(&option);
  auto result = normalize(is_flag(option) ? ValueRule{.kind = Kind::flag} : own, value);
  if (!result) throw CLI::ValidationError(label_of(option), result.error());
  if (result->empty() && own.empty > Empty::if_quoted) throw CLI::ValidationError(label_of(option), empty_value);
  return std::move(*result);
}

void Settings::apply_command_line(CLI::App& command) {
  for (CLI::Option* option : command.get_options()) {
    if (!option->get_configurable() || std::ranges::count(command.parse_order(), option) == 0) continue;
    std::vector<std::string> values = option->results();
    if (&command != &app_) {
      // Subcommands read their values themselves. But an empty value must not pass for an option that was left out.
      if (!option->get_required() && rule(option).empty > Empty::if_quoted && std::ranges::count(values, "") > 0)
        throw CLI::ValidationError(label_of(*option), empty_value);
      continue;
    }
    for (std::string& value : values) {
      // The shell has dropped an empty variable that had no quotes.
      if (value.starts_with("--") && app_.get_option_no_throw(value))
        throw CLI::ValidationError(label_of(*option), "the value is missing before " + value);
      value = normalized(*option, value);
    }
    assign(*option, std::move(values));
  }
  for (CLI::App* chosen : command.get_subcommands()) apply_command_line(*chosen);
}

void Settings::apply_environment() {
  for (CLI::Option* option : app_.get_options()) {
    const char* value = environment_value(*option);
    if (!value || !*value || on_command_line(option)) continue;
    variables_[option] = option->get_envname();
    assign(*option, {normalized(*option, value)});
  }
}

void Settings::refuse_empty_variables() {
  for (const CLI::Option* option : app_.get_options()) {
    if (!environment_value(*option) || rule(option).empty != Empty::nowhere) continue;
    if (option->count() > 0 || lines_.contains(option)) continue;
    variables_[option] = option->get_envname();
    throw CLI::ValidationError(label_of(*option), "the environment variable is empty; give it a value, or unset it");
  }
}

void Settings::apply_file(const std::string& path) {
  auto settings = read_config(path);
  if (!settings) refuse_line(path, settings.error().line, settings.error().message);
  std::map<const CLI::Option*, Lines> lines;
  std::vector<Target> targets;
  for (Setting& setting : *settings) {
    const Target target = find_target(app_, setting.name);
    if (!target.option) refuse_line(path, setting.line, fmt::format("unknown setting '{}'", setting.name));
    if (!target.option->get_configurable())
      refuse_line(path, setting.line, fmt::format("'{}' is allowed only on the command line", setting.name));
    Lines& own = lines[target.option];
    if (own.empty()) {
      targets.push_back(target);
    } else if (!is_list(*target.option)) {
      if (setting.form == own.front().form && setting.values == own.front().values) continue;
      refuse_line(path, setting.line,
                  fmt::format("'{}' is already set on line {}; remove one of the two", setting.name, own.front().line));
    }
    own.push_back(std::move(setting));
  }
  for (const auto& [command, option] : targets)
    if (command->parsed() && option->count() == 0) apply_lines(path, *option, lines[option]);
}

void Settings::apply_lines(const std::string& path, CLI::Option& option, const Lines& lines) {
  unsigned line = 0;
  try {
    std::vector<std::string> values;
    for (const Setting& setting : lines) {
      line = setting.line;
      for (const std::string& value : values_of(option, setting)) values.push_back(normalized(option, value));
    }
    line = lines.front().line;
    assign(option, std::move(values));
    lines_[&option] = place(path, line);
  } catch (const CLI::ParseError& error) {
    refuse_line(path, line, error.what());
  }
}

// What the command line would have to say for the same effect.
std::vector<std::string> Settings::values_of(const CLI::Option& option, const Setting& setting) {
  const auto refuse = [&](const std::string& why) { return CLI::ValidationError(label_of(option), why); };
  const ValueRule& own = rule(&option);
  const std::vector<std::string>& values = setting.values;
  if (setting.form == Setting::Form::name_only) {
    if (is_flag(option)) return {"true"};
    throw refuse("the value is missing; write NAME = VALUE");
  }
  if (values.empty()) {
    if (setting.form == Setting::Form::list && is_list(option)) return {};
    if (own.empty == Empty::anywhere) return {""};
    throw refuse(empty_value);
  }
  if (setting.ambiguous_comment && own.kind == Kind::text && !is_flag(option) &&
      values.back().find_first_not_of("0123456789.:") != std::string::npos)
    throw refuse("# or ; may be part of the value; put the value in quotes, and start a comment with ' #'");
  if (is_list(option) || values.size() == 1) return values;
  if (own.kind != Kind::names && own.unit == Unit::none)
    throw refuse("takes one value; a value with spaces or commas must be in quotes");
  return {fmt::format("{}", fmt::join(values, " "))};
}

void refuse_empty_assignments(std::span<char* const> arguments) {
  for (const std::string_view word : arguments) {
    if (word == "--") return;
    if (word.starts_with("--") && word.find('=') == word.size() - 1)
      throw CLI::ValidationError(std::string(word.substr(0, word.size() - 1)), empty_value);
  }
}

}  // namespace sd::options
