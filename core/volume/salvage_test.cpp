#include "core/volume/salvage.hpp"

#include <gtest/gtest.h>

#include "core/ec/geometry.hpp"

namespace sd::volume_detail {
namespace salvage_test {

constexpr Version at(std::uint64_t sequence) { return {Version::generation_of(5, 0), sequence}; }

class SalvageTest : public ::testing::Test {
 protected:
  SalvageTest() {
    note.older = note.fillable = ~Blocks{};
    note.since = 9;
    note.base = at(1);
    note.awaited.always = {7};
  }

  // A copy that has only block 0, full of `letter`, last changed at `changed`.
  Remains& add(char letter, Version version, Version changed) {
    Remains& added = remains.emplace_back();
    added.version = version;
    added.note.since = note.since;
    added.chunks[0] = {changed, 1, 0, pool.copy_of(std::string(limits::block_size, letter))};
    return added;
  }

  // The block's letter, or "hole", with "!" if it ends the loss; empty if nothing fills the block.
  std::string fill_of(std::uint32_t block) {
    const auto found = Salvage(note, remains, nullptr, pool).block(block);
    if (!found) return "";
    return std::string(found->data.empty() ? "hole" : found->data.text().substr(0, 1)) + (found->certain ? "!" : "");
  }

  BufferPool pool;
  LossNote note;
  std::vector<Remains> remains;
};

TEST_F(SalvageTest, TheNewestCopyFillsAndOnlyAnAwaitedOneEndsTheLoss) {
  add('a', at(2), at(2));
  add('b', at(3), at(3));
  EXPECT_EQ(fill_of(0), "b");
  remains.back().note.holder = 7;
  EXPECT_EQ(fill_of(0), "b!");
}

TEST_F(SalvageTest, ACopyFromAnEarlierLossFillsButDoesNotEndThisOne) {
  add('a', at(2), at(2)).note = {.holder = 7, .since = note.since - 1, .own = {}};
  for (const bool of_entry : {false, true}) {
    note.of_entry = of_entry;
    EXPECT_EQ(fill_of(0), "a") << of_entry;
  }
}

TEST_F(SalvageTest, AStripThatItsNodeHasReplacedByAnotherDoesNotEndTheLoss) {
  const ec::Codec code(ec::policy_of(Redundancy{2, 1}));
  constexpr NodeId data_node = 6;
  Remains& data = add('a', at(2), at(2));
  data.strip = 1;
  data.note.holder = 7;
  add('p', at(3), at(3)).strip = 3;
  for (const NodeId parity_at : {data_node, data_node + 1}) {
    remains.front().node = data_node;
    remains.back().node = parity_at;
    const auto found = Salvage(note, remains, &code, pool).block(0);
    EXPECT_EQ(found.transform([](const SalvagedBlock& block) { return block.certain; }),
              std::optional(parity_at != data_node));
  }
}

TEST_F(SalvageTest, AnOlderCopyDoesNotUndoAFillWhoseRemainsHaveGone) {
  add('a', at(2), at(2));
  note.filled = {at(3), Blocks{1}};
  EXPECT_EQ(fill_of(0), "");
  EXPECT_EQ(fill_of(1), "hole");
}

TEST_F(SalvageTest, AnIncompleteCopyShowsOnlyTheChunksThatItHas) {
  add('a', at(9), at(2)).note.partial = true;
  EXPECT_EQ(fill_of(0), "a");
  EXPECT_EQ(fill_of(1), "hole");
  EXPECT_EQ(fill_of(limits::blocks_per_chunk), "");
}

TEST_F(SalvageTest, AnIncompleteCopyIsOnlyAsRecentAsItsChunks) {
  add('a', at(9), at(2)).note.partial = true;
  add('b', at(3), at(3));
  EXPECT_EQ(fill_of(0), "b");
}

TEST_F(SalvageTest, AChunkFromAPullThatWasCutOffFillsNothing) {
  add('a', at(2), at(3)).note.partial = true;
  EXPECT_EQ(fill_of(0), "");
}

}  // namespace salvage_test
}  // namespace sd::volume_detail
