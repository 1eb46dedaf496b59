#pragma once
#include <string>

namespace sd {

// The top of the source tree. CMake writes the definition, so that tests compile to the same objects in every checkout.
std::string source_directory();

}  // namespace sd
