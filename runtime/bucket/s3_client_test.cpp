#include "runtime/bucket/s3_client.hpp"

#include <gmock/gmock.h>

#include "runtime/bucket/memory_bucket_test.hpp"

namespace sd::backup {
namespace s3_client_test {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

TEST(S3Urls, AreNormalized) {
  const S3Url url = parse_s3_url(" S3+HTTPS://Host:443/b//x%20y/z?region=eu-1&addressing=virtual&timeout=5");
  EXPECT_EQ(url.text(), "s3+https://host/b/x%20y/z/");
  EXPECT_EQ(std::tie(url.prefix, url.region, url.virtual_host, url.timeout_s), std::tuple("x y/z/", "eu-1", true, 5));
  EXPECT_EQ(parse_s3_url("s3+http://[::1]:443/b").host, "[::1]:443");
  EXPECT_TRUE(is_url("s3://b") && is_url("s3:https://h/b") && !is_url("./a://b") && !is_url("backup:1"));
}

TEST(S3Urls, InvalidOnesAreRefusedWithoutBeingQuoted) {
  for (const std::string rest : {"",
                                 "h",
                                 "h/",
                                 "/b",
                                 "h:0/b",
                                 "h:65536/b",
                                 "h h/b",
                                 "h/../b",
                                 "h/b/%2e%2e",
                                 "h/b/%0a",
                                 "h/b/%ff",
                                 "h/b#x",
                                 "k:SECRET@h/b",
                                 "k:1/SECRET/x@h/b",
                                 "h/b?secret=SECRET",
                                 "h/b?SECRET",
                                 "h/b?region=",
                                 "h/b?timeout=0",
                                 "h/b?region=a&region=b",
                                 "h/b?addressing=x",
                                 "127.0.0.1/b?addressing=virtual"}) {
    const std::string failure = failure_of([&] { parse_s3_url("s3+https://" + rest); });
    EXPECT_THAT(failure, AllOf(HasSubstr("64: invalid S3 URL"), Not(HasSubstr("SECRET")))) << rest;
  }
  for (const char* text : {"", "s3://b/p", "https://h/b", "/backup", "s3+http:"})
    EXPECT_THAT(failure_of([&] { parse_s3_url(text); }), HasSubstr("write s3+https://HOST"));
}

TEST(S3Keys, AreReadInTheUsualForms) {
  for (const std::string text :
       {"[other]\naccess=x\n[default]\n; secret = old\naws_access_key_id = K # new\nsecret_key = s/+=",
        "[remote]\r\ntype = s3\r\naccess_key_id = K\r\nsecret_access_key = s/+=\r\n",
        "export AWS_ACCESS_KEY_ID='K'\nexport AWS_SECRET_ACCESS_KEY=\"s/+=\"\n",
        "$Env:AWS_ACCESS_KEY_ID=\"K\"\n$Env:AWS_SECRET_ACCESS_KEY=\"s/+=\"\n", "Access key: K\nSecret key: s/+=\n",
        "User name,Access key ID,Secret access key\r\nme,K,s/+=\r\n",
        R"({"keys": [{"access": "K", "secret": "s/+="}]})", "K:s/+=\n"}) {
    std::string wide = "\xFF\xFE";
    for (const char c : text) wide += {c, '\0'};
    for (const std::string& file : {text, "\xEF\xBB\xBF" + text, wide})
      EXPECT_EQ(parse_s3_credentials(file, "f"), (S3Credentials{"K", "s/+="})) << text;
  }
}

TEST(S3Keys, AmbiguousOrIncompleteFilesAreRefusedWithoutBeingQuoted) {
  const std::string two = "[a]\naccess=A\nsecret=SECRET\n[profile b]\naccess=B\nsecret=SECRET\n";
  EXPECT_EQ(parse_s3_credentials(two, "f", "b").access_key, "B");
  for (const char* text : {two.c_str(), "", "SECRET", "secret=SECRET", "access=A\naccess=B\nsecret=SECRET", "{SECRET",
                           R"({"access": "A\r\nHost: x", "secret": "SECRET"})"})
    EXPECT_THAT(failure_of([&] { parse_s3_credentials(text, "f"); }),
                AllOf(HasSubstr("credentials in f"), Not(HasSubstr("SECRET"))))
        << text;
}

class S3Requests : public testing::Test {
 protected:
  S3Client connect(const std::string& options = {}) {
    const BucketAccess access = bucket->access("s3+http://s3.invalid/b" + options);
    return {access.url, access.credentials, bucket, access.cancel};
  }
  // The last one repeats.
  void reply_with(const std::vector<MemoryBucket::Result>& replies) {
    bucket->requests = 0;
    bucket->network = [this, replies](const HttpRequest&) {
      return replies[std::min<std::size_t>(bucket->requests, replies.size()) - 1];
    };
  }
  HttpReply listing(const std::string& xml) {
    return bucket->reply(200, "<ListBucketResult>" + xml + "</ListBucketResult>");
  }
  HttpReply page(const std::string& key, const std::string& token, const std::string& more = {}) {
    return listing(more + (key.empty() ? "" : "<Contents><Key>" + key + "</Key></Contents>") + "<IsTruncated>" +
                   (token.empty() ? "false" : "true") + "</IsTruncated><NextContinuationToken>" + token +
                   "</NextContinuationToken>");
  }
  std::vector<std::string> keys() {
    std::vector<std::string> all;
    connect().list("d/", 100, [&](const S3Object& object) { all.push_back(object.key); });
    return all;
  }
  std::string list_failure() {
    return failure_of([&] { keys(); });
  }
  std::string put_failure(const std::string& options = {}) {
    return failure_of([&] { connect(options).put("k", "data"); });
  }

  std::shared_ptr<MemoryBucket> bucket = std::make_shared<MemoryBucket>();
};

TEST_F(S3Requests, AdaptToTheClockAndRegionOfTheServer) {
  bucket->region = "eu-west-1";
  EXPECT_EQ(put_failure("?addressing=virtual"), "");
  EXPECT_EQ(connect().get("k", 2), "da");
  EXPECT_THAT(put_failure("?region=other"), HasSubstr("the bucket is in region eu-west-1"));
}

TEST_F(S3Requests, TransientFailuresAreRetriedALimitedNumberOfTimes) {
  for (const auto& bad : std::vector<MemoryBucket::Result>{
           bucket->error(503, "SlowDown"), bucket->error(500, "InternalError"), bucket->error(200, "InternalError"),
           bucket->error(400, "RequestTimeout"), bucket->reply(429), bucket->reply(200, "<html/>"), HttpReply{200},
           MemoryBucket::lost()}) {
    reply_with({bad, bad, bucket->reply(200)});
    EXPECT_EQ(put_failure(), "");
    EXPECT_EQ(bucket->requests, 3);
    reply_with({bad});
    EXPECT_THAT(put_failure(), HasSubstr("2: S3 request failed"));
    EXPECT_LE(bucket->requests, 10);
  }
}

TEST_F(S3Requests, OnlyNoSuchKeyMeansThatAnObjectIsAbsent) {
  EXPECT_EQ(connect().get("k", 10), std::nullopt);
  for (const auto& [reply, text] : std::vector<std::pair<HttpReply, std::string>>{
           {bucket->reply(404, "<html/>"), "not an S3 reply"},
           {bucket->error(404, "NoSuchBucket"), "create the bucket"},
           {bucket->error(403, "AccessDenied"), "needs permission"},
           {bucket->error(301, "PermanentRedirect", "<Endpoint>b.s3.there</Endpoint>"),
            "URL: s3+http://s3.there/b/"}}) {
    reply_with({reply});
    EXPECT_THAT(failure_of([&] { connect().get("k", 10); }), HasSubstr(text));
    EXPECT_LE(bucket->requests, 2);  // one more with the server's time
  }
}

TEST_F(S3Requests, ListingsMayHaveEmptyPagesMarkersAndEitherEncoding) {
  reply_with({page("d/", "1"), page("", "2"), page("d/a+b%2B", "3", "<EncodingType>url</EncodingType>"),
              page("d/c+%2B&amp;", "4"), page("d/c+%2B&amp;", "5"), page("d/e/", "6"), page("", "")});
  EXPECT_THAT(keys(), ElementsAre("a b+", "c+%2B&"));
}

TEST_F(S3Requests, AnIncompleteListingIsAnError) {
  for (const HttpReply& bad :
       {page("", "1"), page("d/b", "1"), page("d/a", ""), page("other", ""), page("d/c", "", "<KeyCount>2</KeyCount>"),
        listing(""), listing("<IsTruncated>true</IsTruncated>"), bucket->error(200, "InternalError"),
        bucket->reply(200, "<ListBucketResult><IsTruncated>false</IsTruncated>")}) {
    reply_with({page("d/b", "1"), bad});
    EXPECT_NE(list_failure(), "") << bad.body;
    EXPECT_LE(bucket->requests, 11);
  }
}

TEST_F(S3Requests, AnEndlessListingIsAnError) {
  bucket->network = [&](const HttpRequest&) { return page("", std::to_string(bucket->requests)); };
  EXPECT_THAT(list_failure(), HasSubstr("only empty pages"));
  bucket->network = [&](const HttpRequest&) { return page("d/" + std::to_string(bucket->requests), "same"); };
  EXPECT_THAT(list_failure(), HasSubstr("too many objects"));
}

}  // namespace s3_client_test
}  // namespace sd::backup
