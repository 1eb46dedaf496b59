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

TEST(Table, WhatDoesNotFitContinuesBelowWithTheFirstColumn) {
  Table table({{"NAME"}, {"SIZE"}, {"OWNER"}});
  table.add({{"vm1"}, {"20 GiB"}, {"node1"}});
  EXPECT_TRUE(table.text(19).ends_with("\nvm1   20 GiB  node1\n")) << table.text(19);
  EXPECT_TRUE(table.text(18).contains("\nvm1   20 GiB\n\n")) << table.text(18);
  EXPECT_TRUE(table.text(18).ends_with("\nvm1   node1\n")) << table.text(18);
}

}  // namespace sd::dog::table_test
