// Reports which faults and features are never drawn together: the combinations that plain seeds do not test.
#pragma once
#include <cstdint>
#include <string>
#include <vector>

namespace sd::sim {

// Draws the configurations of the seeds first..last, applies the words, and runs nothing. Returns the exit code.
int report_pairs(std::uint64_t first, std::uint64_t last, const std::vector<std::string>& words);

}  // namespace sd::sim
