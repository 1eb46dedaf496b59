#include "sim/machines/page_table.hpp"

#include <gtest/gtest.h>

#include <map>

#include "core/base/random.hpp"

namespace sd::sim::page_table_test {

TEST(PageTable, BehavesAsAMap) {
  using Pages = std::map<std::uint64_t, int>;
  PageTable<int> table;
  Pages model;
  Random random(1);
  for (int step = 0; step < 2000; ++step) {
    const std::uint64_t number = random.below(200);
    ASSERT_EQ(table.find(number) != nullptr, model.contains(number));
    ASSERT_EQ(++table[number], ++model[number]);

    const std::uint64_t first = random.below(250), end = first + random.below(80);
    const bool erases = random.below(8) == 0;
    Pages seen;
    table.each(first, end, [&](std::uint64_t at, int page) {
      EXPECT_TRUE(seen.empty() || seen.rbegin()->first < at);
      seen[at] = page;
      if (erases) table.erase(at);
    });
    ASSERT_EQ(seen, Pages(model.lower_bound(first), model.lower_bound(end))) << first << ".." << end;
    if (erases) model.erase(model.lower_bound(first), model.lower_bound(end));
  }
}

}  // namespace sd::sim::page_table_test
