#include <gtest/gtest.h>

#include <tuple>

#include "core/services/http/limits.hpp"
#include "core/services/s3/acl.hpp"
#include "core/services/s3/checksum.hpp"
#include "core/services/s3/cors.hpp"
#include "core/services/s3/documents.hpp"
#include "core/services/s3/form_policy.hpp"
#include "core/services/s3/policy.hpp"
#include "core/services/s3/signature.hpp"

namespace sd::s3 {
namespace s3_test {

constexpr std::string_view secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";
const http::Moment may_24 = *http::parse_basic_date("20130524T000000Z");

// The examples of
// https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html and its neighbours.
TEST(Signature, OfAHeaderIsThatOfTheDocumentation) {
  const http::Headers headers{
      {"host", "examplebucket.s3.amazonaws.com"},
      {"range", "bytes=0-9"},
      {"x-amz-content-sha256", "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"},
      {"x-amz-date", "20130524T000000Z"},
      {"authorization",
       "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request,"
       "SignedHeaders=host;range;x-amz-content-sha256;x-amz-date,"
       "Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"}};
  const SignedRequest request{"GET", "/test.txt", "", headers};
  const auto claim = parse_claim(request, may_24);
  ASSERT_TRUE(claim);
  EXPECT_EQ(claim->access_key, "AKIAIOSFODNN7EXAMPLE");
  EXPECT_FALSE(verify(*claim, request, secret, may_24));
  EXPECT_EQ(verify(*claim, request, "other", may_24)->code, "SignatureDoesNotMatch");
  const SignedRequest forged{"GET", "/other.txt", "", headers};
  EXPECT_EQ(verify(*claim, forged, secret, may_24)->code, "SignatureDoesNotMatch");
  EXPECT_EQ(parse_claim(request, may_24 + 16 * 60 * 1000).error().code, "RequestTimeTooSkewed");
}

TEST(Signature, OfAQueryIsThatOfTheDocumentation) {
  const http::Headers headers{{"host", "examplebucket.s3.amazonaws.com"}};
  const SignedRequest request{
      "GET", "/test.txt",
      "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2Fus-east-1%2Fs3%2Faws4_"
      "request&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host&X-Amz-Signature="
      "aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404",
      headers};
  const auto claim = parse_claim(request, may_24);
  ASSERT_TRUE(claim);
  EXPECT_FALSE(verify(*claim, request, secret, may_24 + 1000));
  EXPECT_EQ(verify(*claim, request, secret, may_24 + 86401 * 1000)->code, "AccessDenied");
  http::Headers more = headers;
  more.add("range", "bytes=0-1");
  EXPECT_FALSE(verify(*claim, {"GET", request.path, request.query, more}, secret, may_24));
  more.add("x-amz-acl", "public-read");
  EXPECT_EQ(verify(*claim, {"GET", request.path, request.query, more}, secret, may_24).value_or(Error{}).code,
            "AccessDenied");
}

TEST(Signature, OfChunksIsThatOfTheDocumentation) {
  Claim claim;
  claim.date = "20130524T000000Z";
  claim.scope = "20130524/us-east-1/s3/aws4_request";
  claim.signature = "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9";
  ChunkSignatures chunks(claim, secret);
  chunks.update(std::string(65536, 'a'));
  EXPECT_TRUE(chunks.accept("ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648"));
  chunks.update(std::string(1024, 'a'));
  EXPECT_TRUE(chunks.accept("0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497"));
  EXPECT_FALSE(chunks.accept("0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497"));
}

TEST(Signature, OfVersion2MayHaveASlashBehindABucket) {
  for (const auto& [signature, path, right] : std::vector<std::tuple<std::string, std::string_view, bool>>{
           {"PXX5ybm0Y+h2J2D29UOUcGNLRkQ=", "/bucket", true},
           {"uBWUuWLC8HlxUMTBsSlfwLGgYC8=", "/bucket", true},
           {"uBWUuWLC8HlxUMTBsSlfwLGgYC8=", "/bucket/", true},
           {"PXX5ybm0Y+h2J2D29UOUcGNLRkQ=", "/bucket/", false}}) {
    const http::Headers headers{{"date", "Fri, 24 May 2013 00:00:00 GMT"},
                                {"authorization", "AWS access:" + signature}};
    const SignedRequest request{"PUT", path, "", headers};
    const auto claim = parse_claim(request, may_24);
    ASSERT_TRUE(claim);
    EXPECT_EQ(!verify(*claim, request, secret, may_24), right) << path;
  }
}

TEST(Signature, NonsenseIsRefused) {
  for (const auto& [authorization, code] : std::vector<std::pair<std::string, std::string>>{
           {"AWS4-HMAC-SHA256 ", "AuthorizationHeaderMalformed"},
           {"AWS4-HMAC-SHA256 Credential=a/b/c", "AuthorizationHeaderMalformed"},
           {"AWS HAHAHA", "InvalidArgument"},
           {"Basic abc", "InvalidArgument"}}) {
    const http::Headers headers{{"authorization", authorization}, {"x-amz-date", "20130524T000000Z"}};
    const auto claim = parse_claim({"GET", "/", "", headers}, may_24);
    ASSERT_FALSE(claim) << authorization;
    EXPECT_EQ(claim.error().code, code) << authorization;
  }
  const http::Headers none;
  EXPECT_EQ(parse_claim({"GET", "/", "", none}, may_24)->kind, Claim::Kind::anonymous);
  EXPECT_FALSE(parse_claim({"GET", "/", "X-Amz-Signature=a&X-Amz-Expires=0", none}, may_24));
}

TEST(BucketNames, FollowTheRules) {
  for (const auto* good : {"abc", "a-b.c1", "123", "xn--a"}) EXPECT_TRUE(is_bucket_name(good)) << good;
  for (const auto* bad : {"", "ab", "Abc", "a_b", "-ab", "ab-", "a..b", "a.-b", "a-.b", "192.168.5.123"})
    EXPECT_FALSE(is_bucket_name(bad)) << bad;
  EXPECT_TRUE(is_bucket_name(std::string(63, 'a')));
  EXPECT_FALSE(is_bucket_name(std::string(64, 'a')));
}

TEST(Acl, GrantsWhatItSays) {
  const Acl acl = *canned_acl("public-read", "alice", "alice");
  EXPECT_TRUE(acl.allows("", Permission::read));
  EXPECT_FALSE(acl.allows("", Permission::write));
  EXPECT_FALSE(acl.allows("", Permission::read, true));
  EXPECT_TRUE(acl.allows("alice", Permission::write_acp));
  EXPECT_EQ(acl_of_text(to_text(acl)), acl);
  EXPECT_FALSE(canned_acl("public-ready", "alice", "alice"));
  EXPECT_EQ(canned_acl("bucket-owner-read", "bob", "alice")->grants.size(), 2u);
}

TEST(Policy, DenialBeatsAllElse) {
  const auto policy = Policy::parse(R"({"Statement": [
      {"Effect": "Allow", "Principal": "*", "Action": "s3:Get*", "Resource": "arn:aws:s3:::b/*",
       "Condition": {"StringLike": {"aws:Referer": "http://a.example/*"}}},
      {"Effect": "Deny", "Principal": {"AWS": "arn:aws:iam:::user/mallory"}, "Action": "*",
       "Resource": ["arn:aws:s3:::b", "arn:aws:s3:::b/*"]}]})",
                                    "b");
  ASSERT_TRUE(policy) << policy.error().message;
  const auto ask = [&](std::string_view user, std::string_view resource, std::string referer) {
    return policy->evaluate(
        {user, "s3:GetObject", resource, [&](std::string_view) { return std::optional<std::string>(referer); }});
  };
  EXPECT_EQ(ask("", "b/key", "http://a.example/x"), Policy::Effect::allow);
  EXPECT_EQ(ask("", "b/key", "http://b.example/x"), Policy::Effect::none);
  EXPECT_EQ(ask("mallory", "b/key", "http://a.example/x"), Policy::Effect::deny);
  EXPECT_EQ(ask("", "b", "http://a.example/x"), Policy::Effect::none);
  for (const auto* bad : {"", "[]", "{}", R"({"Statement": {}})", R"({"Statement": [{"Effect": "Allow"}]})"})
    EXPECT_FALSE(Policy::parse(bad, "b")) << bad;
}

TEST(Documents, AreReadOrRefused) {
  const auto parts = parse_complete(
      "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>\"a\"</ETag></Part>"
      "<Part><PartNumber>3</PartNumber><ETag>b</ETag></Part></CompleteMultipartUpload>");
  ASSERT_TRUE(parts);
  EXPECT_EQ((*parts)[0].etag, "a");
  EXPECT_EQ(parse_complete("<CompleteMultipartUpload><Part><PartNumber>2</PartNumber></Part><Part><PartNumber>1"
                           "</PartNumber></Part></CompleteMultipartUpload>")
                .error()
                .code,
            "InvalidPartOrder");
  EXPECT_FALSE(parse_complete("<CompleteMultipartUpload/>"));
  EXPECT_FALSE(parse_delete("<!DOCTYPE a [<!ENTITY b \"c\">]><Delete>&b;</Delete>"));
  EXPECT_TRUE(check_tags({{"a", "1"}, {"a", "2"}}));
  EXPECT_FALSE(check_tags({{"a", "1"}, {"b", ""}}));
  const Tags tags{{"a b", "c&d"}, {"ü", "="}};
  EXPECT_EQ(tags_of_text(to_text(tags)), tags);
}

TEST(Documents, AreRefusedIfTooDeepOrIfAKeyWouldBeCutShort) {
  const auto with = [](const std::string& key, std::size_t depth = 1) {
    std::string inner;
    for (std::size_t i = 1; i < depth; ++i) inner = "<a>" + inner + "</a>";
    return parse_delete("<Delete>\n<Object> <Key>" + key + "</Key></Object>" + inner + "</Delete>");
  };
  EXPECT_TRUE(with("k", http::max_document_depth));
  EXPECT_FALSE(with("k", http::max_document_depth + 1));
  EXPECT_EQ(with("a&#1;&#x41;&amp;#0;").value().entries[0].key, "a\1A&#0;");
  EXPECT_EQ(with("<![CDATA[<k>]]>").value().entries[0].key, "<k>");
  for (const auto* key : {"a&#0;b", "a&#x00;b", "a&#4294967296;b", "a<!-- -->b", "a<![CDATA[b]]>"})
    EXPECT_FALSE(with(key)) << key;
}

TEST(Checksum, OfPartsIsThatOfTheWholeOrOfTheirs) {
  const std::string a(1000, 'a'), b(500, 'b');
  const auto sum = [](std::string_view text) { return http::to_base64(http::digest(http::Algorithm::crc32, text)); };
  const std::vector<PartChecksum> parts{{sum(a), a.size()}, {sum(b), b.size()}};
  EXPECT_EQ(combined_checksum(http::Algorithm::crc32, false, parts), sum(a + b));
  EXPECT_TRUE(combined_checksum(http::Algorithm::crc32, true, parts).ends_with("-2"));
  EXPECT_EQ(combined_checksum(http::Algorithm::crc32, true, {{"", 1}}), "");
}

TEST(Cors, AllowsWhatARuleAllows) {
  const auto rules = parse_cors(
      "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod>"
      "<AllowedOrigin>*.example</AllowedOrigin></CORSRule></CORSConfiguration>");
  ASSERT_TRUE(rules);
  EXPECT_TRUE(allow_origin(*rules, "a.example", "GET", ""));
  EXPECT_FALSE(allow_origin(*rules, "a.example", "PUT", ""));
  EXPECT_FALSE(allow_origin(*rules, "a.test", "GET", ""));
  EXPECT_FALSE(allow_origin(*rules, "a.example", "GET", "x-own"));
}

TEST(FormPolicy, SpeaksOfEveryField) {
  constexpr std::string_view policy = R"({"expiration": "2013-05-25T00:00:00Z", "conditions": [
      {"bucket": "b"}, ["starts-with", "$key", "foo"], ["content-length-range", 1, 10]]})";
  const auto limits = check_form(policy, {{"bucket", "b"}, {"key", "foo.txt"}}, may_24);
  ASSERT_TRUE(limits);
  EXPECT_EQ(limits->most, 10u);
  EXPECT_EQ(check_form(policy, {{"bucket", "b"}, {"key", "bar"}}, may_24).error().code, "AccessDenied");
  EXPECT_EQ(check_form(policy, {{"bucket", "b"}, {"key", "foo"}, {"acl", "private"}}, may_24).error().code,
            "AccessDenied");
  EXPECT_EQ(check_form(policy, {{"bucket", "b"}, {"key", "foo"}}, may_24 * 2).error().code, "AccessDenied");
  EXPECT_EQ(check_form("{}", {}, may_24).error().code, "InvalidPolicyDocument");
}

}  // namespace s3_test
}  // namespace sd::s3
