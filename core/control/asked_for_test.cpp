#include "core/control/asked_for.hpp"

#include <gtest/gtest.h>

#include "core/cluster/some_members.hpp"

namespace sd::control {
namespace asked_for_test {

using namespace cluster;

class AskedFor : public ::testing::Test {
 protected:
  AskedFor() {
    state.apply(10, {1, 1, 0, Format{1, 1}});
    vid = state.apply(11, {1, 1, 0, CreateVdi{"a", 1u << 20}}).vid;
    state.apply(12, {1, 1, 0, TakeOwnership{vid, 2, 1, 0}});
  }
  bool by_2(CommandBody body) const { return may_ask_for(state, 2, {2, 1, 0, std::move(body)}); }

  State state = cluster::testing::some_members(3);
  Vid vid = 0;
};

TEST_F(AskedFor, WhatClientsWantIsPassedOn) {
  EXPECT_TRUE(by_2(CreateVdi{"b", 1u << 20}));
  EXPECT_TRUE(by_2(DeleteVdi{{vid, 11}}));
  EXPECT_TRUE(by_2(Drain{3, true}));
}

TEST_F(AskedFor, AMemberSpeaksForItself) {
  EXPECT_TRUE(by_2(Remove{2, 1, true}));
  EXPECT_TRUE(by_2(TakeOwnership{vid, 2, 1, 0}));
  EXPECT_TRUE(by_2(MoveOn{{vid, 11}, 1, 0, 1, false}));
}

TEST_F(AskedFor, AndForNobodyElse) {
  EXPECT_FALSE(by_2(Remove{3, 1, true}));
  EXPECT_FALSE(by_2(Remove{2, 1, false}));
  EXPECT_FALSE(by_2(Remove{2, 1, true, {{3, 1}}}));
  EXPECT_FALSE(by_2(TakeOwnership{vid, 3, 1, 0}));
  EXPECT_FALSE(may_ask_for(state, 3, {3, 1, 0, MoveOn{{vid, 11}, 1, 0, 1, false}})) << "2 owns it";
  EXPECT_FALSE(may_ask_for(state, 3, {2, 1, 0, CreateVdi{"b", 1u << 20}})) << "in the name of 2";
}

TEST_F(AskedFor, WhatALeaderJudgesItselfIsNotAskedFor) {
  EXPECT_FALSE(by_2(Join{*state.member(2), 1}));
  EXPECT_FALSE(by_2(Expel{3, 1}));
  EXPECT_FALSE(by_2(Forget{3, 1}));
  EXPECT_FALSE(by_2(MarkClean{1}));
  EXPECT_FALSE(by_2(PurgeVdi{{vid, 11}}));
}

}  // namespace asked_for_test
}  // namespace sd::control
