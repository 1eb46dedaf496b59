#include "core/cluster/history.hpp"

#include <gtest/gtest.h>

#include "core/base/random.hpp"
#include "core/base/sim_bug_list.hpp"
#include "core/cluster/log_test.hpp"
#include "core/cluster/placement.hpp"
#include "core/cluster/state_encoder.hpp"

namespace sd::cluster::history_test {

TEST(CleanRanges, AgreeWithOnePeriodForEachObject) {
  constexpr Position size = 40;
  Random random(1);
  const auto some_range = [&] {
    const Position begin = random.below(size);
    return ObjectRange{begin, begin + 1 + random.below(size - begin)};
  };
  CleanRanges ranges{{{0, 1}}};
  std::vector<std::uint64_t> periods(size + 1, 1);
  for (std::uint64_t step = 0; step < 2000; ++step) {
    const ObjectRange marked = some_range(), asked = some_range();
    ranges.set(marked, 2 + step / 4);
    for (Position at = marked.begin; at < marked.end; ++at) periods[at] = 2 + step / 4;
    ASSERT_EQ(ranges.oldest(asked), std::ranges::min(std::span(periods).subspan(asked.begin, asked.end - asked.begin)));
    std::size_t runs = 1;
    for (Position at = 1; at <= size; ++at) runs += periods[at] != periods[at - 1];
    ASSERT_EQ(ranges.starts.size(), runs);
  }
}

TEST(CleanRanges, AreBoundedAndStillMerge) {
  CleanRanges ranges{{{0, 1}}};
  for (Position at = 0; at < max_clean_ranges; ++at) ranges.set({2 * at + 1, 2 * at + 2}, 2);
  EXPECT_LE(ranges.starts.size(), max_clean_ranges);
  ranges.set({0, 1000}, 2);
  EXPECT_EQ(ranges.oldest({0, 1000}), 2u);
}

class History : public testing::Log {
 protected:
  Status mark(ObjectRange range) { return run(MarkRangesClean{state.epoch(), default_pool, {range}}); }
  std::size_t periods_of(const std::string& name) const {
    return Placement(state).of(default_pool).history(state, ObjectRange::of(vdi(name).vid)).size();
  }
};

TEST_F(History, EachRangeLooksBackOnlyToItsOwnCleanPeriod) {
  run(Drain{3, true});
  ASSERT_EQ(mark(ObjectRange::of(vdi("a").vid)), Status::ok);
  run(Drain{4, true});
  restart();
  EXPECT_EQ(periods_of("a"), 2u);
  EXPECT_EQ(periods_of("b"), 3u);
  ASSERT_EQ(mark(ObjectRange::of(vdi("b").vid)), Status::ok);
  EXPECT_TRUE(is_clean(state, vdi("b")));
  EXPECT_FALSE(is_clean(state, vdi("a")));
  ASSERT_EQ(mark(ObjectRange::all()), Status::ok);
  EXPECT_EQ(state.epochs.size(), 1u);
}

TEST_F(History, AMarkOfAnEarlierEpochIsRefused) {
  run(Drain{3, true});
  const Epoch epoch = state.epoch();
  run(Drain{4, true});
  expect_refused(MarkRangesClean{epoch, default_pool, {ObjectRange::all()}}, Status::stale);
  expect_refused(MarkRangesClean{state.epoch(), 9, {ObjectRange::all()}}, Status::stale);
#ifdef SD_SIM_BUGS
  planted_bug = SimBug::clean_in_later_epoch;
  run(MarkRangesClean{epoch, default_pool, {ObjectRange::all()}});
  planted_bug = SimBug::count;
  EXPECT_TRUE(is_clean(state, default_pool));
#endif
}

TEST_F(History, TheOldestEpochsGoWhenTheirLastRangeIsClean) {
  const Position middle = end_position / 2;
  for (int round = 0; round < 50; ++round) {
    run(Drain{3, round % 2 == 0});
    ASSERT_EQ(mark(round % 2 == 0 ? ObjectRange{0, middle} : ObjectRange{middle, end_position}), Status::ok);
    ASSERT_EQ(state.epochs.size(), 2u);
  }
}

TEST_F(History, AStateEncodedInStepsIsTheSame) {
  for (int number = 0; number < 20; ++number) create("v" + std::to_string(number), 1);
  run(Drain{3, true});
  std::string whole;
  state.encode(whole);
  StateEncoder encoder(state);
  int steps = 1;
  while (!encoder.step(5)) ++steps;
  EXPECT_EQ(steps, 5);
  EXPECT_TRUE(encoder.take() == whole);
}

}  // namespace sd::cluster::history_test
