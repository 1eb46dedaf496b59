// No line is too wide to read beside another. scripts/lint/lint.py runs the formatter.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "core/base/source_tree_test.hpp"

namespace sd {
namespace format_test {

constexpr std::size_t widest = 120;                                    // columns
constexpr std::string_view web_page = "apps/sheepsim/trace_page.cpp";  // its script is compact on purpose

// The number of characters of a line in UTF-8.
std::size_t columns(const std::string& line) {
  return static_cast<std::size_t>(
      std::ranges::count_if(line, [](char c) { return (static_cast<unsigned char>(c) & 0xc0) != 0x80; }));
}

TEST(Format, NoLineIsWiderThanColumnsAllow) {
  for (const SourceFile& file : source_files())
    for (std::size_t i = 0; i < file.lines.size() && file.path != web_page; ++i)
      EXPECT_LE(columns(file.lines[i]), widest) << file.path << ":" << i + 1;
}

}  // namespace format_test
}  // namespace sd
