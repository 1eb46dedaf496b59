#include "core/background/scrub.hpp"

#include <gtest/gtest.h>

#include "core/base/sim_bug_list.hpp"

namespace sd {
namespace scrub_test {

const Oid a = Oid::data(1, 0), b = Oid::data(1, 1), c = Oid::data(2, 0);
const auto stored = [](Oid from, std::size_t) {
  std::vector<Oid> objects{a, b, c};
  std::erase_if(objects, [&](Oid oid) { return oid < from; });
  return objects;
};
const auto all = [](Oid) { return true; };

Scrub::Circumstances node(std::uint64_t bytes_read = 0, std::uint64_t wall_s = 0) {
  return {.period = seconds(100), .wall_s = wall_s, .objects = 3, .bytes_read = bytes_read};
}

TEST(Scrub, ReadsEveryObjectOnceAndBeginsAnewWhenItIsTime) {
  Scrub scrub(1000);
  EXPECT_EQ(scrub.next(seconds(1), node(), stored, all), a);
  EXPECT_EQ(scrub.left(3), 3u);
  EXPECT_EQ(scrub.next(seconds(2), node(), stored, all), std::nullopt);  // waits for the answer
  scrub.on_read(Status::ok, 0);
  EXPECT_EQ(scrub.next(seconds(2), node(), stored, all), b);
  scrub.on_read(Status::damaged, 0);
  EXPECT_EQ(scrub.next(seconds(3), node(), stored, all), c);
  scrub.on_read(Status::io_error, 0);
  EXPECT_EQ(scrub.next(seconds(4), node(), stored, all), std::nullopt);
  EXPECT_EQ(scrub.passes(), 1u);
  EXPECT_EQ(scrub.objects(), 2u);
  EXPECT_EQ(scrub.next(seconds(100), node(), stored, all), std::nullopt);
  EXPECT_EQ(scrub.next(seconds(101), node(), stored, all), a);
}

TEST(Scrub, PausesAsLongAsTheBytesMayTake) {
  Scrub scrub(1000);
  EXPECT_EQ(scrub.next(seconds(1), node(500), stored, all), a);
  scrub.on_read(Status::ok, 5500);
  EXPECT_EQ(scrub.next(milliseconds(5700), node(5500), stored, all), std::nullopt);
  EXPECT_EQ(scrub.next(seconds(6), node(5500), stored, all), b);
}

TEST(Scrub, ReadsFasterThanItsLeastRateToEndWithinThePeriod) {
  Scrub scrub(1);
  std::uint64_t bytes = 0;
  Time now = seconds(1);
  for (; scrub.passes() == 0 && now < seconds(1000); now += milliseconds(100))
    if (scrub.next(now, node(bytes), stored, all)) scrub.on_read(Status::ok, bytes += 4u << 20);
  EXPECT_EQ(scrub.objects(), 3u);
  EXPECT_GT(now, seconds(50));
  EXPECT_LT(now, seconds(100));
}

TEST(Scrub, TheNextProcessContinuesThePassAndKeepsItsSchedule) {
  Scrub first(1000), second(1000);
  EXPECT_EQ(first.next(seconds(1), node(0, 5000), stored, all), a);
  first.on_read(Status::ok, 0);
  EXPECT_EQ(first.next(seconds(2), node(0, 5001), stored, all), b);
  EXPECT_EQ(first.to_save(seconds(2), false), std::nullopt);
  second.resume(first.to_save(seconds(2), true).value());
  for (const Oid oid : {b, c}) {
    EXPECT_EQ(second.next(seconds(500), node(0, 5060), stored, all), oid);
    second.on_read(Status::ok, 0);
  }
  EXPECT_EQ(second.next(seconds(501), node(), stored, all), std::nullopt);
  EXPECT_EQ(second.next(seconds(539), node(), stored, all), std::nullopt);
  EXPECT_EQ(second.next(seconds(540), node(), stored, all), a);
}

#ifdef SD_SIM_BUGS
TEST(Scrub, BeginningAgainIsNoticed) {
  Scrub scrub(1000);
  scrub.resume({.next = b.value, .passed = 1});
  planted_bug = SimBug::scrub_starts_over;
  EXPECT_NE(scrub.next(seconds(1), node(), stored, all), b);
  planted_bug = SimBug::count;
}
#endif

TEST(Scrub, LeavesOutDisksThatAreGoneAndObjectsThatAreNeverAnswered) {
  Scrub scrub(1000);
  const auto only_first_disk = [](Oid oid) { return oid.vid() == 1; };
  EXPECT_EQ(scrub.next(seconds(1), node(), stored, only_first_disk), a);
  EXPECT_EQ(scrub.next(seconds(61), node(), stored, only_first_disk), b);
  scrub.on_read(Status::ok, 0);
  EXPECT_EQ(scrub.next(seconds(62), node(), stored, only_first_disk), std::nullopt);
  EXPECT_EQ(scrub.next(seconds(63), node(), stored, only_first_disk), std::nullopt);
  EXPECT_EQ(scrub.passes(), 1u);
}

TEST(Scrub, ARateOfZeroIsNoScrub) {
  Scrub scrub(0);
  EXPECT_EQ(scrub.next(seconds(1), node(), stored, all), std::nullopt);
}

}  // namespace scrub_test
}  // namespace sd
