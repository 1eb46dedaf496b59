// The simulation proves nothing unless its models reject wrong histories and its VDIs lose what they may.
#include <gtest/gtest.h>

#include "proptests/services/content.hpp"
#include "proptests/services/history.hpp"
#include "proptests/services/register.hpp"

namespace sd::servicesim::models_test {

using Values = std::set<std::uint32_t>;

TEST(History, RejectsAnOldValueAfterANewerOneWasRead) {
  History history;
  history.confirm(history.begin_write(1, 7), 2);
  history.confirm(history.begin_write(3, 8), 20);
  history.read({4, 5}, 7);
  history.read({6, 7}, 8);
  EXPECT_TRUE(history.linearizable());
  history.read({8, 9}, 7);
  EXPECT_FALSE(history.linearizable());
}

TEST(History, LetsAnUnconfirmedWriteTakeEffectLateButOnlyOnce) {
  History history;
  history.begin_write(1, 7);
  history.read({2, 3}, 0);
  history.read({4, 5}, 7);
  history.confirm(history.begin_write(6, 8), 7);
  EXPECT_TRUE(history.linearizable());
  history.read({8, 9}, 7);
  EXPECT_FALSE(history.linearizable());
}

TEST(History, RejectsTheValueOfARefusedWrite) {
  History history;
  history.cancel(history.begin_write(1, 7));
  history.read({2, 3}, 7);
  EXPECT_FALSE(history.linearizable());
}

TEST(Register, LosesOnlyAnUncommittedWriteAndOnlyAfterAFault) {
  Register cell;
  const auto unstable = std::make_shared<Update>(Update{{3, 4}, true});
  cell.write(std::make_shared<Update>(Update{{1, 2}, true, 2}), 7);
  cell.write(unstable, 8);
  EXPECT_EQ(cell.values({{8, 9}, 0}), Values{8});
  EXPECT_EQ(cell.values({{8, 9}, 6}), (Values{7, 8}));
  unstable->durable = 5;
  EXPECT_EQ(cell.values({{8, 9}, 6}), Values{8});
}

Status write_block(Volume& volume, std::uint32_t id, bool full = false) {
  const std::string bytes = content(id, 0, Volume::block);
  return volume.apply(Volume::Change::write(0, std::as_bytes(std::span(bytes)), false), full);
}

TEST(Volume, KeepsTheFlushedWriteOrAnyLaterChangeInAPowerCut) {
  Scheduler sim(1, false);
  Values seen;
  for (int round = 0; round < 100; ++round) {
    Volume volume(Volume::object);
    write_block(volume, 1);
    write_block(volume, 2);
    volume.flush(volume.changes());
    write_block(volume, 3);
    volume.apply({.end = Volume::block, .trim = true}, false);
    volume.cut_power(sim);
    std::string word(8, '\0');
    ASSERT_EQ(volume.read(0, std::as_writable_bytes(std::span(word))), Status::ok);
    seen.insert(content_id(word, 0));
  }
  EXPECT_EQ(seen, (Values{0, 2, 3}));
}

TEST(Volume, OverwritesOnlyItsOwnBlocksWhenFull) {
  Volume volume(Volume::object);
  write_block(volume, 1);
  EXPECT_EQ(write_block(volume, 2, true), Status::ok);
  EXPECT_EQ(volume.apply({.end = Volume::block, .trim = true}, true), Status::ok);
  EXPECT_EQ(write_block(volume, 3, true), Status::no_space);
  write_block(volume, 4);
  volume.snapshot();
  EXPECT_EQ(write_block(volume, 5, true), Status::no_space);
}

}  // namespace sd::servicesim::models_test
