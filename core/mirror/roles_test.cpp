// Promotion and demotion.
#include "core/mirror/world_test.hpp"

namespace sd::mirror {
namespace roles_test {

using namespace client;
using namespace world_test;
using ::testing::HasSubstr;
using Fate = World::Fate;

Fate lose_confirmation(std::uint32_t number) {
  return number == MirrorAdvance::number ? Fate::reply_lost : Fate::served;
}

// Runs until `b` has a new snapshot of which `a` does not know, and cuts the link.
void transfer_unconfirmed(World& w) {
  w.network = lose_confirmation;
  for (int i = 0; i < 20 && !w.in_sync(); ++i) w.step();
  w.cut_link();
  EXPECT_NE(World::status(w.a).serial, World::status(w.b).serial);
}

TEST(MirrorRoles, ASwitchOverLosesNothingThoughItsConfirmationIsLost) {
  World w;
  w.pair();
  w.write(w.a, "x", 0);
  EXPECT_EQ(w.a.ask(MirrorDemote{"m"}), "");
  EXPECT_NE(w.write(w.a, "x", 0), "");
  for (Site* site : {&w.a, &w.b}) EXPECT_THAT(site->ask(MirrorPromote{"m"}), HasSubstr("--force"));
  transfer_unconfirmed(w);
  EXPECT_EQ(w.b.ask(MirrorPromote{"m"}), "");
  EXPECT_TRUE(w.in_sync());
  EXPECT_EQ(w.write(w.b, "y", 0), "");
  w.network = {};
  w.run();
  EXPECT_TRUE(w.in_sync());
  EXPECT_EQ(World::status(w.a).role, "secondary");
  EXPECT_EQ(World::status(w.b).changed_bytes, block);
}

TEST(MirrorRoles, TwoPrimariesWaitForADiscardAndFailBackWithChangesOnly) {
  World w;
  w.pair();
  w.write(w.a, "x", 0, 16 * block);
  EXPECT_EQ(w.a.ask(MirrorSync{"m"}), "");
  transfer_unconfirmed(w);
  w.run(30);
  EXPECT_EQ(w.b.ask(MirrorPromote{"m", true}), "");
  EXPECT_GE(World::status(w.b).lag_s, 30u);
  w.write(w.a, "x", 0);
  w.write(w.b, "x", block);
  EXPECT_EQ(w.b.ask(MirrorSet{.name = "m", .every_s = 900}), "");
  const auto at_a = World::images(w.a), at_b = World::images(w.b);
  w.network = {};
  w.run();
  for (const Site* site : {&w.a, &w.b}) EXPECT_EQ(World::findings(*site), "MIRROR_SPLIT_BRAIN");
  EXPECT_THAT(w.a.ask(MirrorDemote{"m"}), HasSubstr("failback"));
  EXPECT_EQ(w.a.ask(MirrorDemote{"m", true}), "");
  w.run();
  EXPECT_EQ(w.a.image(".trash/1"), at_a.first);
  EXPECT_EQ(World::images(w.a), at_b);
  EXPECT_EQ(World::status(w.a).every_s, 900u);
  EXPECT_EQ(World::status(w.b).changed_bytes, block);
  EXPECT_EQ(World::findings(w.a) + World::findings(w.b), "");
}

TEST(MirrorRoles, UndoingADemotionWithdrawsTheHandOver) {
  World w;
  w.pair();
  EXPECT_EQ(w.a.ask(MirrorDemote{"m"}), "");
  w.run();
  EXPECT_TRUE(World::status(w.b).promotable);
  EXPECT_EQ(w.a.ask(MirrorPromote{"m", true}), "");
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .paused = true}), "");
  w.run();
  EXPECT_FALSE(World::status(w.b).promotable);
}

TEST(MirrorRoles, AGroupIsStillFollowedAfterAPeerWithoutItWasPrimary) {
  World w;
  EXPECT_EQ(w.b.ask(VdiCreate{"z", block}), "");
  w.b.apply(cluster::EditGroup{.group = {"g", {{"z"}}}});
  w.a.apply(cluster::EditGroup{.group = {"g", {{"x"}, {"y"}}}});
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .group = "g"}), "");
  w.pair();
  EXPECT_EQ(w.a.ask(MirrorDemote{"m"}), "");
  w.run();
  EXPECT_EQ(w.b.ask(MirrorPromote{"m"}), "");
  w.run();
  EXPECT_EQ(w.b.log.groups.at("g").members.size(), 1u);
  EXPECT_EQ(World::status(w.a).group, "g");
}

TEST(MirrorRoles, TwoPrimariesThatForgotEachOtherPairAgain) {
  World w;
  w.pair();
  EXPECT_EQ(w.b.ask(MirrorPromote{"m", true}), "");
  for (Site* site : {&w.a, &w.b}) EXPECT_EQ(site->ask(MirrorSet{.name = "m", .forget_peer = true}), "");
  w.run();
  for (const Site* site : {&w.a, &w.b}) EXPECT_EQ(World::findings(*site), "MIRROR_SPLIT_BRAIN");
}

TEST(MirrorRoles, ASecondaryKeepsNoPauseAndNoChangeOfItsGroup) {
  World w;
  w.a.apply(cluster::EditGroup{.group = {"g", {{"x"}, {"y"}}}});
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .group = "g"}), "");
  w.pair();
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .paused = true}), "");
  EXPECT_EQ(w.a.ask(MirrorDemote{"m", true}), "");
  EXPECT_FALSE(World::status(w.a).paused);
  EXPECT_TRUE(objection(w.a.log, cluster::EditGroup{cluster::EditGroup::Action::remove, {"g", {{"y"}}}}));
}

TEST(MirrorRoles, TheTrashKeepsACopyWhoseNameWasReused) {
  World w;
  w.write(w.a, "y", 0);
  w.pair();
  const auto before = w.b.image("y");
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .vdis = {"x"}}), "");
  EXPECT_EQ(w.a.ask(VdiDelete{"y"}), "");
  EXPECT_EQ(w.a.ask(VdiCreate{"y", block}), "");
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .vdis = {"x", "y"}}), "");
  w.run();
  EXPECT_TRUE(w.in_sync());
  ASSERT_EQ(w.b.log.trash.items.size(), 1u);
  EXPECT_EQ(w.b.image(".trash/1"), before);
}

// Random operators, two agents on each site, and requests that are lost or arrive much later.
class Chaos {
 public:
  explicit Chaos(std::uint64_t seed) : random_(seed), forceful_(seed % 2 == 0) {
    w_.pair();
    w_.restart_agents({.timeout = seconds(3), .batch_objects = 1});
    for (Site* site : {&w_.a, &w_.b}) w_.runners.emplace_back(*site, Options{.timeout = seconds(3)});
    w_.local_faults = true;
    w_.network = [this](std::uint32_t) { return static_cast<Fate>(random_.below(12) == 0 ? random_.below(4) : 0); };
  }

  void step() {
    operate(random_.below(2) == 0 ? w_.a : w_.b);
    if (const std::size_t pick = random_.below(8); pick < w_.delayed.size()) {
      std::swap(w_.delayed[pick], w_.delayed.back());
      const auto deliver = w_.delayed.back();
      w_.delayed.pop_back();
      deliver();
    }
    w_.step();
    check(w_.a);
    check(w_.b);
  }

  void converge() {
    w_.network = {};
    w_.restart_agents();
    EXPECT_EQ(w_.a.ask(MirrorPromote{"m", true}) + w_.b.ask(MirrorDemote{"m", true}), "");
    w_.run();
    w_.sync(w_.a);
    EXPECT_TRUE(w_.in_sync());
    for (const Site* site : {&w_.a, &w_.b}) {
      EXPECT_EQ(World::status(*site).state, "idle");
      EXPECT_EQ(site->log.mirrors.by_name.at("m").cuts.size(), 1u);
      std::string bytes;
      site->log.encode(bytes);
      EXPECT_TRUE(cluster::State::decode(bytes));
    }
  }

 private:
  void operate(Site& site) {
    const std::string vdi = random_.below(2) == 0 ? "x" : "y";
    const std::uint64_t offset = random_.below(16) * block;
    const bool force = forceful_ && random_.below(3) == 0, promotable = World::status(site).promotable;
    switch (random_.below(14)) {
      case 0: site.ask(MirrorDemote{"m", force}); break;
      case 1:
      case 2: site.ask(MirrorPromote{"m", force}); break;
      case 3:
      case 4: site.ask(MirrorSync{"m", force}); break;
      case 5: site.ask(VdiResize{vdi, offset}); break;
      case 6: site.ask(VdiShrink{vdi, offset}); break;
      case 7: site.ask(VdiSnapshot{vdi, "own"}); break;
      case 8: site.ask(VdiRollback{vdi, "own"}); break;
      default: w_.write(site, vdi, offset);
    }
    EXPECT_TRUE(forceful_ || !promotable || w_.in_sync());
  }

  void check(Site& site) {
    const MirrorEntry status = World::status(site);
    EXPECT_TRUE(forceful_ || !status.split);
    for (const cluster::MirrorCut& cut : site.log.mirrors.by_name.at("m").cuts) {
      const auto images = World::images(site, "@" + cluster::mirror_tag(cut.serial));
      EXPECT_TRUE(cuts_.emplace(cut.serial, images).first->second == images);
    }
    EXPECT_TRUE(status.role != "secondary" || World::images(site) == cuts_.at(status.serial));
    const auto shared = [&](const cluster::MirrorCut& cut) {
      return w_.b.log.find("x@" + cluster::mirror_tag(cut.serial)) != nullptr;
    };
    const auto& own = w_.a.log.mirrors.by_name.at("m").cuts;
    overflowed_ = overflowed_ || own.size() == cluster::max_mirror_cuts ||
                  w_.b.log.mirrors.by_name.at("m").cuts.size() == cluster::max_mirror_cuts;
    EXPECT_TRUE(overflowed_ || std::ranges::any_of(own, shared)) << "the sites have no common base";
  }

  World w_;
  Random random_;
  bool forceful_, overflowed_ = false;
  std::map<std::uint64_t, std::pair<site_test::Image, site_test::Image>> cuts_;
};

TEST(MirrorRoles, ASecondaryIsAlwaysOneWholeSnapshot) {
  for (std::uint64_t seed = 0; seed < 20 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Chaos chaos(seed);
    for (int i = 0; i < 400 && !HasFailure(); ++i) chaos.step();
    chaos.converge();
  }
}

}  // namespace roles_test
}  // namespace sd::mirror
