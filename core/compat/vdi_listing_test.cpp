#include "core/compat/vdi_listing.hpp"

#include <gtest/gtest.h>

#include <tuple>

namespace sd::client::vdi_listing_test {

struct FakeNode {
  std::vector<VdiPage> with_status;
  std::tuple<std::vector<VdiPage>, std::vector<VdiDetailsPage>, std::vector<PinPage>, std::vector<WeakVdiPage>,
             std::vector<DegradedVdiPage>>
      released;
  mutable int requests = 0;

  template <typename Page>
  Page& add() {
    return std::get<std::vector<Page>>(released).emplace_back();
  }
  template <typename Page>
  std::vector<Page> operator()(const Page&, const auto& request) const {
    ++requests;
    if constexpr (std::is_same_v<Page, VdiPage>)
      if (request.with_status) return with_status;
    return std::get<std::vector<Page>>(released);
  }
};

VdiEntry entry(std::uint32_t vid) {
  VdiEntry vdi;
  vdi.vid = vid;
  vdi.name = std::to_string(vid);
  vdi.taken = 100 + vid;
  return vdi;
}

TEST(VdiListing, OneRequestSufficesAndEachPageKeepsItsCauses) {
  FakeNode node;
  node.with_status = {{{entry(1)}, 2, {"first"}, true}, {{entry(2)}, 3, {"second"}, true}, {}};
  node.with_status[0].vdis[0].status.degraded = node.with_status[1].vdis[0].status.degraded = DegradedVdi{};
  const VdiListing all = list_with_status("", node);
  EXPECT_EQ(node.requests, 1);
  EXPECT_TRUE(all.current);
  EXPECT_EQ(all.causes.at(all.vdis.at(1).status.degraded.value().cause), "second");
}

TEST(VdiListing, AnOlderNodeContributesTheListsThatItHas) {
  FakeNode node;
  node.add<VdiPage>().vdis = {entry(1), entry(2)};
  EXPECT_FALSE(list_with_status("", node).reports_health);
  EXPECT_EQ(list_with_status("", node).vdis.at(1).status.details.pool, "default");

  node.add<VdiDetailsPage>().entries = {{.identity = 102, .vid = 9, .pool = "fast"}};
  node.add<PinPage>().pins = {{"2", "node"}};
  node.add<WeakVdiPage>().vdis = {{2, 1, 0}};
  node.add<DegradedVdiPage>().vdis = {{.vid = 2, .cause = 7}};
  const VdiListing all = list_with_status("", node);
  const VdiStatus& status = all.vdis.at(1).status;
  EXPECT_TRUE(all.reports_health);
  EXPECT_FALSE(all.vdis[0].status.weak || all.vdis[0].status.degraded);
  EXPECT_EQ(status.details.pool, "fast");
  EXPECT_EQ(status.pinned_to, "node");
  EXPECT_EQ(status.weak.value().copies, 1);
  EXPECT_EQ(all.causes.at(status.degraded.value().cause), "unknown");
}

}  // namespace sd::client::vdi_listing_test
