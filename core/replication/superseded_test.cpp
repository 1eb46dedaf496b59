#include "core/replication/superseded.hpp"

#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"

namespace sd::replication {
namespace superseded_test {

Version at(std::uint64_t log_index, std::uint64_t sequence) { return {Version::generation_of(log_index, 0), sequence}; }

// Node 1 was down in the clean epoch, which began at log index 10, and is back.
Question returned(std::vector<Answer> answers) {
  Question q;
  q.periods = {{10, {2, 3}, {}, {}}, {20, {1, 2, 3}, {}, {}}};
  q.acting = q.places = {1, 2, 3};
  q.redundancy = Redundancy::copies(3);
  q.answers = std::move(answers);
  return q;
}

Version winner(Question q) {
  drop_superseded(q);
  return judge(q).winner;
}

TEST(Superseded, AVersionThatTheCleanEpochLacksLoses) {
  EXPECT_EQ(winner(returned({{1, at(5, 8)}, {2, at(5, 7)}, {3, at(5, 7)}})), at(5, 7));
  EXPECT_EQ(winner(returned({{1, at(5, 1)}, {2, {}}, {3, {}}})), Version{});
}

// The record of an empty object has reached only node 2, which has restarted since.
TEST(Superseded, AnInterruptedFirstWriteBringsNoOlderVersionBack) {
  Question q = returned({{1, at(5, 1)}, {2, at(20, 1)}});
  q.periods = {{10, {2}, {2}, {}}, {20, {1, 2}, {2}, {}}, {30, {1, 2}, {}, {}}};
  q.acting = q.places = {1, 2};
  expect_only_bug_breaks(SimBug::first_write_revives, [&] { return winner(q) == Version{}; });
}

TEST(Superseded, AnInterruptedCopyIsAWitnessWhileAnotherReplicaMayReturn) {
  Question q = returned({{1, at(5, 8)}, {.from = 2, .version = at(5, 7), .incomplete = true, .interrupted = true}});
  Question declared = q;
  EXPECT_TRUE(drop_superseded(q));
  EXPECT_NE(judge(q).outcome, Verdict::Outcome::decided);
  declared.periods[0].given_up = {3};
  EXPECT_EQ(winner(declared), at(5, 8));
}

TEST(Superseded, AnInterruptedCopyOfAFirstWriteShowsThatTheObjectWasEmpty) {
  Question q = returned({{1, at(5, 1)}, {.from = 2, .version = at(20, 1), .incomplete = true, .interrupted = true}});
  q.periods = {{10, {2}, {2}, {}}, {20, {1, 2}, {1, 2}, {}}, {30, {1, 2}, {}, {}}};
  q.acting = q.places = {1, 2};
  EXPECT_TRUE(drop_superseded(q));
  EXPECT_EQ(judge(q).outcome, Verdict::Outcome::decided);
  EXPECT_EQ(judge(q).winner, Version{});
}

// The write of period 20 shows that node 3 was made equal to a winner, so the version of node 2 had been dropped.
TEST(Superseded, ADamagedJournalBringsNoDroppedVersionBack) {
  Question q = returned({{1, at(20, 9)}, {.from = 2, .version = at(10, 9), .blind_through = 20}, {3, at(10, 8)}});
  q.periods = {{10, {1, 2, 3}, {1, 2, 3}, {}}, {20, {1, 2, 3}, {1, 2}, {}}, {30, {1, 2, 3}, {}, {}}};
  EXPECT_EQ(judge(q).winner, at(10, 9));
  EXPECT_EQ(winner(q), at(10, 8));
}

TEST(Superseded, AVersionThatOneWitnessHasStays) {
  EXPECT_EQ(winner(returned({{1, at(5, 7)}, {2, {}}, {3, at(5, 7)}})), at(5, 7));
}

TEST(Superseded, AReplicaThatLostItsCopyIsNoWitness) {
  Question q = returned({{1, at(5, 7)}, {2, {}, true}, {3, {}, true}});
  EXPECT_FALSE(drop_superseded(q));
}

TEST(Superseded, ANewReplicaIsAWitnessOnceTheObjectWasWritten) {
  Question q = returned({{1, at(5, 8)}, {2, at(15, 8)}, {4, at(5, 7)}});
  q.periods = {{10, {2, 3}, {2}, {}}, {15, {2, 4}, {2}, {}}, {20, {1, 2, 4}, {}, {}}};
  q.acting = q.places = {1, 2, 4};
  q.patience_over = true;
  EXPECT_EQ(winner(q), at(5, 7)) << "neither of the two unacknowledged writes";
}

// No index named the object in the clean epoch. Node 3 has collected its strip, and node 2 never had one.
TEST(Superseded, StripsThatTheCollectorsHaveLeftDoNotBlockAnObject) {
  Question q = returned({{1, at(5, 1), false, 1}, {2, {}}, {3, {}}});
  q.periods = {{10, {1, 2, 3}, {1, 2, 3}, {}}, {20, {1, 2, 3}, {}, {}}};
  q.redundancy = {2, 1};
  const auto is_empty = [](Question asked) {
    drop_superseded(asked);
    const Verdict verdict = judge(asked);
    return verdict.outcome == Verdict::Outcome::decided && verdict.winner == Version{} && !verdict.final;
  };
  EXPECT_TRUE(is_empty(q));

  Question blind = q, away = q, recent = q, declared = q;
  blind.answers[1].blind_through = 10;
  away.answers.pop_back();
  recent.answers[0].version = at(10, 1);
  declared.declared_at = 7;
  for (const Question& each : {blind, away, recent, declared}) EXPECT_FALSE(is_empty(each));
}

TEST(Superseded, AStripKeepsTheVersionsBeforeIt) {
  Question q = returned({{1, at(5, 9), false, 1, {at(5, 7), at(5, 8)}}, {2, at(5, 7), false, 2}});
  EXPECT_TRUE(drop_superseded(q));
  EXPECT_EQ(q.answers[0].version, at(5, 7));
  EXPECT_TRUE(q.answers[0].earlier.empty());
}

}  // namespace superseded_test
}  // namespace sd::replication
