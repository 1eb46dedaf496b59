// Bad input from operators and from the other cluster.
#include "core/api/mirror_wire.hpp"
#include "core/mirror/world_test.hpp"

namespace sd::mirror {
namespace refusals_test {

using namespace client;
using namespace world_test;
using ::testing::HasSubstr;
using Fate = World::Fate;

const cluster::MirrorTransfer& stall_transfer(World& w) {
  w.network = [](std::uint32_t number) { return number == MirrorAdvance::number ? Fate::delayed : Fate::served; };
  w.run(2);
  return w.b.log.mirrors.by_name.at("m").transfer;
}

TEST(MirrorRefusals, OfInvalidSettings) {
  World w;
  const std::string long_name(300, 'n');
  const std::pair<MirrorSet, const char*> cases[] = {
      {{"m", true}, "already exists"},
      {{long_name, true}, "invalid mirror name"},
      {{"n"}, "no mirror is named"},
      {{"n", true, {"x"}, {}, "dr", {"b"}}, "already belongs"},
      {{"n", true, {}, {}, "dr", {"b"}}, "1 to 64 VDIs"},
      {{"n", true, {"x"}, {}, "dr"}, "addresses"},
      {{"m", false, {"x", "x"}}, "twice"},
      {{"m", false, {"z"}}, "no VDI"},
      {{"m", false, {}, long_name}, "no group"},
      {{.name = "m", .remote = "../key"}, "invalid name of the remote"},
      {{.name = "m", .addresses = {long_name}}, "HOST:PORT"},
      {{.name = "m", .every_s = 0}, "interval"},
      {{.name = "m", .max_lag_s = 1}, "lag limit"},
      {{.name = "m", .rate = 1}, "rate limit"},
  };
  for (const auto& [request, message] : cases) EXPECT_THAT(w.a.ask(request), HasSubstr(message));
}

TEST(MirrorRefusals, OfUnsuitableTargets) {
  World w;
  const auto error = [&] {
    w.run();
    return World::status(w.a).error;
  };
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .addresses = {"a"}}), "");
  EXPECT_THAT(error(), HasSubstr("itself"));
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .addresses = {"b"}}), "");
  w.b.log.level = 3;
  EXPECT_THAT(error(), HasSubstr("format level 4"));
  w.b.log.level = 4;
  EXPECT_EQ(w.b.ask(VdiCreate{"y", block}), "");
  EXPECT_THAT(error(), HasSubstr("'y' already exists"));
  EXPECT_EQ(w.b.log.live_disks().size(), 1u);
  EXPECT_THAT(w.b.ask(MirrorPromote{"m", true}), HasSubstr("whole snapshot"));
  w.key = "other";
  EXPECT_THAT(error(), HasSubstr("another key"));
  EXPECT_EQ(w.b.ask(MirrorDelete{"m"}), "");
  EXPECT_THAT(error(), HasSubstr("was deleted"));
  w.b.apply(cluster::Format{3, 0, true});
  EXPECT_THAT(error(), HasSubstr("different cluster"));
  EXPECT_EQ(w.a.ask(MirrorSet{.name = "m", .forget_peer = true}), "");
  EXPECT_EQ(error(), "");
  EXPECT_TRUE(w.in_sync());
}

TEST(MirrorRefusals, OfChangesToItsVdisUntilItIsDeleted) {
  World w;
  w.pair();
  EXPECT_EQ(w.a.ask(MirrorSync{"m"}), "");
  const std::string staging = stall_transfer(w).staging_name(0), snapshot = "x@" + World::status(w.b).tag;
  EXPECT_THAT(w.write(w.b, staging, 0), HasSubstr("mirror"));
  EXPECT_THAT(w.b.ask(VdiDelete{staging, true}), HasSubstr("mirror"));
  EXPECT_THAT(w.b.ask(VdiResize{"x", object}), HasSubstr("read-only"));
  EXPECT_THAT(w.b.ask(MirrorDelete{"m"}), HasSubstr("--force"));
  for (Site* site : {&w.a, &w.b}) {
    EXPECT_THAT(site->ask(VdiDelete{"x", true}), HasSubstr("mirror"));
    EXPECT_THAT(site->ask(VdiRename{"x", "z"}), HasSubstr("mirror"));
    EXPECT_THAT(site->ask(VdiDelete{snapshot}), HasSubstr("in use"));
    EXPECT_EQ(site->ask(VdiClone{snapshot, "drill"}), "");
    EXPECT_EQ(w.write(*site, "drill", 0), "");
    site->apply(cluster::SetVdi{site->log.find(snapshot)->disk(), {.is_protected = true}});
    EXPECT_EQ(site->ask(MirrorDelete{"m", true}), "");
    EXPECT_EQ(w.write(*site, "x", 0), "");
    EXPECT_EQ(site->log.live_disks().size(), 3u);
    EXPECT_THAT(site->log.snapshots(), ::testing::ElementsAre(::testing::Key("x@mirror-1")));
  }
}

TEST(MirrorRefusals, OfEverythingButTransfersToAMirrorKey) {
  World w;
  EXPECT_EQ(w.a.ask(VdiGrant{"x", "peer", 2}), "");
  EXPECT_THAT(w.a.ask(VdiRead{"x", 0, 512}, {}, access::Role::mirror), HasSubstr("may not"));
  SdRequest::each_type([&]<typename T> {
    if (std::is_same_v<T, Unsupported>) return;
    const bool transfers = T::number >= MirrorHello::number && T::number <= MirrorRead::number;
    EXPECT_NE(w.a.ask(T{}, {}, access::Role::mirror).contains("may not"), transfers) << T::number;
    EXPECT_TRUE(!transfers || w.a.ask(T{}, {}, access::Role::monitor).contains("may not")) << T::number;
  });
}

TEST(MirrorRefusals, OfInvalidTransferRequests) {
  World w;
  const cluster::MirrorTransfer transfer = stall_transfer(w);
  const MirrorWrite one{transfer.ticket, 0, 1};
  const std::string zeros = pack(MirrorExtent{0, 512, true});
  for (const std::string& data : {std::string(), "x" + zeros, pack(MirrorExtent{0, 512}),
                                  pack(MirrorExtent{0, 0, true}), pack(MirrorExtent{UINT32_MAX, 2, true})})
    EXPECT_THAT(w.b.ask(one, data), HasSubstr("malformed"));
  EXPECT_EQ(w.b.ask(one, zeros, access::Role::mirror), "");
  EXPECT_THAT(w.b.ask(one, zeros, access::Role::mirror, "other"), HasSubstr("another key"));
  EXPECT_THAT(w.b.ask(MirrorDigest{transfer.ticket, 2}), HasSubstr("outside"));
  EXPECT_THAT(w.b.ask(MirrorAdvance{transfer.ticket, 3}), HasSubstr("out of range"));
  EXPECT_THAT(w.b.ask(MirrorBegin{}), HasSubstr("malformed"));
  for (const char* name : {"y", ".fs.home", "a@b", ""}) {
    cluster::MirrorManifest manifest = transfer.manifest;
    manifest.vdis[0].name = name;
    EXPECT_NE(w.b.ask(MirrorBegin{}, pack(manifest)), "") << name;
  }
  EXPECT_EQ(w.b.ask(MirrorBegin{}, pack(transfer.manifest)), "");
  EXPECT_THAT(w.b.ask(one, zeros), HasSubstr("superseded"));
}

}  // namespace refusals_test
}  // namespace sd::mirror
