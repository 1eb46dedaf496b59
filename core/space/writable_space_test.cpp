#include "core/space/writable_space.hpp"

#include <gtest/gtest.h>

#include "core/base/limits.hpp"
#include "core/space/pool_space.hpp"

namespace sd::client {
namespace writable_space_test {

TEST(WritableSpace, EndsWithTheFirstNodeThatIsFull) {
  const RingNode nodes[] = {{1, 1, 10}, {2, 2, 10}, {3, 3, 10}};
  const auto room = [](NodeId id) -> std::uint64_t { return id == 1 ? 600 : 9000; };
  EXPECT_EQ(Spread(nodes, Redundancy::copies(3)).writable(room), 600u);
  EXPECT_EQ(Spread(nodes, Redundancy::copies(5)).writable(room), 600u);
  EXPECT_EQ(Spread(nodes, Redundancy{2, 1}).writable(room), 1200u);
  EXPECT_EQ(Spread(nodes, Redundancy{4, 2}).writable(room), 0u);
  EXPECT_EQ(Spread({}, Redundancy::copies(1)).writable(room), 0u);
}

TEST(WritableSpace, IsWhatTheRingTakesUntilANodeIsFull) {
  const std::vector<RingNode> clusters[] = {{{1, 1, 71}, {2, 2, 71}, {3, 3, 71}, {4, 4, 213}, {5, 5, 213}},
                                            {{1, 1, 2}, {2, 2, 1}, {3, 3, 3}, {4, 4, 2}, {5, 5, 1}},
                                            {{1, 1, 500}, {2, 1, 500}, {3, 2, 10}, {4, 3, 10}, {5, 4, 40}}};
  const auto room = [](NodeId id) { return (id > 3 ? 15'000 : 5000) * std::uint64_t{limits::object_size}; };
  for (const auto& nodes : clusters)
    for (const Redundancy redundancy : {Redundancy::copies(1), Redundancy::copies(3), Redundancy{2, 1}}) {
      const Ring ring(nodes);
      std::map<NodeId, std::uint64_t> used;
      std::uint32_t objects = 0;
      for (bool full = false; !full; ++objects)
        for (const NodeId id : ring.locate(Oid::data(7, objects), redundancy.size()))
          full |= (used[id] += limits::object_size / redundancy.data) > room(id);
      EXPECT_NEAR(double(Spread(nodes, redundancy).writable(room) / limits::object_size), objects, objects / 20)
          << to_string(redundancy);
    }
}

TEST(WritableSpace, AllowsForChanceOnManySmallNodes) {
  std::vector<RingNode> nodes;
  for (std::uint32_t id = 1; id <= 20; ++id) nodes.push_back({id, id, 4000});
  const Ring ring(nodes);
  std::uint32_t sum = 0;
  for (Vid vid = 1; vid <= 20; ++vid) {
    std::map<NodeId, int> used;
    for (std::uint32_t i = 0; ++used[ring.locate(Oid::data(vid, i), 1).front()] <= 100; ++i) ++sum;
  }
  const auto room = [](NodeId) { return 100 * std::uint64_t{limits::object_size}; };
  EXPECT_NEAR(double(Spread(nodes, Redundancy::copies(1)).writable(room) / limits::object_size), sum / 20, sum / 400);
}

TEST(PoolSpace, LeavesOutReservesAndClaims) {
  PoolEntry pool{.nodes = {{1, "a", 8, true, true}, {2, "b", 8, true, true}}};
  NodeSpaces nodes{{1, {900, 1000, 50, 100}}, {2, {800, 2000, 50, 100}}};
  const Redundancy two = Redundancy::copies(2);
  EXPECT_EQ(pool_space(pool, nodes, two).writable, 750u);
  EXPECT_EQ(pool_space(pool, nodes, two).capacity, 950u);
  EXPECT_EQ(pool_space(pool, nodes, two).movable, 700u);
  claim_space(pool, nodes, two, 600);
  EXPECT_EQ(pool_space(pool, nodes, two).movable, 100u);
}

}  // namespace writable_space_test
}  // namespace sd::client
