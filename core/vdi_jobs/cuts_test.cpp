#include "core/vdi_jobs/cuts.hpp"

#include <gtest/gtest.h>

namespace sd {
namespace cuts_test {

using Kind = IoRequest::Kind;
constexpr Vid snapshot = 7;

TEST(Cuts, HoldWritesUntilEarlierOnesHaveEndedAndFlushesUntilThoseAreDurable) {
  Cuts cuts;
  EXPECT_TRUE(cuts.holds(snapshot, Kind::write)) << "nobody has looked yet";
  EXPECT_FALSE(cuts.advance(1, snapshot, true).released);
  EXPECT_TRUE(cuts.holds(snapshot, Kind::zero));
  EXPECT_FALSE(cuts.holds(snapshot, Kind::read));
  const auto drained = cuts.advance(2, snapshot, false);
  EXPECT_TRUE(drained.released && drained.flush && !drained.seal);
  EXPECT_FALSE(cuts.holds(snapshot, Kind::write));
  EXPECT_TRUE(cuts.holds(snapshot, Kind::flush));
  EXPECT_FALSE(cuts.advance(3, snapshot, false).flush) << "one is under way";
  cuts.on_flushed(4, snapshot, true);
  const auto sealed = cuts.advance(5, snapshot, false);
  EXPECT_TRUE(sealed.released && sealed.seal);
  EXPECT_FALSE(cuts.holds(snapshot, Kind::flush));
  EXPECT_FALSE(cuts.advance(6, snapshot, false).seal);
  EXPECT_TRUE(cuts.advance(6 + seconds(1), snapshot, false).seal) << "the log was told, and nothing came of it";
}

TEST(Cuts, FlushAgainWhatCouldNotBeFlushed) {
  Cuts cuts;
  EXPECT_TRUE(cuts.advance(1, snapshot, false).flush);
  cuts.on_flushed(2, snapshot, false);
  EXPECT_FALSE(cuts.advance(3, snapshot, false).flush);
  EXPECT_EQ(cuts.next_deadline(), 2 + seconds(1));
  EXPECT_TRUE(cuts.advance(2 + seconds(1), snapshot, false).flush);
  EXPECT_TRUE(cuts.holds(snapshot, Kind::flush));
}

}  // namespace cuts_test
}  // namespace sd
