#include <algorithm>

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "core/services/http/chunks.hpp"
#include "core/services/http/conditions.hpp"
#include "core/services/http/digest.hpp"
#include "core/services/http/form.hpp"
#include "core/services/http/json.hpp"
#include "core/services/http/limits.hpp"
#include "core/services/http/listing.hpp"
#include "core/services/http/text.hpp"

namespace sd::http {
namespace http_test {

TEST(Text, EncodesAndDecodes) {
  EXPECT_EQ(percent_encode("a b/ü~"), "a%20b%2F%C3%BC~");
  EXPECT_EQ(percent_encode("a/b", true), "a/b");
  EXPECT_EQ(percent_decode("a%20b%2f%C3%BC%"), "a b/ü%");
  EXPECT_EQ(percent_decode("%4"), "%4");
  for (const std::string_view text : {"", "f", "fo", "foo", "foob", "fooba", "foobar"})
    EXPECT_EQ(from_base64(to_base64(text)), text);
  EXPECT_EQ(to_base64("foobar"), "Zm9vYmFy");
  EXPECT_FALSE(from_base64("abc"));
  for (const auto* bad : {"a=bc", "a===", "====", "YQ==YQ==", "    YWJj", "YWJj\r\n\r\n", "YW-_"})
    EXPECT_FALSE(from_base64(bad)) << bad;
  EXPECT_EQ(from_hex("00ff7"), std::string("\0\xff", 2));
  EXPECT_EQ(xml_escape("<a&\"\x01>"), "&lt;a&amp;&quot;&#1;&gt;");
}

TEST(Headers, NoTextLeavesItsLine) {
  std::string head;
  append_header_line(head, "A", std::string_view("b\r\nC: d\0\tü", 11));
  for (const auto* name : {"", "a b", "a:b", "a\rb", "a\nb"}) append_header_line(head, name, "left out");
  EXPECT_EQ(head, "A: b  C: d \tü\r\n");
}

TEST(Json, IsCheckedAgainstItsLimits) {
  const auto nested = [](std::size_t depth) { return std::string(depth, '[') + std::string(depth, ']'); };
  EXPECT_TRUE(parse_json(nested(max_document_depth), 100));
  EXPECT_FALSE(parse_json(nested(max_document_depth + 1), 100));
  EXPECT_TRUE(parse_json('"' + nested(40) + '"', 100));
  EXPECT_FALSE(parse_json("[1]", 2));
  EXPECT_FALSE(parse_json("[1", 100));
  std::string many = "[0";
  for (std::size_t i = 2; i < max_json_values; ++i) many += ",0";
  EXPECT_TRUE(parse_json(many + "]", SIZE_MAX));
  EXPECT_FALSE(parse_json(many + ",0]", SIZE_MAX));
  EXPECT_TRUE(parse_json(R"({"a": 1, "a": 2})", 100));
  EXPECT_FALSE(parse_json(R"({"a": {}, "a": 2})", 100, DuplicateKeys::refuse));
  EXPECT_TRUE(parse_json(R"({"a": {"a": 1, "b": 2}, "b": 3})", 100, DuplicateKeys::refuse));
}

TEST(Text, KnowsUtf8) {
  EXPECT_TRUE(is_utf8("aü€😀"));
  for (const std::string_view bad : {"\xff", "\xc0\x80", "\xe2\x82", "\xed\xa0\x80", "\xf5\x80\x80\x80"})
    EXPECT_FALSE(is_utf8(bad));
}

TEST(Text, TakesQueriesApart) {
  const Query query = Query::parse("uploads&prefix=a%2Bb+c&empty=&&x=1=2");
  EXPECT_TRUE(query.has("uploads"));
  EXPECT_EQ(query.get("prefix"), "a+b c");
  EXPECT_EQ(query.get("x"), "1=2");
  EXPECT_EQ(query.parts.size(), 4u);
}

TEST(Date, WritesAndReadsAllForms) {
  constexpr Moment moment = 784111777000;  // RFC 9110's example
  EXPECT_EQ(http_date(moment), "Sun, 06 Nov 1994 08:49:37 GMT");
  EXPECT_EQ(iso_date(moment + 5), "1994-11-06T08:49:37.005Z");
  EXPECT_EQ(basic_date(moment), "19941106T084937Z");
  for (const auto* text : {"Sun, 06 Nov 1994 08:49:37 GMT", "Sunday, 06-Nov-94 08:49:37 GMT",
                           "Sun Nov  6 08:49:37 1994", "Sun, 06 Nov 1994 09:49:37 +0100"})
    EXPECT_EQ(parse_http_date(text), moment) << text;
  EXPECT_EQ(parse_iso_date("1994-11-06T08:49:37.0Z"), moment);
  EXPECT_EQ(parse_iso_date("1994-11-06T10:49:37+02:00"), moment);
  EXPECT_EQ(parse_basic_date("19941106T084937Z"), moment);
  EXPECT_EQ(http_date(951782400000), "Tue, 29 Feb 2000 00:00:00 GMT");
  for (const auto* text : {"", "Bad Date", "Sun, 06 Foo 1994 08:49:37 GMT", "Sun, 06 Nov 1994"})
    EXPECT_FALSE(parse_http_date(text)) << text;
  EXPECT_FALSE(parse_iso_date("1994-13-06"));
}

TEST(Digest, HasTheValuesOfTheStandards) {
  const auto hex = [](Algorithm algorithm) { return to_hex(digest(algorithm, "123456789")); };
  EXPECT_EQ(hex(Algorithm::md5), "25f9e794323b453885f5181f1b624d0b");
  EXPECT_EQ(hex(Algorithm::crc32), "cbf43926");
  EXPECT_EQ(hex(Algorithm::crc32c), "e3069283");
  EXPECT_EQ(hex(Algorithm::crc64nvme), "ae8b14860a799888");
  EXPECT_EQ(hex(Algorithm::sha1), "f7c3bc1d808e04732adf679965ccc34ca7ae3441");
  // RFC 4231, test case 2
  EXPECT_EQ(to_hex(hmac_sha256("Jefe", "what do ya want for nothing?")),
            "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843");
}

TEST(Digest, CombinesChecksumsOfParts) {
  const std::string first(100000, 'a'), second(33333, 'b');
  for (const Algorithm algorithm : {Algorithm::crc32, Algorithm::crc32c, Algorithm::crc64nvme})
    EXPECT_EQ(combine(algorithm, digest(algorithm, first), digest(algorithm, second), second.size()),
              digest(algorithm, first + second));
}

TEST(Ranges, AreWhatTheyOverlap) {
  using Ranges = std::vector<ByteRange>;
  EXPECT_EQ(parse_ranges("bytes=0-4", 10), (Ranges{{0, 5}}));
  EXPECT_EQ(parse_ranges("bytes=4-", 10), (Ranges{{4, 10}}));
  EXPECT_EQ(parse_ranges("bytes=-3", 10), (Ranges{{7, 10}}));
  EXPECT_EQ(parse_ranges("bytes=-30", 10), (Ranges{{0, 10}}));
  EXPECT_EQ(parse_ranges("bytes = 0-1, 5 - 99", 10), (Ranges{{0, 2}, {5, 10}}));
  EXPECT_EQ(parse_ranges("bytes=10-", 10), Ranges{});
  EXPECT_EQ(parse_ranges("bytes=0-", 0), Ranges{});
  EXPECT_EQ(parse_ranges("bytes=-0", 10), Ranges{});
  for (const auto* text : {"", "bytes", "bytes=", "bytes=5-3", "bytes=a-b", "bytes=-", "lines=1-2"})
    EXPECT_FALSE(parse_ranges(text, 10)) << text;
}

TEST(Conditions, FollowTheStandardsOrder) {
  const Validators now{"abc", 784111777123};
  const auto check = [&](std::string name, std::string value) { return check_conditions({{name, value}}, now); };
  EXPECT_EQ(check("if-match", "\"abc\""), Verdict::go_on);
  EXPECT_EQ(check("if-match", "*"), Verdict::go_on);
  EXPECT_EQ(check("if-match", "\"x\", \"y\""), Verdict::failed);
  EXPECT_EQ(check("if-none-match", "W/\"abc\""), Verdict::not_modified);
  EXPECT_EQ(check("if-modified-since", "Sun, 06 Nov 1994 08:49:37 GMT"), Verdict::not_modified);
  EXPECT_EQ(check("if-modified-since", "Sun, 06 Nov 1994 08:49:36 GMT"), Verdict::go_on);
  EXPECT_EQ(check("if-unmodified-since", "Sun, 06 Nov 1994 08:49:36 GMT"), Verdict::failed);
  EXPECT_EQ(check("if-modified-since", "nonsense"), Verdict::go_on);
}

// Whatever pieces the bytes come in.
TEST(Chunks, AreTheSameInAllPieces) {
  const std::string text = "4;chunk-signature=ab\r\nWiki\r\n5\r\npedia\r\n0\r\nx-sum: 1\r\n\r\n";
  for (std::size_t size = 1; size <= text.size(); ++size) {
    ChunkReader chunks;
    std::string body, extensions;
    for (std::size_t at = 0; at < text.size(); at += size) {
      std::string_view in = std::string_view(text).substr(at, size);
      while (!in.empty()) {
        const auto step = chunks.next(in);
        ASSERT_NE(step, ChunkReader::Step::error);
        if (step == ChunkReader::Step::data) body += chunks.bytes();
        if (step == ChunkReader::Step::head) extensions += chunks.extension();
      }
    }
    EXPECT_EQ(body, "Wikipedia");
    EXPECT_EQ(extensions, "chunk-signature=ab");
    EXPECT_TRUE(chunks.complete());
    EXPECT_EQ(chunks.trailers().get("x-sum"), "1");
  }
}

TEST(Chunks, NonsenseIsAnError) {
  for (const std::string_view text : {"x\r\n", "-1\r\n", "2\r\nabc\r\n", "ffffffffffffffff\r\n", "\r\n"}) {
    ChunkReader chunks;
    std::string_view in = text;
    auto step = ChunkReader::Step::more;
    while (!in.empty() && step != ChunkReader::Step::error) step = chunks.next(in);
    EXPECT_EQ(step, ChunkReader::Step::error) << text;
  }
}

TEST(Form, IsTheSameInAllPieces) {
  const std::string text =
      "--xx\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\nfoo.txt\r\n"
      "--xx\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a.txt\"\r\nContent-Type: text/plain\r\n\r\n"
      "line\r\n--x not the end\r\n--xx--\r\n";
  for (std::size_t size = 1; size <= text.size(); ++size) {
    FormReader form("multipart/form-data; boundary=xx");
    std::string fields, file;
    auto step = FormReader::Step::more;
    for (std::size_t at = 0; at < text.size() && step != FormReader::Step::done; at += size) {
      std::string_view in = std::string_view(text).substr(at, size);
      while ((step = form.next(in)) != FormReader::Step::more && step != FormReader::Step::done) {
        ASSERT_NE(step, FormReader::Step::error);
        if (step == FormReader::Step::field) fields += form.name() + "=" + form.text();
        if (step == FormReader::Step::data) file += form.bytes();
      }
    }
    EXPECT_EQ(fields, "key=foo.txt") << size;
    EXPECT_EQ(file, "line\r\n--x not the end") << size;
    EXPECT_EQ(form.file_name(), "a.txt");
  }
}

struct Names {
  std::vector<std::string> all;
  std::size_t at = 0;
  void seek(std::string_view from) { at = static_cast<std::size_t>(std::ranges::lower_bound(all, from) - all.begin()); }
  void next() { ++at; }
  std::optional<std::string_view> name() const {
    return at < all.size() ? std::optional<std::string_view>(all[at]) : std::nullopt;
  }
};

TEST(Listing, RollsUpAndGoesOnWhereAPageEnded) {
  Names names{{"asdf", "boo/bar", "boo/baz/xyzzy", "cquux/thud", "cquux/bla"}};
  std::ranges::sort(names.all);
  for (std::size_t most = 1; most < 5; ++most) {
    ListQuery query{.prefix = "", .delimiter = "/", .after = "", .before = "", .most = most};
    std::string seen;
    for (int pages = 0; pages < 10; ++pages) {
      const auto next = walk(
          query, names, [&] { seen += std::string(*names.name()) + " "; },
          [&](const std::string& prefix) { seen += prefix + " "; });
      if (!next) break;
      query.after = *next;
    }
    EXPECT_EQ(seen, "asdf boo/ cquux/ ") << most;
  }
}

TEST(Listing, KeepsToPrefixAndBounds) {
  Names names{{"a", "b", "b/1", "b/2", "c"}};
  const auto list = [&](ListQuery query) {
    std::string seen;
    walk(
        query, names, [&] { seen += std::string(*names.name()) + " "; },
        [&](const std::string& prefix) { seen += prefix + " "; });
    return seen;
  };
  EXPECT_EQ(list({.prefix = "b", .delimiter = "", .after = "", .before = ""}), "b b/1 b/2 ");
  EXPECT_EQ(list({.prefix = "b/", .delimiter = "/", .after = "", .before = ""}), "b/1 b/2 ");
  EXPECT_EQ(list({.prefix = "", .delimiter = "", .after = "b", .before = "c"}), "b/1 b/2 ");
  EXPECT_EQ(list({.prefix = "b/", .delimiter = "", .after = "a", .before = ""}), "b/1 b/2 ");
  EXPECT_EQ(list({.prefix = "", .delimiter = "", .after = "", .before = "", .most = 0}), "");
  EXPECT_EQ(end_of_prefix("a\xff"), "b");
  EXPECT_EQ(end_of_prefix("\xff"), "");
}

}  // namespace http_test
}  // namespace sd::http
