#include "runtime/secure/expiry.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace sd::secure {
namespace expiry_test {

using Kind = Certificate::Kind;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

constexpr std::time_t one_day = std::time_t{24} * 3600;

Certificate leaf(access::Role role, const std::string& issuer, std::time_t expires) {
  return {Kind::leaf, "", "CN=one", issuer, expires, access::Principal{role, "one", 0xabc, {}, {}}, {}};
}

TEST(Expiry, ReportsAnIntermediateThatAClientPresents) {
  const Chain chain = {leaf(access::Role::client, "CN=middle", 100 * one_day),
                       {Kind::intermediate, "", "CN=middle", "CN=top", 31 * one_day, {}, {}}};
  EXPECT_THAT(expiry_warnings(chain, "/ca", 0, 30), IsEmpty());
  EXPECT_THAT(expiry_warnings(chain, "/ca", 2 * one_day, 30),
              ElementsAre(AllOf(HasSubstr("presented by client one (CN=middle) expires on 1970-02-01"),
                                HasSubstr("its issuer (CN=top)"), Not(HasSubstr("dog security")))));
  EXPECT_THAT(expiry_warnings(chain, "/ca", 32 * one_day, 30), ElementsAre(HasSubstr("expired on 1970-02-01")));
}

TEST(Expiry, PrintsACommandThatNeedsNoQuotingAndNoKnownCaPath) {
  Certificate node = leaf(access::Role::node, "CN=cluster root 1-00000000,O=sheepdog", one_day);
  node.addresses = {"*.example"};
  EXPECT_THAT(renewal_advice(node, ""),
              HasSubstr("`dog security issue node one --ca . --id 0000000000000abc` in the CA directory"));
}

TEST(Expiry, AFindingFitsIntoTheClientProtocol) {
  const std::string many = keys_finding("node a", std::vector<std::string>(100, std::string(1000, 'x')));
  EXPECT_LE(many.size(), 4096u);
  EXPECT_THAT(many, HasSubstr("and 97 more"));
  EXPECT_LE(keys_finding("node a", std::vector<std::string>(2, std::string(9000, 'x'))).size(), 4096u);
}

}  // namespace expiry_test
}  // namespace sd::secure
