// The pools of a mirror's copies, and their quotas.
#include "core/cluster/quota.hpp"
#include "core/mirror/world_test.hpp"

namespace sd::mirror {
namespace pools_test {

using namespace client;
using namespace world_test;
using ::testing::HasSubstr;

std::string pool_of(const Site& site, const std::string& vdi) {
  return site.log.pools.at(site.log.find(vdi)->pool).name;
}

// Does the work of the VDIs' owners.
void finish_conversions(Site& site) {
  for (const auto& [vid, vdi] : std::map(site.log.vdis)) {
    if (!vdi.is_disk() || vdi.successor == 0) continue;
    site.written[vdi.successor] = site.image(vdi.name).second;
    EXPECT_EQ(site.apply(cluster::MoveOn{vdi.disk(), site.log.generation(vid), 0, vdi.objects(), true}).status,
              Status::ok);
  }
}

TEST(MirrorPools, ANewCopyGoesToThePoolOfTheSameNameOrToTheDefault) {
  World w;
  for (const auto& [vdi, pool] : {std::pair("x", "fast"), std::pair("y", "other")}) {
    ASSERT_EQ(w.a.ask(PoolSet{pool, true}), "");
    ASSERT_EQ(w.a.ask(VdiAlterCopy{vdi, 0, 0, pool}), "");
  }
  for (const char* pool : {"unused", "fast"}) ASSERT_EQ(w.b.ask(PoolSet{pool, true}), "");
  w.pair();
  EXPECT_EQ(pool_of(w.b, "x"), "fast");
  EXPECT_EQ(pool_of(w.b, "y"), "default");
}

TEST(MirrorPools, AMovedCopyLeavesNothingInItsFormerPool) {
  World w;
  w.write(w.a, "x", 0);
  w.pair();
  ASSERT_EQ(w.b.ask(PoolSet{"cold", true}), "");
  ASSERT_EQ(w.b.ask(VdiAlterCopy{"x", 0, 0, "cold"}), "");
  finish_conversions(w.b);
  for (const std::uint64_t offset : {block, 2 * block}) {
    w.write(w.a, "x", offset);
    w.sync(w.a);
    if (offset == block) finish_conversions(w.b);
    w.run();
    EXPECT_TRUE(w.in_sync());
    for (const cluster::Vdi* each = w.b.log.find("x"); each; each = w.b.log.find(each->parent))
      EXPECT_EQ(w.b.log.pools.at(each->pool).name, "cold");
  }
}

TEST(MirrorPools, TheTargetsQuotaCountsEachCopyOnce) {
  World w(object);
  const auto set_quota = [&](std::uint64_t bytes) {
    EXPECT_EQ(w.b.ask(PoolSet{.name = "default", .quota = bytes}), "");
    w.run();
  };
  set_quota(2 * object - 1);
  EXPECT_THAT(World::status(w.a).error, HasSubstr("quota"));
  EXPECT_EQ(w.b.log.find("x"), nullptr);
  set_quota(2 * object);
  w.write(w.a, "x", 0);
  w.sync(w.a);
  EXPECT_TRUE(w.in_sync());

  ASSERT_EQ(w.a.ask(VdiResize{"x", 2 * object}), "");
  w.sync(w.a);
  EXPECT_THAT(World::status(w.a).error, HasSubstr("quota"));
  EXPECT_EQ(cluster::provisioned_bytes(w.b.log)[cluster::default_pool], 2 * object);
  set_quota(3 * object);
  EXPECT_TRUE(w.in_sync());
}

}  // namespace pools_test
}  // namespace sd::mirror
