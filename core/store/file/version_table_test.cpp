// A store lists the versions of its objects without reading their metadata, and never lists a wrong one.
#include <gtest/gtest.h>

#include <map>

#include "core/store/testing/both_stores.hpp"

namespace sd {
namespace version_table_test {

using testing::StoreBench;
using Versions = std::map<Oid, Version>;
constexpr FileId table{FileKind::versions, 0, 0};

StoreOptions with_table() {
  StoreOptions options = testing::small_journal();
  options.version_table_objects = 2;
  options.meta_cache = 2;
  return options;
}

Versions list(StoreBench& t, Oid from = Oid::data(1, 0), std::uint32_t count = 1000, bool allowed = true) {
  StoreCall call{StoreCall::Kind::list, ++t.ticket, from};
  call.length = count;
  call.keep_versions = allowed;
  t.store->call(t.now, std::move(call), t.fx);
  Versions versions;
  for (const ListedVersion& each : t.wait(t.ticket).listed) versions[each.key.oid] = each.version;
  return versions;
}

Versions fill(StoreBench& t, std::uint32_t objects) {
  Versions versions;
  for (std::uint32_t i = 0; i < objects; ++i) {
    versions[Oid::data(1, i)] = {i + 1, 1};
    t.write(Oid::data(1, i), {i + 1, 1}, {}, 0, {});
  }
  return versions;
}

using ListedVersions = testing::BothStores;
SD_TEST_BOTH_STORES(ListedVersions);

TEST_P(ListedVersions, ListsOneVdiInPages) {
  StoreBench t(with_layout(with_table(), min_extent_bytes));
  for (const Oid oid : {Oid::data(1, 5), Oid::data(1, UINT32_MAX), Oid::data(2, 0), Oid::index_object(1, 3)})
    t.write(oid, {1, 1}, {}, 0, {});
  EXPECT_EQ(list(t, Oid::data(1, 0), 1), (Versions{{Oid::data(1, 5), {1, 1}}}));
  EXPECT_EQ(list(t, Oid::data(1, 6)),
            (Versions{{Oid::data(1, UINT32_MAX), {1, 1}}, {Oid::index_object(1, 3), {1, 1}}}));
  t.prepare({Oid::data(1, 5)}, {1, 2}, {1, 1}, Prepare::put, 0, t.pattern(4096, 1));
  EXPECT_EQ(list(t).at(Oid::data(1, 5)), Version{}) << "a write is pending";
}

TEST_P(ListedVersions, SurvivesAPowerLoss) {
  StoreBench t(with_layout(with_table(), min_extent_bytes));
  list(t);
  Versions versions = fill(t, 200);
  t.checkpoint();
  t.write(Oid::data(1, 7), versions[Oid::data(1, 7)] = {300, 2}, {8, 1}, 0, {});
  t.flush();
  t.restart(true);
  EXPECT_EQ(list(t), versions);
}

TEST(VersionTable, IsNotWrittenUntilTheFormatLevelAllowsIt) {
  StoreBench t(with_table());
  const Versions versions = fill(t, 5);
  t.checkpoint();
  EXPECT_EQ(t.disk.contents(table), nullptr);
  t.restart(false);
  for (const auto& [oid, version] : list(t)) {
    EXPECT_EQ(version, Version{});
    t.query(oid);
  }
  t.drain();
  t.restart(true);
  EXPECT_EQ(list(t), versions) << "what was read once is saved, although nothing was written";
}

TEST(VersionTable, IsIgnoredIfItIsDamagedOrOld) {
  for (const bool damaged : {true, false}) {
    StoreBench t(with_table());
    list(t);
    fill(t, 5);
    t.checkpoint();
    const std::vector<std::byte> old = *t.disk.contents(table);
    t.write(Oid::data(1, 0), {9, 2}, {1, 1}, 0, {});
    t.checkpoint();
    t.crash(false);
    if (damaged)
      t.disk.contents(table)->at(20) ^= std::byte{1};
    else
      *t.disk.contents(table) = old;
    t.start();
    for (const auto& [oid, version] : list(t)) EXPECT_EQ(version, Version{});
  }
}

TEST(VersionTable, AFullDriveDoesNotStopCheckpoints) {
  StoreBench t(with_table());
  list(t);
  t.disk.inject = [](const DiskOp& op) {
    return op.file == table && op.kind == DiskOp::Kind::write ? Status::no_space : Status::ok;
  };
  fill(t, 5);
  t.checkpoint();
  EXPECT_EQ(t.store->stats().journal_used, 0u);
}

// Writes, removals and checkpoints, with crashes at any step.
TEST_P(ListedVersions, AgreesWithTheMetadataAfterCrashes) {
  std::size_t known = 0, unknown = 0;
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    StoreBench t(with_layout(with_table(), min_extent_bytes), seed);
    for (std::uint64_t round = 1; round <= 150; ++round) {
      list(t);
      for (std::uint64_t i = t.random.below(6); i > 0; --i) {
        const Oid oid = Oid::data(1, static_cast<std::uint32_t>(t.random.below(12)));
        const Version was = t.query(oid).info.version;
        if (t.random.below(5) == 0)
          t.store->remove(t.now, ++t.ticket, oid, t.fx);
        else
          t.store->write(t.now, ++t.ticket, oid, {round, was.sequence + 1}, was, 0, t.pattern(4096, round), t.fx);
        t.wait(t.ticket);
        if (t.random.below(3) == 0) t.store->checkpoint(t.now, t.fx);
        t.collect();
      }
      for (std::uint64_t steps = t.random.below(30); steps > 0; --steps) t.step();
      t.restart(t.random.below(2) == 0);
      for (const auto& [oid, version] : list(t)) {
        ++(version == Version{} ? unknown : known);
        const Version stored = t.query(oid).info.version;
        ASSERT_TRUE(version == Version{} || version == stored) << "seed " << seed << ", round " << round;
      }
    }
  }
  EXPECT_GT(known, 10 * unknown);
}

}  // namespace version_table_test
}  // namespace sd
