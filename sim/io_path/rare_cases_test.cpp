// Forces situations that seeds meet too rarely.
#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "core/replication/verdict.hpp"
#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace rare_cases_test {

using Answer = Scenario::Answer;

TEST(AfterASnapshot, ARetryThatEndsByItsReceiptLeavesTheBlockShared) {
  expect_only_with_bug(SimBug::receipt_owns_block, [] {
    Shape shape{.nodes = 4, .copies = 3, .gateways = 1, .objects = 4, .op_timeout = seconds(120)};
    shape.tune = [](Config& config) { config.remembered_writes = 4; };
    Scenario s(shape);
    const std::uint32_t gateway = 3, owner = (s.leader() + 1) % 3, next = (s.leader() + 2) % 3;
    EXPECT_TRUE(s.write_all(owner, 4));
    EXPECT_EQ(s.write(gateway, 0, 8), Answer::ok);
    s.one_way({owner}, {gateway});
    const Scenario::Asked write = s.ask(OpClass::write, gateway, 0, 4);
    s.run(milliseconds(100));
    s.reject({owner}, {gateway});  // only the reply is lost
    s.run(milliseconds(10));
    s.heal_network();
    s.run(milliseconds(200));
    for (int i = 0; i < 8; ++i) EXPECT_EQ(s.write(owner, 64, 8), Answer::ok);
    EXPECT_TRUE(s.came_by(Probe::receipt_issued));
    EXPECT_EQ(s.order(client::VdiSnapshot{"vol0", "s"}, next), "");
    EXPECT_EQ(s.answer(write), Answer::pending);
    s.kill({owner});
    EXPECT_EQ(s.wait(write), Answer::ok);
    s.read(gateway, 0, 8);
    return s.settle();
  });
}

TEST(AfterASnapshot, AnEmptiedCodedObjectIsRemovedOnceTheSnapshotIsGone) {
  expect_only_with_bug(SimBug::keep_once_shared, []() -> std::string {
    Scenario s({.nodes = 3, .copies = 2, .data_strips = 2});
    const Vid snapshot = s.state(0).find("vol0")->vid;
    EXPECT_EQ(s.write(0, 0, 8), Answer::ok);
    EXPECT_EQ(s.order(client::VdiSnapshot{"vol0", "s"}), "");
    EXPECT_EQ(s.write(0, 0, 8), Answer::ok);
    EXPECT_EQ(s.order(client::VdiDelete{"vol0@s"}), "");
    EXPECT_TRUE(s.until([&] { return !s.state(0).find(snapshot); }));
    const Oid oid = Oid::data(s.state(0).find("vol0")->vid, 0);
    const auto is_stored = [&] { return std::ranges::count(s.machine(0).disk.files(), oid.value, &FileId::id) > 0; };
    EXPECT_TRUE(s.until(is_stored));
    EXPECT_EQ(s.trim(0, 0, Scenario::object), Answer::ok);
    return s.until([&] { return !is_stored(); }, seconds(15)) ? s.settle() : "the object stays";
  });
}

TEST(AnInterruptedCommit, IsUndoneUnlessAReplicaHasLostState) {
  using replication::Verdict;
  const Version kept{Version::generation_of(10, 0), 7}, dropped{kept.generation, 8};
  replication::Question question;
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

}  // namespace rare_cases_test
}  // namespace sd::sim
