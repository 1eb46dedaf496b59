#include "core/cluster/loss_record.hpp"

#include <gtest/gtest.h>

#include <set>

#include "core/base/loss_note.hpp"
#include "core/base/random.hpp"

namespace sd::cluster {
namespace loss_record_test {

TEST(ObjectRanges, StayBoundedAndCoverAllThatWasAdded) {
  Random random(1);
  ObjectRanges ranges;
  std::set<std::uint32_t> added{0, UINT32_MAX};
  while (added.size() < 1000) added.insert(static_cast<std::uint32_t>(random.next()));
  for (const std::uint32_t object : added) ranges.add(object);
  EXPECT_EQ(ranges.ranges.size(), ObjectRanges::max_ranges);
  for (const std::uint32_t object : added) EXPECT_TRUE(ranges.covers(object)) << object;
  EXPECT_EQ(ranges.next(std::uint64_t{UINT32_MAX} + 1), std::nullopt);
}

TEST(ObjectRanges, AreExactWhileTheyAreFew) {
  ObjectRanges ranges;
  for (const std::uint32_t object : {9, 3, 5, 4}) ranges.add(object);
  EXPECT_EQ(ranges, (ObjectRanges{{{3, 5}, {9, 9}}}));
  EXPECT_EQ(ranges.next(6), 9U);
}

TEST(LossNote, SurvivesItsEncodingAndCountsAsOlderIfCutShort) {
  LossNote note;
  for (std::size_t block = 0; block < note.older.size(); ++block) {
    (block % 3 == 0 ? note.unreadable : note.older).set(block);
    note.fillable[block] = note.pinned[block] = block % 2 == 0;
  }
  note.since = 77;
  note.base = {5, 6};
  note.awaited = {{1, 2}, {1, 2, 3}, 70};
  const std::string bytes = note.encode();
  EXPECT_LE(bytes.size(), limits::max_object_note);
  EXPECT_EQ(LossNote::decode(bytes), note);
  for (std::size_t length = 1; length < bytes.size(); ++length)
    EXPECT_TRUE(LossNote::decode(bytes.substr(0, length)).older.all()) << length;
  EXPECT_EQ(LossNote{}.encode(), "");
}

}  // namespace loss_record_test
}  // namespace sd::cluster
