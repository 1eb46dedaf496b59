#include "core/recovery/scan_queue.hpp"

#include "core/base/planted_bug_test.hpp"
#include "core/cluster/some_members.hpp"

namespace sd::recovery::scan_queue_test {

TEST(ScanQueue, AWaitingRangeBecomesUrgentWhenADrainedNodeFails) {
  expect_only_bug_breaks(SimBug::keep_scan_order, [] {
    cluster::State state = cluster::testing::some_members(4);
    cluster::Placement placement;
    const auto apply = [&](cluster::CommandBody body) {
      state.apply(state.applied + 1, {0, 0, 0, std::move(body)});
      placement.follow(state);
    };
    apply(cluster::Format{1, 3, true, 0});
    state.level = newest_level;
    apply(cluster::CreateVdi{.name = "a", .size = limits::object_size});
    const Vid vid = state.find("a")->vid;
    apply(cluster::TakeOwnership{vid, 1, 1, 0});
    apply(cluster::Drain{4, true});
    std::uint64_t last_id = 0;
    ScanQueue queue(state, placement.of(state, vid), {}, last_id);
    queue.add({ObjectRange::of(vid), vid, 3});
    apply(cluster::Remove{4, 1});
    std::vector<ObjectRange> clean;
    Effects out;
    queue.advance(seconds(1), clean, out);
    return std::get<peer::ScanRequest>(out.messages.at(0).second).most_spare == 1;
  });
}

}  // namespace sd::recovery::scan_queue_test
