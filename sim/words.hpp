// Checks the `key=value` words of a command line as a whole. A word that silently had no effect would pass for a test
// of what it names.
#pragma once
#include <string>
#include <vector>

namespace sd::sim {

// Why no run can be what the words ask for; empty if one can. Each word must be valid by itself (apply_override).
// Words contradict each other if they give one key two values, name features that exclude each other (features.hpp),
// or if one of them has no effect whatever the seed draws.
std::string contradiction(const std::vector<std::string>& words);

}  // namespace sd::sim
