// Runs another program to its end, for a bounded time.
#pragma once
#include <chrono>
#include <expected>
#include <stop_token>
#include <string>
#include <vector>

namespace sd::monitor {

struct Program {
  std::vector<std::string> words;  // its name, which is looked for in PATH, and its arguments
  std::string input;
};

// Blocks. The program inherits no open file. After `patience`, or on `stop`, it is killed with its process group.
// Any end but exit code 0 is an error: one line, with the first words that the program printed.
std::expected<void, std::string> run_program(Program program, std::chrono::milliseconds patience,
                                             const std::stop_token& stop = {});

}  // namespace sd::monitor
