// Which patterns of latency name a replica, and which do not.
#include "core/node/latency_watch.hpp"

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <set>

#include "core/base/planted_bug_test.hpp"
#include "core/base/random.hpp"

namespace sd {
namespace latency_watch_test {

cluster::State five_members() {
  cluster::State state;
  for (NodeId id = 1; id <= 5; ++id) {
    cluster::Member& member = state.members[id];
    member.id = id;
    member.vnodes = 1;
    member.up = member.placed = true;
  }
  return state;
}

// Node 1 sends ten writes a second to `replicas`. Returns the nodes that were named at any time.
std::set<NodeId> named(const std::vector<NodeId>& replicas, Time length, const std::function<Time(NodeId)>& latency_of,
                       bool flushes_in_turns = false) {
  const cluster::State state = five_members();
  LatencyWatch watch(seconds(1));
  std::set<NodeId> slow;
  peer::ObjectRequest request;
  for (Time now = seconds(1); now < length; now += milliseconds(100)) {
    if (watch.tick(now, 1, state, true))
      for (const ReplicaLatency& replica : watch.replicas())
        if (replica.slow) slow.insert(replica.id);
    ++request.id;
    using Op = peer::ObjectRequest::Op;
    request.op = flushes_in_turns && now / seconds(2) % 2 == 0 ? Op::flush : Op::write;
    std::vector<std::pair<NodeId, peer::ObjectRequest>> requests;
    std::multimap<Time, NodeId> replies;
    for (const NodeId id : replicas) {
      requests.emplace_back(id, request);
      replies.emplace(now + latency_of(id), id);
    }
    watch.on_send(now, requests);
    peer::ObjectReply reply;
    reply.id = request.id;
    for (const auto& [at, from] : replies) watch.on_reply(at, from, reply);
  }
  return slow;
}

constexpr Time fast = microseconds(200);
using Nodes = std::set<NodeId>;

TEST(LatencyWatch, NamesOneOrTwoSlowReplicas) {
  EXPECT_EQ(named({1, 2, 3}, seconds(12), [](NodeId id) { return id == 3 ? 100 * fast : fast; }), Nodes{3});
  EXPECT_EQ(named({2, 3, 4, 5}, seconds(12), [](NodeId id) { return id > 3 ? 100 * fast : fast; }), (Nodes{4, 5}));
}

TEST(LatencyWatch, NamesAReplicaWithOneSlowDriveOfThree) {
  int writes = 0;
  const auto latency = [&](NodeId id) { return id == 3 && ++writes % 3 == 0 ? milliseconds(50) : fast; };
  EXPECT_EQ(named({1, 2, 3}, seconds(12), latency), Nodes{3});
}

TEST(LatencyWatch, AddsUpLateWritesAndFlushes) {
  const auto latency = [](NodeId id) { return id == 3 ? milliseconds(50) : fast; };
  EXPECT_EQ(named({1, 2, 3}, seconds(8), latency, true), Nodes{});
  EXPECT_EQ(named({1, 2, 3}, seconds(12), latency, true), Nodes{3});
}

// Node 4 never replies, and node 3 was late once.
TEST(LatencyWatch, CountsAReplyOnceWhileItsRequestWaitsForAnother) {
  expect_only_bug_breaks(SimBug::count_reply_again, [] {
    const cluster::State state = five_members();
    LatencyWatch watch(seconds(1));
    peer::ObjectRequest write;
    write.op = peer::ObjectRequest::Op::write;
    const std::vector<std::pair<NodeId, peer::ObjectRequest>> requests = {{2, write}, {3, write}, {4, write}};
    for (Time now = seconds(1); now < seconds(13); now += seconds(1)) {
      watch.tick(now, 1, state, true);
      watch.on_send(now, requests);
      watch.on_reply(now + fast, 2, {});
      watch.on_reply(now + 100 * fast, 3, {});
    }
    Nodes slow;
    for (const ReplicaLatency& replica : watch.replicas())
      if (replica.slow) slow.insert(replica.id);
    return slow == Nodes{4};
  });
}

TEST(LatencyWatch, NeedsBothTheRatioAndTheFloor) {
  EXPECT_EQ(named({1, 2, 3}, seconds(60), [](NodeId id) { return id == 3 ? 50 * fast : fast; }), Nodes{});
  EXPECT_EQ(named({1, 2, 3}, seconds(60), [](NodeId id) { return milliseconds(id == 3 ? 90 : 10); }), Nodes{});
}

TEST(LatencyWatch, DoesNotHoldTheNetworkAgainstRemoteReplicas) {
  const auto latency = [](NodeId id) { return id == 1 ? fast : milliseconds(80); };
  EXPECT_EQ(named({1, 2, 3}, seconds(60), latency), Nodes{});
  EXPECT_EQ(named({1, 2}, seconds(60), latency), Nodes{});
  EXPECT_EQ(named({1, 2}, seconds(12), [](NodeId id) { return id == 1 ? fast : milliseconds(500); }), Nodes{2});
}

TEST(LatencyWatch, NamesNobodyOnAnOverloadedMachine) {
  for (const std::uint64_t one_in : {2u, 4u, 10u}) {
    Random random(one_in);
    const auto latency = [&](NodeId) { return random.below(one_in) == 0 ? milliseconds(random.below(100)) : fast; };
    EXPECT_EQ(named({1, 2, 3}, seconds(1200), latency), Nodes{}) << one_in;
  }
}

}  // namespace latency_watch_test
}  // namespace sd
