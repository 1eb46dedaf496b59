#include "core/base/program_version.hpp"

#include "core/base/level.hpp"

namespace sd {

std::string program_version() { return SD_VERSION; }

std::string version_line(const std::string& program) {
  return program + " " + program_version() + " (format levels " + std::to_string(first_level) + " to " +
         std::to_string(newest_level) + ")";
}

}  // namespace sd
