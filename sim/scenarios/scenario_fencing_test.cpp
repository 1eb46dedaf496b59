// Clients that die, hang or are replaced: none of their writes may land over a newer one.
#include <gtest/gtest.h>

#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_fencing_test {

using Answer = Scenario::Answer;

// Three nodes that store data, of which the first owns the VDI. With `gateway`, the old node is a fourth one.
struct Cluster {
  explicit Cluster(bool gateway = false, Level release = newest_level)
      : s({.nodes = 3u + gateway, .copies = 3, .gateways = gateway, .release = release}),
        owner(0),
        old_node(gateway ? 3 : 1),
        new_node(2) {
    EXPECT_EQ(s.write(owner, 0, 8), Answer::ok);
    EXPECT_EQ(s.owner(), owner);
  }
  Guest& guest(std::uint32_t node) { return *s.world().guests[node]; }
  bool attach(std::uint32_t node, const std::string& option, Time limit = seconds(30)) {
    guest(node).attach("vol0" + option, *s.world().models[0]);
    if (!guest(node).started()) guest(node).start_at(node);
    return s.until([&] { return guest(node).connected(); }, limit);
  }
  const cluster::Vdi& vdi() { return *s.state(owner).find("vol0"); }
  const cluster::Holders& holders() { return s.state(owner).holders_of(vdi()); }
  bool restart(std::uint32_t node) {
    s.stop({node});
    s.start({node});
    return s.until([&] { return s.serves(node); });
  }
  // The model complains if a read shows a write that was fenced.
  std::string keep_reading(std::uint32_t node, Time length) {
    for (const Time end = s.now() + length; s.now() < end && s.trouble().empty(); s.run(milliseconds(200)))
      s.read(node, 0, 8);
    return s.trouble();
  }

  Scenario s;
  const std::uint32_t owner, old_node, new_node;
};

// A node stalls with an unread write, and its client is replaced. `killed`: the client's connection is closed.
std::string write_behind_a_stall(Time stall, bool killed, Level release = newest_level) {
  Cluster c(false, release);
  EXPECT_EQ(c.s.write(c.old_node, 0, 8), Answer::ok);
  EXPECT_EQ(c.s.read(c.new_node, 0, 8), Answer::ok);
  c.s.pause(c.old_node, stall);
  c.s.ask(OpClass::write, c.old_node, 0, 8);
  c.s.run(milliseconds(5));
  c.guest(c.old_node).lose_disk();
  if (killed) c.s.reconnect(c.old_node);
  EXPECT_EQ(c.s.write(c.new_node, 0, 8), Answer::ok);
  EXPECT_EQ(c.s.flush(c.new_node), Answer::ok);
  return c.keep_reading(c.new_node, stall + seconds(6));
}

// The old gateway's write is on its way to the owner when the holder reconnects through another node.
std::string write_overtaken_by_its_resend(Level release = newest_level) {
  Cluster c(true, release);
  EXPECT_TRUE(c.attach(c.old_node, "?exclusive=vm"));
  EXPECT_EQ(c.s.write(c.old_node, 0, 8), Answer::ok);
  c.s.one_way({c.old_node}, {c.owner});
  c.s.ask(OpClass::write, c.old_node, 0, 8);
  c.s.run(milliseconds(5));
  c.guest(c.old_node).lose_disk();
  c.guest(c.old_node).pin(c.new_node);
  EXPECT_EQ(c.s.write(c.old_node, 0, 8), Answer::ok);
  c.s.heal_network();
  return c.keep_reading(c.old_node, seconds(3));
}

TEST(DeadClient, WritesNothingFromASocketThatHungUp) { EXPECT_EQ(write_behind_a_stall(milliseconds(400), true), ""); }

TEST(DeadClient, WritesNothingThroughANodeThatWasRemoved) {
  // After the longer stall the node asks to join again before it has heard of its removal.
  for (const Time stall : {seconds(4), seconds(15)}) EXPECT_EQ(write_behind_a_stall(stall, false), "");
}

TEST(NamedHolder, IsNotOvertakenByAWriteOfItsLostConnection) { EXPECT_EQ(write_overtaken_by_its_resend(), ""); }

TEST(NamedHolder, KeepsItsLockThroughLostConnectionsAndRestarts) {
  Cluster c;
  ASSERT_TRUE(c.attach(c.old_node, "?exclusive=a"));
  c.s.kill({c.old_node});
  EXPECT_FALSE(c.attach(c.new_node, "?exclusive=b", seconds(15)));
  EXPECT_EQ(c.holders().current, "a");
  EXPECT_TRUE(c.holders().connections.empty());
  c.s.start({c.old_node});
  EXPECT_EQ(c.s.write(c.old_node, 0, 8), Answer::ok);
  EXPECT_EQ(c.s.flush(c.old_node), Answer::ok);
  c.s.power_off_all();
  c.s.start({0, 1, 2});
  EXPECT_TRUE(c.s.read_all(c.old_node));
  EXPECT_FALSE(c.guest(c.new_node).connected());
  EXPECT_EQ(c.s.trouble(), "");
}

TEST(NamedHolder, WritesThroughSeveralNodesAtOnce) {
  Cluster c;
  ASSERT_TRUE(c.attach(c.old_node, "?exclusive=a"));
  std::vector<Scenario::Asked> writes;
  c.s.slow_links(c.old_node, 20);
  for (std::uint32_t i = 0; i < 8; ++i) writes.push_back(c.s.ask(OpClass::write, c.old_node, i * Scenario::object, 8));
  ASSERT_TRUE(c.attach(c.new_node, "?exclusive=a"));
  EXPECT_EQ(c.s.write(c.new_node, 8, 8), Answer::ok);
  for (const auto& write : writes) EXPECT_EQ(c.s.wait(write), Answer::ok);
  EXPECT_EQ(c.holders().connections.size(), 2u);
  EXPECT_TRUE(c.s.read_all(c.new_node));
  EXPECT_EQ(c.s.trouble(), "");
}

TEST(NamedHolder, AnotherConnectionCausesNoPause) {
  for (const std::uint32_t writer : {0u, 1u, 2u}) {
    Cluster c(true);
    ASSERT_TRUE(c.attach(writer, "?exclusive=a") && c.attach(c.old_node, "?exclusive=a"));
    Time longest = 0;
    std::vector<Scenario::Asked> writes;
    for (std::uint32_t round = 0, reconnects = 0; reconnects < 5; ++round) {
      ASSERT_LT(round, 100'000u);
      if (round % 40 == 0 && c.guest(c.old_node).connected()) {
        c.guest(c.old_node).attach("vol0?exclusive=a", *c.s.world().models[0]);
        ++reconnects;
      }
      const Time start = c.s.now();
      writes.push_back(c.s.ask(OpClass::write, writer, round % 64 * 8, 8));
      if (round < 3) continue;
      ASSERT_EQ(c.s.wait(writes[round - 3]), Answer::ok);
      longest = std::max(longest, c.s.now() - start);
    }
    EXPECT_LT(longest, milliseconds(100)) << writer;
    EXPECT_EQ(c.s.trouble(), "");
  }
}

TEST(NamedHolder, StaysFencedThroughEveryNodeAndRestart) {
  Cluster c;
  ASSERT_TRUE(c.attach(c.old_node, "?exclusive=a"));
  ASSERT_EQ(c.s.order(client::VdiUnlock{"vol0"}, c.old_node), "");
  EXPECT_EQ(c.s.write(c.old_node, 0, 8), Answer::error);
  EXPECT_EQ(c.s.read(c.old_node, 0, 8), Answer::error);
  ASSERT_TRUE(c.restart(c.old_node));
  for (const std::uint32_t node : {c.old_node, c.new_node}) EXPECT_FALSE(c.attach(node, "?exclusive=a", seconds(3)));
  ASSERT_EQ(c.s.order(client::VdiReadmitHolder{"vol0", "a"}), "");
  EXPECT_EQ(c.s.write(c.new_node, 0, 8), Answer::ok);
}

TEST(UnnamedLock, OutlastsACleanRestartOfItsNode) {
  Cluster c;
  ASSERT_TRUE(c.attach(c.old_node, "?exclusive"));
  EXPECT_FALSE(c.attach(c.new_node, "?exclusive", seconds(1)));
  c.s.stop({c.old_node});
  c.s.run(seconds(5));
  EXPECT_TRUE(c.vdi().lock.reserved);
  c.s.start({c.old_node});
  EXPECT_EQ(c.s.write(c.old_node, 0, 8), Answer::ok);
  EXPECT_FALSE(c.guest(c.new_node).connected());
  c.s.kill({c.old_node});
  EXPECT_EQ(c.s.write(c.new_node, 0, 8), Answer::ok) << "it still ends when the node dies";
}

TEST(UnnamedLock, OutlastsARestartOfTheOnlyNode) {
  Scenario s({.nodes = 1, .copies = 1});
  ASSERT_TRUE(s.attach_exclusively(0));
  s.world().guests[0]->take_nothing(true);  // as an idle QEMU, which reconnects at its next request
  s.stop({0});
  s.world().network.set_blocked(s.world().guests[0]->id(), 0, true);
  s.start({0});
  ASSERT_TRUE(s.until([&] { return s.serves(0); }));
  EXPECT_TRUE(s.state(0).find("vol0")->lock.reserved);
  EXPECT_NE(s.delete_disk("vol0"), "");
}

TEST(LockedVdi, IsDestroyedOnlyByForce) {
  Cluster c;
  ASSERT_EQ(c.s.order(client::VdiSnapshot{"vol0", "s"}), "");
  ASSERT_TRUE(c.attach(c.old_node, "?exclusive=a"));
  const std::vector<client::SdRequest> requests{client::VdiRollback{"vol0", "s"}, client::VdiShrink{"vol0", 512},
                                                client::VdiDelete{"vol0", false}};
  for (const auto& request : requests) EXPECT_NE(c.s.order(request).find("exclusively"), std::string::npos);
  c.guest(c.old_node).switch_off();
  c.guest(c.owner).switch_off();
  ASSERT_EQ(c.s.order(client::VdiTransferLock{"vol0", "b", "a"}), "");
  EXPECT_EQ(c.s.order(client::VdiRollback{"vol0", "s", true}), "");
  EXPECT_EQ(c.s.order(client::VdiShrink{"vol0", 512, true}, c.owner), "");
  EXPECT_EQ(c.holders().current, "b");
  EXPECT_TRUE(c.holders().is_fenced("a"));
  EXPECT_EQ(c.s.order(client::VdiDelete{"vol0", true}, c.owner), "");
  EXPECT_TRUE(c.s.state(c.owner).holders.empty());
}

// Two holders share the VDI, and one is unregistered. `delayed`: its write is on its way to the owner by then.
std::string write_of_an_unregistered_holder(bool delayed, Level release = newest_level) {
  Cluster c(true, release);
  for (const char* holder : {"m~a", "m~b"}) EXPECT_EQ(c.s.order(client::VdiRegisterHolder{"vol0", holder, "g"}), "");
  EXPECT_TRUE(c.attach(c.old_node, "?exclusive=m~a") && c.attach(c.new_node, "?exclusive=m~b"));
  EXPECT_EQ(c.s.write(c.old_node, 0, 8), Answer::ok);
  if (delayed) {
    c.s.one_way({c.old_node}, {c.owner});
    c.s.ask(OpClass::write, c.old_node, 0, 8);
    c.s.run(milliseconds(5));
  }
  EXPECT_EQ(c.s.order(client::VdiUnregisterHolder{"vol0", "m~a"}, c.new_node), "");
  c.guest(c.old_node).lose_disk();
  EXPECT_EQ(c.s.write(c.new_node, 0, 8), Answer::ok);
  c.s.heal_network();
  if (!delayed) {
    EXPECT_EQ(c.s.order(client::VdiRegisterHolder{"vol0", "m~a", "g"}), "") << "this revives no old connection";
    if (c.s.write(c.old_node, 0, 8) == Answer::ok) return "the write succeeds";
  }
  return c.keep_reading(c.new_node, seconds(3));
}

TEST(RegisteredHolder, IsFencedWhileTheRestOfItsGroupGoesOn) {
  for (const bool delayed : {false, true}) EXPECT_EQ(write_of_an_unregistered_holder(delayed), "");
}

TEST(RegisteredHolder, KeepsItsLockThroughSnapshotResizeConversionAndRestart) {
  Cluster c;
  EXPECT_FALSE(c.attach(c.new_node, "?exclusive=m~b", seconds(2))) << "the lock is free, but it is not registered";
  ASSERT_EQ(c.s.order(client::VdiRegisterHolder{"vol0", "m~a"}), "");
  ASSERT_TRUE(c.attach(c.old_node, "?exclusive=m~a"));
  ASSERT_EQ(c.s.order(client::VdiSnapshot{"vol0", "s"}), "");
  ASSERT_EQ(c.s.grow_disk(0, 9), "");
  ASSERT_EQ(c.s.order(client::VdiAlterCopy{"vol0", 0, Redundancy{2, 1}.policy()}, c.owner), "");
  ASSERT_TRUE(c.s.until([&] { return c.vdi().successor == 0; }));
  EXPECT_EQ(c.s.write(c.old_node, 0, 8), Answer::ok);
  EXPECT_EQ(c.s.flush(c.old_node), Answer::ok);
  c.s.power_off_all();
  c.s.start({0, 1, 2});
  EXPECT_TRUE(c.s.read_all(c.old_node));
  EXPECT_TRUE(c.s.order(client::VdiRegisterHolder{"vol0", "m~b"}).contains("held by 'm~a'"));

  c.s.kill({c.old_node});
  ASSERT_TRUE(c.s.until([&] { return c.holders().connections.empty(); }));
  ASSERT_EQ(c.s.order(client::VdiUnregisterHolder{"vol0", "m~a"}, c.owner), "");
  ASSERT_EQ(c.s.order(client::VdiRegisterHolder{"vol0", "m~b"}, c.owner), "");
  EXPECT_TRUE(c.s.read_all(c.new_node));
  EXPECT_EQ(c.s.trouble(), "");
}

#ifdef SD_SIM_BUGS
constexpr Level no_keepers = keepers_level - 1;  // the end of a term would stop these late writes too

TEST(PlantedBugs, WritesOfUnregisteredHoldersLand) {
  EXPECT_NE(with_bug(SimBug::unregistered_holder_writes, [] { return write_of_an_unregistered_holder(false); }), "");
  EXPECT_NE(
      with_bug(SimBug::unregister_without_barrier, [] { return write_of_an_unregistered_holder(true, no_keepers); }),
      "");
}

TEST(PlantedBugs, WritesOfDeadClientsLand) {
  EXPECT_NE(
      with_bug(SimBug::write_after_hang_up, [] { return write_behind_a_stall(milliseconds(400), true, no_keepers); }),
      "");
  EXPECT_NE(with_bug(SimBug::keep_clients_when_removed, [] { return write_behind_a_stall(seconds(4), false); }), "");
  EXPECT_NE(with_bug(SimBug::reconnect_without_barrier, [] { return write_overtaken_by_its_resend(no_keepers); }), "");
}
#endif

}  // namespace scenario_fencing_test
}  // namespace sd::sim
