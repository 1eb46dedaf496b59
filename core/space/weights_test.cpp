#include "core/space/weights.hpp"

#include <gtest/gtest.h>

#include "core/base/random.hpp"

namespace sd::client {
namespace weights_test {

struct Cluster {
  // Node i is in domain i % `domains`.
  Cluster(const std::vector<std::uint64_t>& sizes, std::size_t domains, Redundancy redundancy, std::uint16_t vnodes,
          std::uint64_t seed) {
    Random random(seed);
    pools.push_back({.copies = redundancy.size(), .policy = redundancy.policy()});
    for (std::size_t i = 0; i < sizes.size(); ++i) {
      pools[0].nodes.push_back({random.next(), std::to_string(i % domains), vnodes, true, true});
      spaces[pools[0].nodes.back().id].total = sizes[i] << 40;
    }
  }
  // False if nothing has changed.
  bool reweight() {
    const Reweighting plan = reweigh(pools, spaces);
    for (PoolEntry& pool : pools)
      for (PoolNode& node : pool.nodes)
        if (plan.vnodes.contains(node.id)) node.vnodes = plan.vnodes.at(node.id);
    return !plan.vnodes.empty();
  }
  // Places objects, and counts them on the fullest node, in percent of its share.
  std::uint64_t fullest(const PoolEntry& pool, std::uint32_t objects = 20'000) const {
    const Ring ring(ring_nodes(pool, spaces));
    std::map<NodeId, std::uint64_t> counts;
    for (std::uint32_t i = 0; i < objects; ++i)
      for (const NodeId id : ring.locate(Oid::data(7, i), pool.copies)) ++counts[id];
    std::uint64_t capacity = 0, most = 0;
    for (const PoolNode& node : pool.nodes) capacity += spaces.at(node.id).total >> 40;
    for (const auto& [id, count] : counts)
      most = std::max(most, 100 * count * capacity / (spaces.at(id).total >> 40) / std::max(objects, 1u) / pool.copies);
    return most;
  }

  std::vector<PoolEntry> pools;
  NodeSpaces spaces;
};

TEST(Weights, FillUnequalNodesEvenlyInOneRun) {
  const std::tuple<std::vector<std::uint64_t>, std::size_t, Redundancy> shapes[] = {
      {{1, 1, 1, 3, 3}, 5, Redundancy::copies(3)},
      {{1, 1, 2}, 3, Redundancy::copies(2)},
      {{1, 30, 30, 30}, 4, Redundancy::copies(1)},
      {{1, 2, 4, 7, 6, 4}, 3, Redundancy::copies(3)},
      {{1, 1, 1, 1, 2, 2, 2, 2}, 8, Redundancy{4, 2}}};
  for (const auto& [sizes, domains, redundancy] : shapes)
    for (const std::uint16_t vnodes : {1, 128}) {
      Cluster cluster(sizes, domains, redundancy, vnodes, vnodes);
      EXPECT_TRUE(cluster.reweight());
      EXPECT_LE(cluster.fullest(cluster.pools[0]), 115u) << sizes.size() << " nodes, " << to_string(redundancy);
      EXPECT_FALSE(cluster.reweight());
    }
}

TEST(Weights, KeepTheScaleOfLargeClusters) {
  std::vector<std::uint64_t> sizes;
  for (std::size_t i = 0; i < 100; ++i) sizes.push_back(i % 10 < 3 ? 16 : 8);
  Cluster cluster(sizes, 10, Redundancy::copies(3), 1000, 1);
  EXPECT_TRUE(cluster.reweight());
  EXPECT_LE(cluster.fullest(cluster.pools[0], 100'000), 115u);
  for (const PoolNode& node : cluster.pools[0].nodes) EXPECT_GT(node.vnodes, 500);
}

TEST(Weights, FollowThePoolThatHasTheData) {
  Cluster cluster({1, 1, 1, 3, 3}, 5, Redundancy::copies(1), 128, 1);
  cluster.pools.push_back({.id = 1, .copies = 3, .provisioned = 1ull << 40, .nodes = cluster.pools[0].nodes});
  EXPECT_TRUE(cluster.reweight());
  EXPECT_LE(cluster.fullest(cluster.pools[1]), 115u);
  EXPECT_FALSE(cluster.reweight());
}

TEST(Weights, PromiseNoGainWhereEveryNodeHoldsEverything) {
  const Cluster cluster({1, 2, 9}, 3, Redundancy::copies(3), 128, 1);
  const Reweighting plan = reweigh(cluster.pools, cluster.spaces);
  EXPECT_EQ(plan.fullest, cluster.pools[0].nodes[0].id);
  EXPECT_EQ(plan.load_after, plan.load_before);
}

}  // namespace weights_test
}  // namespace sd::client
