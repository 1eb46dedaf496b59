#include "core/drives/disks.hpp"

#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"
#include "core/drives/set_aside.hpp"
#include "core/store/testing/store_bench.hpp"

namespace sd {
namespace disks_test {

constexpr Oid oid = Oid::data(1, 0);
constexpr Version first{1, 1}, second{1, 2};

void damage_metadata(testing::MemoryDisk& disk) {
  const FileId file{FileKind::object_meta, 0, oid.value};
  for (std::size_t at = 32; at < disk.view(file).size(); at += limits::block_size) disk.flip_bit(file, at);
}

// A node's disks and a clock. Every call runs to its end.
class Node {
 public:
  ~Node() { stop(); }

  // What one store by itself holds on a disk: the object, or a strip of it, with so many writes; `pending`: that are
  // not settled.
  void write_alone(std::uint8_t number, int writes, std::uint8_t strip = 0, bool pending = false, Version marker = {}) {
    StoreOptions options = testing::small_journal();
    options.disk = number;
    Store store(options, pool_, number + 1u);
    store.open(now_, fx_);
    run(store);
    Version before;
    for (const Version version : {first, second}) {
      if (writes-- == 0) break;
      const Slice data = pool_.zeros(limits::block_size);
      if (pending)
        store.prepare(now_, 1, {oid, strip}, version, before, Prepare::put, 0, limits::block_size, data, fx_);
      else
        store.write(now_, 1, {oid, strip}, version, before, 0, data, fx_);
      run(store);
      before = version;
    }
    if (marker != Version{}) store.begin_sync(now_, 1, {oid, strip}, fx_, marker);
    run(store);
    store.flush(now_, 2, fx_);
    run(store);
    fx_ = {};
    disk_.kill();
  }
  // A crash interrupts the move of the object from drive 0 to drive 1. Then its metadata on drive 0 is damaged.
  void lose_metadata_in_move() {
    write_alone(0, 1);
    for (const std::uint8_t number : {0, 1}) {
      StoreOptions options = testing::small_journal();
      options.disk = number;
      Store store(options, pool_, number + 11u);
      store.open(now_, fx_);
      run(store);
      if (number == 1) store.begin_sync(now_, 1, oid, fx_);
      run(store);
      store.checkpoint(now_, fx_);
      run(store);
      fx_ = {};
      disk_.kill();
    }
    damage_metadata(disk_);
  }
  void start(std::uint8_t count) {
    disks_ = std::make_unique<Disks>(testing::small_journal(), 1, pool_, 7);
    for (std::uint8_t number = 0; number < count; ++number) disks_->add(now_, number, number + 1u, fx_);
    run(*disks_);
  }
  // The driver reports the size of the drive once, while the store opens.
  void start_on(ExtentDrive sizes) {
    disk_.create(sizes);
    disks_ = std::make_unique<Disks>(testing::small_journal(), 1, pool_, 7);
    disks_->add(now_, 0, 1, fx_, Disks::Past::unknown, {}, sizes);
    disks_->set_space(0, sizes.extent_bytes, sizes.extent_bytes);
    run(*disks_);
  }
  void stop() {
    disks_.reset();
    fx_ = {};
  }
  Disks& disks() { return *disks_; }
  std::string_view violation() const { return disk_.durability.violation(); }

  // Moves what is to be moved, at most so many times.
  void rebalance(int moves = 100) {
    while (moves-- > 0) {
      const auto next = disks_->mover().next_to_move([](Oid) { return true; });
      if (!next) return;
      disks_->mover().move(now_, *next, 1, fx_);
      while (disks_->mover().moving()) {
        run(*disks_);
        for (StoreDone& done : std::exchange(fx_.done, {})) disks_->mover().on_moving(now_, std::move(done), fx_);
      }
    }
  }
  // Sets the object's strips aside for a loss, and returns the strips whose remains speak for the node.
  std::vector<std::uint8_t> set_aside() {
    LossNote note;
    note.fillable.set();
    note.since = 1000;
    disks::SetAside work({oid, note, tag_of(1)}, *disks_, *disks_, 1, pool_);
    fx_.done.clear();
    for (bool has_ended = work.start(now_, fx_); !has_ended;) {
      run(*disks_);
      for (StoreDone& done : std::exchange(fx_.done, {}))
        if (disks_->ended(done)) has_ended = work.on_store(now_, std::move(done), fx_);
    }
    std::vector<std::uint8_t> strips = disks_->strips(oid.remains());
    std::erase_if(strips, [&](std::uint8_t strip) {
      disks_->query(now_, 1, {oid.remains(), strip}, fx_);
      run(*disks_);
      return RemainsNote::decode(fx_.done.back().note).holder == no_node;
    });
    return strips;
  }
  Version version_of(Oid object) { return info_of(object).version; }
  ObjectInfo info_of(Oid object) {
    fx_.done.clear();
    disks_->query(now_, 1, object, fx_);
    run(*disks_);
    return fx_.done.at(0).info;
  }
  // Writes the object and flushes, while the syncs of one drive fail.
  Status flush_with_failing(std::uint8_t number) {
    disk_.inject = [number](const DiskOp& op) {
      return op.kind == DiskOp::Kind::sync && op.file.disk == number ? Status::io_error : Status::ok;
    };
    disks_->write(now_, 1, oid, second, first, 0, pool_.zeros(limits::block_size), fx_);
    run(*disks_);
    return flush();
  }
  Status flush() {
    fx_.done.clear();
    disks_->flush(now_, 2, fx_);
    run(*disks_);
    for (StoreDone& done : fx_.done)
      if (disks_->ended(done)) return done.status;
    return Status::invalid;
  }
  void tick() { disks_->tick(now_, fx_); }
  void finish_calls() {
    run(*disks_);
    for (StoreDone& done : std::exchange(fx_.done, {})) EXPECT_FALSE(disks_->ended(done));
  }
  void remove(std::uint8_t number) { disks_->take_out(now_, number, "it is gone", fx_); }
  std::size_t holders() const {
    std::size_t holders = 0;
    disks_->each([&](std::uint8_t, const Store& store) { holders += store.holds(oid); });
    return holders;
  }

 private:
  void run(auto& stores) {
    do {
      stores.flush_batch(now_, fx_);
      for (DiskOp& op : std::exchange(fx_.disk, {})) disk_.submit(std::move(op));
      if (disk_.in_flight() > 0) stores.on_disk(now_, disk_.complete_any(), fx_);
    } while (disk_.in_flight() > 0 || !fx_.disk.empty());
  }

  BufferPool pool_;
  testing::MemoryDisk disk_{pool_, 3};
  StoreEffects fx_;
  Time now_ = seconds(1);
  std::unique_ptr<Disks> disks_;
};

// As a crash leaves an object after its move, when others have written to it since.
Version version_after_a_crash(int writes_here, int writes_there) {
  Node node;
  node.write_alone(0, writes_here);
  node.write_alone(1, writes_there);
  node.start(2);
  EXPECT_TRUE(node.disks().holds_back(oid)) << "nobody knows yet which counts";
  node.rebalance();
  EXPECT_FALSE(node.disks().holds_back(oid));
  EXPECT_EQ(node.holders(), 1u);
  return node.version_of(oid);
}

TEST(Disks, AnExtentStoreReportsItsOwnSpaceAsSoonAsItIsOpen) {
  Node node;
  node.start_on({1u << 20, 8u << 20});
  const StoreStats own = node.disks().stats();
  EXPECT_LT(own.total_bytes, 8u << 20);
  EXPECT_EQ(node.disks().infos().at(0).total, own.total_bytes);
  EXPECT_EQ(node.disks().infos().at(0).free, own.free_bytes);
}

TEST(Disks, OfAnObjectThatIsOnTwoTheNewerCounts) {
  EXPECT_EQ(version_after_a_crash(1, 2), second);
  EXPECT_EQ(version_after_a_crash(2, 1), second);
  EXPECT_EQ(version_after_a_crash(2, 2), second);
}

// Else it is held back for ever, and with it the request that would settle what is pending.
TEST(Disks, OfAnObjectThatIsOnTwoWhatCanMoveJoinsWhatCannot) {
  for (const std::uint8_t pending : {0, 1}) {
    Node node;
    node.write_alone(0, 1, 1, pending == 0);
    node.write_alone(1, 1, 2, pending == 1);
    node.start(2);
    EXPECT_TRUE(node.disks().holds_back(oid));
    node.rebalance(2);
    EXPECT_FALSE(node.disks().holds_back(oid));
    EXPECT_EQ(node.disks().strips(oid), (std::vector<std::uint8_t>{1, 2}));
  }
}

TEST(Disks, OfDifferentStripsThatCannotMoveTheLaterOneStays) {
  constexpr Version early{1U << 20, 0}, late{2U << 20, 0};
  for (const bool are_markers : {true, false})
    for (const std::uint8_t later : {std::uint8_t{0}, std::uint8_t{1}}) {
      Node node;
      node.write_alone(later, 2, 1, !are_markers, are_markers ? late : Version{});
      node.write_alone(1 - later, 1, 2, !are_markers, are_markers ? early : Version{});
      node.start(2);
      node.rebalance();
      EXPECT_FALSE(node.disks().holds_back(oid));
      EXPECT_EQ(node.disks().strips(oid), std::vector<std::uint8_t>{1});
    }
}

// Otherwise the node would say that the object was never written.
TEST(Disks, ACopyWithoutMetadataOutlastsWhatAnInterruptedMoveHasLeft) {
  expect_only_bug_breaks(SimBug::move_drops_lost_copy, [] {
    Node node;
    node.lose_metadata_in_move();
    node.start(2);
    node.rebalance();
    return node.info_of(oid).lost_metadata;
  });
}

TEST(ObjectCopies, FailIfTheSourceLosesItsMetadataMeanwhile) {
  expect_only_bug_breaks(SimBug::move_completes_lost_copy, [] {
    constexpr std::uint64_t ticket = 1000;
    testing::StoreBench b(testing::small_journal());
    b.write(oid, first, {}, 0, b.pattern(limits::block_size, 1));
    b.checkpoint();
    const StoreDone source = b.query(oid);
    damage_metadata(b.disk);
    b.restart(true);
    disks::ObjectCopy copy({b.store.get(), oid}, {b.store.get(), oid.remains()}, source, ticket, b.pool,
                           disks::ObjectCopy::OnDamage::stay);
    copy.start(b.now, b.fx);
    while (!copy.on_store(b.now, b.wait(ticket), b.fx)) {
    }
    return copy.status() != Status::ok && !b.store->holds(oid.remains());
  });
}

TEST(Disks, AnObjectLeavesADiskThatIsEmptied) {
  Node node;
  node.write_alone(0, 2);
  node.start(2);
  node.disks().empty(0, true);
  node.rebalance();
  EXPECT_EQ(node.holders(), 1u);
  EXPECT_EQ(node.version_of(oid), second);
  EXPECT_EQ(node.violation(), "");
}

// It gets the new objects then, so its space counts.
TEST(Disks, ADriveThatIsEmptiedIsNotFullWhileTheOnlyOtherOneOpens) {
  Node node;
  node.start(1);
  node.disks().empty(0, true);
  StoreEffects not_run;
  node.disks().add(0, 1, 2, not_run);
  EXPECT_GT(node.disks().space_left(), 0U);
}

TEST(Disks, WhatALostDiskHadIsNotDenied) {
  Node node;
  node.write_alone(1, 1);
  node.start(2);
  EXPECT_FALSE(node.disks().missing_since());
  node.remove(1);
  EXPECT_EQ(node.disks().take_failed(), std::vector<std::uint8_t>{1});
  node.disks().miss(9);
  EXPECT_TRUE(node.disks().holds_back(oid)) << "until it is written down that the disk is lost";
  EXPECT_TRUE(node.disks().loss_is_noted());
  EXPECT_FALSE(node.disks().holds_back(oid));
  EXPECT_TRUE(node.disks().missing_since());
  node.disks().miss_nothing();
  EXPECT_FALSE(node.disks().missing_since());
}

TEST(Disks, NoFlushSucceedsUntilTheLossOfADriveIsNoted) {
  Node node;
  node.write_alone(1, 1);
  node.start(2);
  EXPECT_EQ(node.flush_with_failing(1), Status::unavailable);
  EXPECT_EQ(node.flush(), Status::unavailable);
  node.disks().loss_is_noted();
  EXPECT_EQ(node.flush(), Status::ok);
}

#ifdef SD_SIM_BUGS
TEST(PlantedBugs, TheOlderOfTwoStays) {
  planted_bug = SimBug::keep_older_double;
  const Version one = version_after_a_crash(1, 2), other = version_after_a_crash(2, 1);
  planted_bug = SimBug::count;
  EXPECT_TRUE(one == first || other == first);
}

TEST(PlantedBugs, AMoveWithoutAFlushIsSeenAtOnce) {
  Node node;
  node.write_alone(0, 2);
  node.start(2);
  node.disks().empty(0, true);
  planted_bug = SimBug::move_unflushed;
  node.rebalance();
  planted_bug = SimBug::count;
  EXPECT_NE(node.violation(), "");
}
#endif

TEST(Disks, OnlyTheCurrentStripOfANodeIsSetAsideInItsName) {
  for (const std::uint8_t newer : {1, 2})
    for (const bool is_marker : {false, true}) {
      Node node;
      node.write_alone(0, 1, 3 - newer);
      node.write_alone(0, is_marker ? 0 : 2, newer, false, is_marker ? second : Version{});
      node.start(1);
      EXPECT_EQ(node.set_aside(), std::vector(is_marker ? 0 : 1, newer)) << +newer << is_marker;
    }
}

TEST(Disks, ADriveThatFailsBeforeATakeBackIsDurableMayHideWrites) {
  enum Step : std::uint8_t { begun, compared, durable };
  for (const Step last : {begun, compared, durable}) {
    Node node;
    node.write_alone(0, 1);
    node.write_alone(1, 2);
    node.start(2);
    node.disks().begin_take_back(7);
    if (last >= compared) node.rebalance();
    node.tick();
    if (last == durable) node.finish_calls();
    node.remove(1);
    EXPECT_EQ(node.disks().lost_writes(), last == durable ? 0U : 7U);
  }
}

}  // namespace disks_test
}  // namespace sd
