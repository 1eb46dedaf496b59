#include "core/volume/cache_file.hpp"

#include <gtest/gtest.h>

#include <map>

#include "core/cluster/some_members.hpp"
#include "core/volume/block_cache.hpp"
#include "core/volume/volume.hpp"

namespace sd {
namespace cache_file_test {

constexpr std::size_t block = BlockCache::block;

// Holds a block of 'a' and one of 'b'.
struct CacheInFile : ::testing::Test {
  CacheInFile() {
    insert(0, 'a');
    insert(1, 'b');
    perform();
  }
  void insert(std::uint64_t number, char filler) {
    cache.insert(space, number * block, pool.copy_of(std::string(block, filler)).bytes());
  }
  void perform(Status status = Status::ok) {
    for (const DiskOp& op : std::exchange(file.effects().disk, {})) {
      if (op.kind == DiskOp::Kind::write) stored[op.offset] = op.slices.front().text();
      file.on_disk({op.tag, op.kind, status, op.file.disk, pool.copy_of(stored[op.offset]), {}});
    }
  }
  bool fetch() { return cache.fetch(1, space, block - 2, 4) != 0; }
  std::string answer() {
    std::string text;
    EXPECT_EQ(file.effects().answers.size(), 1u);
    for (const auto& each : std::exchange(file.effects().answers, {}))
      for (const Slice& slice : each.data) text += slice.text();
    return text;
  }

  BufferPool pool;
  BlockCache cache{16 * block, pool};
  CacheFile& file = *cache.file();
  const std::uint64_t space = cache.new_space();
  std::map<std::uint64_t, std::string> stored;
};

TEST_F(CacheInFile, AVolumeDoesNotEndWhileItWaitsForTheFile) {
  cluster::State state = cluster::testing::some_members(3);
  const auto apply = [&](cluster::CommandBody body) { state.apply(state.applied + 1, {0, 0, 0, std::move(body)}); };
  apply(cluster::Format{1, 3, true, 0});
  state.level = listing_level;
  apply(cluster::CreateVdi{"a", limits::object_size, 3});
  const Vid vid = state.find("a")->vid;
  apply(cluster::TakeOwnership{vid, 1, 1, 0});
  const cluster::Placement placement(state);
  Volume volume(0, 1, vid, pool, state, placement, {}, &cache);
  VolumeEffects out;
  volume.set_serving(0, true, out);
  cache.insert(cache.new_space() - 1, 0, pool.zeros(block).bytes());  // the space that the volume has taken
  perform();
  for (int i = 1; i <= 4; ++i) {
    volume.tick(seconds(i), out);
    volume.prepare_to_end(seconds(i), out);
    for (const auto& [to, flush] : std::exchange(out.requests, {})) {
      peer::ObjectReply reply = peer::addressed_reply(flush);
      reply.generation = flush.generation;
      volume.on_reply(seconds(i), to, std::move(reply), out);
    }
  }
  ASSERT_TRUE(volume.prepare_to_end(seconds(5), out));

  IoRequest read;
  read.kind = IoRequest::Kind::read;
  read.length = block;
  volume.submit(seconds(5), 1, std::move(read), out);
  ASSERT_TRUE(out.requests.empty());
  EXPECT_FALSE(volume.prepare_to_end(seconds(1000), out));
}

TEST_F(CacheInFile, APlaceIsNeverReadAndWrittenAtOnce) {
  ASSERT_TRUE(fetch());
  cache.remove(space, 0, block);
  insert(0, 'c');
  EXPECT_EQ(file.effects().disk.size(), 2u) << "the two reads";
  perform();
  EXPECT_EQ(answer(), "aabb");
  insert(0, 'c');
  EXPECT_FALSE(fetch());
  perform();
  ASSERT_TRUE(fetch());
  perform();
  EXPECT_EQ(answer(), "ccbb");
}

TEST_F(CacheInFile, DamageIsNoAnswer) {
  stored.begin()->second[7] ^= 1;
  ASSERT_TRUE(fetch());
  perform();
  EXPECT_EQ(answer(), "");
}

TEST_F(CacheInFile, IsPassedByWhileItsDiskHangs) {
  ASSERT_TRUE(fetch());
  file.tick(seconds(1));
  EXPECT_EQ(answer(), "");
  EXPECT_FALSE(fetch());
  perform();
  EXPECT_TRUE(file.effects().answers.empty());
  file.tick(seconds(2));
  EXPECT_TRUE(fetch());
}

TEST_F(CacheInFile, EndsWithAnErrorOfItsDisk) {
  insert(2, 'c');
  perform(Status::no_space);
  EXPECT_EQ(file.effects().notices.size(), 1u);
  EXPECT_FALSE(fetch());
}

}  // namespace cache_file_test
}  // namespace sd
