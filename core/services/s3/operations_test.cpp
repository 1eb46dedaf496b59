#include "core/services/s3/operations.hpp"

#include <gtest/gtest.h>

namespace sd::s3 {
namespace operations_test {

std::string_view refusal(Target target, std::string_view method, std::string_view query,
                         const http::Headers& headers = {}) {
  const auto route = find_route(target, method, http::Query::parse(query), headers);
  return route ? "accepted" : route.error().code;
}

Operation on_object(std::string_view method, std::string_view query, const http::Headers& headers = {}) {
  return find_route(Target::object, method, http::Query::parse(query), headers).value()->operation;
}

TEST(Operations, AreChosenByMethodSubresourceAndCopySource) {
  const http::Headers copy{{"x-amz-copy-source", "b/k"}};
  EXPECT_EQ(on_object("PUT", "x-id=PutObject"), Operation::put_object);
  EXPECT_EQ(on_object("PUT", "", copy), Operation::copy_object);
  EXPECT_EQ(on_object("PUT", "partNumber=1&uploadId=2"), Operation::put_part);
  EXPECT_EQ(on_object("PUT", "partNumber=1&uploadId=2", copy), Operation::copy_part);
  EXPECT_EQ(on_object("DELETE", "versionId=1&tagging"), Operation::put_tagging);
  EXPECT_EQ(refusal(Target::object, "POST", ""), "MethodNotAllowed");
}

TEST(Operations, NoUnknownParameterReachesAChange) {
  for (const Target target : {Target::bucket, Target::object})
    for (const auto* method : {"PUT", "POST", "DELETE"})
      for (const auto* query :
           {"new", "new=1", "=1", "acl&tagging", "ACL", "tagging&new", "attributes", "partNumber=1"})
        EXPECT_EQ(refusal(target, method, query), "NotImplemented") << method << " " << query;
}

TEST(Operations, ReadsIgnoreCacheBustersButNoSubresource) {
  for (const auto* query : {"v=2", "1700000000", "utm_source=a&versionId=1"})
    EXPECT_EQ(on_object("GET", query), Operation::get_object) << query;
  for (const auto* query : {"annotation", "annotation=&name=n", "policy=1", "acl&tagging=1"})
    EXPECT_EQ(refusal(Target::object, "GET", query), "NotImplemented") << query;
}

TEST(Operations, HeadersAreAcceptedByNameAndValue) {
  for (const http::Headers::Header& header : http::Headers{{"x-amz-new", "1"},
                                                           {"x-amz-", ""},
                                                           {"x-amz-object-lock-new", "ON"},
                                                           {"x-amz-sdk-checksum-algorithm", "SHA512"},
                                                           {"x-amz-trailer", "x-amz-checksum-sha512"},
                                                           {"x-amz-server-side-encryption", "AES256"},
                                                           {"x-amz-if-match-size", "1"}})
    EXPECT_EQ(refusal(Target::object, "PUT", "", {header}), "NotImplemented") << header.first;
  EXPECT_EQ(refusal(Target::object, "PUT", "",
                    {{"x-amz-meta-checksum-algorithm", "own"},
                     {"x-amz-object-lock-legal-hold", "OFF"},
                     {"x-amzn-trace-id", "1"}}),
            "accepted");
  EXPECT_EQ(refusal(Target::bucket, "PUT", "", {{"x-amz-bucket-namespace", "Global"}}), "accepted");
  EXPECT_EQ(refusal(Target::bucket, "PUT", "", {{"x-amz-bucket-namespace", "other"}}), "NotImplemented");
}

TEST(Operations, QueryParametersBecomeHeaders) {
  http::Headers headers{{"x-amz-acl", "private"}};
  EXPECT_FALSE(add_query_headers(
      http::Query::parse("X-Amz-Date=1&x-amz-acl=public-read&X-Amz-Meta-A=b&x-amz-checksum-crc32=AAAAAA%3D%3D"),
      headers));
  EXPECT_EQ(headers, (http::Headers{{"x-amz-acl", "private"}, {"x-amz-meta-a", "b"}}));
  EXPECT_TRUE(add_query_headers(http::Query::parse("x-amz-meta-b=%0d%0a"), headers));
}

}  // namespace operations_test
}  // namespace sd::s3
