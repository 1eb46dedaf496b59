#include "runtime/services/catalog/catalog.hpp"

#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <set>
#include <thread>

#include "runtime/services/catalog/crash_disk_test.hpp"

namespace sd::catalog {
namespace catalog_test {

void schema(Database& db) {
  db.run("CREATE TABLE IF NOT EXISTS a (n INTEGER PRIMARY KEY, filler BLOB)");
  db.run("CREATE TABLE IF NOT EXISTS b (n INTEGER PRIMARY KEY)");
}

// Keeps the disk that the catalog owns within reach.
struct Borrowed final : BlockDevice {
  explicit Borrowed(CrashDisk& d) : disk(d) {}
  std::uint64_t size() const override { return disk.size(); }
  Status read(std::uint64_t offset, std::span<std::byte> to) override { return disk.read(offset, to); }
  Status write(std::span<const Piece> pieces) override { return disk.write(pieces); }
  Status write_durably(std::span<const Piece> pieces) override { return disk.write_durably(pieces); }
  Status flush() override { return disk.flush(); }
  Status trim(std::uint64_t offset, std::uint64_t length) override { return disk.trim(offset, length); }
  Status check_attached() override { return taken ? Status::read_only : Status::ok; }
  CrashDisk& disk;
  std::atomic<bool> taken = false;
};

auto open_on(CrashDisk& disk) {
  return Catalog::open(std::make_unique<Borrowed>(disk), schema,
                       {.clock = [] { return Time{0}; }, .checkpoint_frames = 20});
}

Status do_now(Catalog& catalog, Catalog::Work work, Catalog::When when = Catalog::When::durable) {
  std::promise<Status> promise;
  catalog.submit(std::move(work), [&](Status status) { promise.set_value(status); }, when);
  return promise.get_future().get();
}

struct Rows {
  std::set<std::int64_t> a, b;
  bool sound = false;
};
Rows rows_of(Catalog& catalog) {
  Rows rows;
  EXPECT_EQ(do_now(catalog,
                   [&](Database& db) {
                     for (auto row = db.query("SELECT n FROM a"); row.next();) rows.a.insert(row.integer(0));
                     for (auto row = db.query("SELECT n FROM b"); row.next();) rows.b.insert(row.integer(0));
                     auto check = db.query("PRAGMA integrity_check");
                     rows.sound = check.next() && check.text(0) == "ok";
                   }),
            Status::ok);
  return rows;
}

TEST(Catalog, KeepsWhatWasCommittedAndAnswersWhatWasAsked) {
  CrashDisk disk({}, CrashDisk::never, 1);
  {
    auto catalog = open_on(disk);
    ASSERT_TRUE(catalog) << catalog.error();
    EXPECT_EQ(do_now(**catalog, [](Database& db) { db.run("INSERT INTO a VALUES (?, ?)", 7, "seven"); }), Status::ok);
    std::string text;
    do_now(**catalog, [&](Database& db) {
      auto row = db.query("SELECT filler FROM a WHERE n = ?", 7);
      if (row.next()) text = row.text(0);
    });
    EXPECT_EQ(text, "seven");
  }
  auto again = open_on(disk);
  ASSERT_TRUE(again) << again.error();
  EXPECT_EQ(rows_of(**again).a, std::set<std::int64_t>{7});
}

TEST(Catalog, RunsNoWorkOnceAnotherNodeHasTheDisk) {
  CrashDisk disk({}, CrashDisk::never, 1);
  auto device = std::make_unique<Borrowed>(disk);
  std::atomic<bool>& taken = device->taken;
  const auto catalog = Catalog::open(std::move(device), schema);
  ASSERT_TRUE(catalog) << catalog.error();
  EXPECT_TRUE(rows_of(**catalog).sound);  // every page is cached now
  const auto confirm = [&] {
    std::promise<Status> promise;
    (*catalog)->confirm([&](Status status) { promise.set_value(status); });
    return promise.get_future().get();
  };
  EXPECT_EQ(confirm(), Status::ok);
  taken = true;
  std::this_thread::sleep_for(std::chrono::nanoseconds(lease_time));  // as the next holder does
  EXPECT_FALSE((*catalog)->has_lease());
  EXPECT_EQ(do_now(**catalog, [](Database&) { ADD_FAILURE() << "a read ran"; }), Status::unavailable);
  EXPECT_EQ(confirm(), Status::unavailable);
  EXPECT_TRUE((*catalog)->lost());
}

TEST(Catalog, WorkThatFailsIsUndoneAlone) {
  CrashDisk disk({}, CrashDisk::never, 1);
  auto catalog = open_on(disk);
  ASSERT_TRUE(catalog) << catalog.error();
  std::vector<std::future<Status>> answers;
  for (int i = 0; i < 30; ++i) {
    auto promise = std::make_shared<std::promise<Status>>();
    answers.push_back(promise->get_future());
    (*catalog)->submit(
        [i](Database& db) {
          db.run("INSERT INTO a VALUES (?, NULL)", i);
          db.run("INSERT INTO b VALUES (?)", i / 2);  // every second one is there already
        },
        [promise](Status status) { promise->set_value(status); });
  }
  for (int i = 0; i < 30; ++i) EXPECT_EQ(answers[i].get(), i % 2 ? Status::exists : Status::ok) << i;
  const Rows rows = rows_of(**catalog);
  EXPECT_EQ(rows.a.size(), 15u);
  EXPECT_FALSE(rows.a.contains(1));
}

TEST(Catalog, ADiskWithOtherContentIsRefused) {
  CrashDisk::Image image;
  image[0].fill(std::byte{0x55});
  CrashDisk disk(image, CrashDisk::never, 1);
  EXPECT_FALSE(open_on(disk));
}

struct Outcome {
  std::set<std::int64_t> answered, asked;
  CrashDisk::Image image;
  std::uint64_t flushes = 0;
};

// Writes pairs of rows until the power is lost, or all are written. One of `durable_each` waits until it is durable,
// and counts as answered together with those before it.
Outcome live(CrashDisk::Image image, std::uint64_t crash_at, std::uint64_t seed, int begin, int durable_each = 1) {
  Outcome out;
  CrashDisk disk(std::move(image), crash_at, seed);
  if (auto catalog = open_on(disk)) {
    for (int n = begin; n < begin + 40; ++n) {
      out.asked.insert(n);
      const bool durable = n % durable_each == 0;
      const Status status = do_now(
          **catalog,
          [n](Database& db) {
            const std::vector<std::byte> filler(100 + n % 7 * 3000, std::byte(n));
            db.run("INSERT INTO a VALUES (?, ?)", n, Blob(filler));
            db.run("INSERT INTO b VALUES (?)", n);
            if (n % 10 == 0) db.run("UPDATE a SET filler = zeroblob(20000) WHERE n < ?", n - 5);
          },
          durable ? Catalog::When::durable : Catalog::When::stored);
      if (status != Status::ok) break;
      if (durable) out.answered = out.asked;
    }
  }
  out.image = disk.image();
  out.flushes = disk.flushes();
  return out;
}

// At every flush, the first ones of all included: what was answered is there, in both tables; what is there was asked
// for, and so is all that was asked before it; nothing is there by halves. Then life goes on, and power is lost once
// more.
void lose_power_at_any_flush(int durable_each) {
  const std::uint64_t flushes = live({}, CrashDisk::never, 1, 0, durable_each).flushes;
  ASSERT_GT(flushes, 40u / static_cast<unsigned>(durable_each));
  for (std::uint64_t crash_at = 0; crash_at < flushes; ++crash_at)
    for (std::uint64_t seed = 1; seed <= 2; ++seed) {
      SCOPED_TRACE(testing::Message() << "flush " << crash_at << ", seed " << seed);
      std::set<std::int64_t> expected, answered;
      CrashDisk::Image image;
      for (int round = 0; round < 2; ++round) {
        Outcome out = live(std::move(image), round == 0 ? crash_at : seed * 7 % 20, seed, round * 1000, durable_each);
        image = std::move(out.image);
        CrashDisk disk(image, CrashDisk::never, seed);
        auto catalog = open_on(disk);
        ASSERT_TRUE(catalog) << catalog.error();
        const Rows rows = rows_of(**catalog);
        EXPECT_TRUE(rows.sound);
        EXPECT_EQ(rows.a, rows.b);
        answered.merge(out.answered);
        EXPECT_TRUE(std::ranges::includes(rows.a, answered));
        for (const std::int64_t n : out.asked)
          if (!rows.a.empty() && n <= *rows.a.rbegin()) expected.insert(n);
        EXPECT_EQ(rows.a, expected);
      }
    }
}

TEST(Catalog, LargeWorkIsDurableAsAWhole) {
  CrashDisk disk({}, CrashDisk::never, 1);
  auto catalog = Catalog::open(std::make_unique<Borrowed>(disk), schema, {.clock = [] { return Time{0}; }});
  ASSERT_TRUE(catalog) << catalog.error();
  for (const int n : {1, 2})
    ASSERT_EQ(do_now(**catalog, [n](Database& db) { db.run("INSERT INTO a VALUES (?, zeroblob(6000000))", n); }),
              Status::ok);
  CrashDisk after(disk.image(), CrashDisk::never, 1);
  auto again = open_on(after);
  ASSERT_TRUE(again) << again.error();
  const Rows rows = rows_of(**again);
  EXPECT_TRUE(rows.sound);
  EXPECT_EQ(rows.a, (std::set<std::int64_t>{1, 2}));
}

TEST(Catalog, LosesNothingAndInventsNothingWhenPowerIsLostAtAnyFlush) { lose_power_at_any_flush(1); }
TEST(Catalog, LosesOnlyTheLastWorkThatDidNotWaitForAFlush) { lose_power_at_any_flush(7); }

}  // namespace catalog_test
}  // namespace sd::catalog
