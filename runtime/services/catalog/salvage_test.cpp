#include "runtime/services/catalog/salvage.hpp"

#include <gtest/gtest.h>

#include "runtime/services/catalog/memory_catalog_test.hpp"

namespace sd::catalog {
namespace salvage_test {

using C = MemoryCatalog;

// Objects 0 to 99 exist, 100 to 149 were deleted.
MemoryDevice used_catalog() {
  C catalog;
  catalog.fill(0, 5, 10000);
  catalog.fill(5, 150, 1000);
  catalog.idle();
  catalog.run(C::remove(100, 150));
  catalog.idle();
  return *catalog.device;
}

TEST(Salvage, KeepsValuesCountersAndTheLog) {
  C before(used_catalog());
  const auto add_table = [](Database& db) {
    db.script(
        "CREATE TABLE t (v UNIQUE, id INTEGER PRIMARY KEY);"
        "INSERT INTO t VALUES (NULL, -5), (0, 7), (1, 9), (-129, 11), (1 << 22, 12), (-1 << 40, 13), (1 << 62, 14),"
        " (1.5, 15), ('', 16), (x'', 17), (x'00ff', 1 << 62);"
        "ALTER TABLE t ADD COLUMN later DEFAULT 3;"
        "UPDATE objects SET headers = zeroblob(body * 97)");
  };
  ASSERT_EQ(before.run(add_table), Status::ok);
  MemoryDevice rebuilt;
  EXPECT_EQ(salvage(*before.device, rebuilt).value().losses, std::vector<std::string>());
  C after(rebuilt);
  EXPECT_EQ(after.count(0, 150), 100);
  for (const char* sql : {"SELECT group_concat(id || quote(v) || later) FROM t", "PRAGMA integrity_check",
                          "SELECT group_concat(seq) FROM sqlite_sequence", "SELECT sum(length(headers)) FROM objects"})
    EXPECT_EQ(after.value(sql), before.value(sql));
}

TEST(Salvage, LosesOnlyTheRowsOfTheDamagedPageAndSaysSo) {
  constexpr int rows_per_page = 22;
  MemoryDevice image = used_catalog();
  for (PageNumber page = 1; page <= parse_header(image.blocks.at(database_offset)).pages; ++page) {
    SCOPED_TRACE(page);
    image.damaged = {offset_of(page)};
    MemoryDevice rebuilt;
    const auto result = salvage(image, rebuilt);
    ASSERT_TRUE(result) << result.error();
    C after(rebuilt);
    EXPECT_GE(after.count(0, 100), result->losses.empty() ? 100 : 100 - rows_per_page);
    EXPECT_EQ(after.count(0, 100, Status::invalid), 0);
    EXPECT_EQ(after.value("SELECT count(*) FROM bodies WHERE id > 100"), "0");
    EXPECT_EQ(after.value("PRAGMA integrity_check"), "ok");
  }
}

TEST(Salvage, KeepsTheCommitsBeforeDamageInTheLog) {
  C before;
  before.fill(0, 10, 10, 1);  // three frames each
  before.device->damaged = {log_offset + 17ull * block_size};
  MemoryDevice rebuilt;
  EXPECT_TRUE(salvage(*before.device, rebuilt).value().losses.at(0).contains("log"));
  EXPECT_EQ(C(rebuilt).count(0, 10), 5);
}

TEST(Salvage, MakesASoundDatabaseOfGarbledPages) {
  const MemoryDevice good = used_catalog();
  Random random(1);
  for (int round = 0; round < 100; ++round) {
    MemoryDevice image = good, rebuilt;
    for (int i = 0; i < 100; ++i) {
      Page& page = image.blocks[offset_of(static_cast<PageNumber>(2 + random.below(60)))];
      const std::size_t at = random.below(i % 2 ? 24 : block_size);
      page[at] = static_cast<std::byte>(random.below(i % 3 ? 16 : 256));
    }
    const auto result = salvage(image, rebuilt);
    ASSERT_TRUE(result) << result.error();
    EXPECT_EQ(C(rebuilt).value("PRAGMA integrity_check"), "ok");
  }
}

TEST(Salvage, FailsWithoutASchemaOrWithoutSpace) {
  MemoryDevice image = used_catalog(), rebuilt, full;
  full.full = true;
  EXPECT_FALSE(salvage(image, full));
  image.damaged = {schema_offset, database_offset};
  EXPECT_FALSE(salvage(image, rebuilt));
}

}  // namespace salvage_test
}  // namespace sd::catalog
