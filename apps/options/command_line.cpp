#include "apps/options/command_line.hpp"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <cctype>
#include <cstdint>
#include <cstdlib>

namespace sd::options {

namespace {

std::string quoted(const std::string& value) {
  if (!value.empty() && value.find_first_not_of("0123456789") == value.npos) return value;
  const char mark = value.find('"') == value.npos ? '"' : '\'';
  return mark + value + mark;
}

// Every option with what it does: as a line of a configuration file if it was given, and else as a comment with its
// default.
std::string as_file(const CLI::App& app) {
  std::string out = fmt::format("# Options of {}, one in a line: NAME = VALUE\n", app.get_name());
  for (const CLI::Option* option : app.get_options()) {
    if (!option->get_configurable() || option->get_group().empty()) continue;
    const bool given = option->count() > 0, flag = option->get_expected_max() == 0,
               list = option->get_expected_max() > 1;
    std::string value = flag ? "false" : quoted(option->get_default_str());
    if (given && list) {
      value.clear();
      for (const std::string& one : option->results()) value += (value.empty() ? "[" : ", ") + quoted(one);
      value += "]";
    } else if (given) {
      value = flag ? option->results().back() : quoted(option->results().back());
    }
    out += fmt::format("\n# {}\n{}{} = {}\n", option->get_description(), given ? "" : "#", option->get_single_name(),
                       list && !given ? "[]" : value);
  }
  return out;
}

bool is_in_environment(const CLI::Option& option) {
  const char* value = std::getenv(option.get_envname().c_str());
  return value && *value;
}

// The library prefers the file to the environment. But a package brings a file, and a variable is set to change it.
class FileBelowEnvironment final : public CLI::ConfigTOML {
 public:
  explicit FileBelowEnvironment(const CLI::App& app) : app_(app) {}
  std::vector<CLI::ConfigItem> from_config(std::istream& input) const override {
    auto lines = CLI::ConfigTOML::from_config(input);
    std::erase_if(lines, [this](const CLI::ConfigItem& item) {
      const CLI::Option* option = app_.get_option_no_throw("--" + item.name);
      return option && is_in_environment(*option);
    });
    return lines;
  }

 private:
  const CLI::App& app_;
};

std::string variable_of(const CLI::App& app, const std::string& option) {
  std::string name = "sheepdog-" + app.get_name() + "-" + option;
  for (char& c : name) c = c == '-' ? '_' : static_cast<char>(std::toupper(c));
  return name;
}

int complain(const CLI::App& app, std::string problem) {
  const std::string said = problem;
  for (const CLI::Option* option : app.get_options())
    if (is_in_environment(*option) && said.contains(option->get_name()))
      problem += " (" + option->get_envname() + " is set)";
  constexpr std::string_view of_file = "INI was not able to parse ";
  if (problem.starts_with(of_file))
    problem.replace(0, of_file.size(), "the configuration file names an option that there is not: ");
  fmt::print(stderr, "{0}: {1}; see {0} --help\n", app.get_name(), problem);
  return exit_usage;
}

}  // namespace

Option Option::required() { return Option(option_->required()); }
Option Option::range(int least, int most) { return Option(option_->check(CLI::Range(least, most))); }
Option Option::range(double least, double most) { return Option(option_->check(CLI::Range(least, most))); }
Option Option::range_or(int least, int most, const std::string& word) {
  return Option(option_->check(CLI::Range(least, most) | CLI::IsMember(std::vector{word})));
}
Option Option::one_of(const std::vector<std::string>& words) { return Option(option_->check(CLI::IsMember(words))); }
Option Option::check(std::function<std::string(const std::string&)> complaint) {
  return Option(option_->check(std::move(complaint)));
}
Option Option::count(int least, int most) { return Option(option_->expected(least, most)); }
Option Option::split_at(char delimiter) { return Option(option_->delimiter(delimiter)); }
Option Option::one_at_a_time() { return Option(option_->allow_extra_args(false)); }
Option Option::show_default() { return Option(option_->capture_default_str()); }
Option Option::show_default(const std::string& text) { return Option(option_->default_str(text)); }
Option Option::value_name(const std::string& name) { return Option(option_->type_name(name)); }
Option Option::describe(const std::string& help) { return Option(option_->description(help)); }
Option Option::under(const std::string& heading) { return Option(option_->group(heading)); }

CommandLine::CommandLine(const std::string& description, const std::string& program)
    : app_(std::make_unique<CLI::App>(description, program)) {}
CommandLine::~CommandLine() = default;

void CommandLine::version(const std::string& text) { app_->set_version_flag("--version", text); }
void CommandLine::footer(const std::string& text) { app_->footer(text); }

template <typename T>
Option CommandLine::option(const std::string& names, T& value, const std::string& help) {
  return Option(app_->add_option(names, value, help));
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
  return Option(app_->add_flag(names, value, help));
}

Option CommandLine::find(const std::string& name) { return Option(app_->get_option(name)); }

void CommandLine::configuration(bool& check_only) {
  CLI::App& app = *app_;
  app.set_config("--config", "",
                 "Read options from this file, one in a line: NAME = VALUE. Variables such as " +
                     variable_of(app, "log-level") + " count more, and the command line most")
      ->type_name("FILE");
  app.config_formatter(std::make_shared<FileBelowEnvironment>(app));
  app.allow_config_extras(CLI::config_extras_mode::error);
  app.add_flag_callback(
         "--print-config", [&app] { throw CLI::CallForVersion(as_file(app), 0); },
         "Print all options in the form of such a file, and end")
      ->configurable(false);
  app.add_flag("--check", check_only, "Only say whether the options are right; nothing is started or written")
      ->configurable(false);
}

std::optional<int> CommandLine::parse(int argc, char** argv, int misused) {
  try {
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
  try {
    app.parse(argc, argv);
    check();
  } catch (const Misuse& misuse) {
    return complain(app, misuse.what());
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() != 0) return complain(app, error.what());
    for (CLI::Option* option : app.get_options()) option->envname("");  // --help states the rule once
    return app.exit(error);                                             // --help, --version
  }
  return std::nullopt;
}

bool CommandLine::given(const std::string& name) const { return app_->count(name) > 0; }
std::string CommandLine::help() const { return app_->help(); }

}  // namespace sd::options
