// Random operations on each structure of this folder, compared with a model that has one element per block.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "core/base/random.hpp"
#include "core/store/extent/extent_map.hpp"
#include "core/store/extent/ledger.hpp"
#include "core/store/extent/read_cache.hpp"

namespace sd::extent::models_test {

// One character for the state of each block.
struct Model {
  std::string blocks;

  void set(Range range, char state) { blocks.replace(range.first, range.count, range.count, state); }
  bool is(Range range, char state) const {
    return blocks.substr(range.first, range.count) == std::string(range.count, state);
  }
  std::uint64_t count(char state) const { return std::ranges::count(blocks, state); }
  void change(char from, char to) { std::ranges::replace(blocks, from, to); }
  Ranges find(Range range, char state) const {
    Ranges found;
    for (std::uint64_t at = range.first; at < range.end(); ++at)
      if (blocks[at] == state) append(found, {at, 1});
    return found;
  }
  std::uint64_t empty_frames() const {
    std::uint64_t frames = 0;
    for (std::uint64_t at = 0; at < blocks.size(); at += blocks_per_frame) frames += is({at, blocks_per_frame}, '.');
    return frames;
  }
};

Range any_range(Random& random, std::uint64_t size, std::uint64_t longest) {
  const std::uint64_t first = random.below(size);
  return {first, 1 + random.below(std::min(longest, size - first))};
}

TEST(RangeSet, MatchesItsModel) {
  Random random(1);
  RangeSet set;
  Model model{std::string(200, '.')};
  for (int i = 0; i < 3000; ++i) {
    const Range range = any_range(random, 200, 30), window = any_range(random, 200, 200);
    const bool add = random.below(2) == 0;
    add ? set.add(range) : set.remove(range);
    model.set(range, add ? 'x' : '.');
    ASSERT_EQ(set.all(), model.find({0, 200}, 'x'));
    ASSERT_EQ(set.within(window), model.find(window, 'x'));
    ASSERT_EQ(set.blocks(), model.count('x'));
  }
}

TEST(Bitmap, MatchesItsModelWithFullEmptyAndShortGroups) {
  constexpr std::uint64_t size = 2 * blocks_per_group + 5 * blocks_per_frame;
  Random random(2);
  Bitmap bitmap(size);
  Model model{std::string(size, '.')};
  for (int i = 0; i < 150; ++i) {
    const Range range = i % 4 == 0 ? bitmap.range_of(random.below(3)) : any_range(random, size, i % 4 == 1 ? size : 40);
    const bool value = random.below(2) == 0;
    bitmap.set(range, value);
    model.set(range, value ? 'x' : '.');
    Bitmap rebuilt(size);
    for (std::uint64_t group = 0; group < 3; ++group) rebuilt.set_group(group, bitmap.group(group));
    if (i % 10 == 0) bitmap = rebuilt.copy();
    const Range window = any_range(random, size, 3000);
    ASSERT_EQ(bitmap.find(window, true), model.find(window, 'x'));
    ASSERT_EQ(bitmap.find(window, false), model.find(window, '.'));
    ASSERT_EQ(bitmap.is_clear(window), model.is(window, '.'));
    ASSERT_EQ(bitmap.used(), model.count('x'));
    ASSERT_EQ(bitmap.empty_frames(), model.empty_frames());
    ASSERT_EQ(bitmap.used_groups(), rebuilt.used_groups());
  }
  EXPECT_FALSE(Bitmap(size).is_clear({size - 1, 2}));
  EXPECT_FALSE(Bitmap(size).is_clear({no_address, 2}));
}

// The free space straddles two groups, and runs out again and again.
TEST(Allocator, HandsOutOnlyFreeBlocksAndFailsOnlyWithoutThem) {
  constexpr std::uint64_t size = 512, start = blocks_per_group - size / 2;
  Random random(3);
  Allocator allocator{Bitmap(start + size)};
  allocator.take({0, start});
  Model model{std::string(size, '.')};
  int failures = 0;
  for (int i = 0; i < 10000; ++i) {
    const std::uint64_t goal = random.below(2) == 0 ? no_address : start + random.below(size + 1),
                        how = random.below(3);
    const auto offset = static_cast<std::uint32_t>(random.below(blocks_per_frame));
    auto count = static_cast<std::uint32_t>(1 + random.below(how == 0 ? 60 : how == 1 ? 5 : 1));
    const bool must_succeed = model.count('.') >= count;
    Ranges taken;
    if (how == 0)
      taken = allocator.take_large(goal, offset, count);
    else if (how == 1)
      taken = allocator.take_packed(count);
    else if (const std::uint64_t address = allocator.take_block(goal, offset, i % 2 == 0); address != no_address)
      taken.push_back({address, 1});
    for (const Range range : taken) {
      ASSERT_TRUE(model.is({range.first - start, range.count}, '.'));
      model.set({range.first - start, range.count}, 'x');
      count -= range.count;
    }
    ASSERT_TRUE(count == 0 || (taken.empty() && !must_succeed));
    ASSERT_EQ(allocator.free_blocks(), model.count('.'));
    failures += taken.empty() && how != 0;
    if (random.below(i / 500 % 2 == 0 ? 3 : 60) != 0) continue;
    const Range freed = any_range(random, size, 80);
    allocator.give_back({start + freed.first, freed.count});
    model.set(freed, '.');
  }
  EXPECT_GT(failures, 100);
}

TEST(Allocator, ALargeWriteTakesTheLongestFreeRuns) {
  constexpr std::uint64_t group = blocks_per_group;
  Allocator allocator{Bitmap(3 * group)};
  allocator.take({0, 3 * group});
  for (std::uint64_t at = 0; at < 3 * group; at += 50) allocator.give_back({at, 1});
  EXPECT_EQ(allocator.take_large(no_address, 0, 2), (Ranges{{0, 1}, {50, 1}}));
  for (const Range range : Ranges{{105, 6}, {group + 20, 10}, {2 * group + 40, 12}, {2 * group + 52, 8}})
    allocator.give_back(range);
  EXPECT_EQ(allocator.take_large(no_address, 0, 37),
            (Ranges{{2 * group + 40, 20}, {group + 20, 10}, {105, 6}, {100, 1}}));
}

// After a start, every group may have a long run for all that the allocator knows.
TEST(Allocator, TheSearchForLongRunsIsBoundedAndGoesOnWithTheNextWrite) {
  constexpr std::uint64_t groups = 100, last = (groups - 1) * blocks_per_group;
  Bitmap used(groups * blocks_per_group);
  used.set({0, used.blocks()}, true);
  for (std::uint64_t at = 0; at < last; at += 1024) used.set({at, 1}, false);
  used.set({last + 1, 8}, false);
  Allocator allocator(std::move(used));
  EXPECT_EQ(allocator.take_large(no_address, 0, 8).size(), 8u);
  EXPECT_EQ(allocator.take_large(no_address, 0, 8), (Ranges{{last + 1, 8}}));
}

TEST(ExtentMap, MatchesItsModel) {
  constexpr std::uint32_t size = limits::blocks_per_object;
  Random random(4);
  ExtentMap map;
  std::vector<std::uint64_t> model(size, no_address);
  for (int i = 0; i < 3000; ++i) {
    const Range range = i % 500 == 0 ? Range{0, size} : any_range(random, size, 60);
    // Few distinct origins, so that extents often merge.
    const std::uint64_t origin = random.below(3) == 0 ? no_address : random.below(2) * (max_blocks - size);
    Ranges old;
    for (std::uint64_t at = range.first; at < range.end(); ++at) {
      if (model[at] != no_address) append(old, {model[at], 1});
      model[at] = origin == no_address ? no_address : origin + at;
    }
    ASSERT_EQ(map.erase(range.first, range.count), old);
    if (origin != no_address) map.insert(range.first, {origin + range.first, range.count});

    const Range window = any_range(random, size, 200);
    Range run{model[window.first], 1};
    while (run.count < window.count &&
           model[window.first + run.count] == (run.first == no_address ? no_address : run.end()))
      ++run.count;
    ASSERT_EQ(map.find(window.first, window.count), run);
    ASSERT_EQ(map.mapped(window.first, window.count),
              window.count - std::count(model.begin() + window.first, model.begin() + window.end(), no_address));
  }
}

// States: . free, p reserved, o owned, r released, c released before the running checkpoint.
TEST(Ledger, FreesOnlyAfterACheckpointAndLogsExactlyTheOwnedBlocks) {
  constexpr std::uint64_t size = 512;
  Random random(5);
  Ledger ledger{Bitmap(size)};
  ledger.end_replay({});
  Bitmap logged(size);
  Model model{std::string(size, '.')};
  const auto move = [&](char from, char to, auto&& action) {
    for (const Range range : model.find(any_range(random, size, 100), from)) {
      action(range);
      model.set(range, to);
    }
  };
  for (int i = 0; i < 1000; ++i) {
    move('.', 'p', [&](Range range) {
      ledger.allocator().take(range);
      ledger.reserve(range);
    });
    move('p', 'o', [&](Range range) { ledger.own(range); });
    move('p', 'r', [&](Range range) { ledger.cancel(range); });
    move('o', 'o', [&](Range range) { ledger.cancel(range); });
    move('o', 'r', [&](Range range) { ledger.release(range, i % 2 == 0); });
    if (i % 6 == 0) {
      for (const OwnerChange& change : ledger.begin_checkpoint()) logged.set(change.range, change.owned);
      ASSERT_EQ(logged.find({0, size}, true), model.find({0, size}, 'o'));
      ASSERT_EQ(logged.group(0), ledger.owned_bits(0));
      model.change('r', 'c');
    } else if (i % 6 == 3) {
      ledger.end_checkpoint();
      while (const auto range = ledger.begin_discard()) {
        ASSERT_TRUE(model.is(*range, 'c') && ledger.used().find(*range, false).empty());
        ledger.end_discard(*range);
      }
      model.change('c', '.');
    }
    ASSERT_EQ(ledger.used().find({0, size}, false), model.find({0, size}, '.'));
    ASSERT_EQ(ledger.owned_blocks(), model.count('o'));
    ASSERT_EQ(ledger.reserved_blocks(), model.count('p'));
  }
}

TEST(ReadCache, ReturnsTheLastWriteAndKeepsItsBound) {
  constexpr std::uint64_t size = 64, capacity = 24, block = limits::block_size;
  Random random(6);
  BufferPool pool;
  ReadCache cache(capacity * block);
  std::string drive(size * block, '.');
  std::uint64_t hits = 0, cached = 0;
  for (int i = 0; i < 3000; ++i) {
    const Range range = any_range(random, size, 3);
    const std::string_view text(drive.data() + range.first * block, range.count * block);
    if (i % 3 == 0) {
      for (std::uint64_t at = range.first; at < range.end(); ++at) drive[at * block + random.below(block)] ^= 1;
      cache.update(range.first, std::as_bytes(std::span(text)));
    } else if (const Slice data = cache.read(range, pool); data.empty()) {
      cache.insert(range.first, std::as_bytes(std::span(text)));
    } else {
      ASSERT_TRUE(data.text() == text);
      ++hits;
    }
  }
  for (std::uint64_t at = 0; at < size; ++at) cached += !cache.read({at, 1}, pool).empty();
  EXPECT_GT(hits, 200u);
  EXPECT_LE(cached, capacity);
}

}  // namespace sd::extent::models_test
