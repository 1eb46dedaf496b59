// Deleted snapshots and conversions of VDIs that are mostly holes, as the data VDIs of S3 and NFS are.
#include <gtest/gtest.h>

#include <vector>

#include "sim/guests/disk_user.hpp"
#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_sparse_test {

TEST(SparseVdi, ReclaimingFindsTheDataAfterAbsentIndexObjects) {
  constexpr std::uint64_t per_index_object = std::uint64_t{limits::index_entries_per_object} * limits::object_size;
  constexpr std::uint64_t kept = 30 * per_index_object, overwritten = kept + limits::object_size;
  Scenario s({.nodes = 1, .copies = 1, .objects = 1});
  ASSERT_EQ(s.order(client::VdiCreate{"sparse", 64 * per_index_object}), "");
  DiskUser user(s, 0, "sparse");
  const auto done = [&] { return s.until([&] { return user.idle(); }) && user.status() == Status::ok; };
  const std::vector<std::byte> data(limits::block_size, std::byte{7});
  ASSERT_TRUE(done());
  for (const std::uint64_t offset : {kept, overwritten}) user.write(offset, data);
  ASSERT_TRUE(done());
  ASSERT_EQ(s.order(client::VdiSnapshot{"sparse", "old"}), "");
  user.write(overwritten, data);
  ASSERT_TRUE(done());
  ASSERT_EQ(s.order(client::VdiDelete{"sparse@old"}), "");
  EXPECT_TRUE(s.until([&] { return s.state(0).hidden().empty(); })) << s.troubles();
  std::vector<std::byte> found(data.size());
  user.read(kept, found);
  ASSERT_TRUE(done());
  EXPECT_EQ(found, data);
}

TEST(SparseVdi, AConversionTakesLongStepsAndFindsAllData) {
  constexpr std::uint64_t per_index_object = std::uint64_t{limits::index_entries_per_object} * limits::object_size;
  const std::vector<std::uint64_t> offsets{0, per_index_object - limits::block_size, 5 * per_index_object / 2};
  for (const bool shared : {false, true}) {
    Scenario s({.nodes = 2, .copies = 1, .objects = 1});
    ASSERT_EQ(s.order(client::VdiCreate{"sparse", 3 * per_index_object}), "");
    DiskUser user(s, 0, "sparse");
    const auto done = [&] { return s.until([&] { return user.idle(); }) && user.status() == Status::ok; };
    const std::vector<std::byte> data(limits::block_size, std::byte{7});
    ASSERT_TRUE(done());
    for (const std::uint64_t offset : offsets) user.write(offset, data);
    ASSERT_TRUE(done());
    ASSERT_EQ(shared ? s.order(client::VdiSnapshot{"sparse", "old"}) : "", "");
    const std::uint64_t began = s.state(0).applied;
    ASSERT_EQ(s.order(client::VdiAlterCopy{"sparse", 2, 0}), "");
    ASSERT_TRUE(s.until([&] { return s.state(0).find("sparse")->copies == 2; })) << s.troubles();
    EXPECT_LT(s.state(0).applied - began, 50u) << "log entries";
    for (const std::uint64_t offset : offsets) {
      std::vector<std::byte> found(data.size());
      user.read(offset, found);
      ASSERT_TRUE(done());
      EXPECT_EQ(found, data) << offset;
    }
  }
}

}  // namespace scenario_sparse_test
}  // namespace sd::sim
