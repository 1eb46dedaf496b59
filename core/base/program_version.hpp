// The version of this program, as `--version` says it: that of the project in CMakeLists.txt.
#pragma once
#include <string>

namespace sd {

std::string program_version();
// The output of `PROGRAM --version`: the version and the format levels that this build supports.
std::string version_line(const std::string& program);

}  // namespace sd
