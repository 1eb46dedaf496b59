// What large writes and reads cost in an extent store whose free space is fragmented. Each test prints its figures.
#include <gtest/gtest.h>

#include <iostream>

#include "core/base/random.hpp"
#include "core/store/store_invariants.hpp"
#include "core/store/testing/counting_bench.hpp"

namespace sd::extent_ageing_test {

constexpr std::uint32_t mb = 1u << 20, object_blocks = limits::blocks_per_object;
constexpr std::uint32_t mb_blocks = mb / limits::block_size, store_mb = 512, store_blocks = store_mb * mb_blocks;
constexpr std::uint32_t probe_mb = 32, probe = 1u << 24;  // the range that is measured, and its first block

// Addresses and lengths count blocks of one large VDI.
class AgedStore : public testing::CountingBench {
 public:
  AgedStore() : CountingBench(options()) {}

  void put(std::uint32_t first, std::uint32_t count) { update(&AgedStore::write, first, count); }
  void punch(std::uint32_t first, std::uint32_t count) { update(&AgedStore::trim, first, count); }
  void erase(std::uint32_t first) {
    remove(object_of(first));
    run();
  }
  std::uint32_t below(std::uint32_t limit) { return static_cast<std::uint32_t>(random_.below(limit)); }
  // From 4 KB to 1 MB, each power of two as often as the next.
  std::uint32_t any_size() { return 1 + below(1u << below(9)); }

  std::uint64_t percent_used() {
    const StoreStats stats = store().stats();
    return 100 - (100 * stats.free_bytes + stats.total_bytes - 1) / stats.total_bytes;
  }
  void until(std::uint64_t percent, auto&& step) {
    for (const bool up = percent_used() < percent; up ? percent_used() < percent : percent_used() > percent;) step();
  }
  // Returns the end of what it wrote.
  std::uint32_t fill(std::uint64_t percent, std::uint32_t first = 0) {
    until(percent, [&] { put(std::exchange(first, first + mb_blocks), mb_blocks); });
    return first;
  }

  // Drive reads for each MB of this range, with the metadata in memory and the data not.
  double reads_per_mb(std::uint32_t first, std::uint32_t megabytes) {
    checkpoint();
    start();
    for (const std::uint32_t length : {0u, mb}) {
      counts = {};
      for (std::uint32_t at = first; at < first + megabytes * mb_blocks; at += mb_blocks) {
        read(object_of(at), at % object_blocks * block, length);
        run();
      }
    }
    return static_cast<double>(counts.reads) / megabytes;
  }

 private:
  static StoreOptions options() {
    StoreOptions options;
    options.extent_bytes = std::uint64_t{store_mb} * mb;
    options.journal_bytes = 32 * mb;
    options.preallocate_journal = false;
    return options;
  }
  static Oid object_of(std::uint32_t address) { return Oid::data(1, address / object_blocks); }
  void update(auto call, std::uint32_t first, std::uint32_t count) {
    const std::uint32_t offset = first % object_blocks;
    (this->*call)(object_of(first), offset * block, std::min(count, object_blocks - offset) * block);
    run(microseconds(100 + 20 * count));
  }

  Random random_{1};
};

// Each of these leaves the store 74 % full, and the probe brings it to 80 %.
constexpr std::uint64_t aged = 74;

void thin_writes(AgedStore& t) {
  t.until(aged, [&] { t.put(t.below(2 * store_blocks), 1); });
}
void sequential_after_thin(AgedStore& t) {
  t.until(20, [&] { t.put(t.below(store_blocks), 1); });
  t.fill(aged, store_blocks);
}
void mixed_sizes(AgedStore& t) {
  const auto write = [&] {
    const std::uint32_t size = t.any_size();
    t.put(t.below(store_blocks), size);
  };
  t.until(aged - 1, write);
  for (int i = 0; i < 15'000; ++i) {
    const std::uint32_t size = t.any_size();
    t.percent_used() < aged ? write() : t.punch(t.below(store_blocks), size);
  }
}
void small_trims(AgedStore& t) {
  const std::uint32_t end = t.fill(97);
  t.until(aged, [&] { t.punch(t.below(end), 1); });
}
void mixed_trims(AgedStore& t) {
  const std::uint32_t end = t.fill(97);
  t.until(aged, [&] {
    const std::uint32_t size = 1 + t.below(16);
    t.punch(t.below(end), size);
  });
}
void deleted_objects(AgedStore& t) {
  t.until(97, [&] {
    const std::uint32_t size = 1 + t.below(4);
    t.put(t.below(2 * store_blocks), size);
  });
  std::uint32_t objects = 0;
  t.until(aged, [&] { t.erase(objects++ * object_blocks); });
}
// Each snapshot starts new objects, which stay sparse. Every third is deleted later.
void snapshots(AgedStore& t) {
  constexpr std::uint32_t vdi = store_blocks / 4;
  t.fill(25);
  for (std::uint32_t snapshot = 2; t.percent_used() < aged; ++snapshot) {
    for (int i = 0; i < 2000 && t.percent_used() < aged; ++i) {
      const std::uint32_t size = 1u << t.below(3);
      t.put(snapshot * vdi + t.below(vdi), size);
    }
    for (std::uint32_t at = 0; snapshot % 3 == 0 && at < vdi; at += object_blocks) t.erase((snapshot - 1) * vdi + at);
  }
}

struct Ageing {
  const char* name;
  void (*age)(AgedStore&);
  double most_reads;  // for a MB that was overwritten
  friend void PrintTo(const Ageing& ageing, std::ostream* out) { *out << ageing.name; }
};
class ExtentAgeing : public ::testing::TestWithParam<Ageing> {};

TEST_P(ExtentAgeing, LargeOverwritesAreWrittenOnceAndReadInFewPieces) {
  AgedStore t;
  GetParam().age(t);
  const auto write_probe = [&] {
    for (std::uint32_t i = 0; i < probe_mb; ++i) {
      t.put(probe + i * mb_blocks, mb_blocks);
      t.flush();
    }
    t.checkpoint();
  };
  t.checkpoint();
  write_probe();
  EXPECT_GE(t.percent_used(), 80u);
  t.counts = {};
  write_probe();
  const double bytes = static_cast<double>(t.counts.written_bytes) / (probe_mb * mb);
  const double reads = t.reads_per_mb(probe, probe_mb);
  std::cout << GetParam().name << ": " << bytes << " drive bytes per byte, " << reads << " reads per MB\n";
  EXPECT_LE(bytes, 1.3);
  EXPECT_LE(reads, GetParam().most_reads);
  EXPECT_EQ(check_space(t.store()), "");
}

// Of all full objects, for long enough that most of their blocks move twice.
TEST_P(ExtentAgeing, RandomLargeOverwritesStayCheap) {
  AgedStore t;
  GetParam().age(t);
  const std::uint32_t added = (t.fill(80, probe) - probe) / mb_blocks;
  std::vector<std::uint32_t> places;
  for (std::uint32_t i = 0; i < added; ++i) places.push_back(probe + i * mb_blocks);
  for (const ObjectKey key : t.store().keys())
    if (key.oid.index() < probe / object_blocks && t.store().allocation(key).blocks == object_blocks)
      for (std::uint32_t at = 0; at < object_blocks; at += mb_blocks)
        places.push_back(static_cast<std::uint32_t>(key.oid.index()) * object_blocks + at);
  t.checkpoint();
  t.counts = {};
  constexpr std::uint32_t writes = 2 * store_mb;
  for (std::uint32_t i = 0; i < writes; ++i) {
    t.put(places[t.below(static_cast<std::uint32_t>(places.size()))], mb_blocks);
    t.flush();
  }
  t.checkpoint();
  const double bytes = static_cast<double>(t.counts.written_bytes) / (writes * mb);
  std::cout << GetParam().name << ": " << bytes << " drive bytes per byte, " << t.counts.writes / writes
            << " writes per MB\n";
  EXPECT_LE(bytes, 1.3);
  EXPECT_EQ(check_space(t.store()), "");
}

INSTANTIATE_TEST_SUITE_P(
    Patterns, ExtentAgeing,
    ::testing::Values(Ageing{"thin_writes", thin_writes, 2}, Ageing{"sequential_after_thin", sequential_after_thin, 40},
                      Ageing{"mixed_sizes", mixed_sizes, 16}, Ageing{"small_trims", small_trims, 32},
                      Ageing{"mixed_trims", mixed_trims, 8}, Ageing{"deleted_objects", deleted_objects, 24},
                      Ageing{"snapshots", snapshots, 2}),
    ::testing::PrintToStringParamName());

// They take the free space faster than checkpoints return what they release.
TEST(ExtentBusyStore, QueuedLargeOverwritesAreWrittenOnce) {
  AgedStore t;
  const std::uint32_t objects = t.fill(85) / object_blocks;
  t.checkpoint();
  t.counts = {};
  for (std::uint32_t i = 0; i < store_mb; ++i) t.write(Oid::data(1, i % objects), i / objects % 4 * mb, mb);
  t.checkpoint();
  EXPECT_LE(t.counts.written_bytes / store_mb, mb * 105 / 100);
}

TEST(ExtentRoomyStore, AVdiThatSmallWritesFilledIsReadInFewPieces) {
  for (const std::uint32_t percent : {25, 50}) {
    AgedStore t;
    const std::uint32_t megabytes = store_mb * percent / 100;
    std::vector<std::uint32_t> order;
    for (std::uint32_t i = 0; i < megabytes * mb_blocks; ++i) {
      order.push_back(i);
      std::swap(order.back(), order[t.below(i + 1)]);
    }
    for (const std::uint32_t address : order) t.put(address, 1);
    const double reads = t.reads_per_mb(0, megabytes);
    std::cout << percent << " % of the store: " << reads << " reads per MB\n";
    EXPECT_LE(reads, 32);
  }
}

}  // namespace sd::extent_ageing_test
