// What people note down about disks, and how much of the data each member gets, as the log keeps it.
#include <gtest/gtest.h>

#include "core/cluster/some_members.hpp"

namespace sd::cluster {
namespace attributes_test {

class Notes : public ::testing::Test {
 protected:
  Notes() {
    run(Format{1, 1});
    run(CreateVdi{"a", 1u << 30});
  }
  Status run(CommandBody body) { return state.apply(state.applied + 1, {0, 1, 0, std::move(body)}).status; }
  DiskId disk(const std::string& name) const { return state.find(name)->disk(); }
  std::string of(const std::string& name, const std::string& key) const {
    const auto found = state.attributes.find({state.find(name)->known_as, key});
    return found == state.attributes.end() ? "(none)" : found->second.text;
  }
  State decoded() const {
    std::string bytes;
    state.encode(bytes);
    return State::decode(bytes).value();
  }

  State state = testing::some_members(3);
};

TEST_F(Notes, AnAttributeStaysWithItsDiskUntilItIsTakenAway) {
  EXPECT_EQ(run(SetAttribute{disk("a"), "owner", "ann"}), Status::ok);
  EXPECT_EQ(run(SetAttribute{disk("a"), "owner", "bob"}), Status::ok);
  EXPECT_EQ(run(SetAttribute{disk("a"), "owner", "eve", false, true}), Status::exists);
  EXPECT_EQ(run(SnapshotVdi{disk("a"), "monday"}), Status::ok);
  EXPECT_EQ(run(RenameVdi{disk("a"), "b"}), Status::ok);
  EXPECT_EQ(of("b", "owner"), "bob");
  EXPECT_EQ(run(RollbackVdi{disk("b"), disk("b@monday")}), Status::ok);
  EXPECT_EQ(of("b", "owner"), "bob") << "the disk is another entry now";
  EXPECT_EQ(decoded().attributes, state.attributes);
  EXPECT_EQ(run(SetAttribute{disk("b"), "owner", {}, true}), Status::ok);
  EXPECT_EQ(run(SetAttribute{disk("b"), "owner", {}, true}), Status::not_found);
  EXPECT_TRUE(state.attributes.empty());
}

TEST_F(Notes, ADeletedDiskTakesItsAttributesAlong) {
  run(CreateVdi{"b", 1u << 30});
  run(SetAttribute{disk("a"), "owner", "ann"});
  run(SetAttribute{disk("b"), "owner", "bob"});
  run(DeleteVdi{disk("a")});
  EXPECT_EQ(state.attributes.size(), 1u);
  EXPECT_EQ(of("b", "owner"), "bob");
  run(CreateVdi{"a", 1u << 30});
  EXPECT_EQ(of("a", "owner"), "(none)");
}

TEST_F(Notes, AttributesAreBounded) {
  const DiskId a = disk("a");
  EXPECT_EQ(run(SetAttribute{a, "", "x"}), Status::invalid);
  EXPECT_EQ(run(SetAttribute{a, std::string(limits::max_attribute_key + 1, 'k'), "x"}), Status::invalid);
  EXPECT_EQ(run(SetAttribute{a, "k", std::string(limits::max_attribute_value + 1, 'v')}), Status::invalid);
  for (std::size_t i = 0; i < limits::max_attributes; ++i) run(SetAttribute{a, std::to_string(i), ""});
  EXPECT_EQ(state.attributes.size(), limits::max_attributes);
  EXPECT_EQ(run(SetAttribute{a, "another", ""}), Status::no_space);
  EXPECT_EQ(run(SetAttribute{a, "0", "changed"}), Status::ok);
  EXPECT_EQ(decoded().attributes, state.attributes);
}

TEST_F(Notes, AWeightCountsMoreThanWhatTheNodeSays) {
  const Epoch before = state.epoch();
  EXPECT_EQ(run(SetWeights{{{1, 64}, {2, 256}}}), Status::ok);
  EXPECT_EQ(state.epoch(), before + 1) << "data move once";
  EXPECT_EQ(state.epochs.back().members[0].vnodes, 64);
  EXPECT_EQ(run(SetWeights{{{1, 64}}}), Status::ok);
  EXPECT_EQ(state.epoch(), before + 1) << "nothing has changed";

  Member again = *state.member(1);
  again.incarnation += 1;
  again.vnodes = 128;
  again.weighed = false;
  EXPECT_EQ(run(Join{again, again.incarnation - 1}), Status::ok);
  EXPECT_EQ(state.member(1)->vnodes, 64);
  EXPECT_EQ(decoded().member(1)->vnodes, 64);
}

TEST_F(Notes, AWeightIsForMembersThatStore) {
  EXPECT_EQ(run(SetWeights{{{1, 64}, {77, 64}}}), Status::not_found);
  EXPECT_EQ(run(SetWeights{{{1, 0}}}), Status::invalid);
  state.members.at(2).vnodes = 0;
  EXPECT_EQ(run(SetWeights{{{1, 64}, {2, 64}}}), Status::invalid);
  EXPECT_NE(state.member(1)->vnodes, 64) << "all or none";
}

}  // namespace attributes_test
}  // namespace sd::cluster
