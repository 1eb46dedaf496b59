// The options of a program without subcommands. CLI11 does the work. Its version in Debian 12 is headers only, and
// costs each file that includes it 5 to 8 seconds; behind this header it is compiled once.
#pragma once
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "apps/options/value_rule.hpp"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace sd::options {

class Settings;

inline constexpr int exit_usage = 64;  // EX_USAGE of sysexits.h

// Options that do not go together, in a sentence for the user.
struct Misuse : std::runtime_error {
  using std::runtime_error::runtime_error;
  Misuse(const std::string& option, const std::string& why) : std::runtime_error(option + ": " + why) {}
};

// One option, for as long as its CommandLine lives. Each call says more of it.
class Option {
 public:
  Option(CLI::Option* option, ValueRule& rule) : option_(option), rule_(&rule) {}

  Option required();
  Option range(int least, int most);
  Option range(double least, double most);
  Option range_or(int least, int most, const std::string& word);
  Option one_of(const std::vector<std::string>& words);
  // `complaint` returns what is wrong with a value; empty: nothing.
  Option check(std::function<std::string(const std::string&)> complaint);
  // These three take effect after CommandLine::configuration.
  Option unit(Unit unit);
  Option may_be_empty(Empty where);
  Option if_not_a_number(const std::string& advice);
  // Of lists.
  Option count(int least, int most);
  Option split_at(char delimiter);
  Option one_at_a_time();  // the word after the value is not another one
  // For --help.
  Option show_default();  // what the variable holds now
  Option show_default(const std::string& text);
  Option value_name(const std::string& name);
  Option describe(const std::string& help);
  Option under(const std::string& heading);
  Option hidden() { return under(""); }

 private:
  CLI::Option* option_;
  ValueRule* rule_;
};

class CommandLine {
 public:
  explicit CommandLine(const std::string& description, const std::string& program = "");
  ~CommandLine();

  void version(const std::string& text);  // adds --version
  void footer(const std::string& text);   // of --help
  // `names`: as "-p,--port"; one without a dash stands for a word that has no name before it. `value` must outlive the
  // parsing. Its types are listed in command_line.cpp.
  template <typename T>
  Option option(const std::string& names, T& value, const std::string& help = "");
  Option flag(const std::string& names, bool& value, const std::string& help);
  Option find(const std::string& name);  // it must be there
  // Adds --config, --print-config and --check, which sets `check_only`. Call it before adding the other options.
  void configuration(bool& check_only);

  // Nothing if the program is to go on. Else its exit code: 0 after --help, `misused` after a complaint.
  std::optional<int> parse(int argc, char** argv, int misused = exit_usage);
  // Likewise, after `configuration`. The command line counts most, then the environment (SHEEPDOG_PROGRAM_OPTION), then
  // the configuration file. `check` runs last, and may throw a Misuse.
  std::optional<int> parse_configured(int argc, char** argv, const std::function<void()>& check);

  bool given(const std::string& name) const;
  std::string help() const;

 private:
  Option wrap(CLI::Option* option);

  std::unique_ptr<CLI::App> app_;
  std::unique_ptr<Settings> settings_;
};

}  // namespace sd::options
