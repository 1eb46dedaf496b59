#include "core/replication/unflushed.hpp"

#include <gtest/gtest.h>

namespace sd::replication {
namespace unflushed_test {

Oid object(std::size_t index) { return Oid::data(7, static_cast<std::uint32_t>(index)); }

Unflushed flushed() {
  Unflushed unflushed;
  unflushed.clear_carried();
  return unflushed;
}

TEST(Unflushed, ANewOwnerCarriesEveryObject) {
  Unflushed unflushed;
  unflushed.on_synced(unflushed.begin_sync());
  unflushed.end_generation(10);
  EXPECT_EQ(unflushed.next_carried(object(5)), object(5));
  EXPECT_EQ(unflushed.carried_since(), 0u);
}

TEST(Unflushed, ASyncCoversOnlyWritesFromBeforeItBegan) {
  Unflushed unflushed = flushed();
  unflushed.add(object(1));
  unflushed.add(object(2));
  const std::uint64_t mark = unflushed.begin_sync();
  unflushed.add(object(2));
  unflushed.on_synced(mark);
  unflushed.end_generation(10);
  unflushed.end_generation(20);
  EXPECT_EQ(unflushed.next_carried(object(0)), object(2));
  EXPECT_EQ(unflushed.next_carried(object(3)), std::nullopt);
  EXPECT_EQ(unflushed.carried_since(), 10u);
}

TEST(Unflushed, ManyWritesToFewObjectsStayListed) {
  Unflushed unflushed = flushed();
  unflushed.add(object(1));
  const std::uint64_t mark = unflushed.begin_sync();
  unflushed.add(object(1));
  for (std::size_t i = 0; i < 10 * Unflushed::most_objects; ++i) unflushed.add(object(10 + i % 10));
  unflushed.on_synced(mark);
  unflushed.end_generation(10);
  EXPECT_EQ(unflushed.next_carried(object(0)), object(1));
  EXPECT_EQ(unflushed.next_carried(object(20)), std::nullopt);
}

TEST(Unflushed, AnOverflowLastsUntilALaterSync) {
  for (const bool later : {false, true}) {
    Unflushed unflushed = flushed();
    const std::uint64_t earlier = unflushed.begin_sync();
    for (std::size_t i = 1; i < 3 * Unflushed::most_objects; ++i) unflushed.add(object(i));
    unflushed.on_synced(later ? unflushed.begin_sync() : earlier);
    unflushed.end_generation(10);
    EXPECT_EQ(unflushed.next_carried(object(0)), later ? std::nullopt : std::optional(object(0)));
  }
}

}  // namespace unflushed_test
}  // namespace sd::replication
