#include <algorithm>

#include "core/volume/object_map.hpp"

#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"

#include "core/base/codec.hpp"

namespace sd {
namespace object_map_test {

// A block in which these entries of a page are set.
std::vector<ObjectMap::Object> block(BufferPool& pool, std::vector<std::uint32_t> set) {
  std::string bytes;
  Writer writer(bytes);
  for (std::uint32_t i = 0; i < ObjectMap::page_entries; ++i) {
    writer.u32(std::ranges::find(set, i) != set.end() ? 7 : 0);
    writer.u32(0);
  }
  Payload payload;
  payload.push_back(pool.copy_of(bytes));
  return ObjectMap::entries_of(payload, 7);
}

using Ids = std::vector<std::uint64_t>;

TEST(ObjectMap, APageIsReadOnceAndWaitersGoOnInTheirOrder) {
  BufferPool pool;
  ObjectMap map;
  EXPECT_TRUE(map.begin_load(3));
  EXPECT_FALSE(map.begin_load(3));
  EXPECT_FALSE(map.loaded(3));
  map.wait(3, 11);
  map.wait_for_map(3, 21);
  map.wait(3, 12);
  const auto waiters = map.on_loaded(3, block(pool, {5}));
  EXPECT_EQ(waiters.operations, (Ids{11, 12}));
  EXPECT_EQ(waiters.requests, (Ids{21}));
  EXPECT_TRUE(map.loaded(3));
  EXPECT_FALSE(map.begin_load(3));
  EXPECT_EQ(map.owner(3 * ObjectMap::page_entries + 5), 7u);
  EXPECT_EQ(map.owner(3 * ObjectMap::page_entries + 6), 0u);
  EXPECT_EQ(map.owner(5), 0u);
}

TEST(ObjectMap, APageThatCannotBeReadIsUnknownAgain) {
  ObjectMap map;
  EXPECT_TRUE(map.begin_load(0));
  map.wait(0, 11);
  EXPECT_EQ(map.on_failed(0).operations, (Ids{11}));
  EXPECT_TRUE(map.unknown_pages().empty());
  EXPECT_FALSE(map.want(0));
  EXPECT_EQ(map.unknown_pages(), (std::vector<std::uint32_t>{0}));
  EXPECT_TRUE(map.begin_load(0));
  EXPECT_TRUE(map.unknown_pages().empty());
}

TEST(ObjectMap, AnObjectExistsOnceItsEntryIsWritten) {
  BufferPool pool;
  ObjectMap map;
  map.begin_load(0);
  map.on_loaded(0, block(pool, {}));
  EXPECT_TRUE(map.begin_write(9, 1));
  EXPECT_FALSE(map.begin_write(9, 2));
  EXPECT_EQ(map.owner(9), 0u);
  EXPECT_EQ(map.on_written(9, {}), (Ids{1, 2}));
  EXPECT_EQ(map.owner(9), 0u);
  EXPECT_TRUE(map.begin_write(9, 3));
  EXPECT_EQ(map.on_written(9, {7}), (Ids{3}));
  EXPECT_EQ(map.owner(9), 7u);
}

TEST(ObjectMap, PagesAndEntriesLieOneBehindTheOther) {
  EXPECT_EQ(ObjectMap::place_of_page(1).offset, limits::block_size);
  EXPECT_EQ(ObjectMap::place_of_entry(ObjectMap::page_entries).offset, limits::block_size);
  const auto first = ObjectMap::place_of_entry(limits::index_entries_per_object);
  EXPECT_EQ(first.index_object, 1u);
  EXPECT_EQ(first.offset, 0u);
  EXPECT_EQ(ObjectMap::place_of_page(ObjectMap::page_of(limits::index_entries_per_object)).index_object, 1u);
}

TEST(ObjectMap, KnowsWhatIsWrittenWhileAPageIsReadAnew) {
  ObjectMap map;
  map.begin_load(0);
  map.on_loaded(0, std::vector<ObjectMap::Object>(ObjectMap::page_entries, {5}));
  map.begin_write(9, 1);
  map.forget(0);
  EXPECT_EQ(map.owner(9), 0u);
  EXPECT_TRUE(map.begin_load(0));
  map.on_written(9, {7});
  map.on_loaded(0, std::vector<ObjectMap::Object>(ObjectMap::page_entries, {5}));
  EXPECT_EQ(map.owner(9), 7u);
  EXPECT_EQ(map.owner(8), 5u);
}

TEST(ObjectMap, ForgetsPagesThatNobodyWaitsFor) {
  ObjectMap map;
  for (std::uint32_t page = 0; page < 100; ++page) {
    map.begin_load(page);
    map.on_loaded(page, std::vector<ObjectMap::Object>(ObjectMap::page_entries, {7}));
  }
  map.wait(3, 11);
  map.begin_write(4 * ObjectMap::page_entries + 9, 12);
  map.begin_load(200);
  for (int i = 0; i < 10; ++i) map.trim(3);
  EXPECT_TRUE(map.loaded(3));
  EXPECT_TRUE(map.loaded(4));
  EXPECT_FALSE(map.begin_load(200));
  EXPECT_FALSE(map.loaded(5));
  EXPECT_FALSE(map.loaded(99));
}

TEST(ObjectMap, OnlyWaitersOfLoadedPagesAreTakenOut) {
  BufferPool pool;
  ObjectMap map;
  map.begin_load(0);
  map.on_loaded(0, block(pool, {}));
  map.wait(0, 1);
  map.begin_load(1);
  map.wait(1, 2);
  const auto waiters = map.take_waiters_of_loaded();
  ASSERT_EQ(waiters.size(), 1u);
  EXPECT_EQ(waiters[0].operations, Ids{1});
  EXPECT_EQ(map.take_waiters_of_loaded().at(0).operations, Ids{});
  EXPECT_EQ(map.on_failed(1).operations, (Ids{2}));
}

TEST(ObjectMap, KnowsWhatAnObjectLacks) {
  ObjectMap map;
  map.begin_load(0);
  map.on_loaded(0, std::vector<ObjectMap::Object>(ObjectMap::page_entries));
  map.begin_write(9, 1);
  const ObjectMap::Object partly{7, 0xfffffffe, 5, 1};
  map.on_written(9, partly);
  EXPECT_EQ(map.object(9), partly);
  EXPECT_EQ(map.object(8), ObjectMap::Object{});
  map.begin_write(9, 2);
  map.on_written(9, {7});
  EXPECT_EQ(map.object(9), ObjectMap::Object{7});
}

TEST(ObjectMap, APageThatIsForgottenWhileItLoadsIsReadAgain) {
  expect_only_bug_breaks(SimBug::load_outlives_change, [] {
    const std::vector<ObjectMap::Object> before(ObjectMap::page_entries), after(ObjectMap::page_entries, {5});
    ObjectMap map;
    map.begin_load(0);
    map.wait(0, 7);
    map.forget(0);
    const bool waits = map.on_loaded(0, before).operations.empty() && map.begin_load(0);
    return waits && map.on_loaded(0, after).operations.size() == 1 && map.owner(0) == 5;
  });
}

TEST(Pieces, OfRanges) {
  constexpr std::uint32_t size = limits::piece_size;
  EXPECT_EQ(pieces_touched(0, limits::object_size), ~Pieces{0});
  EXPECT_EQ(pieces_touched(0, 1), 1u);
  EXPECT_EQ(pieces_touched(size - 1, 2), 3u);
  EXPECT_EQ(pieces_touched(5, 0), 0u);
  EXPECT_EQ(pieces_touched(31 * size, size), 1u << 31);
  EXPECT_EQ(pieces_covered(0, limits::object_size), ~Pieces{0});
  EXPECT_EQ(pieces_covered(1, limits::object_size - 1), ~Pieces{1});
  EXPECT_EQ(pieces_covered(1, size), 0u);
  EXPECT_EQ(pieces_covered(size, size), 2u);
}

}  // namespace object_map_test
}  // namespace sd
