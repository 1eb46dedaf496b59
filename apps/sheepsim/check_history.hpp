// sheepsim --check-history: the verdict on what real clients have recorded.
#pragma once
#include <string>

namespace sd::sim {

// "-" is standard input. Returns the exit code.
int check_history(const std::string& file);

}  // namespace sd::sim
