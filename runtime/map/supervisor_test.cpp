#include "runtime/map/supervisor.hpp"

#include <gtest/gtest.h>

#include <set>

namespace sd::map {
namespace supervisor_test {

struct FakeCluster : Cluster {
  std::expected<View, std::string> view(const Mapping&) override {
    if (stale) return *std::exchange(stale, std::nullopt);
    if (!reachable) return std::unexpected("unreachable");
    return log;
  }
  std::expected<nbd::ServedExport, std::string> connect(const std::string& endpoint, const Mapping& mapping) override {
    if (refusing.contains(endpoint) || mapping.vdi != log.vdi) return std::unexpected("refused");
    open = true;
    ++sockets;
    if (!mapping.holder.empty()) {
      if (log.lock == 0) log.lock = 100 + static_cast<std::uint64_t>(sockets);
      log.holder = mapping.holder;
      log.connections.push_back(std::to_string(sockets));
    }
    return nbd::ServedExport{.size = log.size, .identity = identity};
  }
  bool is_full(const std::string& node, const Mapping&) override {
    asked.insert(node);
    return node == full;
  }
  bool connected() const override { return open; }
  int socket() const override { return sockets; }
  void drop() override { open = false; }  // the node does not notice
  void disconnect() override {
    open = false;
    std::erase(log.connections, std::to_string(sockets));
    if (log.connections.empty()) unlock();
  }
  void unlock() {
    log.lock = 0;
    log.holder.clear();
    log.connections.clear();
  }
  void lose_connection() {
    open = false;
    log.connections.clear();
  }

  View log{.vdi = "d", .size = 1024, .nodes = {"a", "b"}, .up = {"a", "b"}};
  std::optional<View> stale;  // the next reply
  std::string full;
  std::set<std::string> refusing, asked;
  std::uint64_t identity = 7;
  bool reachable = true, open = false;
  int sockets = 0;
};

struct FakeDevice : Device {
  bool exists() const override { return present; }
  bool idle() const override { return !busy; }
  bool offer(int offered) override {
    if (takes) socket = offered;
    return takes;
  }
  bool resize(std::uint64_t bytes, int) override {
    size = bytes;
    short_interval = false;
    return true;
  }
  void shorten_resend_interval() override { short_interval = true; }
  void disconnect() override { present = false; }

  bool present = true, busy = false, takes = true, short_interval = false;
  int socket = 1;
  std::uint64_t size = 1024;
};

struct MapSupervisor : testing::Test {
  void map() {
    ASSERT_TRUE(connect_mapping(cluster, mapping, View(cluster.log)));
    supervisor.emplace(mapping, cluster, device);
    run();
  }
  void run(int steps = 20) {
    for (int i = 0; i < steps && !mapping.failed; ++i) supervisor->step(now += seconds(1));
  }
  void restart_supervisor() {
    cluster.open = false;
    supervisor.emplace(mapping, cluster, device);
  }
  void expect_failure() {
    run();
    EXPECT_TRUE(mapping.failed);
    EXPECT_FALSE(device.present);
    EXPECT_EQ(device.socket, 1);
  }

  Mapping mapping{.name = "d", .identity = 7, .holder = "h", .vdi = "d", .size = 1024};
  FakeCluster cluster;
  FakeDevice device;
  std::optional<Supervisor> supervisor;
  Time now = 0;
};

TEST_F(MapSupervisor, PrefersTheSocketAndFallsBackToNodes) {
  mapping.socket = "/s";
  map();
  EXPECT_EQ(mapping.endpoint, "/s");
  cluster.refusing = {"/s", "a"};
  cluster.lose_connection();
  run();
  EXPECT_EQ(mapping.endpoint, "b");
  EXPECT_EQ(device.socket, 2);
}

TEST_F(MapSupervisor, ReportsAnOutageWhileItsConnectionStaysOpen) {
  map();
  for (const bool reachable : {false, true}) {
    cluster.reachable = reachable;
    run();
    EXPECT_EQ(mapping.problem.empty(), reachable);
    EXPECT_EQ(device.socket, 1);
  }
}

TEST_F(MapSupervisor, DoesNotFreezeTheQueueWhileWritesWaitForSpace) {
  cluster.full = "b";
  device.busy = true;
  map();
  cluster.log.size = 2048;
  cluster.lose_connection();
  run();
  EXPECT_EQ(device.size, 1024u);
  EXPECT_FALSE(device.short_interval);
  cluster.full.clear();
  run();
  EXPECT_EQ(device.size, 2048u);
  EXPECT_TRUE(device.short_interval);
}

TEST_F(MapSupervisor, PollsOnlyTheFullNode) {
  cluster.full = "b";
  device.busy = true;
  map();
  cluster.asked.clear();
  run();
  EXPECT_EQ(cluster.asked, std::set<std::string>{"b"});
}

TEST_F(MapSupervisor, WaitsUntilTheOldConnectionCannotWrite) {
  map();
  cluster.open = false;
  run();
  EXPECT_EQ(device.socket, 1);
  cluster.log.connections = {"another program of the holder"};
  run();
  EXPECT_EQ(device.socket, 2);
}

TEST_F(MapSupervisor, AStaleViewDoesNotHideTheOldConnection) {
  map();
  cluster.open = false;
  cluster.stale = cluster.log;
  cluster.stale->connections.clear();
  run();
  EXPECT_EQ(device.socket, 1);
}

TEST_F(MapSupervisor, RecordsAConnectionBeforeTheKernelGetsIt) {
  map();
  cluster.lose_connection();
  run(2);
  EXPECT_EQ(mapping.connections, std::vector<std::string>{"2"});
  EXPECT_EQ(device.socket, 1);
}

TEST_F(MapSupervisor, LeavesASilentNode) {
  map();
  cluster.log.up = {"b"};
  cluster.log.connections.clear();
  run();
  EXPECT_EQ(mapping.endpoint, "b");
}

TEST_F(MapSupervisor, LeavesASilentNodeWithoutALock) {
  mapping.holder.clear();
  mapping.socket = "/s";
  map();
  cluster.refusing = {"/s"};
  for (const char* left : {"b", "a"}) {
    cluster.log.up = {left};
    run();
    EXPECT_EQ(mapping.endpoint, left);
  }
}

TEST_F(MapSupervisor, KeepsItsConnectionThroughMissingAndWrongViews) {
  map();
  cluster.reachable = false;
  run();
  cluster.reachable = true;
  for (int i = 0; i < 5; ++i) {
    cluster.stale = View{};
    run(2);
  }
  EXPECT_TRUE(cluster.open);
  EXPECT_EQ(cluster.sockets, 1);
}

TEST_F(MapSupervisor, FollowsARename) {
  map();
  cluster.log.vdi = "e";
  cluster.lose_connection();
  run();
  EXPECT_EQ(device.socket, 2);
}

TEST_F(MapSupervisor, NeverOffersAnotherVdi) {
  map();
  cluster.identity = 8;
  cluster.lose_connection();
  run();
  EXPECT_EQ(device.socket, 1);
}

TEST_F(MapSupervisor, FailsWhenTheVdiIsGone) {
  map();
  cluster.log = {};
  expect_failure();
}

TEST_F(MapSupervisor, DoesNotRetakeALockThatWasFree) {
  map();
  cluster.unlock();
  expect_failure();
  EXPECT_EQ(cluster.log.lock, 0u);
}

TEST_F(MapSupervisor, FailsIfTheLockIsBrokenDuringTheHandshake) {
  map();
  cluster.lose_connection();
  cluster.stale = cluster.log;
  cluster.unlock();
  expect_failure();
}

TEST_F(MapSupervisor, GrowsOnlyOnANewConnectionAfterTheResends) {
  map();
  cluster.log.size = 2048;
  device.busy = true;
  run();
  cluster.log.connections.clear();
  run(4);
  EXPECT_EQ(device.socket, 2);
  EXPECT_EQ(device.size, 1024u);
  run();
  EXPECT_EQ(device.size, 2048u);
}

TEST_F(MapSupervisor, KeepsAnInheritedConnectionUntilItEnds) {
  map();
  restart_supervisor();
  cluster.log.size = 2048;
  device.takes = false;
  run();
  EXPECT_EQ(cluster.sockets, 1);
  EXPECT_EQ(mapping.endpoint, "a");
  cluster.log.connections.clear();
  run();
  EXPECT_EQ(device.size, 1024u);
  device.takes = true;
  run();
  EXPECT_EQ(device.size, 2048u);
}

TEST_F(MapSupervisor, ReleasesTheLockOfALostConnection) {
  map();
  EXPECT_FALSE(release_lock(cluster, mapping));
  cluster.lose_connection();
  EXPECT_FALSE(release_lock(cluster, mapping));
  EXPECT_TRUE(release_lock(cluster, mapping));
  EXPECT_EQ(cluster.log.lock, 0u);
}

TEST_F(MapSupervisor, LeavesTheLockToOtherUsers) {
  map();
  cluster.log.connections = {"another program of the holder"};
  EXPECT_TRUE(release_lock(cluster, mapping));
  cluster.lose_connection();
  cluster.log.holder = "other";
  EXPECT_TRUE(release_lock(cluster, mapping));
  EXPECT_EQ(cluster.sockets, 1);
}

TEST(MapNames, TheDefaultHolderIsStableAndTellsHostsApart) {
  EXPECT_EQ(default_holder("(none)", "a"), "map@_none_:e40c292c");
  EXPECT_NE(default_holder("localhost", "1"), default_holder("localhost", "2"));
}

TEST(MapNames, ALabelIsOneFileName) {
  EXPECT_EQ(Mapping{.name = "vm-1@a.b"}.label(), "sheepdog/vm-1@a.b");
  EXPECT_EQ(Mapping{.name = "../a b"}.label(), "sheepdog/\\x2e.\\x2fa\\x20b");
  const Mapping one{.name = std::string(255, ' '), .identity = 1}, other{.name = one.name + "@s", .identity = 2};
  EXPECT_LT(one.label().size(), 255u);
  EXPECT_NE(one.label(), other.label());
}

}  // namespace supervisor_test
}  // namespace sd::map
