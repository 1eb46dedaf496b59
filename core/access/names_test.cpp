#include "core/access/names.hpp"

#include <gtest/gtest.h>

namespace sd::access {
namespace names_test {

TEST(KeyNames, AreReadAsTheyAreWritten) {
  for (const KeyName& name : {KeyName{Role::cluster, "", "1-9f3b21c4"}, KeyName{Role::client, "vm1", "12-9f3b21c4"},
                              KeyName{Role::monitor, "grafana.example.org", "1-00000000"},
                              KeyName{Role::admin, std::string(max_name, 'a'), "1-9f3b21c4"}})
    EXPECT_EQ(parse_key_name(to_string(name)), name) << to_string(name);
  EXPECT_EQ(to_string(KeyName{Role::client, "vm1", "1-9f3b21c4"}), "client.vm1.1-9f3b21c4");
}

TEST(KeyNames, AnythingElseIsNone) {
  for (const std::string text :
       {"", ".", "..", "cluster", "cluster.", "client.1-9f", "client..1-9f", "client.vm1.", "client.vm 1.1-9f",
        "node.rack1.1-9f", "unknown.vm1.1-9f", "cluster.x.1-9f", "Client.vm1.1-9f", "client.-vm1.1-9f",
        "client.vm1.1/9f", "client.vm1.0123456789012345678901234567890"})
    EXPECT_FALSE(parse_key_name(text)) << text;
  EXPECT_FALSE(parse_key_name("client." + std::string(max_name + 1, 'a') + ".1-9f"));
  EXPECT_FALSE(parse_key_name(std::string("client.vm1\0.1-9f", 16)));
}

TEST(CertificateNames, AreReadAsTheyAreWritten) {
  for (const Role role : {Role::client, Role::monitor, Role::admin, Role::node, Role::mirror}) {
    const NodeId node = role == Role::node ? 0x123456789abcdef : 0;
    const auto who = parse_certificate_name(certificate_name(role, "rack-1.example", node));
    ASSERT_TRUE(who) << to_string(role);
    EXPECT_EQ(who->role, role);
    EXPECT_EQ(who->name, "rack-1.example");
    EXPECT_EQ(who->node, node);
  }
  EXPECT_EQ(certificate_name(Role::node, "rack1", 0xabc), "sheepdog:node/rack1/0000000000000abc");
}

TEST(CertificateNames, AnythingElseIsNone) {
  for (const std::string uri :
       {"", "sheepdog:", "sheepdog:admin", "sheepdog:admin/", "sheepdog:cluster/x", "sheepdog:unknown/x",
        "https://example.org/", "sheepdog:node/rack1", "sheepdog:node/rack1/", "sheepdog:node/rack1/0000000000000000",
        "sheepdog:node/rack1/123", "sheepdog:node/rack1/0000000000000ABC", "sheepdog:admin/alice/0000000000000abc",
        "SHEEPDOG:admin/alice"})
    EXPECT_FALSE(parse_certificate_name(uri)) << uri;
  EXPECT_FALSE(parse_certificate_name(std::string("sheepdog:admin/al\0ice", 21)));
}

}  // namespace names_test
}  // namespace sd::access
