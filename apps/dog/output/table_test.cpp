#include "apps/dog/output/table.hpp"

#include <gtest/gtest.h>

namespace sd::dog::table_test {

TEST(Table, PlainRowsHaveExactValuesAndNoStraySeparators) {
  Table table({{"NAME"}, {"SIZE"}});
  EXPECT_EQ(table.plain(), "");
  table.add({{"a\tb\n"}, {"1.0 KiB", Tone::good, "1024"}});
  EXPECT_EQ(table.plain(), "a\\tb\\n\t1024\n");
}

TEST(Table, WideCharactersKeepColumnsAligned) {
  Table table({{"NAME"}, {"SIZE", Table::Align::right}});
  table.add({{"羊"}, {"1"}});
  table.add({{"ab"}, {"22"}});
  EXPECT_TRUE(table.text().ends_with("\n羊       1\nab      22\n")) << table.text();
}

}  // namespace sd::dog::table_test
