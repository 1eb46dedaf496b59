#include "core/replication/doubt.hpp"

#include <gtest/gtest.h>

namespace sd::replication {
namespace doubt_test {

// The drive that returns may hold an older copy than the other one did.
TEST(AwaitedReplicas, ANodeThatHasLostTwoDrivesCannotEndTheLossWithOne) {
  constexpr NodeId node = 3;
  cluster::State state;
  cluster::StorageLoss& loss = state.storage_losses[node];
  loss.drive_since = 5;
  Question question;
  question.answers.push_back({node, {}});
  const AwaitedReplicas awaited{.always = {tag_of(node)}, .last = {}};

  loss.missing.drives.resize(1);
  EXPECT_TRUE(without_missing_drives(state, question, awaited).vouch_for(tag_of(node), {}));
  loss.missing.drives.resize(2);
  EXPECT_FALSE(without_missing_drives(state, question, awaited).vouch_for(tag_of(node), {}));
}

}  // namespace doubt_test
}  // namespace sd::replication
