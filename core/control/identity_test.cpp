#include "core/control/identity.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>

#include "core/base/planted_bug_test.hpp"
#include "core/peer/message.hpp"

namespace sd::control {
namespace identity_test {

constexpr auto block = limits::block_size;

// The identity file of one node, through its starts.
class File {
 public:
  // Starts once; `stop_after` so many operations the power is gone, and of a write that was under way only the first
  // half has arrived.
  Identity start(std::size_t stop_after = 100, const Levels& can = {}) {
    Identity identity(random_.next(), 0, can);
    std::vector<DiskOp> ops;
    identity.start(ops);
    perform(identity, ops, stop_after);
    return identity;
  }
  void note_log(Identity& identity, bool torn) {
    std::vector<DiskOp> ops;
    identity.note_log(pool_, ops);
    perform(identity, ops, torn ? 0 : 100);
  }
  void note_admitted(Identity identity) {
    std::vector<DiskOp> ops;
    identity.note_admitted(pool_, ops);
    perform(identity, ops, 100);
  }
  void note_level(Identity& identity, Level level) {
    std::vector<DiskOp> ops;
    identity.note_level(level, pool_, ops);
    perform(identity, ops, 100);
  }
  void set_drives(Identity& identity, std::vector<DiskRecord> used, std::vector<FormerDrive> former) {
    std::vector<DiskOp> ops;
    identity.set_former_drives(std::move(former));
    identity.set_disks(std::move(used), pool_, ops);
    perform(identity, ops, 100);
  }
  std::vector<std::byte>& bytes() { return bytes_; }

 private:
  void perform(Identity& identity, std::vector<DiskOp>& ops, std::size_t stop_after) {
    while (!ops.empty()) {
      DiskOp op = std::move(ops.front());
      ops.clear();
      const bool torn = stop_after-- == 0;
      DiskDone done;
      done.tag = op.tag;
      done.kind = op.kind;
      if (op.kind == DiskOp::Kind::read) {
        done.data = pool_.copy_of(bytes_);
        if (bytes_.empty()) done.status = Status::not_found;
      } else if (op.kind == DiskOp::Kind::write) {
        bytes_.resize(std::max(bytes_.size(), op.offset + op.length));
        std::size_t at = op.offset;
        for (const Slice& slice : op.slices) {
          std::memcpy(bytes_.data() + at, slice.data(), torn ? slice.size() / 2 : slice.size());
          at += slice.size();
        }
      }
      if (torn) break;
      identity.on_disk(std::move(done), pool_, random_, ops);
    }
  }

  BufferPool pool_;
  Random random_{1};
  std::vector<std::byte> bytes_;
};

TEST(Identity, IsDrawnOnceAndHasAnIncarnationForEachStart) {
  File file;
  const Identity first = file.start();
  ASSERT_EQ(first.progress(), Identity::Progress::ready);
  EXPECT_NE(first.id(), 0u);
  EXPECT_EQ(starts_of(first.incarnation()), 1u);
  EXPECT_EQ(first.shown(), std::vector<Incarnation>{});
  const Identity second = file.start();
  EXPECT_EQ(second.id(), first.id());
  EXPECT_EQ(starts_of(second.incarnation()), 2u);
  EXPECT_EQ(second.shown(), std::vector<Incarnation>{first.incarnation()});
  EXPECT_TRUE(second.has_been(first.incarnation()));
  EXPECT_FALSE(second.has_been(first.incarnation() + 1));
}

TEST(Identity, AWriteThatWasTornLeavesTheOneBefore) {
  File file;
  const NodeId id = file.start().id();
  for (int i = 0; i < 5; ++i) {
    EXPECT_NE(file.start(2).progress(), Identity::Progress::ready);
    const Identity next = file.start();
    ASSERT_EQ(next.progress(), Identity::Progress::ready);
    EXPECT_EQ(next.id(), id);
  }
}

TEST(Identity, RemembersThatThereWasALog) {
  for (int starts = 1; starts < 4; ++starts) {
    File file;
    for (int i = 0; i < starts; ++i) EXPECT_FALSE(file.start().had_log());
    Identity identity = file.start();
    file.note_log(identity, true);
    EXPECT_EQ(file.start().shown().front(), identity.incarnation()) << "a torn note costs no incarnation";
    Identity again = file.start();
    file.note_log(again, false);
    EXPECT_TRUE(again.had_log());
    for (int i = 0; i < 3; ++i) {
      const Identity next = file.start();
      EXPECT_TRUE(next.had_log());
      EXPECT_EQ(next.id(), identity.id());
      EXPECT_EQ(starts_of(next.incarnation()), starts_of(again.incarnation()) + 1 + static_cast<unsigned>(i));
    }
  }
}

TEST(Identity, TheFirstStartMayBeTornAnywhere) {
  for (std::size_t stop = 0; stop < 7; ++stop) {
    File file;
    file.start(stop);
    if (stop == 2)  // the first write
      for (std::size_t at = 0; at < file.bytes().size(); at += block) file.bytes()[at + 20] ^= std::byte{1};
    EXPECT_EQ(file.start().progress(), Identity::Progress::ready) << stop;
  }
}

TEST(Identity, ADamagedFileIsNotReplacedByAnotherIdentity) {
  File file;
  file.start();
  file.start();
  for (std::size_t at = 0; at < file.bytes().size(); at += block) file.bytes()[at + 20] ^= std::byte{1};
  const Identity identity = file.start();
  EXPECT_EQ(identity.progress(), Identity::Progress::failed);
  EXPECT_NE(identity.reason().find("damaged"), std::string::npos);
}

TEST(Identity, AProgramThatCannotDoTheLevelOfTheDirectoryTouchesNothing) {
  constexpr Levels next{first_level, next_level};
  File file;
  const NodeId id = file.start().id();
  Identity identity = file.start(100, next);
  EXPECT_EQ(file.start().id(), id) << "it may go back";
  identity = file.start(100, next);
  file.note_level(identity, next_level);
  const auto before = file.bytes();
  const Identity old = file.start();
  EXPECT_EQ(old.progress(), Identity::Progress::failed);
  EXPECT_NE(old.reason().find(" at most: install the release"), std::string::npos) << old.reason();
  EXPECT_EQ(file.bytes(), before);
  const Identity again = file.start(100, next);
  EXPECT_EQ(again.id(), id);
  EXPECT_EQ(again.level(), next_level);
}

TEST(Identity, IsWrittenAsItWasAtTheFirstLevel) {
  File file;
  file.start();
  EXPECT_EQ(fnv1a(file.bytes().data(), file.bytes().size()), 9171057703789632985u)
      << "other releases read these bytes; see core/base/level.hpp";
}

TEST(Identity, RemembersSoManyIncarnationsAndShowsTheOneThatWasAskedFor) {
  File file;
  const Incarnation first = file.start().incarnation();
  const Incarnation second = file.start().incarnation();
  for (std::size_t i = 0; i < max_kept_incarnations - 2; ++i) file.start();
  Identity identity = file.start();
  EXPECT_TRUE(identity.has_been(first));
  EXPECT_EQ(identity.shown().size(), peer::max_earlier_incarnations);
  EXPECT_EQ(std::ranges::count(identity.shown(), second), 0);
  EXPECT_EQ(std::ranges::count(identity.shown(second), second), 1);
  identity.ask_for(second);
  EXPECT_EQ(identity.shown().size(), peer::max_earlier_incarnations);
  EXPECT_EQ(std::ranges::count(identity.shown(), second), 1);
  // What is older than the list may have been.
  file.note_admitted(file.start());
  EXPECT_TRUE(file.start().has_been(first));
}

TEST(Identity, OfAnOldImageStaysStaleHoweverOftenItStarts) {
  expect_only_bug_breaks(SimBug::forget_oldest_start, [] {
    File file;
    for (std::size_t i = 0; i < max_kept_incarnations; ++i) file.start();
    file.note_admitted(file.start());
    const std::vector<std::byte> image = file.bytes();
    const Incarnation of_original = file.start().incarnation();
    file.bytes() = image;
    std::vector<Incarnation> own;
    while (own.size() < 2 * max_kept_incarnations) own.push_back(file.start().incarnation());
    const Identity identity = file.start();
    for (const Incarnation each : own) EXPECT_TRUE(identity.has_been(each));
    return !identity.has_been(of_original);
  });
}

TEST(Identity, KeepsPathsAndFailedDrivesOnlyFromTheirLevelOn) {
  const std::vector<DiskRecord> used{{.id = 1, .path = "/mnt/a"}};
  const std::vector<FormerDrive> former{{7, "/mnt/b", true}, {0, "/mnt/c", false}};
  File file;
  Identity identity = file.start();
  file.note_level(identity, former_drives_level - 1);
  file.set_drives(identity, used, former);
  identity = file.start();
  EXPECT_EQ(identity.disks().at(0).path, "");
  EXPECT_TRUE(identity.former_drives().empty());

  file.set_drives(identity, used, former);
  file.note_level(identity, former_drives_level);
  identity = file.start();
  EXPECT_EQ(identity.disks(), used);
  EXPECT_EQ(identity.former_drives(), former);
}

TEST(Identity, ThatIsFullKeepsEveryFailedDriveWithoutItsPath) {
  File file;
  for (std::size_t i = 0; i < max_kept_incarnations; ++i) file.start();
  Identity identity = file.start();
  file.note_level(identity, former_drives_level);
  const std::string path(200, 'x');
  file.set_drives(identity, std::vector<DiskRecord>(max_disk_records, {.id = 1, .path = path}),
                  std::vector<FormerDrive>(max_former_drives, {7, path, true}));
  identity = file.start();
  EXPECT_EQ(identity.disks().size(), max_disk_records);
  EXPECT_EQ(identity.former_drives(), std::vector<FormerDrive>(max_former_drives, {7, "", true}));
  EXPECT_EQ(identity.former_drives().at(0).name(), "drive-7");
}

}  // namespace identity_test
}  // namespace sd::control
