#include "core/volume/own_blocks.hpp"

#include <gtest/gtest.h>

#include "core/base/codec.hpp"

namespace sd::volume_detail {
namespace own_blocks_test {

using limits::block_size;

class OwnBlocksTest : public ::testing::Test {
 protected:
  // Of an object that holds just this block.
  Payload answer(std::uint32_t block) {
    std::string bits;
    Writer writer(bits);
    for (std::uint32_t word = 0; word < limits::blocks_per_object / 64; ++word)
      writer.u64(word == block / 64 ? std::uint64_t{1} << block % 64 : 0);
    return {pool.copy_of(bits)};
  }
  BufferPool pool;
  OwnBlocks blocks;
};

TEST_F(OwnBlocksTest, AreAskedForOnce) {
  EXPECT_EQ(blocks.find(7), nullptr);
  EXPECT_TRUE(blocks.wait(7, 100));
  EXPECT_FALSE(blocks.wait(7, 101));
  EXPECT_EQ(blocks.find(7), nullptr);
  EXPECT_TRUE(blocks.on_answer(7, answer(1023)));
  EXPECT_EQ(blocks.take_waiting(7), (std::vector<std::uint64_t>{100, 101}));
  ASSERT_NE(blocks.find(7), nullptr);
  EXPECT_TRUE(blocks.find(7)->test(1023));
  EXPECT_EQ(blocks.find(7)->count(), 1u);
}

TEST_F(OwnBlocksTest, IncludeWhatWasWrittenWhileTheyWereAskedFor) {
  blocks.wait(7, 100);
  blocks.wrote(7, 3 * block_size, 2 * block_size);
  blocks.wrote(7, 9 * block_size + 512, 512);
  EXPECT_TRUE(blocks.on_answer(7, answer(0)));
  for (const std::size_t block : {0, 3, 4, 9}) EXPECT_TRUE(blocks.find(7)->test(block)) << block;
  EXPECT_EQ(blocks.find(7)->count(), 4u);
}

TEST_F(OwnBlocksTest, AreAskedForAgainWhenTheyMayBeWrong) {
  blocks.wait(7, 100);
  blocks.forget(7);
  EXPECT_FALSE(blocks.on_answer(7, answer(0))) << "a write has failed meanwhile";
  EXPECT_TRUE(blocks.on_answer(7, answer(1)));
  blocks.take_waiting(7);
  blocks.forget(7);
  EXPECT_EQ(blocks.find(7), nullptr);
}

TEST_F(OwnBlocksTest, OfManyObjectsAreForgotten) {
  constexpr std::uint32_t many = 20000;
  for (std::uint32_t index = 0; index < many; ++index) {
    blocks.wait(index, index);
    if (index == 5) continue;  // still asked for
    blocks.on_answer(index, answer(0));
    blocks.take_waiting(index);
    blocks.trim();
  }
  std::uint32_t known = 0;
  for (std::uint32_t index = 0; index < many; ++index) known += blocks.find(index) != nullptr;
  EXPECT_LT(known, 17000u);
  EXPECT_EQ(blocks.take_waiting(5), std::vector<std::uint64_t>{5});
}

}  // namespace own_blocks_test
}  // namespace sd::volume_detail
