#include "core/services/monitor/views.hpp"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "core/base/ids.hpp"
#include "core/services/monitor/family_tree.hpp"

namespace sd::monitor {
namespace views_test {

// One pool on three racks. All VDIs are clones of the snapshot `base@clean`.
Look fleet(std::uint32_t nodes, std::uint32_t vdis) {
  Look look;
  look.time_ms = look.listed_ms = 1000;
  look.health_known = true;
  look.cluster.leader = 1;
  look.cluster.grace_ms = 600'000;
  client::PoolEntry pool{.name = "fast", .domain = "rack", .copies = 3, .quota = 5000};
  for (std::uint32_t id = 1; id <= nodes; ++id) {
    Look::Node& node = look.nodes.emplace_back();
    node.entry.id = id;
    node.entry.address = "10.0.0." + std::to_string(id) + ":7000";
    node.entry.up = node.entry.placed = true;
    node.labels.name = "node" + std::to_string(id);
    node.report.emplace().space_total = 1000;
    node.report->space_free = 400;
    pool.nodes.push_back({id, std::to_string(id % 3), 1, true, true});
  }
  look.pools.emplace().push_back(pool);
  for (std::uint32_t vid = 1; vid <= vdis + 1; ++vid) {
    client::VdiEntry& vdi = look.disks.emplace_back();
    vdi.vid = vid;
    vdi.snapshot = vid == 1;
    vdi.name = vdi.snapshot ? "base@clean" : "VM-" + std::to_string(vid);
    vdi.size = vid;
    vdi.copies = 3;
    vdi.owner = vid % std::max(nodes, 1u) + 1;
    look.details[vid].pool = "fast";
    look.tree.push_back({vid, vdi.snapshot ? 0u : 1u, vdi.name, vdi.size, vid, vdi.snapshot});
  }
  return look;
}

ClusterStory story_of(const Look& look) {
  ClusterStory story;
  story.add(look);
  return story;
}

TEST(Views, RepliesStaySmallInALargeCluster) {
  const ClusterStory story = story_of(fleet(100, 10'000));
  const auto list = vdis_view(story, {.sort = "-size", .first = 100, .count = SIZE_MAX});
  EXPECT_EQ(list["vdis"], 10'000);
  EXPECT_EQ(list["snapshots"], 1);
  EXPECT_EQ(list["rows"][0]["name"], "VM-9901");
  const auto base = vdi_view(story, "base@clean");
  EXPECT_EQ(base["tree"]["total"], 10'001);
  EXPECT_EQ(vdi_view(story, "VM-77")["tree"]["total"], 2);
  for (const auto& reply : {list, base, nodes_view(story), pool_view(story.last(), "fast")})
    EXPECT_LT(reply.dump().size(), 50'000u);
}

TEST(Views, VdisAreFilteredAndTheWorstComeFirst) {
  Look look = fleet(3, 12);
  look.degraded = {{1, {"2 of 3 copies", 1, 0}}, {5, {"2 of 3 copies", 1, 0}}, {9, {"1 of 3 copies", 0, 0}}};
  look.details[4].pool = "slow";
  const ClusterStory story = story_of(look);
  const auto names = [&](const VdiQuery& query) {
    std::string text;
    const auto list = vdis_view(story, query);
    for (const auto& row : list["rows"]) text += row["name"].get<std::string>() + " ";
    return text;
  };
  EXPECT_EQ(names({.sort = "health", .degraded = true, .all = true}), "VM-9 VM-5 base@clean ");
  EXPECT_EQ(names({.search = "vM-1", .sort = "-name"}), "VM-13 VM-12 VM-11 VM-10 ");
  EXPECT_EQ(names({.node = id_text(1)}), "VM-3 VM-6 VM-9 VM-12 ");
  EXPECT_EQ(names({.pool = "slow", .sort = "-", .first = SIZE_MAX}), "VM-4 ");
}

TEST(Views, UnknownFiguresAreNullAndNotZero) {
  Look look = fleet(3, 1);
  look.health_known = false;
  look.details.clear();
  look.space.survey.nodes.resize(3);  // a survey from before the VDI was created
  look.space.survey.loss.intact = 3;
  for (Look::Node& node : look.nodes) node.report.reset();
  const ClusterStory story = story_of(look);
  for (const char* key : {"used", "stored", "degraded", "pool", "limits", "io"})
    EXPECT_TRUE(vdi_view(story, "VM-2").at(key).is_null()) << key;
  for (const char* key : {"size", "clients", "drives", "release", "io"})
    EXPECT_TRUE(node_view(story, id_text(1)).at(key).is_null()) << key;
  EXPECT_TRUE(pool_view(look, "fast").at("writable").is_null());
  EXPECT_FALSE(exposition(cluster_metrics(), look).contains("pool_writable_bytes{"));
  EXPECT_EQ(status_view(look, 6000, 5000)["overdue"], false);
  EXPECT_EQ(status_view(look, 60'000, 5000)["overdue"], true);
}

TEST(Views, TheFullestRackBoundsAPool) {
  Look look = fleet(3, 1);
  look.details[2].limits.iops = 500;
  EXPECT_EQ(pool_view(look, "fast")["health"], "healthy");
  look.nodes[1].report->space_free = 100;
  EXPECT_EQ(pool_view(look, "fast")["health"], "nearly full");
  const std::string text = exposition(cluster_metrics(), look);
  for (const char* line :
       {"pool_writable_bytes{pool=\"fast\"} 100\n", "pool_capacity_bytes{pool=\"fast\"} 1000\n",
        "pool_quota_bytes{pool=\"fast\"} 5000\n", "limit_iops{disk=\"VM-2\"} 500\n", "name=\"node2\""})
    EXPECT_TRUE(text.contains(line)) << line;
  EXPECT_FALSE(text.contains("limit_bytes_per_second{"));
  look.nodes[1].report->full = true;
  EXPECT_EQ(pool_view(look, "fast")["health"], "full");
}

TEST(GraceWatch, CountsDownAndRestartsWithANewLeader) {
  Look look = fleet(3, 0);
  ClusterStory story;
  const auto after = [&](std::int64_t ms) {
    look.time_ms += ms;
    story.add(look);
    return nodes_view(story)[2]["grace"].dump();
  };
  look.nodes[2].entry.up = false;
  EXPECT_EQ(after(0), R"({"seconds_left":600,"at_most":true})");
  EXPECT_EQ(after(100'000), R"({"seconds_left":500,"at_most":true})");
  ++look.cluster.term;
  EXPECT_EQ(after(1000), R"({"seconds_left":600,"at_most":false})");
  EXPECT_EQ(after(700'000), R"({"seconds_left":0,"at_most":false})");
  look.nodes[2].entry.placed = false;
  EXPECT_EQ(after(1000), "null");
}

TEST(FamilyTree, BranchesAreIndentedAndOtherFamiliesLeftOut) {
  const std::vector<client::VdiTreeNode> tree{{1, 0, "os@1"}, {2, 1, "os"},   {3, 1, "vm@a"}, {4, 3, "vm@undone"},
                                              {5, 3, "vm"},   {6, 3, "copy"}, {7, 8, "vm@x"}, {8, 7, "cycle"}};
  std::string text;
  for (const auto& row : family_tree(tree, "vm").rows) text += std::string(row.depth, '>') + row.node->name + " ";
  EXPECT_EQ(text, "os@1 vm@a >copy >vm@undone vm ");
}

TEST(FamilyTree, ALongChainIsCutAroundTheEntry) {
  std::vector<client::VdiTreeNode> tree;
  for (std::uint32_t vid = 1; vid <= 5000; ++vid) tree.push_back({vid, vid - 1, "vm@" + std::to_string(vid)});
  EXPECT_EQ(family_tree(tree, "vm@1").rows.front().node->name, "vm@1");
  const FamilyTree family = family_tree(tree, "vm@5000");
  EXPECT_EQ(family.rows.size(), FamilyTree::max_rows);
  EXPECT_EQ(family.rows.back().node->name, "vm@5000");
  EXPECT_EQ(family.rows.back().depth, 0u);
}

}  // namespace views_test
}  // namespace sd::monitor
