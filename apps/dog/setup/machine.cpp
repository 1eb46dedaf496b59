#include "apps/dog/setup/machine.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <iterator>

#include "apps/child_process/child_process.hpp"
#include "apps/dog/commands.hpp"
#include "apps/node_client/local_node.hpp"
#include "apps/options/config_file.hpp"
#include "runtime/node/file_cache.hpp"
#include "runtime/secure/key_file.hpp"

namespace sd::dog {

namespace machine_files {

CommandError failure(const char* verb, const std::filesystem::path& path) {
  return {exit_code::system, fmt::format("cannot {} {}: {}", verb, path.string(), std::strerror(errno))};
}

// Folds the spellings that the programs accept: any case, - or _, and a section.
std::string key_of(std::string_view name) {
  std::string key = options::lower_case(name.substr(name.rfind('.') + 1));
  std::erase_if(key, [](char c) { return c == '-' || c == '_'; });
  return key;
}

}  // namespace machine_files

std::string text_of_file(const std::filesystem::path& path) {
  std::ifstream file(path, std::ios::binary);
  if (!file && errno != ENOENT) throw machine_files::failure("read", path);
  return {std::istreambuf_iterator<char>(file), {}};
}

void write_durably(const std::filesystem::path& path, const std::string& text, unsigned mode) {
  must(secure::write_file(path, text, mode, true));
  runtime::OpenFile directory;
  directory.fd = ::open(path.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory.fd < 0 || ::chmod(path.c_str(), mode) != 0 || ::fsync(directory.fd) != 0)
    throw machine_files::failure("write", path);
}

ConfigFile::ConfigFile(std::filesystem::path path) : path_(std::move(path)) {
  const auto settings = options::parse_config(text_of_file(path_));
  if (!settings)
    throw CommandError(exit_code::usage,
                       fmt::format("{}:{}: {}", path_.string(), settings.error().line, settings.error().message));
  for (const options::Setting& setting : *settings)
    values_.try_emplace(machine_files::key_of(setting.name), setting.values.empty() ? "" : setting.values.front());
}

std::optional<std::string> ConfigFile::value(std::string_view name) const {
  const auto at = values_.find(machine_files::key_of(name));
  return at == values_.end() ? std::nullopt : std::optional(at->second);
}

void ConfigFile::add_line(const std::string& name, const std::string& first, const std::string& literal) {
  if (values_.try_emplace(machine_files::key_of(name), first).second) added_ += name + " = " + literal + "\n";
}

void ConfigFile::add(const std::string& name, const std::string& value) {
  add_line(name, value, options::config_literal(value));
}

void ConfigFile::add_list(const std::string& name, const std::vector<std::string>& values) {
  std::vector<std::string> literals;
  std::ranges::transform(values, std::back_inserter(literals), options::config_literal);
  if (!values.empty()) add_line(name, values.front(), fmt::format("[{}]", fmt::join(literals, ", ")));
}

void ConfigFile::save() {
  if (added_.empty()) return;
  std::string text = text_of_file(path_);
  if (!text.empty() && !text.ends_with('\n')) text += '\n';
  std::error_code error;
  const std::filesystem::path real = std::filesystem::weakly_canonical(path_, error);
  struct stat old{};
  const unsigned mode = ::stat(path_.c_str(), &old) == 0 ? old.st_mode & 0777 : 0644;
  write_durably(error ? path_ : real, text + std::exchange(added_, {}), mode);
}

Machine Machine::find() {
  const std::vector<std::filesystem::path> places = node_client::system_config_directories();
  std::error_code error;
  const auto found =
      std::ranges::find_if(places, [&](const auto& each) { return std::filesystem::is_directory(each, error); });
  Machine machine{found == places.end() ? places.back() : *found, {}};
  if (const passwd* user = ::geteuid() == 0 ? ::getpwnam("sheepdog") : nullptr)
    machine.service_user = {user->pw_uid, user->pw_gid};
  return machine;
}

void Machine::give(const std::filesystem::path& path) const {
  if (service_user && ::chown(path.c_str(), service_user->first, service_user->second) != 0)
    throw machine_files::failure("change the owner of", path);
}

void Machine::make_directory(const std::filesystem::path& path) const {
  std::error_code error;
  if (std::filesystem::is_directory(path, error)) return;
  make_directory(path.parent_path());
  if (::mkdir(path.c_str(), 0750) != 0) throw machine_files::failure("create", path);
  give(path);
}

void Machine::write_secret(const std::filesystem::path& path, const std::string& text) const {
  write_durably(path, text, 0600);
  give(path);
}

void start_service(const std::string& unit) {
  std::string said;
  const ChildOutput output{.on_line = [&](std::string_view line) { said += fmt::format("\n{}", line); },
                           .merge_errors = true};
  for (const char* verb : {"enable", "restart"})
    if (run_child({"systemctl", verb, unit}, output) != 0)
      throw CommandError(
          exit_code::failed,
          fmt::format("{0} does not start; see `journalctl -u {0}`, then repeat this command{1}", unit, said));
}

}  // namespace sd::dog
