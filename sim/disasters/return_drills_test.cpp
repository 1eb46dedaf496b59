// Drills in which a lost index returns.
#include "sim/disasters/drill_test.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim::disasters::drills_test {

static Nodes storing_nodes_but(MachineId one) { return {(one + 1) % 3, (one + 2) % 3}; }

TEST(ReturnedIndex, TrimsWhatAnOutdatedOneHasNamedAgain) {
  expect_only_with_bug(SimBug::returned_trim_is_ignored, [] {
    Drill drill({.gateways = 2, .objects = 6});
    drill.write({0});
    const MachineId outdated = drill.index_holder();
    drill.kill({outdated});
    drill.trim_and_flush();
    drill.await_removal_of_data();
    const Nodes lost = storing_nodes_but(outdated);
    drill.kill(lost);
    drill.start({outdated});
    drill.declare(lost);
    drill.rest();
    drill.expect_wrong(0);
    drill.start(lost);
    drill.rest();
    drill.expect_right({0});
    EXPECT_TRUE(!drill.has_record() || !drill.result().empty());
    return drill.result();
  });
}

// The trim copies the rest of its piece into an object that only the lost nodes have.
TEST(ReturnedIndex, HidesNoBlockOfASnapshotBeforeItsObjectReturns) {
  expect_only_with_bug(SimBug::index_returns_to_holes, []() -> std::string {
    for (MachineId away = 0; away < 3; ++away) {
      Drill drill({.gateways = 2, .objects = 12});
      drill.write({0, 1});
      drill.kill({away});
      drill.snapshot();
      drill.trim_first_block();
      const MachineId with_index = drill.index_holder();
      drill.kill(storing_nodes_but(away));
      drill.start({away});
      drill.declare(storing_nodes_but(away));
      drill.rest();
      const Readings before = drill.read();
      drill.start({with_index});
      drill.rest();
      drill.expect_nothing_undone(before);
      if (!drill.result().empty()) return drill.result();
    }
    return {};
  });
}

// Objects that never existed are written in part while their entries are lost, and then miss a write.
TEST(ReturnedIndex, AfterTwoLossesNothingIsUnreadableOnceAllNodesAreBack) {
  expect_only_with_bug(SimBug::await_unknown_node, [] {
    Drill drill({.nodes = 7, .gateways = 2, .objects = 96});
    drill.write({0}, 1);
    Nodes lost = drill.index_holders();
    drill.kill(lost);
    drill.declare(lost);
    drill.rest();
    drill.write({1});
    const Nodes second = drill.index_holders();
    drill.kill({second[0]});
    drill.write({2});
    drill.kill({second[1]});
    drill.start({second[0]});
    drill.declare({second[1]});
    drill.rest();
    lost.push_back(second[1]);
    drill.start(lost);
    drill.rest();
    drill.expect_right({0, 1, 2});
    return drill.result();
  });
}

}  // namespace sd::sim::disasters::drills_test
