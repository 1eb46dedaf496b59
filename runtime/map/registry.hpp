// The mappings of this host: one file each, in a directory that a reboot empties. Failures are thrown as
// std::runtime_error.
#pragma once
#include <sys/types.h>

#include <filesystem>
#include <optional>
#include <vector>

#include "runtime/map/mapping.hpp"
#include "runtime/map/system.hpp"

namespace sd::map {

std::string to_record(const Mapping& mapping);
Mapping from_record(std::string_view record);

// One in each process: closing a second one would release the locks of the first. Reading needs no privileges.
class Registry {
 public:
  // Not below /run/sheepdog, which systemd removes when the node stops.
  explicit Registry(std::filesystem::path directory = "/run/sheepdog-map") : directory_(std::move(directory)) {}
  const std::filesystem::path& directory() const { return directory_; }

  std::vector<Mapping> list() const;                          // by name
  std::optional<Mapping> load(const Mapping& mapping) const;  // the stored mapping of the same VDI
  void store(const Mapping& mapping) const;
  void remove(const Mapping& mapping) const;

  // For each VDI, one process at a time has each role. It keeps the role until it ends; children do not inherit it.
  enum class Role : std::uint8_t { command, supervisor };
  bool try_lock(const Mapping& mapping, Role role);
  std::optional<pid_t> supervisor_of(const Mapping& mapping);  // unless it is this process

 private:
  std::filesystem::path path_of(const Mapping& mapping) const;
  int lock_file();

  std::filesystem::path directory_;
  UniqueFd locks_;
};

}  // namespace sd::map
