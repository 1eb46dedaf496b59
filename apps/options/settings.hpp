// Fills a program's options from three sources: the command line overrides the environment, which overrides the
// configuration file. Used by sheep and shepherd through CommandLine, and by dog directly.
#pragma once
#include <functional>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "apps/options/config_file.hpp"
#include "apps/options/value_rule.hpp"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace sd::options {

// Errors leave CLI::App::parse as a CLI::ParseError. Those of the file are a CLI::ConfigError: "FILE:LINE: message".
class Settings {
 public:
  explicit Settings(CLI::App& app) : app_(app) {}
  Settings(const Settings&) = delete;
  Settings& operator=(const Settings&) = delete;

  // Adds --config. Call it before adding the options that it fills: CLI11 converts values in the order of the options,
  // and this one normalizes the values of all others. `default_file` is asked without --config; empty means no file.
  void add_config_option(const std::string& help, std::function<std::string()> default_file = {});

  ValueRule& rule(const CLI::Option* option) { return rules_[option]; }

  // Where an option was set, if not on the command line. Empty otherwise.
  std::string variable_that_set(const CLI::Option* option) const;
  std::string line_that_set(const CLI::Option* option) const;  // FILE:LINE

 private:
  using Lines = std::vector<Setting>;  // of one option

  void apply(const std::string& path);
  void apply_command_line(CLI::App& command);
  void apply_environment();
  void apply_file(const std::string& path);
  void apply_lines(const std::string& path, CLI::Option& option, const Lines& lines);
  std::vector<std::string> values_of(const CLI::Option& option, const Setting& setting);
  void refuse_empty_variables();
  std::string normalized(const CLI::Option& option, const std::string& value);
  bool on_command_line(const CLI::Option* option) const;

  CLI::App& app_;
  std::map<const CLI::Option*, ValueRule> rules_;
  std::map<const CLI::Option*, std::string> variables_, lines_;
};

// Throws CLI::ValidationError for a word such as "--disk-key=". CLI11 would take the next word as the value, and would
// turn a flag on.
void refuse_empty_assignments(std::span<char* const> arguments);

}  // namespace sd::options
