#include "core/health/cluster_check.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/admin/fake_backend.hpp"
#include "core/health/degraded_report.hpp"

namespace sd::client {
namespace cluster_check_test {

std::string codes(const CheckReport& report) {
  std::string text;
  for (const Finding& finding : report.findings) text += finding.code + " " + finding.node + "; ";
  return text;
}

TEST(JoinedFindings, HoldWhatEachNodeSaysOfItselfAndTheGravestFirst) {
  const CheckReport first{{{Severity::warning, "RECOVERING", "", ""}, {Severity::note, "NO_KEYS", "", "a"}}};
  const std::vector<NodeFindings> others = {
      {"b", CheckReport{{{Severity::error, "DISK_FULL", "", "b"}, {Severity::warning, "RECOVERING", "", ""}}}},
      {"c", CheckReport{{{Severity::error, "NODE_DOWN", "", "b"}}}},  // what it says of others it may have heard late
      {"d", std::nullopt}};
  EXPECT_EQ(codes(join_findings(first, others)), "DISK_FULL b; RECOVERING ; NODE_SILENT d; NO_KEYS a; ");
}

TEST(JoinedFindings, SayOnceThatNodesAreOpenToEverybody) {
  const CheckReport first{{{Severity::note, "NO_KEYS", "", "a"}}};
  const std::vector<NodeFindings> others = {{"b", CheckReport{{{Severity::note, "NO_KEYS", "", "b"}}}},
                                            {"c", CheckReport{{{Severity::note, "NO_KEYS", "", "c"}}}}};
  const CheckReport joined = join_findings(first, others);
  ASSERT_EQ(codes(joined), "NO_KEYS a; ");
  EXPECT_NE(joined.findings[0].text.find("node a or of 2 other nodes"), std::string::npos) << joined.findings[0].text;
}

TEST(JoinedFindings, NameTheFullNodeForWhichRecoveryWaits) {
  const CheckReport first{{{Severity::warning, "RECOVERING", "in progress", ""}}};
  const std::vector<NodeFindings> others = {{"b", CheckReport{{{Severity::warning, "DISK_NEARLY_FULL", "", "b"}}}}};
  EXPECT_THAT(join_findings(first, others).findings[0].text,
              ::testing::HasSubstr("1 node has no free space for recovery (b)"));
}

// Three nodes in three zones, formatted with three copies.
class Advice : public ::testing::Test {
 protected:
  Advice() {
    for (const std::uint32_t id : {1u, 2u, 3u}) backend.join(id, id);
    backend.apply(cluster::Format{1, 3, false, 0});
    backend.apply(cluster::MarkClean{backend.state().epoch()});
  }

  std::string text_of(std::string_view code) const {
    for (const Finding& finding : check_cluster(backend.state(), backend.status()).findings)
      if (finding.code == code) return finding.text;
    return "no such finding";
  }
  Status drain(NodeId id) { return backend.apply(cluster::Drain{id, true}).status; }

  BufferPool pool;
  FakeBackend backend{pool};
  const std::string drain_now = "permanently lost, run `dog node drain " + id_text(3) + "`";
};

TEST_F(Advice, AScrubThatOutlastsItsPeriodIsOverdue) {
  NodeStatus status = backend.status();
  status.recovery.scrub_period_s = status.recovery.scrub_age_s = 3600;
  const auto overdue = [&] {
    return std::ranges::count(check_cluster(backend.state(), status).findings, "SCRUB_OVERDUE", &Finding::code);
  };
  EXPECT_EQ(overdue(), 0);
  ++status.recovery.scrub_age_s;
  EXPECT_EQ(overdue(), 1);
}

TEST_F(Advice, AsksForAnotherZoneBeforeADrainThatWouldBeRefused) {
  backend.apply(cluster::Remove{3, 1, false});
  EXPECT_THAT(text_of("NODE_DOWN"), ::testing::HasSubstr("first start a storage node in 1 more zone"));
  EXPECT_EQ(drain(3), Status::not_enough_nodes);

  backend.join(4, backend.state().member(1)->zone);
  EXPECT_THAT(text_of("NODE_DOWN"), ::testing::HasSubstr("first start a storage node in 1 more zone"));
  EXPECT_EQ(drain(3), Status::not_enough_nodes);

  backend.join(5, 99);
  EXPECT_THAT(text_of("NODE_DOWN"), ::testing::HasSubstr(drain_now));
  EXPECT_EQ(drain(3), Status::ok);
  EXPECT_THAT(text_of("NODE_DOWN"), ::testing::HasSubstr("it is being drained"));
}

TEST_F(Advice, OffersTheDrainOnceTheGraceTimeHasEnded) {
  backend.apply(cluster::Remove{3, 1, false});
  backend.apply(cluster::Expel{3, 1});
  EXPECT_THAT(text_of("NODE_DOWN"), ::testing::HasSubstr(drain_now));
  EXPECT_EQ(drain(3), Status::ok);
}

TEST_F(Advice, OffersNoDrainWithoutALeader) {
  backend.apply(cluster::Remove{3, 1, false});
  backend.status_.leader_id = 0;
  EXPECT_THAT(text_of("NODE_DOWN"), ::testing::HasSubstr("cannot be removed until the cluster has a leader"));
}

TEST_F(Advice, NamesAFewOfManyDegradedVdisAndListsThemAll) {
  constexpr std::size_t count = 4100;
  for (std::size_t i = 0; i < count; ++i)
    backend.apply(cluster::CreateVdi{std::string(i % 10 == 0 ? 240 : 1, 'v') + std::to_string(i), limits::object_size});
  backend.apply(cluster::Remove{3, 1, false});
  EXPECT_THAT(text_of("FEW_COPIES"), ::testing::StartsWith("4100 VDIs need"));
  EXPECT_LT(text_of("FEW_COPIES").size(), wire::max_string / 2);
  const DegradedVdiPage first = degraded_page(backend.state(), 0, true);
  const DegradedVdiPage second = degraded_page(backend.state(), first.next_vid, true);
  EXPECT_EQ(first.vdis.size() + second.vdis.size(), count);
  EXPECT_EQ(second.next_vid, 0u);
}

}  // namespace cluster_check_test
}  // namespace sd::client
