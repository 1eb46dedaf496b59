// Who may use which disk, as the log keeps it.
#include <gtest/gtest.h>

#include "core/cluster/some_members.hpp"

namespace sd::cluster {
namespace access_test {

class ClusterAccess : public ::testing::Test {
 protected:
  ClusterAccess() {
    run(Format{1, 1});
    run(CreateVdi{"a", 1u << 30});
  }
  Status run(CommandBody body) { return state.apply(state.applied + 1, {0, 1, 0, std::move(body)}).status; }
  const access::DiskList* list(const std::string& name) const { return state.list_of(*state.find(name)); }
  State decoded() const {
    std::string bytes;
    state.encode(bytes);
    return State::decode(bytes).value();
  }

  State state = testing::some_members(3);
};

TEST_F(ClusterAccess, ADiskHasNoListUntilOneIsMade) {
  EXPECT_FALSE(list("a"));
  EXPECT_EQ(run(SetGrant{state.find("a")->disk(), {"vm1", access::Use::read}}), Status::ok);
  EXPECT_EQ(list("a")->of("vm1"), access::Use::read);
  EXPECT_EQ(state.access_index, state.applied);
  EXPECT_EQ(decoded().grants, state.grants);
  run(SetGrant{state.find("a")->disk(), {"vm1", access::Use::none}});
  EXPECT_TRUE(list("a")) << "a list that names nobody keeps everybody out";
  run(SetGrant{state.find("a")->disk(), {"", access::Use::none}});
  EXPECT_FALSE(list("a"));
}

TEST_F(ClusterAccess, AListStaysWithItsDiskAndWithNoOther) {
  run(TakeOwnership{state.find("a")->vid, 1, 1, 0});
  run(SetGrant{state.find("a")->disk(), {"vm1", access::Use::write}});
  run(AlterVdi{state.find("a")->disk(), 2});
  const Vdi before = *state.find("a");
  ASSERT_NE(before.successor, 0u);
  ASSERT_EQ(run(MoveOn{before.disk(), state.generation(before.vid), 0, before.objects(), true}), Status::ok);
  ASSERT_NE(state.find("a")->vid, before.vid) << "it has another number now";
  EXPECT_EQ(list("a")->of("vm1"), access::Use::write);
  run(DeleteVdi{state.find("a")->disk()});
  EXPECT_TRUE(state.grants.empty());
  run(CreateVdi{"a", 1u << 30});
  EXPECT_FALSE(list("a"));
}

TEST_F(ClusterAccess, ListsAreBounded) {
  const DiskId a = state.find("a")->disk();
  EXPECT_EQ(run(SetGrant{a, {"no name", access::Use::read}}), Status::invalid);
  for (std::size_t i = 0; i < limits::max_grants; ++i)
    EXPECT_EQ(run(SetGrant{a, {"vm" + std::to_string(i), access::Use::read}}), Status::ok);
  EXPECT_EQ(run(SetGrant{a, {"another", access::Use::read}}), Status::no_space);
  EXPECT_EQ(run(SetGrant{a, {"vm0", access::Use::write}}), Status::ok) << "who is there already may change";
  EXPECT_EQ(decoded().grants, state.grants);
}

TEST_F(ClusterAccess, AClusterIsSecureOnlyIfEveryMemberHasKeys) {
  EXPECT_EQ(run(Secure{true}), Status::invalid);
  for (auto& [id, member] : state.members) member.has_keys = true;
  EXPECT_EQ(run(Secure{true}), Status::ok);
  EXPECT_TRUE(decoded().secure);
  EXPECT_EQ(run(Secure{false}), Status::ok);
  EXPECT_FALSE(state.secure);
}

}  // namespace access_test
}  // namespace sd::cluster
