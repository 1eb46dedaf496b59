#include "apps/options/command_line.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cctype>
#include <cstdint>
#include <cstring>
#include <type_traits>

#include "apps/options/settings.hpp"

namespace sd::options {

namespace {

// Every option with what it does: as a line of a configuration file if it was given, and else as a comment with its
// default.
std::string as_file(const CLI::App& app) {
  std::string out = fmt::format("# Options of {}, one per line: NAME = VALUE\n", app.get_name());
  for (const CLI::Option* option : app.get_options()) {
    if (!option->get_configurable() || option->get_group().empty()) continue;
    const bool given = option->count() > 0, flag = option->get_expected_max() == 0,
               list = option->get_expected_max() > 1;
    std::string value = flag ? "false" : config_literal(option->get_default_str());
    if (given && list) {
      value.clear();
      for (const std::string& one : option->results()) value += (value.empty() ? "[" : ", ") + config_literal(one);
      value += "]";
    } else if (given) {
      value = flag ? option->results().back() : config_literal(option->results().back());
    }
    out += fmt::format("\n# {}\n{}{} = {}\n", option->get_description(), given ? "" : "#", option->get_single_name(),
                       list && !given ? "[]" : value);
  }
  return out;
}

std::string variable_of(const CLI::App& app, const std::string& option) {
  std::string name = "sheepdog-" + app.get_name() + "-" + option;
  for (char& c : name) c = c == '-' ? '_' : static_cast<char>(std::toupper(c));
  return name;
}

// Whether `text` names the option: "--nbd-port" does not name --nbd.
bool mentions(std::string_view text, const CLI::Option& option) {
  const std::string name = "--" + option.get_single_name();
  for (std::size_t at = text.find(name); at != text.npos; at = text.find(name, at + 1)) {
    const std::string_view after = text.substr(at + name.size());
    if (after.empty() || (after.front() != '-' && !std::isalpha(static_cast<unsigned char>(after.front()))))
      return true;
  }
  return false;
}

// Adds where the options in `problem` were set, if not on the command line.
std::string with_origins(const CLI::App& app, const Settings& settings, const std::string& problem) {
  std::string text = problem;
  for (const CLI::Option* option : app.get_options()) {
    if (!mentions(problem, *option)) continue;
    if (const auto variable = settings.variable_that_set(option); !variable.empty())
      text += fmt::format(" ({} is set)", variable);
    if (const auto line = settings.line_that_set(option); !line.empty())
      text += fmt::format(" ({}: {})", line, option->get_single_name());
  }
  return text;
}

int complain(const CLI::App& app, const std::string& problem) {
  fmt::print(stderr, "{0}: {1}; see {0} --help\n", app.get_name(), problem);
  return exit_usage;
}

// Only a warning: container platforms derive variables with this prefix from the names of services.
void warn_of_unknown_variables(const CLI::App& app) {
  for (char** entry = environ; *entry; ++entry) {
    const std::string name(*entry, std::strcspn(*entry, "="));
    if (name.starts_with(variable_of(app, "")) && !app.get_option_no_throw(name))
      fmt::print(stderr, "{}: warning: ignoring the unknown environment variable {}\n", app.get_name(), name);
  }
}

}  // namespace

Option Option::required() { return {option_->required(), *rule_}; }
Option Option::range(int least, int most) { return {option_->check(CLI::Range(least, most)), *rule_}; }
Option Option::range(double least, double most) { return {option_->check(CLI::Range(least, most)), *rule_}; }
Option Option::range_or(int least, int most, const std::string& word) {
  option_->check(CLI::Range(least, most) | CLI::IsMember(std::vector{word}));
  rule_->kind = Kind::integer;
  rule_->words = {word};
  return *this;
}
Option Option::one_of(const std::vector<std::string>& words) {
  option_->check(CLI::IsMember(words));
  rule_->kind = Kind::choice;
  rule_->words = words;
  return *this;
}
Option Option::check(std::function<std::string(const std::string&)> complaint) {
  return {option_->check(std::move(complaint)), *rule_};
}
Option Option::unit(Unit unit) {
  rule_->unit = unit;
  return *this;
}
Option Option::may_be_empty(Empty where) {
  rule_->empty = where;
  return *this;
}
Option Option::if_not_a_number(const std::string& advice) {
  rule_->advice = advice;
  return *this;
}
Option Option::count(int least, int most) { return {option_->expected(least, most), *rule_}; }
Option Option::split_at(char delimiter) {
  option_->delimiter(delimiter);
  rule_->kind = Kind::names;
  return *this;
}
Option Option::one_at_a_time() { return {option_->allow_extra_args(false), *rule_}; }
Option Option::show_default() { return {option_->capture_default_str(), *rule_}; }
Option Option::show_default(const std::string& text) { return {option_->default_str(text), *rule_}; }
Option Option::value_name(const std::string& name) { return {option_->type_name(name), *rule_}; }
Option Option::describe(const std::string& help) { return {option_->description(help), *rule_}; }
Option Option::under(const std::string& heading) { return {option_->group(heading), *rule_}; }

CommandLine::CommandLine(const std::string& description, const std::string& program)
    : app_(std::make_unique<CLI::App>(description, program)), settings_(std::make_unique<Settings>(*app_)) {}
CommandLine::~CommandLine() = default;

void CommandLine::version(const std::string& text) { app_->set_version_flag("--version", text); }
void CommandLine::footer(const std::string& text) { app_->footer(text); }

template <typename T>
Option CommandLine::option(const std::string& names, T& value, const std::string& help) {
  CLI::Option* added = app_->add_option(names, value, help);
  if (std::is_arithmetic_v<T>) settings_->rule(added).kind = std::is_integral_v<T> ? Kind::integer : Kind::real;
  return wrap(added);
}
template Option CommandLine::option(const std::string&, std::uint16_t&, const std::string&);
template Option CommandLine::option(const std::string&, std::uint32_t&, const std::string&);
template Option CommandLine::option(const std::string&, std::uint64_t&, const std::string&);
template Option CommandLine::option(const std::string&, double&, const std::string&);
template Option CommandLine::option(const std::string&, std::string&, const std::string&);
template Option CommandLine::option(const std::string&, std::vector<std::uint16_t>&, const std::string&);
template Option CommandLine::option(const std::string&, std::vector<std::uint32_t>&, const std::string&);
template Option CommandLine::option(const std::string&, std::vector<std::string>&, const std::string&);

Option CommandLine::flag(const std::string& names, bool& value, const std::string& help) {
  return wrap(app_->add_flag(names, value, help));
}

Option CommandLine::find(const std::string& name) { return wrap(app_->get_option(name)); }
Option CommandLine::wrap(CLI::Option* option) { return {option, settings_->rule(option)}; }

void CommandLine::configuration(bool& check_only) {
  CLI::App& app = *app_;
  settings_->add_config_option(
      "Read options from this file, one NAME = VALUE per line. Environment variables such as " +
      variable_of(app, "log-level") + " override the file, and the command line overrides both");
  app.add_flag_callback(
         "--print-config", [&app] { throw CLI::CallForVersion(as_file(app), 0); },
         "Print all options as a configuration file and exit")
      ->configurable(false);
  app.add_flag("--check", check_only, "Validate the options and exit; nothing is started or written")
      ->configurable(false);
}

std::optional<int> CommandLine::parse(int argc, char** argv, int misused) {
  try {
    refuse_empty_assignments({argv, argv + argc});
    app_->parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app_->exit(error) == 0 ? 0 : misused;
  }
  return std::nullopt;
}

std::optional<int> CommandLine::parse_configured(int argc, char** argv, const std::function<void()>& check) {
  CLI::App& app = *app_;
  for (CLI::Option* option : app.get_options())
    if (option->get_configurable()) option->envname(variable_of(app, option->get_single_name()));
  warn_of_unknown_variables(app);
  try {
    refuse_empty_assignments({argv, argv + argc});
    app.parse(argc, argv);
    check();
  } catch (const Misuse& misuse) {
    return complain(app, with_origins(app, *settings_, misuse.what()));
  } catch (const CLI::ConfigError& error) {
    return complain(app, error.what());
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() != 0) return complain(app, with_origins(app, *settings_, error.what()));
    for (CLI::Option* option : app.get_options()) option->envname("");  // --help states the rule once
    return app.exit(error);                                             // --help, --version
  }
  return std::nullopt;
}

bool CommandLine::given(const std::string& name) const { return app_->count(name) > 0; }
std::string CommandLine::help() const { return app_->help(); }

}  // namespace sd::options
