// The machine that `dog` sets up: its configuration files, the services' user, and systemd. Failures throw.
#pragma once

#include <sys/types.h>

#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace sd::dog {

// A configuration file to which settings are added. What its owner has written there stays.
class ConfigFile {
 public:
  explicit ConfigFile(std::filesystem::path path);  // it need not exist

  [[nodiscard]] const std::filesystem::path& path() const { return path_; }
  [[nodiscard]] std::optional<std::string> value(std::string_view name) const;  // the first, of a list
  // These do nothing if the file has the setting.
  void add(const std::string& name, const std::string& value);
  void add_list(const std::string& name, const std::vector<std::string>& values);
  [[nodiscard]] const std::string& added() const { return added_; }
  void save();

 private:
  void add_line(const std::string& name, const std::string& first, const std::string& literal);

  std::filesystem::path path_;
  std::map<std::string, std::string> values_;
  std::string added_;
};

struct Machine {
  std::filesystem::path config_directory;
  std::optional<std::pair<uid_t, gid_t>> service_user;  // nothing: the services run as the caller

  static Machine find();
  [[nodiscard]] std::filesystem::path file(const std::string& name) const { return config_directory / name; }
  void give(const std::filesystem::path& path) const;            // to the services' user
  void make_directory(const std::filesystem::path& path) const;  // likewise, if it is new
  // Durable when it returns, and readable only by the services' user.
  void write_secret(const std::filesystem::path& path, const std::string& text) const;
};

void write_durably(const std::filesystem::path& path, const std::string& text, unsigned mode);
std::string text_of_file(const std::filesystem::path& path);  // empty if it does not exist
// Enables it, and starts it with the current configuration.
void start_service(const std::string& unit);

}  // namespace sd::dog
