// Every role against every operation: what is not in these tables is not allowed.
#include "core/access/rules.hpp"

#include <gtest/gtest.h>

#include <array>

namespace sd::access {
namespace rules_test {

constexpr std::array all_roles = {Role::unknown, Role::client,  Role::monitor, Role::admin,
                                  Role::node,    Role::cluster, Role::mirror,  Role::token};
static_assert(all_roles.size() == role_count);

Principal principal(Role role, const std::string& name = "vm1") {
  Principal who;
  who.role = role;
  who.name = name;
  who.node = role == Role::node ? 7 : 0;
  who.channel = role == Role::unknown ? Binding{} : Binding{1, 2};
  return who;
}

TEST(AccessRules, OperationsByRole) {
  struct Row {
    Role role;
    bool observe, administer;              // in a cluster with keys
    bool observe_plain, administer_plain;  // in one that takes connections without a key
  };
  constexpr std::array<Row, role_count> table = {{
      {Role::unknown, false, false, true, true},
      {Role::client, false, false, false, false},
      {Role::monitor, true, false, true, false},
      {Role::admin, true, true, true, true},
      {Role::node, true, true, true, true},
      {Role::cluster, true, true, true, true},
      {Role::mirror, false, false, false, false},
      {Role::token, false, false, false, false},
  }};
  for (const Row& row : table) {
    EXPECT_EQ(may(row.role, Operation::mirror, false), row.administer || row.role == Role::mirror);
    EXPECT_EQ(may(row.role, Operation::redeem, false), row.administer || row.role == Role::token);
    EXPECT_EQ(may(row.role, Operation::observe, false), row.observe) << to_string(row.role);
    EXPECT_EQ(may(row.role, Operation::administer, false), row.administer) << to_string(row.role);
    EXPECT_EQ(may(row.role, Operation::observe, true), row.observe_plain) << to_string(row.role);
    EXPECT_EQ(may(row.role, Operation::administer, true), row.administer_plain) << to_string(row.role);
  }
}

TEST(AccessRules, DisksByRole) {
  DiskList naming, reading, others;
  naming.set("vm1", Use::write);
  reading.set("vm1", Use::read);
  others.set("vm2", Use::write);
  struct Row {
    Role role;
    Use without_list, named, named_to_read, not_named;  // with keys
    Use plain_without_list;                             // where connections without a key are taken
  };
  constexpr Use no = Use::none, read = Use::read, write = Use::write;
  constexpr std::array<Row, role_count> table = {{
      {Role::unknown, no, no, no, no, write},
      {Role::client, no, write, read, no, write},
      {Role::monitor, no, no, no, no, no},
      {Role::admin, write, write, write, write, write},
      {Role::node, write, write, write, write, write},
      {Role::cluster, write, write, write, write, write},
      {Role::mirror, no, no, no, no, no},
      {Role::token, no, no, no, no, no},
  }};
  for (const Row& row : table) {
    const Principal who = principal(row.role);
    EXPECT_EQ(use_of(who, nullptr, false), row.without_list) << to_string(who);
    EXPECT_EQ(use_of(who, nullptr, true), row.plain_without_list) << to_string(who);
    for (const bool plain : {false, true}) {
      EXPECT_EQ(use_of(who, &naming, plain), row.named) << to_string(who);
      EXPECT_EQ(use_of(who, &reading, plain), row.named_to_read) << to_string(who);
      EXPECT_EQ(use_of(who, &others, plain), row.not_named) << to_string(who);
    }
  }
}

TEST(AccessRules, NodesByRole) {
  for (const Role role : all_roles) {
    const Principal who = principal(role);
    const bool node = role == Role::node || role == Role::cluster;
    EXPECT_EQ(why_not_node(who, 7, who.channel, false).empty(), node) << to_string(who);
    EXPECT_EQ(why_not_node(who, 7, who.channel, true).empty(), node || role == Role::unknown) << to_string(who);
  }
}

TEST(AccessRules, ANodeSpeaksAsItselfOnly) {
  EXPECT_NE(why_not_node(principal(Role::node), 8, {1, 2}, false).find("handshake claims id"), std::string::npos);
  EXPECT_EQ(why_not_node(principal(Role::cluster), 8, {1, 2}, false), "") << "whoever has the cluster key is any node";
}

TEST(AccessRules, AnIntroductionFromAnotherConnectionIsRefused) {
  for (const Role role : {Role::node, Role::cluster})
    EXPECT_NE(why_not_node(principal(role), 7, {1, 3}, false).find("another connection"), std::string::npos);
}

TEST(DiskList, IsASetOfClients) {
  DiskList list;
  list.set("b", Use::read);
  list.set("a", Use::write);
  list.set("b", Use::write);
  EXPECT_EQ(list.grants, (std::vector<Grant>{{"a", Use::write}, {"b", Use::write}}));
  list.set("a", Use::none);
  list.set("c", Use::none);
  EXPECT_EQ(list.grants, (std::vector<Grant>{{"b", Use::write}}));
  EXPECT_EQ(list.of("a"), Use::none);
}

}  // namespace rules_test
}  // namespace sd::access
