// Which patterns of latency name a replica, and which do not.
#include "core/node/latency_watch.hpp"

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <set>

#include "core/base/random.hpp"

namespace sd {
namespace latency_watch_test {

// Node 1 sends ten writes a second to `replicas`. Returns the nodes that were named at any time.
std::set<NodeId> named(const std::vector<NodeId>& replicas, Time length, const std::function<Time(NodeId)>& latency_of,
                       bool flushes_in_turns = false) {
  cluster::State state;
  for (NodeId id = 1; id <= 5; ++id) {
    cluster::Member& member = state.members[id];
    member.id = id;
    member.vnodes = 1;
    member.up = member.placed = true;
  }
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
