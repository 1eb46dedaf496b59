#include "core/services/host/extents.hpp"

#include <gtest/gtest.h>

#include "core/base/random.hpp"

namespace sd::services::extents_test {

using Slots = Run;  // a test has a member of that name

TEST(Extents, ANewHolderTrimsEveryUnusedSlotBelowTheMark) {
  const Slots used[] = {{3, 2}, {5, 1}, {9, 1}};
  Extents extents({1, 99}, 12, used);
  EXPECT_EQ(extents.pending(), 7u);
  for (const Slots gap : {Slots{1, 2}, Slots{6, 3}, Slots{10, 2}}) EXPECT_EQ(extents.next_trim(64), gap);
  EXPECT_FALSE(extents.has_trims());
  EXPECT_EQ(extents.take(1), (Slots{12, 1}));
}

TEST(Extents, RetiredSlotsWaitForTheLastReader) {
  Extents extents({0, 4}, 0, {});
  const Slots all = *extents.take(4);
  extents.pin(7);
  extents.pin(7);
  extents.retire(all, 7);
  extents.unpin(7);
  EXPECT_FALSE(extents.has_trims());
  extents.unpin(7);
  EXPECT_EQ(extents.next_trim(64), all);
  EXPECT_FALSE(extents.take(1));
  extents.on_trimmed(all, true);
  EXPECT_EQ(extents.take(4), all);
}

TEST(Extents, ARunThatCannotBeTrimmedBlocksNoOther) {
  const Slots used[] = {{1, 1}};
  Extents extents({0, 9}, 3, used);
  extents.on_trimmed(*extents.next_trim(1), false);
  EXPECT_EQ(extents.next_trim(1), (Slots{2, 1}));
  EXPECT_EQ(extents.next_trim(1), (Slots{0, 1}));
}

TEST(Extents, OnlyTrimmedSlotsAreHandedOutAndNoneLeaks) {
  constexpr std::uint64_t size = 200;
  enum class State : std::uint8_t { zeros, used, retired };
  std::vector<State> model(size);
  const auto change = [&](Slots run, State from, State to) {
    for (std::uint64_t slot = run.first; slot < run.end(); ++slot) ASSERT_EQ(std::exchange(model.at(slot), to), from);
  };
  Random random(1);
  Extents extents({0, size}, 0, {});
  std::vector<Slots> taken;
  for (int step = 0; step < 20000 || !taken.empty() || extents.has_trims(); ++step) {
    if (const auto run = step < 20000 ? extents.take(1 + random.below(8)) : std::nullopt)
      change(taken.emplace_back(*run), State::zeros, State::used);
    if (!taken.empty() && random.below(2) == 0) {
      std::swap(taken[random.below(taken.size())], taken.back());
      change(taken.back(), State::used, State::retired);
      extents.retire(taken.back());
      taken.pop_back();
    }
    if (const auto run = extents.next_trim(5)) {
      const bool durable = random.below(4) != 0;
      change(*run, State::retired, durable ? State::zeros : State::retired);
      extents.on_trimmed(*run, durable);
    }
  }
  EXPECT_EQ(extents.pending(), 0u);
  EXPECT_EQ(extents.take(extents.mark())->first, 0u);
}

}  // namespace sd::services::extents_test
