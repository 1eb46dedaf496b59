// Damage, full clusters, space and cost, as the users of a Catalog see them.
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

#include "core/base/random.hpp"
#include "runtime/services/catalog/copy.hpp"
#include "runtime/services/catalog/memory_catalog_test.hpp"

namespace sd::catalog {
namespace page_store_test {

using C = MemoryCatalog;
using enum Status;
constexpr std::size_t megabyte = (1u << 20) / block_size;

MemoryDevice filled(int count, std::size_t size) {
  C catalog;
  catalog.fill(0, count, size);
  catalog.idle();
  return *catalog.device;
}

TEST(CatalogDamage, FailsOnlyTheWorkThatNeedsThePage) {
  for (const bool readable : {false, true}) {
    MemoryDevice image = filled(100, 3000);
    const std::uint64_t page = image.find(C::mark(50));
    image.blocks[page].fill(std::byte{0x55});
    if (!readable) image.damaged.insert(page);
    C catalog(image);
    const auto check = [](Database& db) {
      C::get(50)(db);
      db.forgive();
      C::get(51)(db);
    };
    const auto gives_up = [](Database& db) {
      C::remove(0, 1)(db);
      db.give_up(damaged);
    };
    EXPECT_EQ(catalog.batch(C::put(100, 10), C::get(50), C::remove(40, 60), check, gives_up, C::put(101, 10)),
              (std::vector{ok, damaged, damaged, ok, damaged, ok}));
    EXPECT_EQ(C(*catalog.device).count(0, 102), 101);
  }
}

TEST(CatalogDamage, IsHarmlessOutsideTheDatabaseWhenIdle) {
  MemoryDevice image = filled(10, 3000);
  for (const auto& [offset, block] : image.blocks) {
    if (offset >= database_offset) break;
    image.damaged = {offset};
    C catalog(image);
    ASSERT_TRUE(catalog.opened) << offset << ": " << catalog.opened.error();
    EXPECT_EQ(catalog.run(C::put(10, 10)), ok);
    EXPECT_EQ(C(*catalog.device).count(0, 11), 11);
    EXPECT_TRUE(catalog.device->damaged.empty()) << offset;
  }
}

TEST(CatalogDamage, InTheLiveLogNeverDropsACommit) {
  C first;
  first.fill(0, 5, 3000, 1);
  MemoryDevice image = *first.device;
  for (const auto& [offset, block] : image.blocks) {
    if (offset >= database_offset) break;
    image.damaged = {offset};
    C catalog(image);
    if (catalog.opened) {
      EXPECT_EQ(catalog.count(0, 5), 5) << offset;
    } else {
      EXPECT_TRUE(catalog.opened.error().contains("dog catalog salvage"));
      EXPECT_TRUE(offset >= log_offset && offset < log_offset + 28ull * block_size) << offset;
    }
  }
}

TEST(CatalogDamage, AZeroedFirstPageIsNoNewDatabase) {
  MemoryDevice image = filled(10, 3000);
  image.blocks.erase(database_offset);
  EXPECT_FALSE(C(image).opened);
}

TEST(CatalogDamage, IsRepairedFromTheCache) {
  C catalog(filled(10, 3000));
  EXPECT_EQ(catalog.count(0, 10), 10);
  catalog.device->damaged = {catalog.device->find(C::mark(5))};
  catalog.run([](Database& db) { db.repair_from_cache(); });
  EXPECT_EQ(C(*catalog.device).count(0, 10), 10);
}

TEST(CatalogSpace, AFullClusterRefusesOnlyGrowth) {
  C first(filled(2000, 1000));
  first.device->full = true;
  int stored = 2000;
  while (stored < 3000 && first.run(C::put(stored, 1000)) == ok) ++stored;
  ASSERT_LT(stored, 3000);
  C catalog(*first.device);
  const auto delete_that_grows = [](Database& db) {
    C::remove(0, 1)(db);
    db.run("INSERT INTO bodies (bytes) VALUES (zeroblob(9000))");
  };
  EXPECT_EQ(catalog.batch(delete_that_grows, C::put(-1, 60000), C::get(1), C::get(stored), C::remove(1, 1000)),
            (std::vector{ok, no_space, ok, not_found, ok}));
  for (int n = 1000; n < stored; ++n) ASSERT_EQ(catalog.run(C::remove(n, n + 1)), ok) << n;
  EXPECT_EQ(C(*catalog.device).value("SELECT count(*) FROM objects"), "0");
}

TEST(CatalogSpace, ARefusedCommitIsReportedAsASuccessorFindsIt) {
  for (const bool applied : {false, true}) {
    C catalog;
    catalog.fill(0, 1, 10);
    catalog.device->snapshot();
    catalog.device->full = true;
    catalog.device->applies_refused = applied;
    EXPECT_EQ(catalog.batch(C::get(0), C::put(1, 10)), (std::vector{ok, applied ? ok : no_space}));
    EXPECT_EQ(catalog.count(0, 2), applied ? 2 : 1);
    EXPECT_EQ(C(*catalog.device).count(0, 2), applied ? 2 : 1);
  }
}

void begin_hold(C& catalog) {
  (*catalog.opened)->pause(1, [](Status status) { EXPECT_EQ(status, Status::ok); });
  catalog.drain();
  EXPECT_TRUE((*catalog.opened)->resume(1));
}

TEST(CatalogCopy, ShowsThePauseAndNeedsNoMoreSpace) {
  C live(filled(300, 3000));
  live.run(C::remove(200, 300));
  begin_hold(live);
  live.run(C::remove(0, 100));
  live.fill(300, 500, 3000);
  live.idle();
  MemoryDevice copy;
  ASSERT_EQ(copy_catalog(*live.device, copy, CopyOf::checkpoint), ok);
  EXPECT_TRUE((*live.opened)->release(1));
  ASSERT_EQ(take_reserve(copy), ok);
  copy.full = true;
  C restored(copy);
  EXPECT_EQ(restored.value("PRAGMA integrity_check"), "ok");
  EXPECT_EQ(restored.count(0, 200), 200);
  for (int n = 0; n < 190; ++n) ASSERT_EQ(restored.run(C::remove(n, n + 1)), ok) << n;
  EXPECT_EQ(C(*restored.device).count(0, 500), 10);
}

TEST(CatalogCopy, AFullClusterOrALongLogBreaksTheHold) {
  for (const bool full : {false, true}) {
    C live(filled(300, 3000), {.checkpoint_frames = full ? 4096u : 8u});
    begin_hold(live);
    live.device->full = full;
    for (int n = 0; n < 290; ++n) ASSERT_EQ(live.run(C::remove(n, n + 1)), ok) << n;
    EXPECT_FALSE((*live.opened)->release(1));
    EXPECT_EQ(C(*live.device).count(0, 300), 10);
  }
}

TEST(CatalogCopy, IncludesTheLogAfterACrashAndReportsDamage) {
  C live(filled(300, 3000));
  live.fill(300, 310, 3000);
  MemoryDevice copy, second;
  ASSERT_EQ(copy_catalog(*live.device, copy, CopyOf::last_commit), ok);
  EXPECT_EQ(C(copy).count(0, 310), 310);
  copy.damaged.insert(copy.find(C::mark(7)));
  EXPECT_EQ(copy_catalog(copy, second, CopyOf::last_commit), Status::damaged);
}

TEST(CatalogSpace, ReturnsAtThePaceOfDeletion) {
  EXPECT_LT(C().device->blocks.size(), megabyte);
  C catalog(filled(800, 60000));
  const std::size_t before = catalog.device->blocks.size();
  for (int n = 0; n < 800; n += 2) catalog.run(C::remove(n, n + 1));
  EXPECT_LT(catalog.device->blocks.size(), before - 14 * megabyte);
  EXPECT_EQ(C(*catalog.device).count(0, 800), 400);
  catalog.run(C::remove(0, 800));
  catalog.idle();
  EXPECT_LT(catalog.device->blocks.size(), 5 * megabyte);
}

TEST(CatalogSpace, RandomWorkMatchesAModel) {
  Random random(1);
  auto catalog = std::make_unique<C>();
  std::set<int> model;
  for (int step = 0; step < 3000; ++step) {
    const int n = static_cast<int>(random.below(150));
    if (random.below(100) == 0) catalog = std::make_unique<C>(*catalog->device, CatalogOptions{.cache_bytes = 1 << 18});
    if (random.below(50) == 0) catalog->idle();
    if (random.below(30) == 0) catalog->device->full = random.below(3) == 0;
    ASSERT_EQ(catalog->run(C::get(n)), model.contains(n) ? ok : not_found) << step;
    if (step / 500 % 2 == 1 && model.erase(n)) {
      ASSERT_EQ(catalog->run(C::remove(n, n + 1)), ok) << step;
    } else if (!model.contains(n) && (step / 500 % 2 == 0 || random.below(8) == 0)) {
      const Status status = catalog->run(C::put(n, random.below(200000)));
      ASSERT_TRUE(status == ok || (status == no_space && catalog->device->full)) << step;
      if (status == ok) model.insert(n);
    }
  }
  EXPECT_EQ(C(*catalog->device).value("PRAGMA integrity_check"), "ok");
}

// Earlier releases let SQLite itself read and write the log.
TEST(CatalogFormat, IsThatOfSqliteInWalMode) {
  const std::string path = testing::TempDir() + "catalog-format-" + std::to_string(getpid());
  C first(filled(300, 60000));
  first.fill(300, 310, 3000, 3);
  MemoryDevice image = *first.device;
  FileSizes sizes = read_sizes(image).value();
  const auto save = [&](const std::string& file, std::uint64_t offset, std::uint64_t size) {
    std::string bytes(size, '\0');
    image.read(offset, std::as_writable_bytes(std::span(bytes)));
    std::ofstream(file) << bytes;
  };
  const auto load = [&](const std::string& file, std::uint64_t offset) {
    std::string bytes(round_up(std::filesystem::file_size(file), 1u << 20), '\0');
    std::ifstream(file).read(bytes.data(), std::ssize(bytes));
    const BlockDevice::Piece piece{offset, std::as_bytes(std::span(bytes))};
    image.trim(offset, 1u << 30);
    image.write({&piece, 1});
    return bytes.size();
  };
  save(path, database_offset, sizes.database);
  save(path + "-wal", log_offset, sizes.log);
  {
    const auto db = Database::open_file(path).value();
    C::get(309)(*db);
    C::remove(0, 300)(*db);
    C::put(310, 10)(*db);
    EXPECT_EQ(db->failure(), ok);
    sizes = {.log = load(path + "-wal", log_offset), .database = load(path, database_offset)};
  }
  std::filesystem::remove(path);
  write_sizes(image, sizes);
  C catalog(image);
  EXPECT_EQ(catalog.count(0, 311), 11);
  EXPECT_EQ(catalog.value("PRAGMA integrity_check"), "ok");
  EXPECT_LT(catalog.device->blocks.size(), 5 * megabyte) << "the pages that SQLite freed are trimmed";
}

// At an eighth of the real sizes.
TEST(CatalogCost, OfAPutHardlyGrowsWithTheNumberOfKeys) {
  constexpr int puts = 2500;
  const CatalogOptions full_scale;
  C catalog({}, {.cache_bytes = full_scale.cache_bytes / 8, .checkpoint_frames = full_scale.checkpoint_frames / 8});
  MemoryDevice& device = *catalog.device;
  int keys = 0;
  const auto cost_at = [&](int size) {
    catalog.fill(keys, size, 1024, 64);
    device.reads = device.writes = device.written_blocks = 0;
    catalog.fill(size, keys = size + puts, 1024, 4);
    EXPECT_LT(device.reads, puts / 100u);
    return std::pair(device.reads + device.writes, device.written_blocks);
  };
  const auto small = cost_at(20000 / 8), large = cost_at(200000 / 8);
  EXPECT_LT(large.first, small.first * 3 / 2);
  EXPECT_LT(large.second, small.second * 5 / 4);
}

}  // namespace page_store_test
}  // namespace sd::catalog
