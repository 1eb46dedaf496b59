// A VDI that shares data with weaker ancestors: what is reported, and what alter-copy does about it.
#include <gtest/gtest.h>

#include "core/cluster/redundancy.hpp"
#include "core/compat/report.hpp"
#include "sim/operators/admin.hpp"
#include "sim/scenarios/scenario.hpp"

namespace sd::sim {
namespace scenario_redundancy_test {

const cluster::Vdi& vdi(const Scenario& s, const std::string& name) { return *s.state(0).find(name); }

Redundancy effective(const Scenario& s, const std::string& name) {
  return cluster::effective_redundancy(s.state(0), vdi(s, name));
}

// In a cluster at rest, so that recovery does not give the VDI an owner.
bool alter(Scenario& s, const std::string& name, Redundancy wanted) {
  s.run(seconds(5));
  const client::VdiAlterCopy request{name, wanted.coded() ? std::uint8_t{0} : wanted.size(), wanted.policy()};
  return s.order(request, 0).empty() && s.until([&] { return s.state(0).converting().empty(); });
}

// The text of this finding of `cluster check`; empty if there is none.
std::string finding(Scenario& s, std::string_view code) {
  EXPECT_EQ(s.order(client::ClusterCheck{}, 0), "");
  const auto& data = std::get<client::Data>(s.world().admin->reply()->result);
  const auto report = client::report_from<client::CheckReport>(data);
  for (const client::Finding& each : report.value().findings)
    if (each.code == code) return each.text;
  return {};
}

void roll_back_and_raise(std::uint32_t copies, Redundancy wanted, const Scenario::Nodes& lost) {
  Scenario s({.nodes = 5, .copies = copies, .vdis = 2});
  ASSERT_TRUE(s.write_all(0, 8));
  ASSERT_EQ(s.snapshot_disk(0, "mon", 1), "");
  ASSERT_TRUE(alter(s, "vol0", wanted));
  EXPECT_EQ(finding(s, "WEAK_VDI"), "");
  ASSERT_EQ(s.roll_back(0, "mon", 1, 0), "");
  EXPECT_EQ(effective(s, "vol0"), Redundancy::copies(static_cast<std::uint8_t>(copies)));
  EXPECT_TRUE(finding(s, "WEAK_VDI").contains("'vol0' (" + to_string(effective(s, "vol0")) + " instead of"));
  ASSERT_EQ(s.order(client::VdiSnapshot{"vol0", "tue"}, 0), "");
  ASSERT_TRUE(alter(s, "vol0", wanted)) << s.troubles();
  EXPECT_EQ(effective(s, "vol0"), wanted);
  EXPECT_EQ(finding(s, "WEAK_VDI"), "");
  EXPECT_TRUE(finding(s, "WEAK_SNAPSHOT").contains("'vol0@tue'"));
  s.cut_power(lost);
  EXPECT_TRUE(s.read_all(0)) << s.trouble();
}

TEST(SharedRedundancy, IsRaisedAfterARollbackToOneCopy) { roll_back_and_raise(1, Redundancy::copies(3), {1, 2}); }
TEST(SharedRedundancy, IsRaisedAfterARollbackFromAnErasureCode) { roll_back_and_raise(2, {2, 2}, {3, 4}); }

TEST(SharedRedundancy, IsRaisedForACloneThatNobodyHasUsed) {
  Scenario s({.nodes = 3, .copies = 1, .vdis = 3});
  ASSERT_TRUE(s.write_all(0, 8));
  ASSERT_EQ(s.snapshot_disk(0, "mon", 1), "");
  ASSERT_TRUE(alter(s, "vol0", Redundancy::copies(3)));
  ASSERT_EQ(s.roll_back(0, "mon", 1, 0), "");
  ASSERT_EQ(s.clone_disk(0, "copy", 2, 0), "");
  EXPECT_TRUE(finding(s, "WEAK_VDI").contains("'copy'"));
  ASSERT_TRUE(alter(s, "copy", Redundancy::copies(3))) << s.troubles();
  EXPECT_FALSE(finding(s, "WEAK_VDI").contains("'copy'"));
  EXPECT_TRUE(finding(s, "WEAK_VDI").contains("'vol0'"));
  const Epoch epoch = s.state(0).epoch();
  s.cut_power({1});
  EXPECT_TRUE(s.read_all(0, 2)) << s.trouble();
  ASSERT_TRUE(s.until([&] { return s.state(0).epoch() > epoch; }));
  EXPECT_TRUE(finding(s, "FEW_COPIES").contains("'copy'"));
}

}  // namespace scenario_redundancy_test
}  // namespace sd::sim
