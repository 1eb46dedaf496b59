// The catalog and the data that it names, on the simulated cluster: the power of all nodes fails at every sync of their
// disks in turn. Nothing that was answered is lost, nothing is there by halves, and what a row names is what was
// stored. The simulator may not use runtime/, where the catalog is; this program may use both.
#include <gtest/gtest.h>

#include <future>
#include <set>

#include "core/base/random.hpp"
#include "runtime/services/catalog/catalog.hpp"
#include "sim/guests/disk_user.hpp"
#include "sim/machines/node_machine.hpp"

namespace sd {
namespace {

using catalog::Catalog;
using catalog::Database;

constexpr std::size_t body_size = 6000;  // crosses a block

// Fails when that many syncs have begun, and a little later.
struct Power {
  Power(sim::Scenario& scenario, std::uint64_t syncs, std::uint64_t seed)
      : s(scenario), last(syncs == never ? never : begun() + syncs), random(seed) {}

  std::uint64_t begun() const {
    std::uint64_t sum = 0;
    for (const auto& node : s.world().nodes) sum += node->disk.stats().syncs;
    return sum;
  }
  bool fails() {
    if (off || begun() < last) return off;
    s.run(random.below(milliseconds(3)));
    s.power_off_all();
    return off = true;
  }

  sim::Scenario& s;
  std::uint64_t last;
  Random random;
  bool off = false;
};

class SimDevice final : public catalog::BlockDevice {
 public:
  SimDevice(Power& power, const std::string& disk) : power_(power), user_(power.s, 0, disk + "?exclusive") { wait(); }

  Status wait() {
    const bool done = power_.s.until([&] { return user_.idle() || power_.fails(); });
    return !done || power_.off ? Status::unavailable : user_.status();
  }
  bool usable() const { return !power_.off && user_.status() == Status::ok; }

  std::uint64_t size() const override { return user_.size(); }
  Status read(std::uint64_t offset, std::span<std::byte> to) override {
    if (!usable()) return Status::unavailable;
    user_.read(offset, to);
    return wait();
  }
  Status write(std::span<const Piece> pieces) override {
    if (!usable()) return Status::unavailable;
    for (const Piece& piece : pieces) user_.write(piece.offset, piece.bytes);
    return wait();
  }
  Status flush() override {
    if (!usable()) return Status::unavailable;
    user_.flush();
    return wait();
  }
  Status trim(std::uint64_t offset, std::uint64_t length) override {
    if (!usable()) return Status::unavailable;
    constexpr std::uint64_t step = 1u << 30;
    for (std::uint64_t done = 0; done < length; done += step)
      user_.trim(offset + done, static_cast<std::uint32_t>(std::min(step, length - done)));
    return wait();
  }

 private:
  Power& power_;
  sim::DiskUser user_;
};

Time stopped_clock() { return 0; }  // so that a run can be repeated

void schema(Database& db) {
  db.run("CREATE TABLE IF NOT EXISTS objects (n INTEGER PRIMARY KEY, slot INTEGER, filler BLOB)");
  db.run("CREATE TABLE IF NOT EXISTS counted (n INTEGER PRIMARY KEY)");
}

Status do_now(Catalog& catalog, Catalog::Work work) {
  std::promise<Status> promise;
  catalog.submit(std::move(work), [&](Status status) { promise.set_value(status); });
  return promise.get_future().get();
}

std::vector<std::byte> body_of(std::int64_t n) { return std::vector<std::byte>(body_size, std::byte(n + 1)); }
std::uint64_t place_of(std::int64_t slot) { return static_cast<std::uint64_t>(slot) * 2 * catalog::block_size; }

// Stores objects as the object store does: a body is written and flushed, then the row that names it is committed.
// Every third object takes the place of the one before, which is deleted first. Returns those that must be there.
std::set<std::int64_t> store_objects(Power& power, std::int64_t count) {
  std::set<std::int64_t> there;
  SimDevice data(power, "data");
  auto opened = Catalog::open(std::make_unique<SimDevice>(power, "catalog"), schema,
                              {.clock = stopped_clock, .checkpoint_frames = 8});
  if (!opened) return there;
  Catalog& catalog = **opened;
  for (std::int64_t n = 0; n < count; ++n) {
    const bool replaces = n % 3 == 2;
    if (replaces) {
      there.erase(n - 1);  // may be there or not until this is answered
      const auto remove = [n](Database& db) {
        db.run("DELETE FROM objects WHERE n = ?", n - 1);
        db.run("DELETE FROM counted WHERE n = ?", n - 1);
      };
      if (do_now(catalog, remove) != Status::ok) break;
    }
    const std::int64_t slot = replaces ? n - 1 : n;
    std::vector<std::byte> body = body_of(n);
    body.resize(2 * catalog::block_size);
    const catalog::BlockDevice::Piece piece{place_of(slot), body};
    if (data.write({&piece, 1}) != Status::ok || data.flush() != Status::ok) break;
    const auto add = [&](Database& db) {
      db.run("INSERT INTO objects VALUES (?, ?, zeroblob(?))", n, slot, n % 5 * 3000);
      db.run("INSERT INTO counted VALUES (?)", n);
    };
    if (do_now(catalog, add) != Status::ok) break;
    there.insert(n);
  }
  return there;
}

void check_objects(sim::Scenario& s, const std::set<std::int64_t>& answered, std::int64_t count) {
  Power power(s, never, 1);
  SimDevice data(power, "data");
  auto opened = Catalog::open(std::make_unique<SimDevice>(power, "catalog"), schema);
  ASSERT_TRUE(opened) << opened.error() << s.troubles();
  std::set<std::int64_t> objects, counted;
  std::vector<std::pair<std::int64_t, std::int64_t>> places;
  bool sound = false;
  const auto look = [&](Database& db) {
    for (auto row = db.query("SELECT n, slot FROM objects"); row.next();) {
      objects.insert(row.integer(0));
      places.emplace_back(row.integer(0), row.integer(1));
    }
    for (auto row = db.query("SELECT n FROM counted"); row.next();) counted.insert(row.integer(0));
    auto check = db.query("PRAGMA integrity_check");
    sound = check.next() && check.text(0) == "ok";
  };
  ASSERT_EQ(do_now(**opened, look), Status::ok);
  EXPECT_TRUE(sound);
  EXPECT_EQ(objects, counted) << "a transaction is there by halves";
  EXPECT_TRUE(std::ranges::includes(objects, answered)) << "what was answered is gone";
  // One more may have been committed whose answer the loss of power forestalled, or one not be deleted yet.
  EXPECT_LE(objects.size(), answered.size() + 1);
  EXPECT_TRUE(objects.empty() || *objects.rbegin() < count);
  for (const auto& [n, slot] : places) {
    std::vector<std::byte> body(2 * catalog::block_size);
    ASSERT_EQ(data.read(place_of(slot), body), Status::ok);
    body.resize(body_size);
    EXPECT_EQ(body, body_of(n)) << "object " << n;
  }
}

// Returns how many syncs there were. Power fails at the one of that number, if there are so many.
std::uint64_t lose_power(std::uint32_t nodes, std::int64_t count, std::uint64_t at, std::uint64_t seed) {
  sim::Scenario s({.nodes = nodes, .copies = nodes, .objects = 1, .seed = seed});
  EXPECT_EQ(s.order(client::VdiCreate{"catalog", catalog::least_device}), "");
  EXPECT_EQ(s.order(client::VdiCreate{"data", 1ull << 40}), "");
  Power power(s, at, seed);
  const std::uint64_t before = power.begun();
  const auto answered = store_objects(power, count);
  const std::uint64_t syncs = power.begun() - before;
  if (power.off) {
    for (std::uint32_t node = 0; node < nodes; ++node) s.start({node});
    EXPECT_TRUE(s.until([&] { return s.serving() == nodes; })) << s.troubles();
  } else {
    EXPECT_EQ(answered.size(), static_cast<std::size_t>(count - count / 3)) << s.trouble() << s.troubles();
  }
  check_objects(s, answered, count);
  EXPECT_EQ(s.trouble(), "");
  return syncs;
}

void lose_power_at_every_sync(std::uint32_t nodes, std::int64_t count, std::uint64_t seeds) {
  const std::uint64_t syncs = lose_power(nodes, count, never, 1);
  ASSERT_GT(syncs, static_cast<std::uint64_t>(2 * count));
  for (std::uint64_t at = 1; at <= syncs; ++at)
    for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
      SCOPED_TRACE(testing::Message() << "sync " << at << " of " << syncs << ", seed " << seed);
      lose_power(nodes, count, at, seed);
      if (testing::Test::HasFailure()) return;
    }
}

// Closing deletes a log of three objects, which one copy spreads over the nodes. Power fails at the given sync of the
// closing. Returns whether there were so many.
bool lose_power_while_closing(std::uint64_t at, std::uint64_t seed) {
  constexpr std::uint32_t nodes = 3;
  constexpr std::int64_t rows = 200, versions = 12;
  sim::Scenario s({.nodes = nodes, .copies = 1, .objects = 1, .seed = seed});
  EXPECT_EQ(s.order(client::VdiCreate{"catalog", catalog::least_device}), "");
  const auto open = [](Power& power) {
    const auto table = [](Database& db) {
      db.run("CREATE TABLE IF NOT EXISTS t (n INTEGER PRIMARY KEY, version, filler)");
    };
    return Catalog::open(std::make_unique<SimDevice>(power, "catalog"), table, {.clock = stopped_clock}).value();
  };
  Power power(s, never, seed);
  auto before = open(power);
  for (std::int64_t version = 1; version <= versions; ++version) {
    const auto rewrite = [&](Database& db) {
      for (std::int64_t n = 0; n < rows; ++n) db.run("REPLACE INTO t VALUES (?, ?, zeroblob(3000))", n, version);
    };
    EXPECT_EQ(do_now(*before, rewrite), Status::ok);
  }
  power.last = power.begun() + at;
  before.reset();
  if (!power.off) return false;
  for (std::uint32_t node = 0; node < nodes; ++node) s.start({node});
  EXPECT_TRUE(s.until([&] { return s.serving() == nodes; })) << s.troubles();
  Power steady(s, never, seed);
  std::int64_t current = 0;
  const auto count = [&](Database& db) {
    auto row = db.query("SELECT count(*) FROM t WHERE version = ?", versions);
    if (row.next()) current = row.integer(0);
  };
  EXPECT_EQ(do_now(*open(steady), count), Status::ok);
  EXPECT_EQ(current, rows) << "sync " << at << ", seed " << seed;
  return true;
}

TEST(CatalogPower, MayFailWhileALogOfSeveralObjectsIsDeleted) {
  for (std::uint64_t seed = 1; seed <= 16; ++seed) {
    std::uint64_t at = 1;
    while (lose_power_while_closing(at, seed)) ++at;
    EXPECT_GT(at, 2u);
  }
}

TEST(CatalogPower, MayFailAtEverySyncOfOneNode) { lose_power_at_every_sync(1, 18, 4); }
TEST(CatalogPower, MayFailAtEverySyncOfThreeNodes) { lose_power_at_every_sync(3, 9, 1); }

}  // namespace
}  // namespace sd
