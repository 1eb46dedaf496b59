// What a write and a flush cost in a healthy cluster, as counts.
#include <gtest/gtest.h>

#include "core/node/metrics.hpp"
#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_write_cost_test {

constexpr std::uint64_t writes = 32, block = limits::block_size;
constexpr NodeLimits busy_guest{.kept_ms = 60'000};  // its node stays the keeper, so the cluster log is idle

struct Cost {
  std::uint64_t requests = 0;  // from the owner to replicas, each with one reply
  std::uint64_t records = 0, syncs = 0;
  std::uint64_t bytes = 0;  // on all connections, the guest's too
};

Cost total(Scenario& s) {
  Cost sum{.bytes = s.world().network.stats().bytes};
  for (const auto& machine : s.world().nodes) {
    const NodeMetrics metrics = machine->node()->metrics(machine->local_time());
    sum.requests += metrics.replica_requests;
    sum.records += metrics.store.records;
    sum.syncs += machine->disk.stats().syncs;
  }
  return sum;
}

Cost cost_of(Scenario& s, const std::function<void()>& work) {
  s.run(seconds(10));
  const Cost before = total(s);
  work();
  const Cost after = total(s);
  return {after.requests - before.requests, after.records - before.records, after.syncs - before.syncs,
          after.bytes - before.bytes};
}

void write_blocks(Scenario& s, std::uint32_t sectors, bool flush) {
  for (std::uint64_t i = 0; i < writes; ++i) {
    ASSERT_EQ(s.write(0, i * sectors, sectors), Scenario::Answer::ok);
    if (flush) {
      ASSERT_EQ(s.flush(0), Scenario::Answer::ok);
    }
  }
}

// Headers and heartbeats get half a kilobyte for each request.
void expect_payload(const Cost& cost, std::uint64_t payload) {
  EXPECT_GE(cost.bytes, payload);
  EXPECT_LE(cost.bytes, payload + 512 * cost.requests);
}

TEST(WriteCost, OneRequestAndOneRecordPerReplicaAndNoSync) {
  Scenario s({.nodes = 3, .copies = 3, .limits = busy_guest});
  ASSERT_TRUE(s.write_all(0, 1));
  ASSERT_EQ(s.flush(0), Scenario::Answer::ok);
  const Cost cost = cost_of(s, [&] { write_blocks(s, 8, false); });
  EXPECT_EQ(cost.requests, 3 * writes);
  EXPECT_EQ(cost.records, 3 * writes);
  EXPECT_EQ(cost.syncs, 0u);
  expect_payload(cost, 3 * writes * block);  // from the guest, and to two other nodes
}

TEST(WriteCost, AFlushIsOneSyncPerReplica) {
  Scenario s({.nodes = 5, .copies = 3, .limits = busy_guest});
  ASSERT_TRUE(s.write_all(0, 1));
  ASSERT_EQ(s.flush(0), Scenario::Answer::ok);
  // Simulated nodes let even 4 KB bypass the journal if the range is empty. The object file is then synced too.
  EXPECT_LE(cost_of(s, [&] { write_blocks(s, 8, true); }).syncs, 2 * 3 * writes);
  const Cost cost = cost_of(s, [&] { write_blocks(s, 8, true); });
  EXPECT_EQ(cost.requests, 2 * 3 * writes);
  EXPECT_EQ(cost.records, 3 * writes);
  EXPECT_EQ(cost.syncs, 3 * writes);
  EXPECT_EQ(cost_of(s, [&] { s.flush(0); }).requests, 0u) << "nothing was written since the last flush";
}

TEST(WriteCost, AnFuaWriteIsOneRoundTrip) {
  Scenario s({.nodes = 5, .copies = 3});
  write_blocks(s, 8, true);
  const Cost cost = cost_of(s, [&] {
    for (std::uint64_t i = 0; i < writes; ++i)
      ASSERT_EQ(s.wait(s.ask(OpClass::fua, 0, i * 8, 8)), Scenario::Answer::ok);
  });
  EXPECT_EQ(cost.requests, 3 * writes);
  EXPECT_EQ(cost.syncs, 3 * writes);
}

void fill_pieces(Scenario& s, std::uint64_t pieces) {
  for (std::uint64_t i = 0; i < pieces; ++i) ASSERT_EQ(s.write(0, i * 256, 256), Scenario::Answer::ok);
}

TEST(WriteCost, ASnapshotAddsNoCopyToSmallWrites) {
  for (const std::uint32_t strips : {1U, 2U, 3U, 8U})
    for (const std::uint32_t sectors : {1U, 8U}) {
      SCOPED_TRACE(testing::Message() << strips << " strips, " << sectors << " sectors");
      Scenario s({.nodes = strips + 2, .copies = 2, .data_strips = strips, .vdis = 2});
      fill_pieces(s, writes);
      const auto scatter = [&] {
        for (std::uint64_t i = 0; i < writes; ++i) ASSERT_EQ(s.write(0, i * 256 + 72, sectors), Scenario::Answer::ok);
        ASSERT_EQ(s.flush(0), Scenario::Answer::ok);
      };
      const Cost plain = cost_of(s, scatter);
      ASSERT_EQ(s.snapshot_disk(0, "t", 1), "");
      ASSERT_EQ(s.write(0, 0, 8), Scenario::Answer::ok);  // creates the object
      const Cost shared = cost_of(s, scatter);
      EXPECT_LE(shared.records, plain.records * 5 / 4);
      EXPECT_LE(shared.bytes, plain.bytes + 4 * writes * block);
      EXPECT_TRUE(s.read_all(1)) << s.trouble();
    }
}

TEST(ReadCost, TheBaseOfAChainIsReadInOneRequest) {
  constexpr std::uint64_t snapshots = 6;
  Scenario s({.nodes = 3, .copies = 3, .vdis = 2});
  fill_pieces(s, 1);
  for (std::uint64_t i = 0; i < snapshots; ++i) {
    ASSERT_EQ(s.snapshot_disk(0, "t" + std::to_string(i), 1), "");
    ASSERT_EQ(s.write(0, 8 + i * 32, 8), Scenario::Answer::ok);
  }
  ASSERT_EQ(s.read(0, 0, 256), Scenario::Answer::ok);
  const Cost before = total(s);
  ASSERT_EQ(s.read(0, 0, 256), Scenario::Answer::ok);
  EXPECT_EQ(total(s).requests - before.requests, 1 + snapshots);
  EXPECT_EQ(s.trouble(), "");
}

TEST(WriteCost, AWholeStripeReadsNothing) {
  Scenario s({.nodes = 3, .copies = 2, .data_strips = 2});
  ASSERT_TRUE(s.write_all(0, 1));
  ASSERT_EQ(s.flush(0), Scenario::Answer::ok);
  const Cost cost = cost_of(s, [&] { write_blocks(s, 128, true); });
  EXPECT_EQ(cost.requests, 3 * 3 * writes);  // write, flush, commit
  expect_payload(cost, writes * (16 + 8 + 8) * block);
}

TEST(WriteCost, ATrimSendsOnlyItsPartialStripes) {
  for (const std::uint32_t strips : {2U, 3U})
    for (const std::uint32_t end : {8190U, 8192U, 9000U}) {
      Scenario s({.nodes = 4, .copies = 2, .data_strips = strips});
      for (const std::uint64_t first : {0, 4000, 8100, 8900}) ASSERT_EQ(s.write(0, first, 160), Scenario::Answer::ok);
      const Cost cost = cost_of(s, [&] { EXPECT_EQ(s.trim(1, 9, end - 9), Scenario::Answer::ok); });
      EXPECT_LT(cost.bytes, 64 * block) << strips << " " << end;
      EXPECT_EQ(s.settle(), "");
    }
}

}  // namespace scenario_write_cost_test
}  // namespace sd::sim
