// A retry takes effect exactly once and succeeds, whatever has happened to its record.
#include <gtest/gtest.h>

#include "sim/scenarios/scenario.hpp"
#include "sim/with_bug_test.hpp"

namespace sd::sim {
namespace scenario_retries_test {

using Answer = Scenario::Answer;
constexpr std::uint32_t whole = Scenario::object, piece = limits::piece_size / limits::sector_size;
constexpr Shape replicated{.nodes = 4, .copies = 3, .gateways = 1, .objects = 4, .op_timeout = seconds(120)};
constexpr Shape coded{
    .nodes = 5, .copies = 3, .data_strips = 2, .gateways = 1, .objects = 4, .op_timeout = seconds(120)};
constexpr Shape sharded{.nodes = 4, .copies = 3, .gateways = 1, .objects = 4, .op_timeout = seconds(120), .shards = 3};

// The last node is a gateway, whose change is applied but gets no reply. Neither `owner` nor `next` leads.
struct Cluster {
  explicit Cluster(const Shape& shape)
      : s(shape), gateway(shape.nodes - 1), owner((s.leader() + 1) % 3), next((s.leader() + 2) % 3) {
    EXPECT_TRUE(s.write_all(owner, 4));
    EXPECT_EQ(s.write(gateway, 0, 8), Answer::ok);
    EXPECT_EQ(s.read(next, 0, 8), Answer::ok);
  }

  void lose_reply(OpClass kind, std::uint32_t sectors) {
    s.one_way({owner}, {gateway});
    change = s.ask(kind, gateway, 0, sectors);
    s.run(milliseconds(100));
    EXPECT_EQ(s.read(owner, 0, 8), Answer::ok);
  }
  // After this, applying the change again is a violation. The write may have to wait.
  void overwrite(std::uint32_t node) {
    if (s.wait(s.ask(OpClass::write, node, 0, 8), milliseconds(300)) == Answer::ok) s.read(node, 0, 8);
  }
  // The gateway's request for the VDI is slower than that of `next`.
  void fail_over_to_next() {
    s.pause(gateway, milliseconds(500));
    s.slow_links(gateway, 100);
    s.kill({owner});
    EXPECT_EQ(s.read(next, 0, 8), Answer::ok);
    EXPECT_EQ(s.owner(), next);
    s.slow_links(gateway, 1);
  }
  std::string retry() {
    if (s.machine(owner).running()) s.kill({owner});
    s.unblock({gateway}, {next});
    if (s.wait(change) != Answer::ok) return "the retry fails" + s.trouble();
    return s.settle();
  }

  Scenario s;
  const std::uint32_t gateway, owner, next;
  Scenario::Asked change;
};

std::string retry_after_many_writes(const Shape& shape) {
  Cluster c(shape);
  c.lose_reply(OpClass::write, 8);
  c.overwrite(c.owner);
  for (std::size_t i = 0; i < 2 * max_recent; ++i)
    if (c.s.wait(c.s.ask(OpClass::write, c.owner, 64, 8), seconds(1)) != Answer::ok) break;
  return c.retry();
}

TEST(Retry, KeepsItsRecordWhileItsGatewayCannotTakeAReceipt) {
  for (const Shape& shape : {replicated, coded}) EXPECT_EQ(retry_after_many_writes(shape), "");
}

// Only the reply is lost, and the gateway would resend after 2 s.
TEST(Retry, IsRecognizedByItsReceipt) {
  for (Shape shape : {replicated, coded}) {
    shape.tune = [](Config& config) { config.remembered_writes = 4; };
    Cluster c(shape);
    c.lose_reply(OpClass::write, 8);
    c.s.reject({c.owner}, {c.gateway});
    c.s.run(milliseconds(10));
    c.s.heal_network();
    c.s.run(milliseconds(200));
    for (int i = 0; i < 8; ++i) ASSERT_EQ(c.s.write(c.owner, 0, 8), Answer::ok);
    ASSERT_EQ(c.s.read(c.owner, 0, 8), Answer::ok);
    ASSERT_EQ(c.s.answer(c.change), Answer::pending);
    EXPECT_TRUE(c.s.came_by(Probe::receipt_issued));
    EXPECT_EQ(c.retry(), "");
  }
}

std::string retry_after_the_object_left_the_cache() {
  Shape shape = replicated;
  shape.objects = 16;
  shape.limits.known_objects = 4;
  Cluster c(shape);
  c.lose_reply(OpClass::write, 8);
  for (std::uint32_t i = 1; i < 16; ++i) c.s.ask(OpClass::write, c.gateway, i * Scenario::object, 8);
  c.s.run(milliseconds(100));
  EXPECT_TRUE(c.s.read_all(c.owner) && c.s.write_all(c.owner, 16));
  c.s.one_way({c.gateway}, {c.next});
  c.fail_over_to_next();
  c.s.run(seconds(2));
  EXPECT_TRUE(c.s.read_all(c.next));
  return c.retry();
}

TEST(Retry, IsRecognizedAfterItsObjectLeftTheCache) { EXPECT_EQ(retry_after_the_object_left_the_cache(), ""); }

enum class Job : std::uint8_t { reclaim, flatten, conversion };
constexpr Job all_jobs[] = {Job::reclaim, Job::flatten, Job::conversion};

std::string retry_after(Job job, const Shape& shape) {
  Cluster c(shape);
  c.lose_reply(OpClass::write, 8);
  c.overwrite(c.owner);
  if (shape.shards > 1) {  // the owner reaches the gateway's shard 0 again, but not the shard with the write
    c.s.machine(c.gateway).hold_messages(0, 1, c.s.now() + seconds(25));
    c.s.machine(c.gateway).hold_messages(1, 0, c.s.now() + seconds(25));
    c.s.reject({c.owner}, {c.gateway});
    c.s.run(milliseconds(10));
    c.s.heal_network();
  }
  if (job == Job::conversion) {
    EXPECT_EQ(c.s.order(client::VdiAlterCopy{"vol0", 2, 0}, c.next), "");
  } else {
    EXPECT_EQ(c.s.order(client::VdiSnapshot{"vol0", "s"}, c.next), "");
    EXPECT_TRUE(c.s.write_all(c.owner, 4));
    EXPECT_EQ(c.s.read(c.owner, 0, 8), Answer::ok);
    if (job == Job::reclaim)
      c.s.delete_disk("vol0@s", c.next);
    else
      c.s.order(client::VdiFlatten{"vol0", 4}, c.next);  // it may time out
  }
  c.s.run(seconds(20));
  c.s.kill({c.owner});
  c.s.wait(c.change);
  c.s.run(seconds(5));
  if (job == Job::flatten && !c.s.order(client::VdiFlatten{"vol0", 4}, c.next).empty()) return "the flatten fails";
  c.s.heal_network();
  c.s.start({c.owner});
  const auto is_done = [&] {
    const cluster::Vdi& vdi = *c.s.state(c.next).find(std::string_view("vol0"));
    return vdi.parent == 0 && vdi.successor == 0;
  };
  return c.s.until(is_done) ? c.retry() : "the job does not end" + c.s.trouble();
}

TEST(Retry, IsAwaitedByReclaimFlattenAndConversion) {
  for (const Shape& shape : {replicated, coded, sharded})
    for (const Job job : all_jobs) EXPECT_EQ(retry_after(job, shape), "") << static_cast<int>(job);
}

std::string retry_trim_of_shared_data(const Shape& shape, std::uint32_t sectors, bool at_next_owner) {
  Cluster c(shape);
  EXPECT_EQ(c.s.order(client::VdiSnapshot{"vol0", "s"}), "");
  c.s.run(seconds(1));
  c.lose_reply(OpClass::trim, sectors);
  if (at_next_owner) {
    c.s.one_way({c.gateway}, {c.next});
    c.fail_over_to_next();
  }
  c.overwrite(at_next_owner ? c.next : c.owner);
  return c.retry();
}

TEST(Retry, OfATrimUndoesNoLaterWrite) {
  for (const Shape& shape : {replicated, coded})
    for (const std::uint32_t sectors : {whole, piece})
      for (const bool at_next_owner : {false, true})
        EXPECT_EQ(retry_trim_of_shared_data(shape, sectors, at_next_owner), "");
}

TEST(Retry, OfATrimDelaysNoWriteOutsideItsRange) {
  Cluster c(replicated);
  c.lose_reply(OpClass::trim, piece);
  EXPECT_EQ(c.s.wait(c.s.ask(OpClass::write, c.owner, piece, 8), milliseconds(50)), Answer::ok);
  EXPECT_EQ(c.retry(), "");
}

#ifdef SD_SIM_BUGS
TEST(Retry, PlantedBugsAreCaught) {
  const auto expect_wrong_data = [](SimBug bug, const std::function<std::string()>& script) {
    const std::string said = with_bug(bug, script);
    EXPECT_TRUE(said.contains("sector")) << bug_name(bug) << ": " << said;
  };
  expect_wrong_data(SimBug::displace_without_receipt, [] { return retry_after_many_writes(replicated); });
  expect_wrong_data(SimBug::retry_at_idle_object, retry_after_the_object_left_the_cache);
  for (const Job job : all_jobs)
    expect_wrong_data(SimBug::discard_before_retry, [&] { return retry_after(job, replicated); });
  expect_wrong_data(SimBug::horizon_skips_shards, [] { return retry_after(Job::reclaim, sharded); });
  expect_wrong_data(SimBug::write_over_open_trim, [] { return retry_trim_of_shared_data(replicated, whole, false); });
  expect_wrong_data(SimBug::forget_earlier_trims, [] { return retry_trim_of_shared_data(replicated, whole, true); });
}
#endif

TEST(AfterASnapshot, ARetryThatEndsByItsReceiptLeavesTheBlockShared) {
  expect_only_with_bug(SimBug::receipt_owns_block, [] {
    Shape shape{.nodes = 4, .copies = 3, .gateways = 1, .objects = 4, .op_timeout = seconds(120)};
    shape.tune = [](Config& config) { config.remembered_writes = 4; };
    Scenario s(shape);
    const std::uint32_t gateway = 3, owner = (s.leader() + 1) % 3, next = (s.leader() + 2) % 3;
    EXPECT_TRUE(s.write_all(owner, 4));
    EXPECT_EQ(s.write(gateway, 0, 8), Answer::ok);
    s.one_way({owner}, {gateway});
    const Scenario::Asked write = s.ask(OpClass::write, gateway, 0, 4);
    s.run(milliseconds(100));
    s.reject({owner}, {gateway});  // only the reply is lost
    s.run(milliseconds(10));
    s.heal_network();
    s.run(milliseconds(200));
    for (int i = 0; i < 8; ++i) EXPECT_EQ(s.write(owner, 64, 8), Answer::ok);
    EXPECT_TRUE(s.came_by(Probe::receipt_issued));
    EXPECT_EQ(s.order(client::VdiSnapshot{"vol0", "s"}, next), "");
    EXPECT_EQ(s.answer(write), Answer::pending);
    s.kill({owner});
    EXPECT_EQ(s.wait(write), Answer::ok);
    s.read(gateway, 0, 8);
    return s.settle();
  });
}

}  // namespace scenario_retries_test
}  // namespace sd::sim
