#include "runtime/backup/index_survey.hpp"

#include "runtime/backup/memory_cluster_test.hpp"
#include "runtime/backup/transfer.hpp"

namespace sd::backup {
namespace index_survey_test {

constexpr std::uint64_t tib = 1ull << 40;

class IndexSurvey : public MemoryClusterTest {
 protected:
  IndexSurvey() {
    create("v", 101 * tib);
    write("v", 40 * tib - 1, "a");
    take_snapshot(vdis, "v", "old");
    write("v", 100 * tib, "b");
  }
  auto survey() { return survey_index(context, vdis, "v"); }
};

TEST_F(IndexSurvey, FindsInheritedObjectsWhileTheIndexGrows) {
  const std::set<std::uint32_t> expected{19, 30, 50};
  write("v", 60 * tib, "c");
  const int requests = count_requests<client::SpaceUsage>([&] { EXPECT_EQ(survey(), expected); });
  for (int n = 1; n <= requests; ++n) {
    at_request<client::SpaceUsage>(n, [&] { write("v", 100 * tib + n * object_bytes, "d"); });
    EXPECT_TRUE(std::ranges::includes(survey().value(), expected)) << n;
  }
}

TEST_F(IndexSurvey, IsUncertainUnlessEveryNodeIsCurrent) {
  using Page = client::UsagePage;
  for (const Page& page : {Page{.uncounted = 1}, Page{.lost_drive = true}, Page{.basis = {.epoch = 1}},
                           Page{.basis = {.converted = 1}}, Page{.next = 1}}) {
    cluster.usage = page;
    EXPECT_FALSE(survey());
  }
  cluster.usage = {};
  cluster.status.nodes.emplace_back().placed = true;
  EXPECT_FALSE(survey());
}

TEST_F(IndexSurvey, IsUncertainIfTheAncestryChanges) {
  at_request<client::SpaceUsage>(1, [&] { take_snapshot(vdis, "v", "new"); });
  EXPECT_FALSE(survey());
}

TEST_F(IndexSurvey, TheWholeMapIsReadIfANodeRefuses) {
  at_request<client::SpaceUsage>(1, [] { throw CommandError(exit_code::failed, "unknown request"); });
  Contents contents(context, "v", 101 * tib);
  EXPECT_EQ(contents.next_data(0), 40 * tib / object_bytes - 1);
  EXPECT_EQ(contents.next_data(40 * tib / object_bytes), 100 * tib / object_bytes);
}

}  // namespace index_survey_test
}  // namespace sd::backup
