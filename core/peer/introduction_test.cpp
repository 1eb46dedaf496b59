#include "core/peer/introduction.hpp"

#include <gtest/gtest.h>

namespace sd::peer {
namespace introduction_test {

class Introduction : public ::testing::Test {
 protected:
  Listener self{1, 77, 66, 5, {}};
  Hello hello{77, 0, 2, 5, Endpoint::v4(10, 0, 0, 2, 7000), {4, 3}};
  std::string why;

  void refused(std::string_view reason, Welcome how = Welcome::no) {
    EXPECT_EQ(welcome(self, &hello, why), how);
    EXPECT_NE(why.find(reason), std::string::npos) << why;
  }
};

TEST_F(Introduction, ANodeOfTheSameClusterIsWelcome) { EXPECT_EQ(welcome(self, &hello, why), Welcome::yes); }

TEST_F(Introduction, ANodeThatHasYetToJoinIsWelcome) {
  hello.group = 0;
  EXPECT_EQ(welcome(self, &hello, why), Welcome::yes);
  hello.group = 77;
  self.group = 0;
  EXPECT_EQ(welcome(self, &hello, why), Welcome::yes);
}

TEST_F(Introduction, AStrangerIsToldFromANode) {
  EXPECT_EQ(welcome(self, nullptr, why), Welcome::no);
  EXPECT_NE(why.find("invalid handshake"), std::string::npos);
  hello.node = 0;
  refused("invalid handshake");
}

TEST_F(Introduction, ACopyOfTheDataDirectoryIsRefused) {
  hello.node = 1;
  refused("same identity as this node");
}

TEST_F(Introduction, ACopyAtAnotherAddressIsRefusedAsLongAsTheNodeIsUp) {
  hello.incarnation = 6;
  hello.earlier = {5, 4};
  self.up_at = Endpoint::v4(10, 0, 0, 9, 7000);
  refused("is up at 10.0.0.9:7000");
  self.up_at = {};
  EXPECT_EQ(welcome(self, &hello, why), Welcome::yes) << "it has moved";
}

TEST_F(Introduction, ACopyThatMeetsTheNodeItIsOfHasToGo) {
  hello.node = 1;
  self.moved_here = true;
  refused("is a copy of that of 10.0.0.2:7000", Welcome::superseded);
}

TEST_F(Introduction, ANodeOfAnotherClusterIsRefused) {
  hello.group = 88;
  refused("another cluster");
}

TEST_F(Introduction, ANodeOfTheReplacedConfigurationIsRefused) {
  hello.group = 66;
  refused("has replaced");
}

TEST_F(Introduction, ANodeWhoseClusterWasReplacedHasToGo) {
  hello.group = 99;
  hello.replaced_group = 77;
  refused("not part of the new one", Welcome::superseded);
}

TEST_F(Introduction, AnEarlierIncarnationIsRefused) {
  const Incarnation over[] = {4, 3};
  self.past_incarnations = over;
  EXPECT_EQ(welcome(self, &hello, why), Welcome::yes);
  hello = {77, 0, 2, 4, hello.address, {3}};
  refused("earlier incarnation");
}

TEST_F(Introduction, ADiskThatHasSeenTheKnownIncarnationMayHaveRestartedSince) {
  hello.incarnation = 7;
  hello.earlier = {6, 5, 4};
  EXPECT_EQ(welcome(self, &hello, why), Welcome::yes);
}

TEST_F(Introduction, ADiskThatHasNotSeenTheKnownIncarnationIsOldHoweverOftenItWasStarted) {
  hello.incarnation = 9;
  hello.earlier = {8, 7, 4};
  refused("restored from a backup", Welcome::old_disk);
  self.known_incarnation = 0;
  EXPECT_EQ(welcome(self, &hello, why), Welcome::yes);
}

TEST_F(Introduction, AProgramThatCannotDoTheLevelIsTold) {
  self.can = {2, 3};
  self.level = hello.level = 3;
  hello.can = {1, 2};
  refused("its program supports level 2 at most: install the release", Welcome::misfit);
  hello.group = 0;
  refused("its program supports level 2 at most", Welcome::misfit);
  hello.can = {4, 5};
  refused("its program needs at least level 4: first install the previous release", Welcome::misfit);
  self.group = 0;  // nobody knows yet which level that will be
  EXPECT_EQ(welcome(self, &hello, why), Welcome::yes);
}

TEST_F(Introduction, AProgramThatCannotDoTheLevelOfItsClusterHasToGo) {
  hello.level = next_level;
  hello.can = {first_level, next_level};
  self.can = {first_level, first_level};
  refused("this program supports level 1 at most: install the release", Welcome::superseded);
  self.group = 0;  // a stranger's cluster is no reason to stop
  refused("this program supports level 1 at most");
  self.can = {first_level, next_level};
  EXPECT_EQ(welcome(self, &hello, why), Welcome::yes);
}

}  // namespace introduction_test
}  // namespace sd::peer
