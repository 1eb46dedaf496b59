#include "sim/scenarios/raft_scripts.hpp"

#include <gtest/gtest.h>

#include "core/base/sim_bug_list.hpp"

namespace sd::sim {
namespace raft_scripts_test {

TEST(Figure8, AnOlderTermsEntryWaitsForOneOfTheLeadersOwn) { EXPECT_EQ(raft::figure8(), ""); }

#ifdef SD_SIM_BUGS
TEST(Figure8, NoticesALeaderThatDoesNotWait) {
  planted_bug = SimBug::raft_commit_old_term;
  const std::string said = raft::figure8();
  planted_bug = SimBug::count;
  EXPECT_NE(said.find("counts copies"), std::string::npos) << said;
}
#endif

TEST(Reconfiguration, ALeaderWaitsForSomethingOfItsOwnTerm) { EXPECT_EQ(raft::early_reconfiguration(), ""); }

#ifdef SD_SIM_BUGS
TEST(Reconfiguration, ALeaderThatDoesNotIsCaught) {
  planted_bug = SimBug::raft_config_early;
  const std::string said = raft::early_reconfiguration();
  planted_bug = SimBug::count;
  EXPECT_NE(said.find("a leader holds everything committed"), std::string::npos) << said;
}
#endif

}  // namespace raft_scripts_test
}  // namespace sd::sim
