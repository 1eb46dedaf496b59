// What a write and a flush cost in a healthy cluster, as counts.
#include <gtest/gtest.h>

#include "core/node/metrics.hpp"
#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_write_cost_test {

constexpr std::uint64_t writes = 32, block = limits::block_size;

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
  Scenario s({.nodes = 3, .copies = 3});
  ASSERT_TRUE(s.write_all(0, 1));
  ASSERT_EQ(s.flush(0), Scenario::Answer::ok);
  const Cost cost = cost_of(s, [&] { write_blocks(s, 8, false); });
  EXPECT_EQ(cost.requests, 3 * writes);
  EXPECT_EQ(cost.records, 3 * writes);
  EXPECT_EQ(cost.syncs, 0u);
  expect_payload(cost, 3 * writes * block);  // from the guest, and to two other nodes
}

TEST(WriteCost, AFlushIsOneSyncPerReplica) {
  Scenario s({.nodes = 5, .copies = 3});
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
