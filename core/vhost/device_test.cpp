#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "core/vhost/fake_node.hpp"

namespace sd::vhost {
namespace device_test {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using enum BlockStatus;

struct Rig {
  explicit Rig(const FakeGuest::Options& options = {.queues = 2}) : guest(options) { connect(); }
  void connect(bool running = true, std::uint64_t position = 0) {
    node = std::make_unique<FakeNode>(guest, disk, pool);
    node->position = position;
    node->device.set_running(running);
    guest.start(node->link);
    node->run();
  }
  void crash(bool while_completing = false, bool running = true) {
    guest.on_disconnected(while_completing);
    connect(running);
  }
  std::uint32_t request(BlockHeader header, std::span<const std::byte> out = {}, std::uint32_t in = 0,
                        std::uint32_t queue = 0) {
    const std::uint32_t slot = guest.submit(queue, header, out, in);
    node->run();
    return slot;
  }
  std::uint32_t write(std::uint64_t sector, std::uint32_t queue = 0) {
    return request({BlockHeader::write, 0, sector}, std::vector(1024, std::byte{'w'}), 0, queue);
  }
  std::vector<std::uint64_t> sectors() const {  // of the requests in flight
    std::vector<std::uint64_t> all(node->submitted.size());
    std::ranges::transform(node->submitted, all.begin(), [](const auto& each) { return each.io.offset / 512; });
    return all;
  }
  std::vector<BlockStatus> statuses() {
    std::vector<FakeGuest::Completion> done;
    EXPECT_TRUE(guest.reap(done));
    std::vector<BlockStatus> all(done.size());
    std::ranges::transform(done, all.begin(), &FakeGuest::Completion::status);
    return all;
  }

  BufferPool pool;
  Disk disk{.size = 64u << 20, .identity = 7};
  FakeGuest guest;
  std::unique_ptr<FakeNode> node;
};

using Sectors = std::vector<std::uint64_t>;

bool replays_what_was_in_flight_in_order() {
  Rig r;
  for (const std::uint64_t sector : {10, 20, 30}) r.write(sector);
  r.node->complete(0);
  r.statuses();
  r.write(40);  // in the first slot again
  r.node->complete(1);
  r.crash(true);
  r.write(50);
  r.crash();
  return r.sectors() == Sectors{20, 40, 50};
}

bool makes_up_for_a_lost_interrupt() {
  Rig r;
  r.write(0);
  r.node->complete(0);
  r.crash();
  return r.statuses().size() == 1;
}

bool keeps_overlapping_writes_in_order() {
  Rig r;
  r.write(1, 1);
  r.write(0, 0);
  r.crash();
  const Sectors first = r.sectors();
  r.node->complete(0);
  return first == Sectors{1} && r.sectors() == Sectors{0};
}

bool replays_before_it_stops() {
  Rig r;
  r.write(0);
  r.crash(false, false);
  r.guest.stop(r.node->link);
  r.node->run();
  if (r.guest.stopped(r.node->link)) return false;
  r.node->device.set_running(true);
  r.node->run();
  r.node->complete(0);
  return r.guest.stopped(r.node->link);
}

// The second write overlaps the first, so it and the third are still in the queue.
bool empties_its_queues_before_it_stops() {
  Rig r;
  for (const std::uint64_t sector : {0, 1, 10}) r.write(sector);
  r.guest.stop(r.node->link);
  r.node->run();
  while (!r.node->submitted.empty()) r.node->complete(0);
  return r.guest.stopped(r.node->link) && r.statuses().size() == 3;
}

bool logs_what_it_writes() {
  Rig r;
  r.request({BlockHeader::read}, {}, 8192);
  r.guest.begin_logging(r.node->link);
  r.node->run();
  r.guest.copy_memory();
  r.guest.stop(r.node->link);
  r.node->complete(0);
  return r.guest.stopped(r.node->link) && r.guest.switch_over();
}

TEST(VhostDevice, ReplaysRingsThatAreLargerThanAnnounced) {
  Rig r({.queues = 2, .announced = 1});
  for (const std::uint32_t sector : {10, 20, 30, 40}) r.write(sector, sector / 30);
  r.node->complete(1);
  r.crash(true);
  EXPECT_THAT(r.sectors(), ElementsAre(10, 30, 40));
}

TEST(VhostDevice, ReplaysFromARecordWithoutAnOverflowArea) {
  Rig r({.queues = 2, .announced = 32});
  r.write(10, 0);
  r.write(20, 1);
  r.guest.inflight->memory.resize(1160);  // as release 0.2.0 makes it
  r.crash();
  EXPECT_THAT(r.sectors(), ElementsAre(10, 20));
}

TEST(VhostDevice, ReplaysWhatWasInFlightInOrder) { EXPECT_TRUE(replays_what_was_in_flight_in_order()); }
TEST(VhostDevice, MakesUpForALostInterrupt) { EXPECT_TRUE(makes_up_for_a_lost_interrupt()); }
TEST(VhostDevice, KeepsOverlappingWritesInOrder) { EXPECT_TRUE(keeps_overlapping_writes_in_order()); }
TEST(VhostDevice, ReplaysBeforeItStops) { EXPECT_TRUE(replays_before_it_stops()); }
TEST(VhostDevice, EmptiesItsQueuesBeforeItStops) { EXPECT_TRUE(empties_its_queues_before_it_stops()); }
TEST(VhostDevice, LogsWhatItWrites) { EXPECT_TRUE(logs_what_it_writes()); }

// IoRequest::writes_since of the guest's next read.
std::uint64_t position_of(Rig& r) {
  r.request({BlockHeader::read}, {}, 512);
  const std::uint64_t position = r.node->submitted.back().io.writes_since;
  r.node->complete(r.node->submitted.size() - 1);
  return position;
}

void write_at_position(Rig& r, std::uint64_t position) {
  r.node->position = position;
  r.write(0);
  r.node->complete(0);
}

TEST(VhostDevice, TheNextProcessKnowsOfUnflushedWrites) {
  expect_only_bug_breaks(SimBug::reconnect_forgets_writes, [] {
    Rig r;
    write_at_position(r, 40);
    r.crash();
    const bool knows = position_of(r) == 40;
    r.request({BlockHeader::flush});
    r.node->complete(0);
    r.crash();
    return knows && position_of(r) == 0;
  });
}

std::uint64_t position_after_migration(Status flush, std::uint64_t position = 40, std::uint64_t at_target = 0) {
  Rig r;
  write_at_position(r, position);
  r.guest.begin_logging(r.node->link);
  r.node->run();
  r.guest.copy_memory();
  r.guest.stop(r.node->link);
  r.node->run();
  while (!r.node->submitted.empty()) r.node->complete(0, flush);
  EXPECT_TRUE(r.guest.stopped(r.node->link) && r.guest.switch_over());
  r.connect(true, at_target);
  return position_of(r);
}

TEST(VhostDevice, AStopWaitsUntilItCanFlush) {
  Rig r;
  write_at_position(r, 40);
  r.crash(false, false);
  r.guest.stop(r.node->link);
  r.node->run();
  EXPECT_FALSE(r.guest.stopped(r.node->link));
  EXPECT_FALSE(r.node->device.has_work());
  r.node->device.set_running(true);
  r.node->run();
  r.node->complete(0);
  EXPECT_TRUE(r.guest.stopped(r.node->link));
}

TEST(VhostDevice, AMigrationHidesNoLostWrites) {
  EXPECT_EQ(position_after_migration(Status::ok), 0u);
  expect_only_bug_breaks(SimBug::vhost_stop_without_flush,
                         [] { return position_after_migration(Status::lost_writes) != 0; });
}

// An earlier position would fail the guest's requests for a loss from before its writes.
TEST(VhostDevice, AMigrationWhoseFlushFailsKeepsThePosition) {
  constexpr std::uint64_t highest = (1u << 30) - 1;
  for (const std::uint64_t position : std::initializer_list<std::uint64_t>{1, 40, 65536, 0x12345678, highest})
    EXPECT_EQ(position_after_migration(Status::unavailable, position), position);
  EXPECT_EQ(position_after_migration(Status::unavailable, (1ull << 40) + 5), highest);
}

// The guest's next writes fall into that term, so it must learn of its loss.
TEST(VhostDevice, AMigrationToTheKeeperOfAnEarlierTermTakesItsPosition) {
  EXPECT_EQ(position_after_migration(Status::unavailable, 40, 30), 30u);
  EXPECT_EQ(position_after_migration(Status::unavailable, 40, 50), 40u);
  EXPECT_EQ(position_after_migration(Status::ok, 40, 30), 0u);
}

TEST(VhostDevice, SleepsWhileAStopWaitsForAReplay) {
  Rig r;
  r.write(0);
  r.write(10);
  r.crash(false, false);
  r.node->device.set_memory_limit(1);
  r.node->device.set_running(true);
  r.guest.stop(r.node->link);
  r.node->run();
  EXPECT_THAT(r.sectors(), ElementsAre(0));
  EXPECT_FALSE(r.node->device.has_work());
}

#ifdef SD_SIM_BUGS
TEST(VhostDevice, PlantedBugsAreFound) {
  const std::pair<SimBug, bool (*)()> cases[] = {
      {SimBug::vhost_untracked, replays_what_was_in_flight_in_order},
      {SimBug::vhost_skip_replay, replays_what_was_in_flight_in_order},
      {SimBug::vhost_replay_completed, replays_what_was_in_flight_in_order},
      {SimBug::vhost_lost_interrupt, makes_up_for_a_lost_interrupt},
      {SimBug::vhost_overlapping_writes, keeps_overlapping_writes_in_order},
      {SimBug::vhost_stop_before_replay, replays_before_it_stops},
      {SimBug::vhost_stop_leaves_requests, empties_its_queues_before_it_stops},
      {SimBug::vhost_unlogged_read, logs_what_it_writes}};
  for (const auto& [bug, holds] : cases) {
    planted_bug = bug;
    EXPECT_FALSE(holds()) << bug_name(bug);
    planted_bug = SimBug::count;
  }
}
#endif

TEST(VhostDevice, CopiesAWriteBeforeItIsSubmitted) {
  Rig r;
  std::ranges::fill(r.guest.data(r.write(0), 1024), std::byte{'x'});
  EXPECT_EQ(r.node->submitted.at(0).io.payload.at(0).text(), std::string(1024, 'w'));
  EXPECT_FALSE(r.node->submitted.at(0).io.fua);
}

TEST(VhostDevice, WritesThroughForAGuestThatDoesNotFlush) {
  Rig r({.features = 0});
  r.write(0);
  EXPECT_TRUE(r.node->submitted.at(0).io.fua);
}

TEST(VhostDevice, RunsALargeRequestPieceByPieceWithinItsMemory) {
  constexpr std::uint32_t size = 9u << 20;
  Rig r({.slots = 2, .slot_bytes = size});
  r.node->device.set_memory_limit(4u << 20);
  const std::uint32_t slot = r.request({BlockHeader::read, 0, 2}, {}, size);
  r.write(5);
  for (const std::uint64_t sector : {2, 8192, 16384, 5}) {
    ASSERT_THAT(r.sectors(), ElementsAre(sector));
    r.node->complete(0);
  }
  EXPECT_THAT(r.statuses(), ElementsAre(ok, ok));
  EXPECT_EQ(std::memcmp(r.guest.data(slot, size).data(), std::string(size, 'r').data(), size), 0);
}

TEST(VhostDevice, LeavesRequestsBeyondItsLimitInTheQueue) {
  Rig r;
  r.node->device.set_request_limit(2);
  for (const std::uint64_t sector : {0, 8, 16}) r.write(sector);
  ASSERT_THAT(r.sectors(), ElementsAre(0, 8));
  r.node->complete(0);
  EXPECT_THAT(r.sectors(), ElementsAre(8, 16));
}

TEST(VhostDevice, HoldsAWriteWhileTheClusterIsFullUnlessItMustStop) {
  Rig r;
  r.write(0);
  r.node->complete(0, Status::no_space);
  EXPECT_THAT(r.statuses(), IsEmpty());
  r.node->device.retry();
  r.node->complete(0, Status::no_space);
  r.guest.stop(r.node->link);
  r.node->run();
  EXPECT_TRUE(r.guest.stopped(r.node->link));
  EXPECT_THAT(r.statuses(), ElementsAre(io_error));
}

TEST(VhostDevice, DoesNotServeAGuestOfAnotherVdi) {
  Rig r;
  r.write(0);
  ++r.disk.identity;
  r.crash();
  r.write(8);
  EXPECT_THAT(r.sectors(), IsEmpty());
  EXPECT_THAT(r.statuses(), ElementsAre(io_error, io_error));
}

TEST(VhostDevice, RepeatsNothingFromAStalePosition) {
  Rig r;
  r.write(0);
  r.node->complete(0);
  r.connect();
  EXPECT_THAT(r.sectors(), IsEmpty());
}

TEST(VhostDevice, WritesNothingFromLostMemory) {
  Rig r;
  r.node->link.lost = true;
  r.write(0);
  EXPECT_THAT(r.sectors(), IsEmpty());
}

TEST(VhostDevice, RejectsInvalidRequestsAndGoesOn) {
  Rig r;
  r.write(r.disk.size / 512 - 1);
  r.write(1ull << 55);
  r.request({BlockHeader::read}, {}, 100);
  r.request({BlockHeader::discard}, bytes_of(ZeroRange{0, 8, ZeroRange::unmap}));
  r.request({99});
  r.write(4);
  EXPECT_THAT(r.statuses(), ElementsAre(io_error, io_error, io_error, unsupported, unsupported));
  EXPECT_THAT(r.sectors(), ElementsAre(4));
}

TEST(VhostDevice, StopsOnlyTheQueueWithABadDescriptor) {
  const std::pair<Descriptor, const char*> cases[] = {
      {{0, 16, Descriptor::has_next, 0}, "loops"}, {{0, 16, Descriptor::has_next, 32}, "out of range"},
      {{UINT64_MAX - 4, 16}, "outside"},           {{0, UINT32_MAX}, "outside"},
      {{0, 16, Descriptor::indirect}, "indirect"}, {{0, 16}, "no status"}};
  for (const auto& [descriptor, problem] : cases) {
    Rig r;
    r.guest.put(r.guest.rings[0].descriptors, descriptor);
    r.guest.publish(r.guest.rings[0], 0);
    r.write(4, 1);
    EXPECT_THAT(r.node->problem, HasSubstr(problem));
    EXPECT_THAT(r.sectors(), ElementsAre(4));
  }
}

TEST(VhostDevice, AnnouncesEachSizeOnce) {
  Rig r;
  for (const std::uint64_t size : {1, 1, 2, 2}) {
    r.node->device.set_size(size << 30);
    r.node->session.announce_size();
    EXPECT_EQ(r.guest.channel->sent.size(), size);
  }
}

}  // namespace device_test
}  // namespace sd::vhost
