// Where to look for each planted bug that seeds catch. Its steering words make runs small and aim them at the bug, so
// that about 20 seeds find it. Bugs without an entry are left to tests, or to servicesim.
#pragma once
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "apps/sheepsim/child.hpp"
#include "core/base/sim_bug_list.hpp"

namespace sd::sim {

struct Steering {
  SimBug bug;
  std::string_view words;  // where its runs differ from a small, short one without faults and features
};

std::span<const Steering> steered_bugs(const BatchOptions& options);

// The words of the small run, and the entry's own. Of two words with the same key, the later one counts.
std::vector<std::string> words_of(const Steering& steering, const BatchOptions& options);

}  // namespace sd::sim
