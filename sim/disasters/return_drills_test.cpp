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

TEST(ReturnedIndex, OneThatWasNeverWrittenAndLostTwiceHidesNothingOnceAllNodesAreBack) {
  expect_only_with_bug(SimBug::await_unknown_node, []() -> std::string {
    for (MachineId first = 0; first < 3; ++first) {
      Drill drill({.gateways = 2, .copies = 1, .objects = 12});
      drill.begin_reads();
      drill.kill({first});
      drill.declare({first});
      drill.rest();
      if (!drill.has_record()) continue;
      const MachineId second = drill.index_holder();
      drill.kill({second});
      drill.declare({second});
      drill.rest();
      drill.start({first, second});
      drill.rest();
      drill.expect_right({0});
      if (!drill.result().empty()) return drill.result();
    }
    return {};
  });
}

}  // namespace sd::sim::disasters::drills_test
