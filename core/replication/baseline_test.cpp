#include "core/replication/baseline.hpp"

#include "core/base/planted_bug_test.hpp"

namespace sd::replication::baseline_test {

TEST(Baseline, AChangeThatASweepHasPassedOverAsksForNoOther) {
  expect_only_bug_breaks(SimBug::sweep_for_dropped_object, [] {
    Baseline baseline;
    const auto sweep = [&](bool meets_change) {
      baseline.on_sweep_begun();
      if (meets_change) baseline.on_change(7);
      baseline.on_sweep_ended(Ring{});
    };
    sweep(true);
    EXPECT_TRUE(baseline.has_changes());
    sweep(false);
    return !baseline.has_changes();
  });
}

}  // namespace sd::replication::baseline_test
