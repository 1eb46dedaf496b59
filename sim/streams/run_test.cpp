#include "sim/streams/run.hpp"

#include <gtest/gtest.h>

#include "core/base/planted_bug_test.hpp"

namespace sd::sim::streams::run_test {

TEST(StreamSeeds, OfEachProtocolDoWork) {
  for (const Words& words : {Words{"datagrams=1"}, {"datagrams=0", "vhost=1"}, {"datagrams=0", "vhost=0"}}) {
    const Report report = streams::run_seed(1, words);
    EXPECT_EQ(report.what, "") << words.back();
    EXPECT_GT(report.operations, 10U) << words.back();
  }
  EXPECT_NE(check_words({"vhost=2"}), "");
}

// Whether a bug is found does not depend on sanitizers, and they make the search slow.
#if defined(SD_SIM_BUGS) && defined(NDEBUG)
TEST(StreamSeeds, CatchPlantedBugs) {
  for (const SimBug bug :
       {SimBug::write_after_hang_up, SimBug::disconnect_without_flush, SimBug::mapped_write_fails_when_full,
        SimBug::waiting_takes_all_memory, SimBug::vhost_stop_leaves_requests, SimBug::vhost_stop_without_flush,
        SimBug::vhost_overlapping_writes, SimBug::old_session_begins})
    expect_a_seed_catches({bug}, 200, [](std::uint64_t seed) { return !streams::run_seed(seed, {}).what.empty(); });
}
#endif

}  // namespace sd::sim::streams::run_test
