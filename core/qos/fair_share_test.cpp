#include "core/qos/fair_share.hpp"

#include <gtest/gtest.h>

#include "core/cluster/some_members.hpp"

namespace sd::qos {
namespace fair_share_test {

constexpr std::uint64_t size = 8u << 20;

// Whether a read of half the VDI is split, while node 2 reports a quiet VDI.
bool is_paced(bool paces, std::uint64_t offset) {
  cluster::State state = cluster::testing::some_members(2);
  state.apply(state.applied + 1, {0, 0, 0, cluster::Format{1, 1, true}});
  state.apply(state.applied + 1, {0, 0, 0, cluster::CreateVdi{"busy", size}});
  const cluster::Vdi& vdi = *state.find("busy");
  FairShare shares(1, state, paces);
  Effects out;
  shares.on_report(0, 2, {{{vdi.pool, vdi.known_as + 1, 1}}});
  shares.tick(0, out);
  IoRequest io;
  io.kind = IoRequest::Kind::read;
  io.vid = vdi.vid;
  io.created_index = vdi.known_as;
  io.offset = offset;
  io.length = size / 2;
  return shares.admit(0, 7, io, out) == 0;
}

TEST(FairShare, ARequestPastTheEndStaysWholeSoThatNoPartOfItRuns) {
  EXPECT_TRUE(is_paced(true, size / 2));
  EXPECT_FALSE(is_paced(true, size / 2 + 512));
}

TEST(FairShare, CanBeTurnedOff) { EXPECT_FALSE(is_paced(false, 0)); }

}  // namespace fair_share_test
}  // namespace sd::qos
