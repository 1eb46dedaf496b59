// Damaged copies, and changes that are easy to miss.
#include "core/base/planted_bug_test.hpp"
#include "core/mirror/world_test.hpp"

namespace sd::mirror {
namespace repair_test {

using namespace client;
using namespace world_test;
using ::testing::HasSubstr;
using Fate = World::Fate;

// Mirrors three objects with four blocks each.
struct Paired : World {
  Paired() : World(3 * object) {
    for (std::uint64_t i = 0; i < 3; ++i) write(a, "x", i * object, 4 * block);
    pair();
  }
  void lose_and_notice(Site& site, std::uint64_t offset) {
    site.lose_block("x", offset);
    EXPECT_NE(site.ask(VdiRead{"x", offset, block}), "");
  }
  bool is_whole() { return in_sync() && b.is_readable("x"); }
};

bool repairs_known_damage() {
  Paired w;
  w.lose_and_notice(w.b, object);
  const bool reported = World::findings(w.b) == "MIRROR_DAMAGED";
  w.a.read_bytes = 0;
  w.sync(w.a);
  return reported && w.is_whole() && World::findings(w.b).empty() && w.a.read_bytes == object;
}

bool finds_unknown_damage_in_time() {
  Paired w;
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .every_s = 2, .verify_every_s = 24}), "");
  w.b.lose_block("x", 0);
  w.b.written[w.b.log.find("x")->parent][2 * object][9] = '!';
  w.b.written[w.b.log.find("y")->parent][object] = std::string(block, '!');
  w.a.read_bytes = 0;
  w.run(30);
  EXPECT_LE(w.a.read_bytes, 8 * object) << "one pass, and the repairs";
  return w.is_whole() && World::findings(w.b).empty() && World::status(w.a).verified_s != 0;
}

// The damage is found when the transfer is past that object.
bool hands_over_only_a_whole_copy() {
  Paired w;
  bool lost = false;
  w.network = [&](std::uint32_t number) {
    if (number == MirrorAdvance::number && !std::exchange(lost, true)) w.lose_and_notice(w.b, 0);
    return Fate::served;
  };
  EXPECT_EQ(w.a.ask(MirrorDemote{"m"}), "");
  w.run();
  return w.b.ask(MirrorPromote{"m"}).empty() && w.is_whole();
}

// The agent is replaced between the trim of an object and its writes.
bool survives_an_interrupted_erase() {
  Paired w;
  w.b.writes_need_pieces = true;
  w.b.lose_block("x", 0);
  w.write(w.a, "x", block);
  bool erased = false;
  w.network = [&](std::uint32_t number) {
    return std::exchange(erased, erased || number == MirrorErase::number) ? Fate::delayed : Fate::served;
  };
  w.sync(w.a);
  EXPECT_TRUE(erased);
  w.network = {};
  w.restart_agents();
  // As if the node had failed before it reported the damage.
  w.b.log.mirrors.by_name.at("m").damage = {};
  w.run();
  return w.is_whole();
}

// The offset of an extent changes, and the repeated write does not cover the block that was hit.
bool refuses_a_damaged_write() {
  Paired w;
  w.write(w.a, "x", 0);
  bool flipped = false;
  w.tamper = [&](std::uint32_t number, std::string& frame) {
    if (number == MirrorCheckedWrite::number && !std::exchange(flipped, true)) frame[frame.size() - 8] ^= 0x10;
  };
  w.sync(w.a);
  return flipped && w.is_whole();
}

// The block is lost after it was read for sending, so the target may still have its former contents.
bool refills_no_changed_block() {
  Paired w;
  w.write(w.a, "x", block);
  w.lose_and_notice(w.a, 0);
  w.a.on_io = [&](const client::IoRequest& request) {
    if (request.kind == client::IoRequest::Kind::read && request.length == limits::piece_size)
      w.a.lose_block("x", block);
  };
  w.network = [](std::uint32_t number) { return number == MirrorCheckedWrite::number ? Fate::delayed : Fate::served; };
  const auto image = w.a.image("x");
  w.sync(w.a);
  return w.a.image("x") == image && w.a.ask(VdiRead{"x", 0, block}).empty();
}

// During the transfer the guest changes the lost block, and a snapshot loses that version too.
bool refills_nothing_behind_a_later_snapshot() {
  Paired w;
  w.lose_and_notice(w.a, 0);
  std::optional<site_test::Image> image;
  w.network = [&](std::uint32_t number) {
    if (number != MirrorRead::number || image) return Fate::served;
    w.write(w.a, "x", 0);
    EXPECT_EQ(w.a.ask(VdiSnapshot{"x", "later"}), "");
    w.a.lose_block("x", 0);
    image = w.a.image("x");
    return Fate::served;
  };
  w.sync(w.a);
  return w.a.image("x") == image;
}

bool keeps_an_unsent_vdi_at_a_failback() {
  Paired w;
  w.cut_link();
  EXPECT_EQ(w.a.ask(VdiCreate{"z", object}), "");
  w.write(w.a, "z", 0);
  const auto image = w.a.image("z");
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .vdis = {"x", "y", "z"}}), "");
  w.run(2);
  EXPECT_EQ(w.b.ask(MirrorPromote{"m", true}), "");
  EXPECT_EQ(World::status(w.a).unsent, std::vector<std::string>{"z"});
  EXPECT_EQ(w.a.ask(MirrorDemote{"m", true}), "");
  w.network = {};
  w.run(30);
  EXPECT_EQ(World::status(w.a).vdis, World::status(w.b).vdis);
  return w.a.image("z") == image && w.write(w.a, "z", 0).empty();
}

bool sends_what_a_shrink_cut_off() {
  Paired w;
  EXPECT_EQ(w.a.ask(VdiShrink{"x", object + block + 512}), "");
  EXPECT_EQ(w.a.ask(VdiResize{"x", 3 * object}), "");
  w.sync(w.a);
  return !w.b.image("x").second.contains(object + 2 * block) && !w.b.image("x").second.contains(2 * object);
}

// A deleted snapshot moves its blocks to the cut between two requests of the search.
bool finds_blocks_that_move() {
  Paired w;
  w.write(w.a, "x", 8 * block);
  EXPECT_EQ(w.a.ask(VdiSnapshot{"x", "s"}), "");
  const Vid deleted = w.a.log.find("x@s")->vid, cut = w.a.log.find("x")->vid;
  EXPECT_EQ(w.a.ask(VdiDelete{"x@s"}), "");
  unsigned asked = 0;
  w.a.on_io = [&](const client::IoRequest& request) {
    if (request.kind == client::IoRequest::Kind::pages && ++asked == 2) w.a.written[cut].merge(w.a.written[deleted]);
  };
  w.sync(w.a);
  return w.in_sync();
}

// Clones of a template with 48 blocks, each with two blocks of its own, and one that is trimmed.
void add_clones(World& w, const std::vector<std::string>& names) {
  EXPECT_EQ(w.a.ask(VdiCreate{"template", 3 * object}), "");
  for (std::uint64_t i = 0; i < 3; ++i) w.write(w.a, "template", i * object, 16 * block);
  EXPECT_EQ(w.a.ask(VdiSnapshot{"template", "gold"}), "");
  for (std::uint64_t i = 0; const std::string& name : names) {
    EXPECT_EQ(w.a.ask(VdiClone{"template@gold", name}), "");
    w.write(w.a, name, ++i * block);
    w.write(w.a, name, 2 * object + (20 + i) * block);
    EXPECT_EQ(w.a.ask(VdiDiscard{name, object + i * block, block}), "");
  }
}

bool resumes_a_seeded_vdi() {
  World w;
  add_clones(w, {"c1", "c2"});
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .vdis = {"c1", "c2"}}), "");
  w.restart_agents({.batch_objects = 1});
  unsigned patches = 0;
  w.network = [&](std::uint32_t number) {
    return number == MirrorBlockDigests::number && ++patches == 3 ? Fate::refused : Fate::served;
  };
  w.run();
  return patches >= 3 && w.b.image("c2") == w.a.image("c2");
}

TEST(MirrorClones, ShareTheirTemplateWithinAndAcrossMirrors) {
  World w;
  const std::vector<std::string> names = {"c1", "c2", "c3", "c4", "c5"};
  add_clones(w, names);
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .vdis = {"c1", "c2", "c3"}}), "");
  for (const char* name : {"c4", "c5"}) EXPECT_EQ(w.a.ask(MirrorSet{name, true, {name}, {}, "dr", {"b"}, 3600}), "");
  w.run();
  for (const std::string& name : names) EXPECT_EQ(w.b.image(name), w.a.image(name)) << name;
  std::size_t stored = 0;
  for (const auto& [vid, blocks] : w.b.written) stored += blocks.size();
  EXPECT_LE(stored, 48 + 4 * 6u);
  w.write(w.a, "c1", 0);
  w.sync(w.a);
  for (const std::string& name : names) EXPECT_EQ(w.b.image(name), w.a.image(name)) << name;
}

TEST(MirrorClones, AreNotSeededFromOtherVdisOfTheTarget) {
  World w;
  EXPECT_EQ(w.b.ask(VdiCreate{"private", object}), "");
  w.write(w.b, "private", 0);
  EXPECT_EQ(w.b.ask(VdiSnapshot{"private", "s"}), "");
  w.network = [](std::uint32_t number) { return number == MirrorRepairs::number ? Fate::delayed : Fate::served; };
  w.run(2);
  const cluster::MirrorTransfer& transfer = w.b.log.mirrors.by_name.at("m").transfer;
  for (const char* like : {"private", "private@s", "y", "x"}) {
    EXPECT_EQ(w.b.ask(MirrorSeed{transfer.ticket, 0, like}, {}, access::Role::mirror), "");
    EXPECT_EQ(w.b.log.find(transfer.staging_name(0))->parent, 0u) << like;
  }
}

TEST(MirrorClones, WritesOfAnEarlierAttemptAreFlushed) {
  World w;
  add_clones(w, {"c1", "c2"});
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .vdis = {"c1", "c2"}}), "");
  w.restart_agents({.batch_objects = 1});
  bool patched = false, interrupted = false;
  w.network = [&](std::uint32_t number) {
    patched = patched || number == MirrorBlockDigests::number;
    if (patched && number == MirrorFlush::number && !std::exchange(interrupted, true)) return Fate::refused;
    if (number == MirrorAdvance::number) w.b.lose_power();
    return Fate::served;
  };
  w.run();
  EXPECT_TRUE(interrupted);
  EXPECT_EQ(w.b.image("c2"), w.a.image("c2"));
}

TEST(MirrorClones, ResumeAfterTheSeed) { EXPECT_TRUE(resumes_a_seeded_vdi()); }
TEST(MirrorRepair, SendsAnObjectWithKnownDamageAgain) { EXPECT_TRUE(repairs_known_damage()); }
TEST(MirrorRepair, FindsOtherDamageWithinThePeriod) { EXPECT_TRUE(finds_unknown_damage_in_time()); }
TEST(MirrorRepair, PrecedesASwitchOver) { EXPECT_TRUE(hands_over_only_a_whole_copy()); }
TEST(MirrorRepair, SurvivesAnInterruptedErase) { EXPECT_TRUE(survives_an_interrupted_erase()); }
TEST(MirrorRepair, RefillsNoChangedBlock) { EXPECT_TRUE(refills_no_changed_block()); }
TEST(MirrorRepair, RefillsNothingBehindALaterSnapshot) { EXPECT_TRUE(refills_nothing_behind_a_later_snapshot()); }
TEST(MirrorTransfer, RefusesADamagedWrite) { EXPECT_TRUE(refuses_a_damaged_write()); }
TEST(MirrorTransfer, SendsWhatAShrinkCutOff) { EXPECT_TRUE(sends_what_a_shrink_cut_off()); }
TEST(MirrorTransfer, FindsBlocksThatMoveMeanwhile) { EXPECT_TRUE(finds_blocks_that_move()); }
TEST(MirrorFailback, KeepsAVdiThatThePeerNeverHad) { EXPECT_TRUE(keeps_an_unsent_vdi_at_a_failback()); }

#ifdef SD_SIM_BUGS
TEST(MirrorRepair, PlantedBugsAreCaught) {
  const std::pair<SimBug, bool (*)()> cases[] = {
      {SimBug::mirror_ignores_damage, repairs_known_damage},
      {SimBug::mirror_never_verifies, finds_unknown_damage_in_time},
      {SimBug::mirror_hands_over_damage, hands_over_only_a_whole_copy},
      {SimBug::mirror_resumes_after_erase, survives_an_interrupted_erase},
      {SimBug::mirror_skips_checksum, refuses_a_damaged_write},
      {SimBug::mirror_trashes_unsent, keeps_an_unsent_vdi_at_a_failback},
      {SimBug::mirror_forgets_seed, resumes_a_seeded_vdi},
      {SimBug::refill_with_base, refills_no_changed_block},
      {SimBug::refill_past_snapshot, refills_nothing_behind_a_later_snapshot},
      {SimBug::changes_ignore_shrink, sends_what_a_shrink_cut_off},
      {SimBug::changes_newest_first, finds_blocks_that_move}};
  for (const auto& [bug, holds] : cases) {
    planted_bug = bug;
    EXPECT_FALSE(holds()) << static_cast<int>(bug);
  }
  planted_bug = SimBug::count;
}
#endif

// An erase restarts the conversion, and the batch cannot be recorded before that ends: neither would ever finish.
TEST(MirrorRepair, ErasesNothingWhileTheTargetConvertsTheVdi) {
  expect_only_bug_breaks(SimBug::mirror_erases_unrecorded, [] {
    Paired w;
    w.b.writes_need_pieces = true;
    w.b.lose_block("x", 0);
    w.write(w.a, "x", block);
    bool converts = false, erased = false;
    w.network = [&](std::uint32_t number) {
      if (number == MirrorErase::number && !std::exchange(converts, true)) {
        const cluster::Vdi* staging = w.b.log.find(w.b.log.mirrors.by_name.at("m").transfer.staging_name(0));
        EXPECT_EQ(w.b.apply(cluster::AlterVdi{staging->disk(), 1}).status, Status::ok);
      }
      return Fate::served;
    };
    w.b.on_io = [&](const client::IoRequest& io) { erased = erased || io.kind == client::IoRequest::Kind::zero; };
    w.sync(w.a);
    EXPECT_TRUE(converts);
    return !erased;
  });
}

// Each attempt begins anew, so its first batch is no progress.
TEST(MirrorRepair, BacksOffIfEachAttemptEndsInAnErase) {
  Paired w;
  w.b.writes_need_pieces = true;
  w.b.lose_block("x", object);
  w.write(w.a, "x", 0);
  w.write(w.a, "x", object + block);
  unsigned erases = 0;
  bool erased = false;
  w.network = [&](std::uint32_t number) {
    erases += number == MirrorErase::number ? 1 : 0;
    return std::exchange(erased, number == MirrorErase::number) ? Fate::refused : Fate::served;
  };
  w.sync(w.a);
  w.run(120);
  EXPECT_GT(erases, 2u);
  EXPECT_LT(erases, 30u);
  w.network = {};
  w.run(30);
  EXPECT_TRUE(w.is_whole());
}

TEST(MirrorRepair, ComparesEverythingOnRequest) {
  Paired w;
  w.b.written[w.b.log.find("x")->parent][2 * object][9] = '!';
  w.sync(w.a);
  EXPECT_FALSE(w.in_sync());
  EXPECT_EQ(w.a.ask(MirrorSync{.name = "m", .verify = true}), "");
  w.run();
  EXPECT_TRUE(w.in_sync());
  EXPECT_NE(World::status(w.a).verified_s, 0u);
}

TEST(MirrorRepair, ASwitchOverFindsUnknownDamage) {
  Paired w;
  w.b.lose_block("x", 2 * object);
  EXPECT_EQ(w.a.ask(MirrorDemote{"m"}), "");
  w.run();
  EXPECT_EQ(w.b.ask(MirrorPromote{"m"}), "");
  EXPECT_TRUE(w.is_whole());
}

TEST(MirrorRepair, DamageAfterTheDemotionNeedsForce) {
  Paired w;
  EXPECT_EQ(w.a.ask(MirrorDemote{"m"}), "");
  w.run();
  w.lose_and_notice(w.b, 0);
  EXPECT_THAT(w.b.ask(MirrorPromote{"m"}), HasSubstr("has lost blocks"));
  EXPECT_EQ(w.b.ask(MirrorPromote{"m", true}), "");
}

TEST(MirrorRepair, DamageThatARepairHasHiddenNeedsNoForce) {
  Paired w;
  const cluster::NoteDamage note{Oid::data(w.b.log.find("x")->parent, 0).value};
  w.lose_and_notice(w.b, 0);
  EXPECT_EQ(w.a.ask(MirrorDemote{"m"}), "");
  w.run();
  w.b.apply(note);  // the scrub meets it in the earlier snapshot
  ASSERT_EQ(World::findings(w.b), "MIRROR_DAMAGED");
  EXPECT_EQ(w.b.ask(MirrorPromote{"m"}), "");
}

TEST(MirrorRepair, ADamagedPrimaryKeepsSendingAndGetsItsBlockBack) {
  Paired w;
  w.lose_and_notice(w.a, 0);
  EXPECT_EQ(World::findings(w.a) + "/" + World::findings(w.b), "MIRROR_DAMAGED/");
  w.write(w.a, "x", block);
  const auto image = w.a.image("x");
  w.sync(w.a);
  EXPECT_TRUE(w.is_whole() && w.a.is_readable("x"));
  EXPECT_EQ(w.a.image("x"), image);
  w.sync(w.a);  // verifies the repair
  EXPECT_EQ(World::findings(w.a), "");
}

TEST(MirrorRepair, EachSideGetsTheBlockThatTheOtherHas) {
  Paired w;
  w.lose_and_notice(w.a, 0);
  w.lose_and_notice(w.b, block);
  for (int i = 0; i < 2; ++i) w.sync(w.a);
  EXPECT_TRUE(w.is_whole() && w.a.is_readable("x"));
  EXPECT_EQ(World::findings(w.a) + World::findings(w.b), "");
}

TEST(MirrorRepair, ASwitchOverJoinsWhatBothSidesHave) {
  Paired w;
  w.lose_and_notice(w.a, 0);
  w.lose_and_notice(w.b, block);
  EXPECT_EQ(w.a.ask(MirrorDemote{"m"}), "");
  w.run();
  EXPECT_EQ(w.b.ask(MirrorPromote{"m"}), "");
  EXPECT_TRUE(w.is_whole());
}

TEST(MirrorRepair, ASecondaryThatLosesWritesMeanwhileGivesNothingBack) {
  Paired w;
  w.lose_and_notice(w.a, 0);
  w.network = [&](std::uint32_t number) {
    if (number == MirrorRead::number) w.b.log.mirrors.by_name.at("m").damage.anywhere = true;
    return Fate::served;
  };
  w.sync(w.a);
  EXPECT_FALSE(w.a.is_readable("x"));
}

TEST(MirrorRepair, AWrongBlockOfTheSecondaryIsPatchedBesideALostOneOfThePrimary) {
  World w(object);
  for (const std::uint64_t offset : {std::uint64_t{0}, object / 2}) w.write(w.a, "x", offset);
  w.pair();
  w.a.lose_block("x", 0);
  w.b.written[w.b.log.find("x")->parent][object / 2][9] = '!';
  EXPECT_EQ(w.a.ask(MirrorSync{"m", false, true}), "");
  w.run();
  EXPECT_TRUE(w.in_sync() && w.a.is_readable("x"));
}

TEST(MirrorRepair, AShrinkIsSentBesideABlockThatBothSidesHaveLost) {
  Paired w;
  w.lose_and_notice(w.a, 0);
  w.lose_and_notice(w.b, 0);
  EXPECT_EQ(w.a.ask(VdiShrink{"x", 2 * block}), "");
  EXPECT_EQ(w.a.ask(VdiResize{"x", 3 * object}), "");
  w.sync(w.a);
  EXPECT_TRUE(w.in_sync());
}

TEST(MirrorRepair, TheFindingOfAPrimaryEndsWhenTheGuestOverwritesTheBlock) {
  Paired w;
  w.lose_and_notice(w.a, 0);
  w.write(w.a, "x", 0);
  w.sync(w.a);
  EXPECT_TRUE(w.is_whole());
  EXPECT_EQ(World::findings(w.a), "");
}

TEST(MirrorRepair, TheAdviceToRestartEndsWithTheRestart) {
  expect_only_bug_breaks(SimBug::restart_keeps_error, [] {
    Paired w;
    w.write(w.a, "x", 0);
    w.a.lose_block("x", 0);
    w.sync(w.a);
    EXPECT_THAT(World::status(w.a).error, HasSubstr("sync --restart"));
    w.write(w.a, "x", 0);
    EXPECT_EQ(w.a.ask(MirrorSync{"m", true}), "");
    const bool has_ended = World::status(w.a).error.empty();
    w.run();
    EXPECT_TRUE(w.in_sync());
    return has_ended;
  });
}

TEST(MirrorRepair, DamageOnBothSidesStopsOnlyASwitchOver) {
  Paired w;
  w.lose_and_notice(w.a, 0);
  w.lose_and_notice(w.b, 0);
  w.write(w.a, "x", object);
  w.sync(w.a);
  EXPECT_TRUE(w.in_sync());
  EXPECT_EQ(World::findings(w.b), "MIRROR_DAMAGED");
  EXPECT_EQ(w.a.ask(MirrorDemote{"m"}), "");
  w.run();
  EXPECT_EQ(World::status(w.a).role, "demoting");
  EXPECT_THAT(World::status(w.a).error, HasSubstr("lost blocks on both clusters"));
}

TEST(MirrorRepair, AReaderOfTheDamagedCopyDoesNotStopASwitchOver) {
  Paired w;
  w.lose_and_notice(w.b, 0);
  w.network = [&](std::uint32_t number) {
    if (number == MirrorAdvance::number) w.b.ask(VdiRead{"x", 0, block});
    return Fate::served;
  };
  EXPECT_EQ(w.a.ask(MirrorDemote{"m"}), "");
  w.run();
  EXPECT_EQ(w.b.ask(MirrorPromote{"m"}), "");
  EXPECT_TRUE(w.is_whole());
}

// A conversion gives the copy objects of its own, which belong to no snapshot.
TEST(MirrorRepair, AReaderOfAConvertedCopyDoesNotStopASwitchOver) {
  Paired w;
  const cluster::NoteDamage note{Oid::data(w.b.log.find("x")->vid, 0).value};
  w.b.apply(note);
  w.network = [&](std::uint32_t number) {
    if (number == MirrorAdvance::number) w.b.apply(note);
    return Fate::served;
  };
  EXPECT_EQ(w.a.ask(MirrorDemote{"m"}), "");
  w.run();
  EXPECT_EQ(w.b.ask(MirrorPromote{"m"}), "");
  EXPECT_TRUE(w.is_whole());
}

TEST(MirrorRepair, ALostIndexGetsAFullCopy) {
  Paired w;
  w.b.apply(cluster::NoteDamage{Oid::index_object(w.b.log.find("x")->parent, 0).value});
  w.network =
      [&, note = cluster::NoteDamage{Oid::index_object(w.b.log.find("x")->parent, 0).value}](std::uint32_t number) {
        if (number == MirrorAdvance::number) w.b.apply(note);  // a reader meets it again
        return Fate::served;
      };
  w.sync(w.a);
  w.network = {};
  EXPECT_TRUE(w.in_sync());
  EXPECT_EQ(World::status(w.b).changed_bytes, 12 * block);
  EXPECT_EQ(World::findings(w.b), "");
  w.sync(w.a);
  EXPECT_EQ(World::status(w.b).changed_bytes, 0u);
}

TEST(MirrorFailback, EndsTheLockOfTheFormerGuest) {
  Paired w;
  const cluster::Vdi& vdi = *w.a.log.find("x");
  ASSERT_EQ(w.a.apply(cluster::TransferLock{vdi.vid, vdi.known_as, "guest", {}}).status, Status::ok);
  EXPECT_EQ(w.b.ask(MirrorPromote{"m", true}) + w.a.ask(MirrorDemote{"m", true}), "");
  EXPECT_FALSE(w.a.log.find("x")->lock.held());
}

TEST(MirrorTransfer, DoesNotShrinkAProtectedCopy) {
  Paired w;
  EXPECT_EQ(w.b.ask(VdiSet{"x", {.is_protected = true}}) + w.a.ask(VdiShrink{"x", object}), "");
  w.sync(w.a);
  EXPECT_EQ(w.b.log.find("x")->size, 3 * object);
  EXPECT_THAT(World::status(w.a).error, HasSubstr("protected on the target"));
  EXPECT_EQ(w.b.ask(VdiSet{"x", {.is_protected = false}}), "");
  w.run();
  EXPECT_TRUE(w.in_sync());
}

}  // namespace repair_test
}  // namespace sd::mirror
