#include "core/raft/raft.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include "core/base/sim_bug_list.hpp"
#include "core/raft/test_cluster.hpp"

namespace sd::raft {
namespace raft_test {

Config with(Config c, NodeId id, char role) {
  std::erase(c.voters, id);
  std::erase(c.learners, id);
  if (role == 'v') c.voters.push_back(id);
  if (role == 'l') c.learners.push_back(id);
  std::sort(c.voters.begin(), c.voters.end());
  std::sort(c.learners.begin(), c.learners.end());
  return c;
}

// The leader takes the step and it is committed and known to all.
::testing::AssertionResult change(TestCluster& c, NodeId id, char role) {
  const bool done = c.run_until([&] {
    Raft* l = c.leader();
    return l && c.propose_config(l->id(), with(l->config(), id, role));
  });
  if (done && c.run_until([&] { return c.settled(); })) return ::testing::AssertionSuccess();
  return ::testing::AssertionFailure() << "node " << id << " to " << role << ": "
                                       << (done ? "not settled " : "not accepted ") << c.violation;
}

// Nodes 1..n, the first `voters` of them voters and the others learners.
void form(TestCluster& c, NodeId n, NodeId voters) {
  for (NodeId id = 1; id <= n; ++id) c.start(id);
  c.run_for(milliseconds(100));
  c.bootstrap(1);
  for (NodeId id = 2; id <= n; ++id) {
    ASSERT_TRUE(change(c, id, 'l'));
    if (id <= voters) {
      ASSERT_TRUE(change(c, id, 'v'));
    }
  }
}

TEST(Raft, an_empty_node_waits) {
  TestCluster c(1);
  c.start(1);
  c.run_for(seconds(60));
  EXPECT_TRUE(c.nodes.at(1).raft->empty());
  EXPECT_EQ(c.nodes.at(1).disk.writes, 0u);
}

TEST(Raft, a_group_of_one_commits_with_one_sync) {
  TestCluster c(1);
  c.start(1);
  c.run_for(milliseconds(100));
  c.bootstrap(1);
  c.run_for(milliseconds(100));
  Raft& r = *c.nodes.at(1).raft;
  ASSERT_TRUE(r.is_leader());
  EXPECT_EQ(r.quorum_contact(12345), 12345u);
  const std::size_t syncs = c.nodes.at(1).disk.syncs;
  const auto index = c.propose(1, "x");
  ASSERT_TRUE(index);
  EXPECT_LT(r.commit_index(), *index);
  c.run_for(milliseconds(50));
  EXPECT_EQ(r.commit_index(), *index);
  EXPECT_EQ(c.nodes.at(1).disk.syncs, syncs + 1);
}

TEST(Raft, a_group_of_one_comes_back_with_its_log_at_once) {
  TestCluster c(1);
  c.start(1);
  c.run_for(milliseconds(100));
  c.bootstrap(1);
  c.run_for(milliseconds(100));
  for (int i = 0; i < 120; ++i) c.propose(1, "x" + std::to_string(i));
  c.run_for(milliseconds(100));
  const Index committed = c.nodes.at(1).raft->commit_index();
  c.crash(1);
  c.start(1);
  c.run_for(milliseconds(100));
  EXPECT_TRUE(c.nodes.at(1).raft->is_leader());
  EXPECT_GT(c.nodes.at(1).applied, committed);
  EXPECT_EQ(c.violation, "");
}

TEST(Raft, refuses_other_groups) {
  TestCluster c(1);
  form(c, 3, 3);
  Raft& r = *c.nodes.at(2).raft;
  const Term term = r.term();
  Effects out;
  Message m;
  m.type = Message::Type::append;
  m.group = c.group + 1;
  m.term = term + 5;
  m.from = 3;
  r.on_message(c.local(c.nodes.at(2)), std::move(m), out);
  EXPECT_EQ(r.term(), term);
  EXPECT_TRUE(out.messages.empty());
}

TEST(Raft, a_group_elects_a_new_leader_and_the_old_one_follows) {
  TestCluster c(3);
  form(c, 3, 3);
  const NodeId old = c.leader()->id();
  c.isolate(old);
  ASSERT_TRUE(c.run_until([&] { return c.leader() && c.leader()->id() != old; }, seconds(5)));
  EXPECT_TRUE(c.run_until([&] { return !c.nodes.at(old).raft->is_leader(); }, seconds(2))) << "check-quorum";
  ASSERT_TRUE(c.propose(c.leader()->id(), "x"));
  c.heal();
  EXPECT_TRUE(c.run_until([&] { return c.settled(); }, seconds(5)));
  EXPECT_EQ(c.violation, "");
}

TEST(Raft, a_leader_hands_over_to_a_voter_without_a_pause) {
  TestCluster c(5);
  form(c, 4, 3);
  const NodeId old = c.leader()->id();
  ASSERT_TRUE(c.hand_over(old));
  EXPECT_FALSE(c.nodes.at(old).raft->is_leader());
  ASSERT_TRUE(c.run_until([&] { return c.leader() && c.leader()->id() != old; }, milliseconds(100)))
      << "no election timeout passes";
  EXPECT_NE(c.leader()->id(), 4u) << "a learner does not lead";
  EXPECT_EQ(c.leader()->earlier_contact_bound(), c.leader()->leader_since())
      << "voters did not keep faith with the one before";
  EXPECT_TRUE(c.run_until([&] { return c.settled(); }, seconds(5)));
  EXPECT_EQ(c.violation, "");
}

TEST(Raft, a_leader_without_a_voter_that_is_up_to_date_does_not_hand_over) {
  TestCluster c(6);
  form(c, 3, 3);
  const NodeId old = c.leader()->id();
  c.isolate(old);
  ASSERT_TRUE(c.propose(old, "x"));
  EXPECT_FALSE(c.hand_over(old));
  EXPECT_TRUE(c.nodes.at(old).raft->is_leader());
}

TEST(Raft, a_late_word_to_take_over_is_ignored) {
  TestCluster c(7);
  form(c, 3, 3);
  Message m;
  m.type = Message::Type::take_over;
  m.group = c.group;
  m.from = c.leader()->id();
  m.term = c.leader()->term() - 1;
  const NodeId other = c.leader()->id() == 1 ? 2 : 1;
  const Term term = c.nodes.at(other).raft->term();
  c.tell(other, std::move(m));
  EXPECT_EQ(c.nodes.at(other).raft->term(), term);
  EXPECT_EQ(c.nodes.at(other).raft->role(), Role::follower);
}

TEST(Raft, nobody_waits_for_a_leader_whose_process_is_gone) {
  TestCluster c(8);
  form(c, 3, 3);
  const NodeId old = c.leader()->id();
  c.crash(old, false);
  for (auto& [id, n] : c.nodes)
    if (n.raft) c.leader_gone(id, old);
  ASSERT_TRUE(c.run_until([&] { return c.leader() != nullptr; }, milliseconds(300)));
  EXPECT_EQ(c.violation, "");
  // Of one that does not lead it is no news.
  Raft& leader = *c.leader();
  for (auto& [id, n] : c.nodes)
    if (n.raft) c.leader_gone(id, old);
  c.run_for(seconds(3));
  EXPECT_TRUE(leader.is_leader());
}

TEST(Raft, a_node_that_was_cut_off_does_not_disturb) {
  TestCluster c(4);
  form(c, 3, 3);
  const NodeId lead = c.leader()->id();
  const Term term = c.leader()->term();
  const NodeId away = lead == 3 ? 2 : 3;
  c.isolate(away);
  c.run_for(seconds(30));
  EXPECT_EQ(c.nodes.at(away).raft->term(), term) << "pre-vote";
  c.heal();
  c.run_for(seconds(5));
  EXPECT_EQ(c.leader()->id(), lead);
  EXPECT_EQ(c.leader()->term(), term);
}

TEST(Raft, a_voter_refuses_others_while_it_hears_from_the_leader) {
  TestCluster c(5);
  form(c, 3, 3);
  const NodeId lead = c.leader()->id();
  const NodeId voter = lead == 1 ? 2 : 1;
  Raft& r = *c.nodes.at(voter).raft;
  c.run_for(seconds(1));
  const Term term = r.term();
  for (const auto type : {Message::Type::vote, Message::Type::pre_vote}) {
    Message m;
    m.type = type;
    m.group = c.group;
    m.from = 6 - lead - voter;
    m.term = term + 1;
    m.index = r.last_index() + 10;
    m.log_term = term;
    Effects out;
    r.on_message(c.local(c.nodes.at(voter)), std::move(m), out);
    EXPECT_TRUE(out.messages.empty());
  }
  EXPECT_EQ(r.term(), term);
}

// What it acknowledged before it stopped still binds it.
TEST(Raft, a_voter_keeps_the_leaders_lease_over_a_restart) {
  TestCluster c(6);
  form(c, 3, 3);
  const NodeId voter = c.leader()->id() == 1 ? 2 : 1;
  c.crash(voter);
  c.cut.insert({c.leader()->id(), voter});
  c.start(voter);
  ASSERT_TRUE(c.run_until([&] { return c.nodes.at(voter).raft->ready(); }));
  Raft& r = *c.nodes.at(voter).raft;
  Message m;
  m.type = Message::Type::vote;
  m.group = c.group;
  m.from = 6 - c.leader()->id() - voter;
  m.term = r.term() + 1;
  m.index = r.last_index() + 10;
  m.log_term = r.term();
  Effects out;
  r.on_message(c.local(c.nodes.at(voter)) + milliseconds(300), Message(m), out);
  EXPECT_TRUE(out.messages.empty());
  EXPECT_EQ(r.vote() == m.from, false);
}

TEST(Raft, quorum_contact_follows_the_majority) {
  TestCluster c(7);
  form(c, 5, 5);
  Raft* l = c.leader();
  const auto& node = c.nodes.at(l->id());
  c.run_for(seconds(1));
  EXPECT_LT(c.local(node) - l->quorum_contact(c.local(node)), milliseconds(250));
  int cut = 0;
  for (NodeId id = 1; id <= 5 && cut < 3; ++id) {
    if (id != l->id()) c.isolate(id), ++cut;
  }
  const Time at = c.local(node);
  c.run_for(milliseconds(400));
  EXPECT_LE(l->quorum_contact(c.local(node)), at);
}

TEST(Raft, a_new_leader_hears_a_member_whose_disk_stands_still) {
  TestCluster c(8);
  form(c, 4, 3);
  c.nodes.at(4).disk_stands_still = true;
  ASSERT_TRUE(c.hand_over(c.leader()->id()));
  ASSERT_TRUE(c.run_until([&] { return c.leader() != nullptr; }, seconds(1)));
  c.run_for(seconds(1));
  const Raft& leader = *c.leader();
  const Time now = c.local(c.nodes.at(leader.id()));
  EXPECT_LT(now - leader.contact(4, now), milliseconds(250));
  EXPECT_GT(leader.match(4), 0u) << "what it held before";
  EXPECT_LT(leader.match(4), leader.last_index()) << "it cannot have stored what came since";
}

TEST(Raft, membership_changes_one_at_a_time) {
  TestCluster c(8);
  form(c, 3, 3);
  Raft* l = c.leader();
  const Config now = l->config();
  c.start(4);
  c.start(5);
  EXPECT_FALSE(c.propose_config(l->id(), now)) << "no change";
  EXPECT_FALSE(c.propose_config(l->id(), with(with(now, 4, 'v'), 5, 'v'))) << "two steps";
  EXPECT_FALSE(c.propose_config(l->id(), Config{})) << "nobody";
  EXPECT_TRUE(c.propose_config(l->id(), with(now, 4, 'l')));
  EXPECT_EQ(l->config().learners, std::vector<NodeId>{4}) << "in effect at once";
  EXPECT_FALSE(c.propose_config(l->id(), with(l->config(), 5, 'l'))) << "one is under way";
  ASSERT_TRUE(c.run_until([&] { return c.settled(); }));
  EXPECT_TRUE(change(c, 4, 'v'));
  EXPECT_TRUE(change(c, 2, 'x'));
  EXPECT_TRUE(change(c, 4, 'l'));
  EXPECT_EQ(c.leader()->config(), (Config{{1, 3}, {4}}));
}

TEST(Raft, a_leader_that_removes_itself_steps_down_when_that_is_committed) {
  TestCluster c(9);
  form(c, 3, 3);
  const NodeId old = c.leader()->id();
  ASSERT_TRUE(c.propose_config(old, with(c.leader()->config(), old, 'x')));
  EXPECT_TRUE(c.leader()->id() == old);
  ASSERT_TRUE(c.run_until([&] { return c.leader() && c.leader()->id() != old; }, seconds(5)));
  EXPECT_FALSE(c.nodes.at(old).raft->is_leader());
  c.run_for(seconds(5));
  EXPECT_TRUE(c.settled());
  EXPECT_EQ(c.leader()->config().voters.size(), 2u);
}

TEST(Raft, ALeaderIsElectedIfOnlyTheDemotedVoterHasStoredItsDemotion) {
  TestCluster c(9);
  form(c, 2, 2);
  const NodeId leader = c.leader()->id(), other = 3 - leader;
  c.nodes.at(leader).disk_stands_still = true;
  ASSERT_TRUE(c.propose(leader, "its write keeps the next one from starting"));
  ASSERT_TRUE(c.propose_config(leader, with(c.leader()->config(), other, 'l')));
  c.run_for(milliseconds(50));
  ASSERT_FALSE(c.nodes.at(other).raft->config().is_voter(other));
  c.crash(leader);
  c.nodes.at(leader).disk_stands_still = false;
  c.start(leader);
  EXPECT_TRUE(c.run_until([&] { return c.leader() && c.leader()->id() == leader && c.settled(); })) << c.violation;
}

TEST(Raft, a_learner_that_is_far_behind_gets_a_snapshot_in_parts) {
  TestCluster c(10);
  c.state_padding = 3 * max_snapshot_chunk;
  form(c, 4, 3);
  c.isolate(4);
  for (int i = 0; i < 200; ++i) {
    c.propose(c.leader()->id(), std::string(100, 'x'));
    c.run_for(milliseconds(5));
  }
  ASSERT_GT(c.leader()->snapshot_index(), c.nodes.at(4).raft->last_index());
  const std::size_t before = c.snapshots_installed;
  c.heal();
  c.faults.drop_percent = 20;
  ASSERT_TRUE(c.run_until([&] { return c.nodes.at(4).applied >= c.leader()->commit_index(); }));
  EXPECT_GT(c.snapshots_installed, before);
  c.crash(4);
  c.faults = {};
  c.start(4);
  EXPECT_TRUE(c.run_until([&] { return c.settled(); }));
  EXPECT_EQ(c.violation, "");
}

TEST(Raft, proposals_are_bounded) {
  TestCluster c(11);
  form(c, 3, 3);
  const NodeId lead = c.leader()->id();
  c.isolate(lead);
  std::size_t accepted = 0;
  while (accepted < 100'000 && c.propose(lead, "x")) ++accepted;
  EXPECT_LE(accepted, Options{}.max_uncommitted);
  EXPECT_FALSE(c.propose(lead == 1 ? 2 : 1, "x")) << "a follower refuses";
  EXPECT_FALSE(c.propose(lead, std::string(max_entry_data + 1, 'x')));
}

// What one side says begets one thing of the other: however many appends are under way, and however often the network
// repeats an answer, there are only so many for each heartbeat.
TEST(Raft, a_follower_that_takes_no_entries_is_asked_with_each_heartbeat) {
  TestCluster c(14);
  c.limits = [](Options& o) {
    o.max_append_entries = 1;
    o.max_inflight = 3;
    o.max_uncommitted_bytes = 1000;
  };
  form(c, 3, 3);
  const NodeId slow = c.leader()->id() == 3 ? 2 : 3;
  c.nodes.at(slow).disk_stands_still = true;
  c.faults.repeat_percent = 50;
  c.faults.delay_max = milliseconds(20);
  for (int i = 0; i < 10; ++i) {
    ASSERT_TRUE(c.propose(c.leader()->id(), "x"));
    c.run_for(milliseconds(20));
  }
  c.run_for(milliseconds(300));
  ASSERT_EQ(c.leader()->commit_index(), c.leader()->last_index());
  const std::size_t before = c.delivered;
  c.run_for(seconds(1));
  EXPECT_LT(c.delivered - before, 250u) << "ten heartbeats";
  const Time now = c.local(c.nodes.at(c.leader()->id()));
  EXPECT_LT(now - c.leader()->contact(slow, now), milliseconds(250)) << "it is heard all the same";
  c.nodes.at(slow).disk_stands_still = false;
  c.crash(slow);
  c.start(slow);
  EXPECT_TRUE(c.run_until([&] { return c.settled(); }, seconds(5)));
  EXPECT_EQ(c.violation, "");
}

TEST(Raft, parts_of_a_snapshot_are_not_begotten_by_repeated_answers) {
  TestCluster c(15);
  c.state_padding = 1000;
  c.limits = [](Options& o) { o.snapshot_chunk = 10; };
  form(c, 4, 3);
  c.isolate(4);
  for (int i = 0; i < 200; ++i) {
    c.propose(c.leader()->id(), std::string(100, 'x'));
    c.run_for(milliseconds(5));
  }
  ASSERT_GT(c.leader()->snapshot_index(), c.nodes.at(4).raft->last_index());
  c.heal();
  c.faults.repeat_percent = 60;
  c.faults.delay_max = milliseconds(40);
  const std::size_t before = c.delivered;
  const std::size_t installed = c.snapshots_installed;
  ASSERT_TRUE(c.run_until([&] { return c.snapshots_installed > installed; }));
  EXPECT_LT(c.delivered - before, 2000u) << "a hundred parts and their answers";
  EXPECT_EQ(c.violation, "");
}

TEST(Raft, a_damaged_log_is_refused_with_a_reason) {
  TestCluster c(12);
  form(c, 3, 3);
  for (int i = 0; i < 10; ++i) {
    c.propose(c.leader()->id(), "some command");
    c.run_for(milliseconds(20));
  }
  const NodeId victim = c.leader()->id() == 1 ? 2 : 1;
  c.crash(victim, false);
  auto& node = c.nodes.at(victim);
  (*node.disk.bytes(0))[4096 + 45] ^= 4;
  Raft r({.id = victim, .group = c.group}, c.pool, 1);
  Effects out;
  r.open(0, out);
  while (!out.disk.empty()) {
    auto ops = std::exchange(out.disk, {});
    for (const DiskOp& op : ops) r.on_disk(0, node.disk.perform(op), out);
  }
  EXPECT_TRUE(r.corrupt());
  EXPECT_FALSE(r.ready());
  EXPECT_NE(r.reason().find("damaged"), std::string::npos);
  EXPECT_EQ(r.next_deadline(), never);
}

TEST(RaftMessage, survives_the_wire) {
  Message m;
  m.type = Message::Type::append;
  m.group = 1;
  m.term = 2;
  m.from = 3;
  m.index = 4;
  m.log_term = 1;
  m.commit = 3;
  m.sent = 77;
  m.config = {{1, 2}, {3}};
  m.entries = {{2, 5, Entry::Kind::command, "abc"}, {2, 6, Entry::Kind::noop, ""}};
  m.snapshot = "snap";
  std::string bytes;
  encode(m, bytes);
  EXPECT_EQ(fnv1a(bytes.data(), bytes.size()), 5705291714418982713u)
      << "other releases read it so; see core/base/level.hpp";
  EXPECT_EQ(decode(std::as_bytes(std::span(bytes))), m);
  for (std::size_t n = 0; n < bytes.size(); ++n) EXPECT_FALSE(decode(std::as_bytes(std::span(bytes).first(n)))) << n;
  bytes += 'x';
  EXPECT_FALSE(decode(std::as_bytes(std::span(bytes))));
}

// Whatever arrives, decoding is bounded, and a node that is told lies keeps its own house in order.
TEST(RaftMessage, rubbish_is_refused_or_harmless) {
  TestCluster c(13);
  form(c, 3, 3);
  for (int i = 0; i < 6; ++i) {  // a log of several terms
    ASSERT_TRUE(c.run_until([&] { return c.leader() && c.propose(c.leader()->id(), "x"); }));
    ASSERT_TRUE(c.run_until([&] { return c.settled(); }));
    ASSERT_TRUE(c.hand_over(c.leader()->id()));
  }
  ASSERT_TRUE(c.run_until([&] { return c.settled(); }));
  Raft& node = *c.nodes.at(2).raft;
  ASSERT_GT(node.term(), 6u);
  Time now = c.local(c.nodes.at(2));
  Random random(99);
  Message m;
  m.group = c.group;
  m.from = 1;
  m.entries = {{2, 1, Entry::Kind::command, "abc"}, {2, 2, Entry::Kind::config, to_bytes({{1}, {}})}};
  m.config = {{1, 2}, {3}};
  m.snapshot = "snapshot";
  std::size_t decoded = 0;
  for (int i = 0; i < 100'000; ++i) {
    m.type = static_cast<Message::Type>(random.below(9));
    m.term = random.below(10) == 0 ? node.term() + random.below(3) : node.term();
    m.index = random.below(node.last_index() + 3);
    m.log_term = random.below(node.term() + 1);
    m.commit = random.below(node.last_index() + 3);
    m.snapshot_size = random.below(2) * 8;
    for (Entry& e : m.entries) e.term = random.below(node.term() + 1);
    std::string bytes;
    encode(m, bytes);
    for (std::uint64_t n = random.below(3); n > 0; --n)
      bytes[random.below(bytes.size())] = static_cast<char>(random.next());
    if (random.below(10) == 0) bytes.resize(random.below(bytes.size() + 1));
    auto got = decode(std::as_bytes(std::span(bytes)));
    if (!got) continue;
    ++decoded;
    std::string again;
    encode(*got, again);
    ASSERT_EQ(again, bytes) << "one encoding for each message";
    Effects out;
    now += random.below(milliseconds(100));
    Observation before = observe(node);
    const auto judge = [&] {
      const Observation after = observe(node);
      ASSERT_EQ(check_state(node), "");
      ASSERT_EQ(check_change(before, after), "");
      before = after;
    };
    node.on_message(now, std::move(*got), out);
    judge();
    node.tick(now, out);
    judge();
    for (int round = 0; round < 4; ++round) {
      for (const DiskOp& op : std::exchange(out.disk, {})) node.on_disk(now, c.nodes.at(2).disk.perform(op), out);
    }
    judge();
  }
  EXPECT_GT(decoded, 10'000u);
  EXPECT_GT(node.refusals().count, 1000u);
  EXPECT_LT(node.refusals().count, decoded / 2) << "most of it is believed";
}

// --- Chaos ---

struct Outcome {
  std::string violation;
  std::size_t leaders = 0, snapshots = 0, committed = 0, configs = 0;
};

// Faults of all kinds for a while, with proposals and membership changes going on; then the world heals and must make
// progress.
Outcome chaos(std::uint64_t seed, NodeId voters, NodeId spare, Time duration) {
  TestCluster c(seed);
  Random& random = c.random;
  c.small_limits = random.below(2) == 0;
  c.snapshot_threshold = 10 + random.below(100);
  c.state_padding = random.below(120);
  const NodeId n = voters + spare;
  for (NodeId id = 1; id <= n; ++id) c.start(id);
  c.run_for(milliseconds(50));
  c.bootstrap(1);
  for (NodeId id = 2; id <= voters; ++id) {
    if (!change(c, id, 'l') || !change(c, id, 'v')) return {c.violation + " (the group does not form)"};
  }
  c.faults.drop_percent = random.below(2) * random.below(25);
  c.faults.repeat_percent = random.below(2) * random.below(20);
  c.faults.delay_max = random.below(3) == 0 ? milliseconds(120) : milliseconds(4);
  c.faults.stall_percent = random.below(2) * random.below(8);
  const std::uint64_t crash_rate = random.below(25), cut_rate = random.below(25), config_rate = random.below(30),
                      hand_over_rate = random.below(2) * random.below(60);
  std::size_t proposed = 0, configs = 0;

  const Time end = c.now + duration;
  while (c.now < end && c.violation.empty()) {
    c.run_for(milliseconds(1 + random.below(40)));
    const NodeId any = 1 + random.below(n);
    auto& node = c.nodes.at(any);
    if (random.below(1000) < crash_rate) c.crash(any, random.below(3) != 0);
    if (random.below(2000) < crash_rate) {
      for (NodeId id = 1; id <= n; ++id) c.crash(id, true);
    }
    if (!node.raft && random.below(5) == 0) c.start(any);
    if (random.below(1000) < cut_rate) {
      switch (random.below(3)) {
        case 0: c.isolate(any); break;
        case 1: c.cut.insert({any, 1 + random.below(n)}); break;  // one way
        case 2: {
          const std::uint64_t side = random.next();
          for (NodeId a = 1; a <= n; ++a) {
            for (NodeId b = 1; b <= n; ++b) {
              if ((side >> a & 1) != (side >> b & 1)) c.cut.insert({a, b});
            }
          }
        }
      }
    }
    if (random.below(30) == 0) c.heal();
    if (node.raft && random.below(2000) < hand_over_rate) c.hand_over(any);
    // Some notice, sooner or later, that a leader's process is gone.
    if (node.raft && node.raft->leader() != 0 && !c.nodes.at(node.raft->leader()).raft && random.below(4) == 0)
      c.leader_gone(any, node.raft->leader());
    for (auto& [id, other] : c.nodes) {
      if (!other.raft || !other.raft->is_leader()) continue;
      for (std::uint64_t k = random.below(4); k > 0; --k)
        proposed += c.propose(id, std::string(random.below(300), static_cast<char>('a' + proposed % 26))).has_value();
      if (random.below(500) < config_rate) {
        const Config& now = other.raft->config();
        const NodeId who = 1 + random.below(n);
        const char role = "vlx"[random.below(3)];
        if (role == 'v' || now.voters.size() > 2 || !now.is_voter(who))
          configs += c.propose_config(id, with(now, who, role));
      }
    }
  }
  c.heal();
  c.faults = {};
  for (NodeId id = 1; id <= n; ++id) {
    if (!c.nodes.at(id).raft) c.start(id);
  }
  if (c.violation.empty() && !c.run_until([&] { return c.settled(); }, seconds(30)) && c.violation.empty())
    c.violation = "no progress after healing";
  if (c.violation.empty()) {
    Raft* l = c.leader();
    const auto index = c.propose(l->id(), "the end");
    if (!index || !c.run_until([&] { return l->commit_index() >= *index && c.settled(); }, seconds(10)))
      c.violation += "no commit after healing";
  }
  // Log matching: the same index and term mean the same log up to there.
  for (auto& [a, x] : c.nodes) {
    for (auto& [b, y] : c.nodes) {
      if (a >= b || !x.raft || !y.raft || !x.raft->ready() || !y.raft->ready()) continue;
      bool same = false;
      const Index low = std::max(x.raft->snapshot_index(), y.raft->snapshot_index());
      for (Index i = std::min(x.raft->last_index(), y.raft->last_index()); i > low; --i) {
        if (x.raft->term_at(i) == y.raft->term_at(i)) same = true;
        if (same && x.raft->entry(i) != y.raft->entry(i)) c.violation += "logs match";
      }
    }
  }
  return {c.violation, c.leader_changes, c.snapshots_installed, c.history.size(), configs};
}

void many(std::uint64_t first, std::uint64_t count, NodeId voters, NodeId spare) {
  Outcome sum;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    const Outcome o = chaos(seed, voters, spare, seconds(15));
    ASSERT_EQ(o.violation, "") << "seed " << seed;
    sum.leaders += o.leaders;
    sum.snapshots += o.snapshots;
    sum.committed += o.committed;
    sum.configs += o.configs;
  }
  // The runs are worth something only if things happened in them.
  EXPECT_GT(sum.leaders, count * 2);
  EXPECT_GT(sum.snapshots, count);
  EXPECT_GT(sum.committed, count * 50);
  EXPECT_GT(sum.configs, count);
  std::printf("%zu leaders, %zu snapshots, %zu entries, %zu configurations\n", sum.leaders, sum.snapshots,
              sum.committed, sum.configs);
}

#if defined(SD_SANITIZES_ADDRESS) || defined(SD_SANITIZES_THREAD)
constexpr std::uint64_t share = 10;  // sanitizers make a run that many times slower
#else
constexpr std::uint64_t share = 1;
#endif

TEST(RaftChaos, three_voters_and_a_learner) { many(1000, 250 / share, 3, 1); }
TEST(RaftChaos, five_voters_and_two_learners) { many(2000, 150 / share, 5, 2); }

TEST(RaftChaos, the_same_seed_gives_the_same_run) {
  const Outcome a = chaos(7, 3, 2, seconds(6));
  const Outcome b = chaos(7, 3, 2, seconds(6));
  EXPECT_EQ(std::tuple(a.violation, a.leaders, a.snapshots, a.committed),
            std::tuple(b.violation, b.leaders, b.snapshots, b.committed));
}

#ifdef SD_SIM_BUGS
// The checks above are worth something only if they notice a Raft that is wrong. The search begins with the seed
// that last caught the bug; `chaos` may abort, so the last line "seed N" names it.
void catch_bug(SimBug bug, std::uint64_t recorded = 0) {
  planted_bug = bug;
  for (std::uint64_t seed = recorded; seed < recorded + 2000; ++seed) {
    std::printf("seed %d\n", static_cast<int>(seed));
    std::fflush(stdout);
    const Outcome o = chaos(seed, 3, 1, seconds(15));
    if (o.violation.empty()) continue;
    std::fprintf(stderr, "caught by seed %d: %s\n", static_cast<int>(seed), o.violation.c_str());
    std::abort();
  }
}

TEST(RaftBugDeathTest, voting_twice_is_caught) {
  EXPECT_DEATH(catch_bug(SimBug::raft_vote_twice, 26), "caught|invariant broken");
}
TEST(RaftBugDeathTest, answering_before_the_disk_is_caught) {
  EXPECT_DEATH(catch_bug(SimBug::raft_skip_persist), "caught|invariant broken");
}
TEST(RaftBugDeathTest, counting_learners_is_caught) {
  EXPECT_DEATH(catch_bug(SimBug::raft_learner_counts, 143), "caught|invariant broken");
}
TEST(RaftBugDeathTest, changing_the_members_too_early_is_caught) {
  EXPECT_DEATH(catch_bug(SimBug::raft_config_early, 1285), "caught|invariant broken");
}
// Committing an older term's entry is too rare for chaos to find: sim/scenarios/raft_scripts.hpp.
#endif

TEST(RaftMembership, ATruncatedConfigurationNoLongerCounts) {
  TestCluster c(8);
  for (NodeId id = 1; id <= 3; ++id) c.start(id);
  c.run_for(milliseconds(100));
  c.bootstrap(1);
  for (NodeId id = 2; id <= 3; ++id)
    for (const char role : {'l', 'v'}) {
      ASSERT_TRUE(c.run_until([&] {
        Raft* l = c.leader();
        return l && c.propose_config(l->id(), with(l->config(), id, role));
      }));
      ASSERT_TRUE(c.run_until([&] { return c.settled(); }));
    }
  const NodeId old = c.leader()->id();
  const Config agreed = c.leader()->config();
  c.isolate(old);
  ASSERT_TRUE(c.propose_config(old, with(agreed, old == 1 ? 2 : 1, 'x')));  // never committed
  ASSERT_TRUE(c.run_until([&] { return c.leader() && c.leader()->id() != old; }));
  c.propose(c.leader()->id(), "x");
  c.run_for(milliseconds(200));
  c.heal();
  c.run_for(seconds(3));
  EXPECT_EQ(c.violation, "");
  for (auto& [id, n] : c.nodes) EXPECT_EQ(n.raft->config(), agreed) << "node " << id;
}

}  // namespace raft_test
}  // namespace sd::raft
