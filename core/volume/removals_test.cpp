// An owner removes the objects that trims have emptied.
#include "core/base/planted_bug_test.hpp"
#include "core/volume/layer.hpp"
#include "core/volume/sparse_disk_test.hpp"

namespace sd::removals_test {

using sparse_disk_test::SparseDisk;

void trim(SparseDisk& disk, std::uint32_t index) {
  EXPECT_EQ(disk.ask(IoRequest::Kind::zero, std::uint64_t{index} * limits::object_size, limits::object_size),
            Status::ok);
}

TEST(Removals, DoNotPushEachOtherOutOfASmallObjectTable) {
  expect_only_bug_breaks(SimBug::evict_under_removal, [] {
    constexpr std::uint32_t objects = 24, stride = 8;
    SparseDisk disk(trim_level, {.objects = 2});
    for (std::uint32_t i = 0; i < objects; ++i) disk.write(std::uint64_t{i} * stride * limits::object_size);
    for (std::uint32_t i = 0; i < objects; ++i) trim(disk, i * stride);
    disk.run(seconds(10));
    for (std::uint32_t i = 0; i < objects; ++i)
      if (disk.stores(i * stride)) return false;
    return true;
  });
}

// A read finds every copy damaged, and one replica is removed before it has repaired its copy.
TEST(Removals, DoNotWaitForTheRepairOfAFormerReplica) {
  expect_only_bug_breaks(SimBug::keep_former_damage, [] {
    SparseDisk disk(trim_level);
    disk.write(0);
    disk.before_reply = [](const peer::ObjectRequest& request, peer::ObjectReply& reply) {
      reply.status = Status::damaged;
      return request.op == peer::ObjectRequest::Op::read;
    };
    EXPECT_EQ(disk.ask(IoRequest::Kind::read, 0, limits::block_size), std::nullopt);
    disk.before_reply = {};
    disk.apply(cluster::Remove{3, 1});
    disk.run(seconds(1));
    disk.apply(cluster::MarkClean{disk.state().epoch()});
    trim(disk, 0);
    disk.run(seconds(10));
    return !disk.stores(0);
  });
}

// The object has one trimmed piece, and the parent has no data in the others. Returns the pieces that it covers later.
Pieces covered_by_empty_object(bool is_deleted) {
  SparseDisk disk(layers_level);
  disk.snapshot("base");
  disk.follow_snapshot();
  EXPECT_EQ(disk.ask(IoRequest::Kind::zero, 0, limits::piece_size), Status::ok);
  const cluster::DiskId entry = disk.snapshot("later");
  if (is_deleted) disk.apply(cluster::DeleteVdi{entry});
  disk.run(seconds(10));
  EXPECT_EQ(disk.ask(IoRequest::Kind::layers, 0, 1), Status::ok);
  return Layer::decode(disk.last_payload()).at(0).present;
}

TEST(Removals, DoNotWidenWhatADeletedSnapshotCovers) {
  EXPECT_EQ(covered_by_empty_object(false), ~Pieces{0});
  expect_only_bug_breaks(SimBug::deleted_object_widens, [] { return covered_by_empty_object(true) == 1; });
}

}  // namespace sd::removals_test
