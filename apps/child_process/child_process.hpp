// Runs another program to its end.
#pragma once
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace sd {

struct ChildOutput {
  std::function<void(std::string_view)> on_line = {};  // gets standard output; empty: it is inherited
  bool hide_errors = false;
  bool merge_errors = false;  // into standard output
};

// Returns the exit code, or -1 if a signal ended the program. Throws CommandError if it cannot be started.
int run_child(const std::vector<std::string>& words, const ChildOutput& output = {});

}  // namespace sd
