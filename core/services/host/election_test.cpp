#include "core/services/host/election.hpp"

#include <gtest/gtest.h>

namespace sd::services::election_test {

using enum Election::Action;
using Goal = Election::Goal;
constexpr Time start = seconds(1);

Election opening() {
  Election election;
  election.set_goal(Goal::hold);
  EXPECT_EQ(election.next(0), lock);
  election.on_locked(0, true);
  EXPECT_EQ(election.next(start), Election::Action::open);
  return election;
}

Election with_a_request() {
  Election election = opening();
  election.on_opened(start, true);
  EXPECT_TRUE(election.admits());
  election.on_request_begin();
  return election;
}

TEST(Election, OpensOnlyAfterTheFormerLeaseHasEnded) {
  Election election;
  EXPECT_EQ(election.next(0), wait);
  election.set_goal(Goal::hold);
  EXPECT_EQ(election.next(0), lock);
  election.on_locked(start, true);
  EXPECT_EQ(election.next(start + lease_time), wait);
  EXPECT_FALSE(election.admits());
  EXPECT_EQ(election.next(election.deadline()), Election::Action::open);
}

TEST(Election, AHandoverWaitsForRequestsInFlight) {
  Election election = with_a_request();
  election.set_goal(Goal::hand_over);
  EXPECT_EQ(election.next(start), wait);
  EXPECT_FALSE(election.admits());
  election.on_request_end();
  EXPECT_EQ(election.next(start), release);
  EXPECT_EQ(election.deadline(), never);
}

TEST(Election, ALongRequestPostponesAHandover) {
  Election election = with_a_request();
  election.set_goal(Goal::hand_over);
  EXPECT_EQ(election.next(start), wait);
  EXPECT_EQ(election.next(start + Election::drain_time), wait);
  EXPECT_TRUE(election.admits());
  election.on_request_end();
  EXPECT_EQ(election.next(election.deadline()), release);
}

TEST(Election, ALossReleasesAtOnceAndCompetesAgainLater) {
  Election election = with_a_request();
  election.on_lost();
  EXPECT_FALSE(election.admits());
  EXPECT_EQ(election.next(start), release);
  EXPECT_EQ(election.next(start), wait);
  EXPECT_EQ(election.next(start + Election::retry_delay), lock);
}

TEST(Election, ACatalogThatDoesNotOpenIsReleasedAfterADelay) {
  Election election = opening();
  election.on_opened(start, false);
  EXPECT_EQ(election.next(start), wait);
  EXPECT_FALSE(election.admits());
  EXPECT_EQ(election.next(start + Election::failure_delay), release);
}

}  // namespace sd::services::election_test
