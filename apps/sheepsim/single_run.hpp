// The commands that run one seed in this process. Each returns the exit code.
#pragma once
#include "child.hpp"

namespace sd::sim {

// Prints a line that says what the run is made of, unless the seed is skipped.
void print_configuration(std::uint64_t seed, const BatchOptions& options);
int one_seed(std::uint64_t seed, const BatchOptions& options, bool log, const std::string& page_file);
// Runs a seed and writes every choice that it made.
int write_decisions(const std::string& file, std::uint64_t seed, const BatchOptions& options);
// Runs by the choices of such a file, with the same overrides and planted bug; says so if this program would choose
// otherwise.
int replay_decisions(const std::string& file, const BatchOptions& options);

}  // namespace sd::sim
