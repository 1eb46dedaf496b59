#include "core/node/drive_salvage.hpp"

#include <gtest/gtest.h>

#include "core/node/drive_label.hpp"
#include "core/store/testing/store_bench.hpp"

namespace sd {
namespace drive_salvage_test {

constexpr NodeId former_node = 7;
constexpr std::uint8_t drive = 1;
constexpr Vid vid = 5;

// The salvage of an empty drive, at a node whose view of the log the test controls.
class Host {
 public:
  Host() {
    state_.former_members = {former_node};
    state_.vdis[vid].vid = vid;
    state_.losses[vid].ranges.lost.add(0);
    apply_note();
    apply_audit();
    format_drive();
    salvage.on_attached("", {}, effects_);
    effects_ = {};
    DiskDone label;
    label.tag = DriveSalvage::disk_tag;
    label.disk = drive;
    label.data = DriveLabel{.node = former_node, .id = 1}.encode(pool_);
    salvage.on_disk(now_, std::move(label), effects_);
  }

  void apply_note() { state_.losses[vid].noted_at = ++state_.applied; }
  void apply_audit() { state_.losses[vid].audited_at = state_.applied++; }
  void end_loss() { state_.losses.erase(vid); }

  void pass_time() {
    for (int round = 0; round < 20; ++round) {
      now_ += seconds(1);
      complete_io(drives_);
      for (const StoreDone& done : std::exchange(effects_.done, {})) salvage.on_store(done);
      if (salvage.advance(now_, effects_).barrier) salvage.on_barrier_proposed(++proposals);
    }
  }

 private:
  void format_drive() {
    StoreOptions options = testing::small_journal();
    options.disk = drive;
    Store store(options, pool_, 1);
    store.open(now_, effects_);
    complete_io(store);
    effects_ = {};
    disk_.kill();
  }

  void complete_io(auto& stores) {
    do {
      stores.flush_batch(now_, effects_);
      for (DiskOp& op : std::exchange(effects_.disk, {})) disk_.submit(std::move(op));
      if (disk_.in_flight() > 0) stores.on_disk(now_, disk_.complete_any(), effects_);
    } while (disk_.in_flight() > 0 || !effects_.disk.empty());
  }

  cluster::State state_;
  BufferPool pool_;
  testing::MemoryDisk disk_{pool_, 3};
  StoreEffects effects_;
  Time now_ = seconds(1);
  Disks drives_{testing::small_journal(), 1, pool_, 7};

 public:
  DriveSalvage salvage{1, state_, drives_, pool_, drive, "/salvaged"};
  std::uint64_t proposals = 0;
};

TEST(DriveSalvage, ALaggingNodeWaitsForTheAuditOfItsOwnNote) {
  Host host;
  host.pass_time();
  ASSERT_EQ(host.proposals, 1U) << host.salvage.status().why;

  // These two were committed before the salvage began.
  host.apply_note();
  host.apply_audit();
  host.pass_time();
  EXPECT_FALSE(host.salvage.has_ended());

  host.salvage.on_outcome(1, Status::stale);
  host.pass_time();
  ASSERT_EQ(host.proposals, 2U);

  host.apply_note();
  host.salvage.on_outcome(2, Status::ok);
  host.apply_audit();
  host.pass_time();
  EXPECT_EQ(host.salvage.status().state, DiskStatus::State::gone) << host.salvage.status().why;
}

TEST(DriveSalvage, ALaggingNodeNeedsItsOwnNoteEvenIfTheLossHasEnded) {
  for (const Status outcome : {Status::ok, Status::stale}) {
    Host host;
    host.pass_time();
    host.end_loss();  // committed before the salvage began
    host.pass_time();
    EXPECT_FALSE(host.salvage.has_ended());

    host.salvage.on_outcome(1, outcome);
    host.pass_time();
    const DiskStatus& status = host.salvage.status();
    EXPECT_EQ(status.state, outcome == Status::ok ? DiskStatus::State::gone : DiskStatus::State::refused);
    EXPECT_EQ(status.why.contains("salvage the drive again"), outcome != Status::ok) << status.why;
  }
}

}  // namespace drive_salvage_test
}  // namespace sd
