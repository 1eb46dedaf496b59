// --keep, --shrink and --replay of all simulators. Each function returns the program's exit code, which is 1 if a file
// cannot be written. Without a `path`, the file goes to the current directory.
#pragma once
#include "apps/sim_runs/simulator.hpp"

namespace sd::runs {

void print_result(const Result& result);
// `run` has full words. Prints the reason if it returns false.
bool save(const Simulator& simulator, const Run& run, const Result& result, const std::string& path);

// Saves the run, whether it fails or not. Returns 0 then.
int keep(Simulator& simulator, Run run, std::string path);

// Tries reductions of a failing run for as long as one fails by the same checker. The file always has the smallest so
// far. A smaller run is another run, so each reduction is tried with a few seeds.
int shrink(Simulator& simulator, Run run, std::string path);

// Runs `run`, which is that of the file with any changes from the command line, and says whether it was the saved one.
// Returns the code of its outcome, or that of nondeterminism if the same commit gave another run.
int replay(Simulator& simulator, const SavedRun& saved, const Run& run);

}  // namespace sd::runs
