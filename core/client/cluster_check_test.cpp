#include "core/client/cluster_check.hpp"

#include <gtest/gtest.h>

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

}  // namespace cluster_check_test
}  // namespace sd::client
