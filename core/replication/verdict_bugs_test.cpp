// Verdicts that a planted bug changes. testdata/ has the worked examples.
#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "core/replication/verdict.hpp"

namespace sd::replication {
namespace verdict_bugs_test {

TEST(AnInterruptedCommit, IsUndoneUnlessAReplicaHasLostState) {
  const Version kept{Version::generation_of(10, 0), 7}, dropped{kept.generation, 8};
  Question question;
  question.redundancy = {2, 1};
  question.acting = question.places = {1, 2, 3};
  question.periods = {{10, {1, 2, 3}, {1}, {}}, {20, {2, 3}, {}, {}}, {30, {1, 2, 3}, {}, {}}};
  question.answers = {{1, dropped, false, 1}, {2, kept, false, 2}, {3, kept, false, 3}};
  expect_only_bug_breaks(SimBug::await_dropped_commit, [&] {
    const Verdict verdict = judge(question);
    return verdict.outcome == Verdict::Outcome::decided && verdict.winner == kept && verdict.laggards == ActingSet{1};
  });
  question.answers[1].blind_through = 20;
  EXPECT_EQ(judge(question).outcome, Verdict::Outcome::no_whole_copy);
}

TEST(AnInterruptedCommit, IsUndoneAfterALossThatPrecedesTheKeptVersion) {
  const Version kept{Version::generation_of(10, 0), 7}, dropped{kept.generation, 8};
  Question question;
  question.redundancy = {2, 1};
  question.acting = question.places = {1, 2, 3};
  question.periods = {{5, {1, 2, 4}, {4}, {}}, {10, {1, 2, 3}, {1}, {}}, {20, {2, 3}, {}, {}}, {30, {1, 2, 3}, {}, {}}};
  question.answers = {{1, dropped, false, 1}, {2, kept, false, 2}, {3, kept, false, 3}, {4, {}}};
  question.answers[3].blind_through = 5;
  EXPECT_EQ(judge(question).outcome, Verdict::Outcome::decided);
  question.answers.pop_back();
  question.periods[0].given_up = {4};
  question.declared_at = 10;
  EXPECT_EQ(judge(question).outcome, Verdict::Outcome::decided);
}

TEST(AnInterruptedCommit, WaitsOnlyForReplicasThatMayHaveIt) {
  const Version kept{Version::generation_of(10, 0), 7}, dropped{kept.generation, 8};
  const auto outcome_with_absent_node_in = [&](std::uint64_t log_index) {
    Question question;
    question.redundancy = {2, 1};
    question.acting = question.places = {1, 2, 3};
    question.periods = {
        {5, {1, 2, 3}, {1}, {}}, {10, {1, 2, 3}, {1}, {}}, {20, {2, 3}, {}, {}}, {30, {1, 2, 3}, {}, {}}};
    std::ranges::find(question.periods, log_index, &Period::log_index)->acting = {4, 2, 3};
    question.answers = {{1, dropped, false, 1}, {2, kept, false, 2}, {3, kept, false, 3}};
    return judge(question).outcome;
  };
  EXPECT_EQ(outcome_with_absent_node_in(5), Verdict::Outcome::decided);
  EXPECT_EQ(outcome_with_absent_node_in(20), Verdict::Outcome::no_whole_copy);
}

TEST(AnInterruptedCommit, IsUndoneBesideAnIncompleteStripThatCannotHaveHadIt) {
  const Version older{Version::generation_of(10, 0), 2}, kept{older.generation, 7}, dropped{older.generation, 8};
  const auto outcome_beside = [&](const Answer& incomplete) {
    Question question;
    question.redundancy = {2, 2};
    question.acting = question.places = {1, 2, 3, 4};
    question.periods = {{10, question.acting, {}, {}}, {20, {2, 3, 4}, {}, {}}, {30, question.acting, {}, {}}};
    question.answers = {{1, dropped, false, 1}, {2, kept, false, 2}, {3, kept, false, 3}, incomplete};
    return judge(question).outcome;
  };
  using enum Verdict::Outcome;
  EXPECT_EQ(outcome_beside({.from = 4, .version = older, .incomplete = true, .interrupted = true}), decided);
  EXPECT_EQ(outcome_beside({.from = 4, .version = {Version::generation_of(20, 0), 0}, .incomplete = true}), decided);
  EXPECT_EQ(outcome_beside({.from = 4, .version = dropped, .incomplete = true, .interrupted = true}), no_whole_copy);
  EXPECT_EQ(outcome_beside({.from = 4, .version = older, .incomplete = true, .ruined = true}), no_whole_copy);
}

TEST(ALastPendingStrip, IsGivenUpOnceTheOtherDrivesAreDeclaredLost) {
  Question question;
  question.redundancy = {2, 1};
  question.acting = question.places = {1, 2, 3};
  question.periods = {{30, {2, 3}, {}, {}}, {50, question.acting, {}, {}}};
  question.declared_at = 45;
  question.answers = {{1, {Version::generation_of(20, 0), 1}, false, 1, {Version{}}}};
  for (const NodeId node : {2u, 3u})
    question.answers.push_back({.from = node, .version = {}, .incomplete = true, .blind_through = 38, .ruined = true});
  question.answers[1].declared_lost = true;
  question.answers[2].ruined = false;
  EXPECT_EQ(judge(question).outcome, Verdict::Outcome::waits_for_members);
  question.answers[2].ruined = question.answers[2].declared_lost = true;
  EXPECT_EQ(judge(question).outcome, Verdict::Outcome::given_up);
}

TEST(ALastPendingStrip, IsGivenUpBesideOutdatedStripsToo) {
  const Version old{Version::generation_of(20, 0), 1}, pending{old.generation, 2};
  Question question;
  question.redundancy = {2, 2};
  question.acting = question.places = {1, 2, 3, 4};
  question.periods = {{30, {3, 4}, {}, {}}, {50, question.acting, {}, {}}};
  question.declared_at = 45;
  question.answers = {{1, pending, false, 1, {old}}, {2, old, false, 2}};
  for (const NodeId node : {3u, 4u})
    question.answers.push_back(
        {.from = node, .version = {}, .incomplete = true, .blind_through = 38, .ruined = true, .declared_lost = true});
  EXPECT_EQ(judge(question).outcome, Verdict::Outcome::given_up);
}

TEST(AnUnacknowledgedWrite, CostsNoIntactStrip) {
  const Version old{Version::generation_of(10, 0), 7}, pending{old.generation, 8};
  Question question;
  question.redundancy = {4, 2};
  question.acting = question.places = {1, 2, 3, 4, 5, 6};
  question.periods = {{10, question.acting, {}, {}}};
  for (std::uint8_t strip = 1; strip <= 6; ++strip)
    question.answers.push_back(strip <= 4 ? Answer{strip, pending, false, strip, {old}}
                                          : Answer{strip, old, false, strip});
  expect_only_bug_breaks(SimBug::commit_on_few_strips, [&] { return judge(question).holders == question.acting; });
}

TEST(AnExclusionMarker, IsReplacedAlthoughNothingIsLeftOfTheObject) {
  Question question;
  question.redundancy = {1, 1};
  question.acting = {1, 2};
  question.periods = {{10, {1, 2}, {1, 2}, {}}, {20, {1, 2}, {}, {}}};
  question.answers = {{1, {}}, {2, {Version::generation_of(10, 0), 0}, true}};
  EXPECT_EQ(judge(question).outcome, Verdict::Outcome::decided);
  expect_only_bug_breaks(SimBug::marker_of_nothing_stays, [&] { return !judge(question).final; });
}

TEST(AnInterruptedCommit, OfAFirstWriteIsUndoneOnceAnotherHasBegun) {
  const Version dropped{Version::generation_of(10, 0), 1}, begun{Version::generation_of(20, 0), 1};
  Question question;
  question.redundancy = {2, 1};
  question.acting = question.places = {1, 2, 3};
  question.periods = {{10, {1, 2, 3}, {1, 2}, {}}, {20, {2, 3}, {}, {}}, {30, {1, 2, 3}, {}, {}}};
  question.answers = {{1, dropped, false, 1}, {2, begun, false, 2, {Version{}}}, {3, {}}};
  expect_only_bug_breaks(SimBug::await_dropped_first_write,
                         [&] { return judge(question).outcome == Verdict::Outcome::decided; });
  question.answers[1] = {2, {}};  // nothing shows why the other strips are gone
  EXPECT_EQ(judge(question).outcome, Verdict::Outcome::no_whole_copy);
}

// Node 2 had lost its drive, and the write that begins the object again has reached only that node.
TEST(AnInterruptedFirstWrite, AfterADeclaredLossLeavesTheObjectLost) {
  const Version oldest{Version::generation_of(5, 0), 8}, lost{Version::generation_of(17, 0), 13};
  Question question;
  question.redundancy = {2, 1};
  question.acting = question.places = {1, 2, 3};
  question.periods = {{10, {1, 3}, {}, {}}, {17, {2, 3}, {}, {}}, {21, {1, 2, 3}, {}, {}}};
  question.answers = {
      {1, oldest, false, 1}, {2, {Version::generation_of(21, 0), 1}, false, 2, {Version{}}}, {3, lost, false, 3}};
  question.declared_at = 21;
  EXPECT_EQ(judge(question).outcome, Verdict::Outcome::given_up);
}

TEST(AnExclusionMarker, AtEveryReplicaMeansThatNothingWasFlushed) {
  Question question;
  question.redundancy = {1, 1};
  question.acting = {1, 2};
  question.periods = {{10, {1, 2}, {1, 2}, {}}, {20, {1, 2}, {1}, {}}, {30, {1, 2}, {}, {}}};
  question.answers = {{1, {Version::generation_of(10, 0), 0}, true}, {2, {Version::generation_of(20, 0), 0}, true}};
  expect_only_bug_breaks(SimBug::await_bare_markers, [&] {
    const Verdict verdict = judge(question);
    return verdict.outcome == Verdict::Outcome::decided && verdict.winner == Version{} && !verdict.final;
  });
  Question forced = question;
  forced.periods[0].forced = true;
  forced.declared_at = 20;
  EXPECT_EQ(judge(forced).outcome, Verdict::Outcome::given_up);
  forced.declared_at = 0;  // as below disasters_level
  forced.periods[0].given_up = {1};
  EXPECT_EQ(judge(forced).outcome, Verdict::Outcome::given_up);
  question.answers.pop_back();
  EXPECT_EQ(judge(question).outcome, Verdict::Outcome::no_whole_copy);
  question.answers = {{1, {}, true}, {2, {}, true}};  // as from nodes of an old release that have lost their drives
  EXPECT_EQ(judge(question).outcome, Verdict::Outcome::no_whole_copy);
}

}  // namespace verdict_bugs_test
}  // namespace sd::replication
