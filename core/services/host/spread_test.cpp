#include "core/services/host/spread.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

namespace sd::services::spread_test {

// Nodes that obey the plan. A catalog is taken only when it is free, as with the lock.
struct Nodes {
  Nodes(std::set<std::string> names, CatalogId catalogs) : reporting(std::move(names)), holders(catalogs) {
    holders[0] = "a";
  }

  void run(Time duration) {
    for (const Time end = now + duration; now < end; now += Spread::report_interval) {
      for (const std::string& node : reporting) {
        Spread::Held held;
        for (CatalogId catalog = 0; catalog < holders.size(); ++catalog)
          if (holders[catalog] == node) held[catalog] = "secret";
        spread.on_report(now, node, held);
      }
      const auto plan = spread.plan(now, static_cast<CatalogId>(holders.size()));
      for (std::size_t i = 0; i < plan.size(); ++i) {
        if (holders[i].empty()) {
          if (plan[i].node != broken && reporting.contains(plan[i].node)) holders[i] = plan[i].node;
        } else if (holders[i] != plan[i].node && reporting.contains(holders[i])) {
          holders[i].clear();
          ++moves;
        }
      }
    }
  }
  std::ptrdiff_t load(const std::string& node) const { return std::ranges::count(holders, node); }

  Spread spread;
  std::set<std::string> reporting;
  std::vector<std::string> holders;
  std::string broken;
  Time now = 0;
  int moves = 0;
};

TEST(Spread, NewNodesGetTheirShareWithTheFewestMoves) {
  Nodes nodes({"a"}, 6);
  nodes.run(seconds(5));
  EXPECT_EQ(nodes.load("a"), 6);
  nodes.reporting = {"a", "b", "c"};
  nodes.run(Spread::settle_time);
  EXPECT_EQ(nodes.moves, 0);
  nodes.run(seconds(60));
  for (const std::string& node : nodes.reporting) EXPECT_EQ(nodes.load(node), 2);
  EXPECT_EQ(nodes.moves, 4);
}

TEST(Spread, TheCatalogsOfADeadNodeGoToTheOthers) {
  Nodes nodes({"a", "b", "c"}, 6);
  nodes.run(seconds(5));
  nodes.reporting.erase("c");
  std::ranges::replace(nodes.holders, std::string("c"), std::string());
  nodes.run(2 * Spread::report_timeout);
  EXPECT_EQ(nodes.load("a"), 3);
  EXPECT_EQ(nodes.load("b"), 3);
}

TEST(Spread, LateReportsAndANewCoordinatorMoveNothing) {
  Nodes nodes({"a", "b", "c"}, 3);
  nodes.run(seconds(5));
  nodes.reporting.erase("c");
  nodes.run(seconds(5));
  nodes.reporting.insert("c");
  nodes.run(seconds(5));
  nodes.spread = {};
  nodes.run(seconds(60));
  EXPECT_EQ(nodes.moves, 0);
}

TEST(Spread, ANodeThatCannotTakeItsCatalogIsPassedOver) {
  Nodes nodes({"a", "b"}, 2);
  nodes.broken = "b";
  nodes.run(Spread::take_timeout + seconds(1));
  EXPECT_EQ(nodes.load("a"), 2);
}

TEST(Spread, BucketsGoToOneCatalogPerNodeInTurn) {
  Nodes nodes({"a", "b", "c"}, 1);
  nodes.run(seconds(1));
  std::vector<std::uint64_t> counts{100};
  for (int bucket = 0; bucket < 6; ++bucket) {
    const CatalogId catalog = nodes.spread.place(counts);
    counts.resize(std::max<std::size_t>(counts.size(), catalog + 1));
    ++counts[catalog];
  }
  EXPECT_EQ(counts, (std::vector<std::uint64_t>{102, 2, 2}));
}

}  // namespace sd::services::spread_test
