#include "core/volume/block_cache.hpp"

#include <gtest/gtest.h>

#include <map>

#include "core/base/random.hpp"
#include "core/volume/cached_reads.hpp"

namespace sd {
namespace block_cache_test {

constexpr std::size_t block = BlockCache::block;

std::vector<std::byte> bytes_of(std::uint64_t stamp, std::size_t size) {
  std::vector<std::byte> bytes(size);
  Random random(stamp);
  for (std::byte& each : bytes) each = static_cast<std::byte>(random.next());
  return bytes;
}

TEST(BlockCache, GivesBackWhatItKeepsAndNothingElse) {
  BlockCache cache(64 * block);
  const std::uint64_t space = cache.new_space(), other = cache.new_space();
  const auto data = bytes_of(1, 3 * block);
  cache.insert(space, block / 2, data);  // two whole blocks of it
  std::vector<std::byte> out(2 * block);
  ASSERT_TRUE(cache.read(space, block, out));
  EXPECT_TRUE(std::equal(out.begin(), out.end(), data.begin() + block / 2));
  std::vector<std::byte> part(100);
  ASSERT_TRUE(cache.read(space, 2 * block - 50, part)) << "over the border of two";
  EXPECT_TRUE(std::equal(part.begin(), part.end(), data.begin() + block * 3 / 2 - 50));
  EXPECT_FALSE(cache.read(space, 0, part)) << "only a part of the first block was there";
  EXPECT_FALSE(cache.read(space, 2 * block, out));
  EXPECT_FALSE(cache.read(other, block, out));
  cache.remove(space, 2 * block + 7, 1);
  EXPECT_FALSE(cache.read(space, block, out));
  EXPECT_EQ(cache.stats().used, block);
}

TEST(BlockCache, KeepsWhatIsReadOftenThroughAScan) {
  BlockCache cache(1024 * block);
  const std::uint64_t space = cache.new_space();
  const auto data = bytes_of(1, block);
  std::vector<std::byte> out(block);
  const auto read = [&](std::uint64_t number) {
    if (cache.read(space, number * block, out)) return true;
    cache.insert(space, number * block, data);
    return false;
  };
  for (int i = 0; i < 3; ++i)
    for (std::uint64_t hot = 0; hot < 256; ++hot) read(hot);
  int found = 0;
  for (std::uint64_t i = 0; i < 100000; ++i) {
    read(1000 + i);
    if (i % 4 == 0) found += read(i / 4 % 256);
  }
  EXPECT_GT(found, 18000) << "of 25,000; where the oldest always goes, none is found";
  EXPECT_LE(cache.stats().used, cache.stats().capacity);
}

// Reads and writes of a few blocks, each answered some time after it began, against what a reader may see.
TEST(CachedReads, NeverShowWhatWasOverwritten) {
  using volume_detail::CachedReads;
  BufferPool pool;
  for (std::uint64_t seed = 1; seed <= 300; ++seed) {
    Random random(seed);
    BlockCache cache(32 * block);
    CachedReads reads(&cache);
    std::uint64_t contents[8] = {}, finished[8] = {};  // stamps: what members hold, and the newest acknowledged
    struct UnderWay {
      IoRequest request;
      std::uint64_t stamp = 0;  // of a write
      std::uint64_t seen = 0;   // of a read, once members answered
      bool applied = false;
    };
    std::map<std::uint64_t, UnderWay> under_way;
    std::uint64_t next = 1;
    for (int step = 0; step < 400; ++step) {
      const std::uint64_t number = random.below(8);
      if (random.below(4) == 0) {
        UnderWay begun;
        begun.request.kind = random.below(4) == 0 ? IoRequest::Kind::write : IoRequest::Kind::read;
        begun.request.offset = number * block;
        begun.request.length = block;
        begun.stamp = next;
        if (const Slice hit = reads.find(begun.request, pool); !hit.empty()) {
          std::uint64_t stamp = 0;
          std::memcpy(&stamp, hit.data(), 8);
          ASSERT_GE(stamp, finished[number]) << "seed " << seed << ", step " << step;
          continue;
        }
        reads.begin(next, begun.request);
        under_way[next++] = begun;
      } else if (!under_way.empty()) {
        auto at = std::next(under_way.begin(), static_cast<std::ptrdiff_t>(random.below(under_way.size())));
        UnderWay& each = at->second;
        const std::uint64_t where = each.request.offset / block;
        const bool writes = each.request.kind == IoRequest::Kind::write;
        if (!each.applied) {
          each.applied = true;
          if (writes)
            contents[where] = std::max(contents[where], each.stamp);
          else
            each.seen = contents[where];
          continue;
        }
        IoDone done;
        if (writes) {
          finished[where] = std::max(finished[where], each.stamp);
        } else {
          Slice data = pool.zeros(block);
          std::memcpy(data.mutable_data(), &each.seen, 8);
          done.payload.push_back(std::move(data));
        }
        reads.end(at->first, done, true);
        under_way.erase(at);
      }
    }
    EXPECT_GT(cache.stats().hit, 0u);
  }
}

}  // namespace block_cache_test
}  // namespace sd
