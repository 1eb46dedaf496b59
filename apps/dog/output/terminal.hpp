// How wide the terminal is, and --help that fits on it.
#pragma once
#include <CLI/CLI.hpp>
#include <cstddef>
#include <memory>

namespace sd::dog {

// Columns; `otherwise`, if that is no terminal.
std::size_t columns_of(int fd, std::size_t otherwise);

std::shared_ptr<CLI::Formatter> help_formatter();

}  // namespace sd::dog
